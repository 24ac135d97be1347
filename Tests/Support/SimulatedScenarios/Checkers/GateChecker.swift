import Failover
import NetworkTypes
import RouterTypes
import Simulator
import VRRP

/// Asks the `HandoverGate` about each unforced drain, each move, and each file that removes a holder. The run itself
/// hands them straight to the node.
///
/// 1. If the gate admits the command, addresses that were served must end on a node that serves. This does not hold
///    during an attack, beside a second holder, or while the nodes may still believe that the holder's port is closed.
/// 2. In a cluster without a fault, the gate must admit a harmless command.
///
/// It asks on a copy of the simulation, in which no later event happens. A random drain rarely meets a fault that the
/// election ignores, so once in a run, it also tries to drain a holder right after a standby has got such a fault.
struct GateChecker: Checker {
  /// For how long the addresses are followed after the command.
  private static let handoverTime: Duration = .seconds(3)
  /// How long after the last disturbance each node knows that the others are healthy.
  private static let recoveryTime: Duration = .seconds(2)

  /// The verdicts of rule 1: one for each virtual router whose addresses an admitted command has moved.
  private(set) var admittedMoves: Int = 0
  /// The verdicts of rule 2.
  private(set) var harmlessCommands: Int = 0
  /// The message of each refusal of the run's own commands, whether right or wrong.
  private(set) var refusals: [String] = []

  private var hasTriedDrain: Bool = false
  private var closedNodes: Set<String> = []
  /// When each node's port has last opened again.
  private var repairs: [String: Instant] = [:]

  var verdicts: Int { admittedMoves + harmlessCommands }

  mutating func observe(_ step: Step, _ model: ClusterModel) -> [String] {
    for case .incident(.port(let node, let isOpen)) in step.trace {
      if !isOpen { closedNodes.insert(node) } else if closedNodes.remove(node) != nil { repairs[node] = step.time }
    }
    return []
  }

  mutating func anticipate(_ incident: ExternalEvent, in simulation: Simulation, _ model: ClusterModel) -> [String] {
    if let (node, command) = command(for: incident, model) {
      return check(incident, as: command, on: node, in: simulation, model)
    }
    guard !hasTriedDrain, let holder = holderToDrain(after: incident, model) else { return [] }
    hasTriedDrain = true
    return tryDrain(of: holder, after: incident, in: simulation, model)
  }

  private mutating func check(
    _ incident: ExternalEvent, as command: HandoverGate.Command, on node: String, in simulation: Simulation,
    _ model: ClusterModel
  ) -> [String] {
    var copy: Simulation = simulation
    copy.cancelIncidents()
    // vipctl does not repeat a reload.
    let repeats: Bool = if case .removal = command { false } else { true }
    guard let verdict = copy.ask(command, on: node, repeats: repeats) else { return [] }

    let mustAdmit: Bool = isFaultless(simulation, model) && isHarmless(command, model)
    if mustAdmit { harmlessCommands += 1 }
    guard verdict.isAdmitted else {
      refusals.append(verdict.message)
      return mustAdmit ? ["the gate refuses `\(incident)` in a cluster without a fault: \(verdict.message)"] : []
    }
    return outages(after: incident, in: copy, model).map { "the gate admits `\(incident)`, but \($0)" }
  }

  private func command(for incident: ExternalEvent, _ model: ClusterModel) -> (node: String, HandoverGate.Command)? {
    switch incident {
    case .drain(let node, isForced: false): (node, .drain)
    case .move(let node, let target): (node, .move(model[node]?.virtualRouters.map(\.vrid) ?? [], to: target))
    case .reload(let node, let configurations): removal(of: node, under: configurations, model).map { (node, $0) }
    default: nil
    }
  }

  /// Nil unless the file takes the node out of a virtual router that it holds, and no other node has such a file yet.
  private func removal(of node: String, under configurations: [VirtualRouterConfiguration], _ model: ClusterModel)
    -> HandoverGate.Command?
  {
    var left: [VRID: Set<String>] = [:]
    for vrid in model.vrids where !configurations.contains(where: { $0.vrid == vrid }) {
      let staying: [NodeModel] = model.nodes.filter { $0.name != node && $0.configuration(of: vrid) != nil }
      guard model.active(vrid).contains(node), model.filesNameAll(vrid), !staying.isEmpty else { continue }
      left[vrid] = Set(staying.map(\.name))
    }
    return left.isEmpty ? nil : .removal(left, isRollout: false)
  }

  // MARK: A drain that the run does not have

  /// The holder whose best standby gets a fault from this event that leaves its priority as it is.
  private func holderToDrain(after incident: ExternalEvent, _ model: ClusterModel) -> String? {
    let victim: String
    switch incident {
    case .port(let node, isOpen: false), .route(let node, isThere: false), .fail(_, let node, _): victim = node
    default: return nil
    }
    for vrid in model.vrids {
      guard let holder = model.active(vrid).first else { continue }
      let standbys: [NodeModel] = model.nodes.filter { $0.name != holder }
      let best: NodeModel? = standbys.max {
        model.effectivePriority($0, vrid) ?? 0 < model.effectivePriority($1, vrid) ?? 0
      }
      if best?.name == victim { return holder }
    }
    return nil
  }

  private mutating func tryDrain(
    of holder: String, after fault: ExternalEvent, in simulation: Simulation, _ model: ClusterModel
  ) -> [String] {
    var copy: Simulation = simulation
    copy.cancelIncidents()
    copy.schedule(fault, at: copy.now)
    copy.skip(.zero)
    guard copy.ask(.drain, on: holder, repeats: false)?.isAdmitted == true else { return [] }
    let drain: ExternalEvent = .drain(holder, isForced: false)
    return outages(after: drain, in: copy, model).map {
      "after `\(fault)`, the gate admits `\(drain)`, but \($0)"
    }
  }

  // MARK: Rule 1

  /// Carries out an admitted command, and describes each virtual router whose clients lose their service.
  mutating func outages(after incident: ExternalEvent, in before: Simulation, _ model: ClusterModel) -> [String] {
    guard before.now >= model.attackEnd else { return [] }
    var services: [Service] = model.vrids.map { Service(of: $0, in: before) }.filter { service in
      guard service.isUp, service.holders.count == 1 else { return false }
      return repairs[service.holders[0]].map { before.now >= $0 + Self.recoveryTime } ?? true
    }
    var simulation: Simulation = before
    simulation.schedule(incident, at: before.now)
    while simulation.next(until: before.now + Self.handoverTime) != nil {
      // A later failover must not hide an outage.
      for index in services.indices where !services[index].isOnFaultyNode {
        services[index].follow(simulation)
      }
    }
    admittedMoves += services.count { $0.holders != before.holders(of: $0.vrid) }
    services.removeAll { $0.holders.isEmpty && leavesToUnknownHost(incident, $0.vrid, model) }
    return services.filter { !$0.isUp }.map(\.description)
  }

  /// Whether a reload removes the holder, and its only standby is a host on which it has never met a vipd. That host
  /// seems to run keepalived. Limits.md
  private func leavesToUnknownHost(_ incident: ExternalEvent, _ vrid: VRID, _ model: ClusterModel) -> Bool {
    guard case .reload(let name, let configurations) = incident, let holder = model[name] else { return false }
    guard !configurations.contains(where: { $0.vrid == vrid }) else { return false }
    let peers: [NodeModel] = holder.configuration(of: vrid)?.families[0].peers.compactMap { model[$0.node] } ?? []
    guard peers.allSatisfy({ model.effectivePriority($0, vrid) == nil }) else { return false }
    return peers.contains { $0.repliesWithoutVipd && !model.haveMet(holder, $0) }
  }

  /// Where the addresses of a virtual router are, and what was wrong with each node when the gate admitted the command.
  private struct Service: CustomStringConvertible {
    let vrid: VRID
    private var faults: [String: [Simulation.Fault]]
    private(set) var holders: [String]

    init(of vrid: VRID, in simulation: Simulation) {
      self.vrid = vrid
      faults = simulation.faults(in: vrid)
      holders = simulation.holders(of: vrid)
    }

    /// Notes where the addresses are now. A check may have recovered before its node got them.
    mutating func follow(_ simulation: Simulation) {
      let previous: [String] = exchange(&holders, with: simulation.holders(of: vrid))
      for node in holders where !previous.contains(node) {
        let present: [Simulation.Fault] = simulation.faults(in: vrid)[node, default: []]
        faults[node]?.removeAll { fault in
          if case .failingCheck = fault { !present.contains(fault) } else { false }
        }
      }
    }

    var isUp: Bool { holders.contains { faults[$0, default: []].isEmpty } }
    var isOnFaultyNode: Bool { !holders.isEmpty && !isUp }

    var description: String {
      guard let holder = holders.first else { return "VRID \(vrid) ends on no node" }
      let causes: String = faults[holder, default: []].map { "\($0)" }.joined(separator: ", ")
      return "VRID \(vrid) ends on \(holder), which does not serve: \(causes)"
    }
  }

  // MARK: Rule 2

  private func isFaultless(_ simulation: Simulation, _ model: ClusterModel) -> Bool {
    var model: ClusterModel = model
    model.take(Step(time: simulation.now, trace: []))
    guard let quietSince = model.quietSince, model.time >= quietSince + Self.recoveryTime else { return false }
    let areAllInService: Bool = model.nodes.allSatisfy { node in
      let runsVipd: Bool = node.isRunning && !node.isPlainPeer
      let isExcused: Bool = model.vrids.contains(where: node.mayWithholdFailback)
      return runsVipd && node.drain == nil && !isExcused && !node.trackers.values.contains(false)
    }
    let haveOneFile: Bool = model.vrids.allSatisfy { haveSameAddresses($0, model) && model.filesNameAll($0) }
    return areAllInService && haveOneFile && model.carriesFrames && simulation.areServicesIntact
  }

  private func haveSameAddresses(_ vrid: VRID, _ model: ClusterModel) -> Bool {
    Set(model.nodes.map { $0.configuration(of: vrid)?.addresses }).count == 1
  }

  /// Whether a command can work if all nodes are healthy.
  private func isHarmless(_ command: HandoverGate.Command, _ model: ClusterModel) -> Bool {
    guard case .move = command else { return model.nodes.count > 1 }
    // A node with priority 254 or 255 would take the addresses back.
    let routers: [VirtualRouterConfiguration] = model.nodes.flatMap(\.virtualRouters)
    return routers.allSatisfy { $0.healthyPriority < .pinned }
  }
}
