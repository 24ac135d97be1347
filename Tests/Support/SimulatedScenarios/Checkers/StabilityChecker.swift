import NetworkTypes
import Simulator
import VRRP

/// Checks that the addresses do not flap while the network works:
/// - Each node becomes Active at most once after a disturbance.
/// - No node takes over from an Active Router with a higher priority that it has heard, or from a healthy one that
///   Preempt_Mode protects.
/// - There are no transitions after the settling time.
struct StabilityChecker: Checker {
  /// One for each takeover that counts toward the limit of one for each disturbance.
  private(set) var verdicts = 0
  private var activations: [Place: Int] = [:]
  /// When each node became a Backup Router with its current configuration.
  private var backups: [Place: Instant] = [:]
  /// When each node last started, or one of its trackers recovered.
  private var recoveries: [String: Instant] = [:]
  /// The trackers that are down, as pairs of `[node name, tracker name]`.
  private var failedTrackers: Set<[String]> = []

  mutating func observe(_ step: Step, _ model: ClusterModel) -> [String] {
    if step.trace.contains(where: \.isSpinning) { return ["a router's next deadline is in the past"] }
    if step.trace.contains(where: \.isDisturbance) { activations = [:] }
    let earlyPreemptions = earlyPreemptions(step, model)
    guard model.quietSince != nil else { return earlyPreemptions }
    var violations = earlyPreemptions
    for case .transition(let node, let vrid, let transition) in step.trace {
      if model.isSettled {
        violations.append("\(node), VRID \(vrid): becomes \(transition.to.rawValue) without a cause")
      }
      guard transition.to == .active else { continue }
      // Exempt a holder that resumes after a restart, because it may not have heard of a higher priority yet.
      if transition.reason != .resumption { violations += invalidTakeovers(by: node, vrid, model) }
      // Packets that were sent before the disturbance may still cause a transition.
      guard model.hasDelivered else { continue }
      // Allow repeated takeovers if some node is cut off from the VRRP network, and this node has not exchanged hellos
      // with all peers. They cannot recognize each other on other networks.
      if let own = model[node], model.nodes.contains(where: { model.isIsolated($0, vrid) }),
        !model.nodes.allSatisfy({ $0.name == node || !$0.isRunning || model.haveMet($0, own) })
      {
        continue
      }
      verdicts += 1
      activations[Place(node: node, vrid: vrid), default: 0] += 1
      if activations[Place(node: node, vrid: vrid)] == 2 {
        violations.append("\(node), VRID \(vrid): Active for the second time after one disturbance")
      }
    }
    return violations
  }

  /// Reports preemptions that `preempt: false` forbids, or that come before the end of the delay.
  private mutating func earlyPreemptions(_ step: Step, _ model: ClusterModel) -> [String] {
    var violations: [String] = []
    for event in step.trace {
      switch event {
      case .noticed(let name, .started): recoveries[name] = step.time
      case .noticed(let name, .tracker(let tracker, let isUp)):
        let isTrackedByAll = model[name]?.virtualRouters.allSatisfy { $0.trackers.contains { $0.tracker == tracker } }
        let wasDown = failedTrackers.remove([name, tracker]) != nil
        if !isUp { failedTrackers.insert([name, tracker]) }
        if isUp, wasDown, isTrackedByAll == true { recoveries[name] = step.time }
      case .noticed(let name, .reloaded): backups = backups.filter { $0.key.node != name }
      case .transition(let name, let vrid, let transition):
        let place = Place(node: name, vrid: vrid)
        let since = backups[place]
        backups[place] = transition.to == .backup ? step.time : nil
        // An address owner always takes over. RFC 9568 §6.1, Preempt_Mode
        guard case .preemption = transition.reason, since != nil, let node = model[name],
          model.effectivePriority(node, vrid) != 255, let preemption = node.configuration(of: vrid)?.preemption,
          isHealthy(vrid, except: name, model),
          // Allow preemption after a network fault or an attack: the holder may have lost its network, or a forged
          // advertisement may have made it look unhealthy.
          !model.mayLackNetwork,
          step.time > model.forgeryEnd + model.settlingTime
        else { continue }
        if preemption == .never {
          violations.append("\(name), VRID \(vrid): preempts, although its file has 'preempt: false'")
        }
        if let healthy = recoveries[name], step.time < healthy + preemption.delay {
          violations.append("\(name), VRID \(vrid): preempts after \(step.time - healthy), not \(preemption.delay)")
        }
      case .incident, .noticed, .sent, .followed, .handover, .script, .named, .moved, .discarded, .installed,
        .removed,
        .expired,
        .taken, .announced,
        .learned,
        .spinning, .polled:
        break
      }
    }
    return violations
  }

  /// Whether all other nodes run, with their full priorities, and have not changed recently.
  private func isHealthy(_ vrid: VRID, except name: String, _ model: ClusterModel) -> Bool {
    guard let file = model[name]?.configuration(of: vrid) else { return false }
    return file.families.flatMap(\.peers).allSatisfy { peer in
      guard let other = model[peer.node], let priority = model.effectivePriority(other, vrid), !other.isFrozen,
        !other.hasOwnTrouble,
        model.time > other.lastChange + model.settlingTime
      else { return false }
      return model.isHealthy(other, at: priority, vrid) && !model.hasAnotherFile(other, than: file, vrid)
    }
  }

  private func invalidTakeovers(by name: String, _ vrid: VRID, _ model: ClusterModel) -> [String] {
    guard let node = model[name], let mine = model.effectivePriority(node, vrid) else { return [] }
    return model.nodes.compactMap { other in
      guard other.name != name, model.areCompatible(node, other, vrid), let since = other.active[vrid],
        let theirs = model.effectivePriority(other, vrid),
        theirs > mine, model.isNamedByAll(other, vrid), model.hasHeard(since: max(since, other.lastChange)),
        !model.isIsolated(other, vrid),
        !model.isIsolated(node, vrid) || model.haveMet(node, other) && model.isNamedByAll(node, vrid)
      else { return nil }
      return "\(name), VRID \(vrid): takes over with \(mine), although \(other.name) is Active with \(theirs)"
    }
  }
}

extension TraceEvent {
  fileprivate var isSpinning: Bool {
    if case .spinning = self { true } else { false }
  }
}
