// Puts into words why the addresses have moved, for the history, the log, and the hooks.

import NetworkTypes
import Peers
import RouterTypes
import TextOutput
import VRRP

/// What this node knows at the moment of a transition.
struct MoveCauses {
  let inputs: RouterInputs
  let health: RouterHealth
  /// Why this node last became the holder.
  let takeoverReason: Transition.Reason?
  let now: Instant

  /// What is wrong with this node; nil if it is healthy.
  var ownFault: String? { health.participation.unhealthyCause(inputs) }

  private var nodeName: String { inputs.nodeName }
  private var ownPriority: UInt8 { health.participation.fitness.priority }

  /// Why this node has taken over; nil if the addresses have not moved.
  func cause(ofTakeover reason: Transition.Reason) -> String? {
    let predecessor = reason.otherRouter.map { inputs.name(of: $0.address) } ?? ""
    let state = inputs.members[predecessor]
    let reportedFault = state?.report.cause
    switch reason {
    case .silence where state?.isDeaf == true: return reportedFault ?? "\(predecessor) receives nothing"
    case .silence where state?.report.fitness.participates == false, .released:
      return reportedFault ?? "\(predecessor) released it"
    case .silence(let holder):
      return seemsIsolated(since: holder.lastHeardAt)
        ? "\(nodeName) no longer heard any other node" : "\(predecessor) stopped answering"
    case .preemption(let holder), .moved(let holder):
      return Self.cause(
        ofMoveTo: nodeName, isPinned: reason == .moved(holder), isFaultShared: sharesFault(with: predecessor),
        fault: reportedFault, hasHigherPriority: ownPriority > priority(of: holder))
    case .noAdvertisement:
      let followsPrimary = inputs.configuration.trackers.contains(where: \.isPrimary)
      return followsPrimary ? "\(nodeName) is the primary" : "no other node held it"
    case .addressOwner: return "\(nodeName) owns it"
    case .resumption, .startup, .superseded, .unheard, .blocker, .absence: return nil
    }
  }

  /// Why this node has released the addresses, in the words that its successor records; nil if this node has not seen
  /// why.
  func cause(ofRelease reason: Transition.Reason, endsHandover: Bool) -> String? {
    switch reason {
    case .blocker: return ownFault
    case .superseded(let successor) where endsHandover:
      let node = inputs.name(of: successor.address)
      return Self.cause(
        ofMoveTo: node, isPinned: inputs.isPinned(to: successor), isFaultShared: sharesFault(with: node),
        fault: health.participation.fitness.isHealthy ? nil : ownFault,
        hasHigherPriority: priority(of: successor) > ownPriority)
    default: return nil
    }
  }

  /// Why this healthy node has yielded to a router that was Active at the same time.
  func cause(ofYieldingTo holder: ActiveRouter) -> String {
    let node = inputs.name(of: holder.address)
    let isMember = inputs.members[node] != nil
    let isPinned = inputs.isPinned(to: holder)
    let wasUnheard: Bool
    switch takeoverReason {
    case .silence(let predecessor) where predecessor.address == holder.address:
      return "\(node) had kept it, and \(nodeName) hears it again"
    case .silence: wasUnheard = isMember
    case .noAdvertisement: wasUnheard = isMember || health.participation.probation.end != nil
    default: wasUnheard = false
    }
    if wasUnheard, !isPinned { return "\(node) held it too, and \(nodeName) had not heard it" }
    return Self.cause(ofMoveTo: node, isPinned: isPinned, hasHigherPriority: priority(of: holder) > ownPriority)
  }

  /// Chooses the cause of a move between two live nodes: a pin, or else the old holder's fault, or else the priorities.
  private static func cause(
    ofMoveTo winner: String, isPinned: Bool, isFaultShared: Bool = false, fault: String? = nil, hasHigherPriority: Bool
  ) -> String {
    if isPinned { return "an admin moved it to \(winner)" }
    if isFaultShared { return "\(winner) has the higher priority, and checks fail equally on both nodes" }
    if let fault { return fault }
    return hasHigherPriority ? "\(winner) is ready, and has the higher priority" : "\(winner) won the election"
  }

  /// Whether failed checks give this node and another one the same penalty. Those checks then cannot explain a move
  /// between the two.
  private func sharesFault(with node: String) -> Bool {
    guard health.participation.blocker == nil, let theirs = inputs.members[node]?.report, !theirs.fitness.isHealthy
    else { return false }
    // Rule out a drained or absent node first, because the raw penalty does not show those states.
    guard theirs.fitness.participates, !theirs.fitness.isLastResort else { return false }
    return health.comparison.own.failures > 0 && health.comparison.own.isEqual(to: theirs)
  }

  /// Whether the other standbys have fallen silent together with the holder. The fault is then probably on this node.
  private func seemsIsolated(since silenceBegin: Instant) -> Bool {
    let firstRequestAt = HolderProbe.firstHelloRequest(after: silenceBegin, inputs.configuration.interval)
    guard now - firstRequestAt >= Timing.maxResponseTime else { return false }
    let others = inputs.members.states.filter { $0.isStandby(at: now) && $0.report.fitness.participates }
    return !others.isEmpty && others.allSatisfy { $0.time < firstRequestAt }
  }

  /// Another holder's real priority. A healthy member advertises less than that during its ``PortProbation``.
  private func priority(of holder: ActiveRouter) -> UInt8 {
    let advertised = holder.priority.fieldValue
    guard let report = inputs.members[inputs.name(of: holder.address)]?.report, report.fitness.isHealthy else {
      return advertised
    }
    return max(advertised, report.healthyPriority.rawValue)
  }
}

extension Participation {
  /// What is wrong with this node, in a few words; nil if it is healthy.
  func unhealthyCause(_ inputs: RouterInputs) -> String? {
    let conditions = inputs.conditions
    let nodeName = inputs.nodeName
    let failures = inputs.failedChecks
    switch conditions.isStarted ? blocker : .stopped {
    case nil:
      guard let demotion else { return failures }
      return "\(nodeName) was demoted, because \(demotion.cause)" + (failures.map { "; \($0)" } ?? "")
    case .stopped: return "vipd on \(nodeName) was stopped"
    case .drained: return "an admin drained \(nodeName)"
    case .removed, .reconfigured: return "the cluster file of \(nodeName) changed"
    case .firewall: return "the firewall of \(nodeName) refuses its packets"
    case .interfaceDown(let interface): return "\(interface) of \(nodeName) lost its link"
    case .notPrimary(let tracker):
      return "\(nodeName) is no longer the primary" + (conditions.trackers[tracker]?.detail.map { ": \($0)" } ?? "")
    case .trackerDown, .unhealthy: return failures ?? "a check failed on \(nodeName)"
    case let blocker?: return "\(nodeName): \(blocker.sentence)"
    }
  }
}

extension RouterInputs {
  /// `dockerd and proxy failed on web1: …`; nil if no check fails. The names come first, because a long cause is cut.
  fileprivate var failedChecks: String? {
    let names = conditions.failedTrackers(of: configuration)
    guard !names.isEmpty else { return nil }
    let summary = "\(names.inWords) failed on \(nodeName)"
    let details = names.compactMap { conditions.trackers[$0]?.detail }.uniqued
    return details.isEmpty ? summary : "\(summary): \(details.joined(separator: "; "))"
  }
}
