import NetworkTypes
import Simulator
import VRRP

extension Scenario {
  /// Two or three nodes with 17 to 24 virtual routers on a second network, all with `failover: true`. One node after
  /// the other loses its link to that network, or closes its port, so that its list of problems gets long.
  static func withManyRouters(seed: UInt64) -> Scenario {
    var random = SplitMix64(seed: seed)
    var scenario = Scenario(seed: seed)
    let nodes = (1...2 + random.below(2)).map { "n\($0)" }
    scenario.blueprint.nodes = nodes.enumerated().map { index, name in
      Blueprint.NodePlan(name: name, addresses: [given(IPAddress("10.0.10.\(31 + index)"))])
    }
    scenario.blueprint.clients = ["laptop"]
    let candidates = nodes.enumerated().map {
      Blueprint.Candidate(node: $1, priority: Priority(clamping: 250 - 10 * $0))
    }
    scenario.blueprint.routers = (1...17 + random.below(8)).map { number in
      Blueprint.RouterPlan(
        name: "r\(number)", vrid: given(VRID(rawValue: UInt8(number))),
        addresses: [given(InterfaceAddress("10.0.20.\(100 + number)/24"))], candidates: candidates,
        demotionStep: 10 * (nodes.count - 1) + 1, addressInterface: "eth1")
    }

    for node in nodes { scenario.insert(.start(node), at: .zero) }
    var time: Duration = .seconds(10)
    for node in nodes.reversed().prefix(1 + random.below(nodes.count)) {
      let length = Duration.seconds(6) + random.duration(upTo: .seconds(6))
      let isLinkFault = random.happens(perMille: 750)
      scenario.insert(isLinkFault ? .on(network: "eth1", .linkDown(node)) : .port(node, isOpen: false), at: time)
      scenario.insert(isLinkFault ? .on(network: "eth1", .linkUp(node)) : .port(node, isOpen: true), at: time + length)
      time += length + random.duration(upTo: .seconds(10))
    }
    scenario.end = time + .seconds(10)
    return scenario
  }
}
