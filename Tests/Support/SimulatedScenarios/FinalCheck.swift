import NetworkTypes
import Simulator
import VRRP

/// The mandatory check at the end of each run: 5 s after the last fault, every address that some node can hold must be
/// in exactly one kernel.
///
/// The other checkers suspend their checks while the cluster is disturbed, so a cluster that never settles could pass
/// them all. This check makes no such exceptions. It works on a copy of the simulation, in which it first repairs the
/// remaining faults. Dead hosts, stopped daemons, drains, and failed health checks stay as they are.
struct FinalCheck {
  /// A violation is reported only if it shows in two samples this far apart. A failback may be in progress at any
  /// moment, and two kernels then have the address for one round trip.
  private static let handoverTime = Duration.milliseconds(10)

  private var simulation: Simulation
  private var model: ClusterModel

  /// Repairs the remaining faults in a copy of the simulation, and reports each address that does not end up on exactly
  /// one host.
  ///
  /// - Parameter reloads: the events that give all nodes the same configuration.
  static func violations(of simulation: Simulation, _ model: ClusterModel, reloads: [ExternalEvent]) -> [Violation] {
    var check = FinalCheck(simulation: simulation, model: model)
    for event in check.repairs + reloads { check.simulation.schedule(event, at: simulation.now) }
    let deadline = check.deadline
    let earlier = check.violations(at: deadline - handoverTime)
    let lasting = check.violations(at: deadline).filter { address, _ in earlier[address] != nil }
    return lasting.values.sorted().map { Violation(time: deadline, rule: "FinalCheck", words: $0) }
  }

  private var repairs: [ExternalEvent] {
    var repairs: [ExternalEvent] = [.heal, .quality(LinkQuality())]
    for node in model.nodes {
      if node.hasFirewall { repairs.append(.firewall(node.name, isUp: false)) }
      if node.isFrozen { repairs.append(.thaw(node.name)) }
      if node.isHanging { repairs.append(.hang(node.name, isHanging: false)) }
      if node.hasManualAddresses { repairs.append(.manual(node.name, isThere: false)) }
      repairs += model.networks.names.map { .on(network: $0, .linkUp(node.name)) }
    }
    return repairs + model.networks.names.map { .on(network: $0, .unknownHost(isThere: false)) }
  }

  /// When the cluster must have recovered: 5 s after the last fault, or five intervals if that is longer. VRRP alone
  /// needs up to four intervals to detect a dead holder. RFC 9568 §6.1
  private var deadline: Instant {
    let lastFault = max(simulation.now, model.stalledUntil, model.attackEnd)
    return lastFault + max(.seconds(1), model.longestInterval) * 5
  }

  private mutating func violations(at time: Instant) -> [IPAddress: String] {
    while let step = simulation.next(until: time) { model.take(step) }
    var violations: [IPAddress: String] = [:]
    for address in holdableAddresses {
      let holders = simulation.kernels(with: address)
      if holders.count != 1 { violations[address] = "\(address) is on \(holders) instead of one host" }
    }
    return violations
  }

  /// The addresses of all virtual routers in which at least one node participates, according to its configuration and
  /// health checks.
  private var holdableAddresses: [IPAddress] {
    model.nodes.flatMap { node in
      let routers = node.virtualRouters.filter { model.effectivePriority(node, $0.vrid) != nil }
      return routers.flatMap(\.addresses).map(\.address).map(\.ip)
    }
  }
}
