// The check that each run ends with: 5 s after the last fault, exactly one kernel has
// each address that a node can hold.
//
// The checkers wait while the cluster has an excuse, so a cluster that never settles can pass them all. This check has no
// excuses, and a run cannot leave it out. It works on a copy of the simulation, in which it first ends each fault that
// the run has left behind. Dead hosts, stopped daemons, drains, and failed health checks stay as they are.

import NetworkTypes
import Simulator
import VRRP

struct FinalCheck {
  /// A failback may be under way at any moment, and two kernels then have the address for a round trip.
  private static let handoverTime = Duration.milliseconds(10)

  private var simulation: Simulation
  private var picture: ClusterPicture

  /// - Parameter reloads: give all nodes the same file.
  static func violations(of simulation: Simulation, _ picture: ClusterPicture, reloads: [ExternalEvent]) -> [Violation]
  {
    var check = FinalCheck(simulation: simulation, picture: picture)
    for event in check.repairs + reloads { check.simulation.schedule(event, at: simulation.now) }
    let deadline = check.deadline
    let earlier = check.complaints(at: deadline - handoverTime)
    let lasting = check.complaints(at: deadline).filter { address, _ in earlier[address] != nil }
    return lasting.values.sorted().map { Violation(time: deadline, rule: "FinalCheck", words: $0) }
  }

  private var repairs: [ExternalEvent] {
    var repairs: [ExternalEvent] = [.heal, .quality(LinkQuality())]
    for node in picture.nodes {
      if node.hasFirewall { repairs.append(.firewall(node.name, isUp: false)) }
      if node.isFrozen { repairs.append(.thaw(node.name)) }
      if node.isHanging { repairs.append(.hang(node.name, isHanging: false)) }
      if node.hasManualAddresses { repairs.append(.manual(node.name, isThere: false)) }
      repairs += picture.networks.names.map { .on(network: $0, .linkUp(node.name)) }
    }
    return repairs + picture.networks.names.map { .on(network: $0, .unknownHost(isThere: false)) }
  }

  /// With an interval above 1 s, it is five intervals: VRRP alone needs up to four to notice a death. RFC 9568 §6.1
  private var deadline: Instant {
    let lastFault = max(simulation.now, picture.stalledUntil, picture.attackEnd)
    return lastFault + max(.seconds(1), picture.longestInterval) * 5
  }

  private mutating func complaints(at time: Instant) -> [IPAddress: String] {
    while let step = simulation.next(until: time) { picture.take(step) }
    var complaints: [IPAddress: String] = [:]
    for address in holdableAddresses {
      let holders = simulation.kernels(with: address)
      if holders.count != 1 { complaints[address] = "\(address) is on \(holders) instead of one host" }
    }
    return complaints
  }

  /// Those of the virtual routers in which any node participates, according to its file and its health checks.
  private var holdableAddresses: [IPAddress] {
    picture.nodes.flatMap { node in
      let routers = node.virtualRouters.filter { picture.effectivePriority(node, $0.vrid) != nil }
      return routers.flatMap(\.addresses).map(\.address).map(\.ip)
    }
  }
}
