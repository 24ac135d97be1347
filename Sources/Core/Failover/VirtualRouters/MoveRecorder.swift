// Writes each move of the addresses into the history, once, on the node that knows it.
//
// That is the node that takes over, with the cause that its predecessor gave. If the new holder cannot know of a move,
// because it has been Active all the time or does not run vipd, the node that yields records it.

import NetworkTypes
import RouterTypes
import TextOutput
import VRRP

/// An entry of the history.
public struct Move: Sendable, Hashable {
  public var virtualRouter: String
  /// The previous holder's name; nil if no node held the addresses before.
  public var from: String?
  /// The new holder's name; nil if no node holds the addresses now.
  public var to: String?
  /// Why the addresses moved, for example `proxy failed on web1: connection refused`.
  public var cause: String
  /// Set if the entry is no move, but tells of a silence of this length. `from` and `to` are both the holder then.
  public var silence: Duration?
  /// Likewise, if the entry tells for how long a second node was Active beside the holder.
  public var splitBrain: Duration?
}

struct MoveRecorder: Sendable {
  /// Why the addresses moved in this node's last transition, in the history's words; nil if they did not move, or if
  /// this node has not seen why. The log and the hooks show it too.
  private(set) var cause: String?
  /// The members that have been Backups while this node was the holder. If one of them is Active, it has taken over,
  /// and has recorded that.
  private var standbys: Set<String> = []
  /// For how long this node did not run, if it has stepped back because of that, and has not found a holder since.
  private var standstill: Duration?

  /// When this node was the holder, until a hello shows whether another node was the holder too.
  private var lastTenure: (begin: Instant, end: Instant?)?

  var awaitsHolder: Bool { standstill != nil }

  mutating func recordStandby(_ node: String) {
    if !standbys.contains(node) { standbys.insert(node) }
  }

  /// A member has left the election. If its host takes over, another program runs there, which records nothing.
  mutating func recordDeparture(of node: String) {
    if standbys.contains(node) { standbys.remove(node) }
  }

  /// Sets ``cause``, and returns the history's entry; nil if nothing has moved, or another node records it.
  ///
  /// - Parameters:
  ///   - router: after the transition.
  ///   - endsHandover: whether this node was handing the addresses over.
  mutating func record(_ transition: Transition, of router: Router, endsHandover: Bool, at now: Instant) -> Move? {
    defer { standbys = [] }
    if transition.to == .active { lastTenure = (now, nil) }
    if transition.from == .active { lastTenure?.end = now }
    // A stalled node cannot know for how long its kernel had the addresses.
    if case .absence = transition.reason { lastTenure = nil }
    if transition.reason == .noQuorum { lastTenure = nil }
    if case .absence(let duration) = transition.reason { standstill = duration }

    guard transition.from == .active else {
      let move = moveForTakeover(transition, of: router, at: now)
      cause = move?.cause
      return move
    }
    let move = moveForRelease(transition, of: router, at: now)
    cause = move?.cause ?? router.cause(ofRelease: transition.reason, endsHandover: endsHandover)
    return move
  }

  /// The history's entry for a standstill, once this node has found the holder. Only the node that stalled knows
  /// for how long.
  mutating func standstillEntry(of router: Router) -> Move? {
    let other = router.election.holder.map { router.name(of: $0.address) }
    guard let holder = router.isActive ? router.nodeName : other, let duration = standstill.take() else { return nil }
    let cause = "\(router.nodeName) had been stalled for \(duration.inWords)"
    return Move(virtualRouter: router.configuration.name, from: holder, to: holder, cause: cause, silence: duration)
  }

  /// The history's entry for a split brain that this node has lost, once the winner's hello shows since when it holds.
  mutating func splitBrainEntry(of node: String, in router: String, among members: [MemberState]) -> Move? {
    guard let tenure = lastTenure, let end = tenure.end,
      let holder = members.first(where: { $0.isActive && $0.time >= end })
    else { return nil }
    lastTenure = nil
    let length = end - max(tenure.begin, holder.roleBegin)
    guard length > Timing.maxOverlap else { return nil }
    let cause = "\(holder.node) and \(node) were both Active for \(length.inWords)"
    return Move(virtualRouter: router, from: holder.node, to: holder.node, cause: cause, splitBrain: length)
  }

  private func moveForTakeover(_ transition: Transition, of router: Router, at now: Instant) -> Move? {
    // If this node has found no other holder after its pause, nothing has moved.
    let isBackAfterPause = standstill != nil && transition.reason == .noAdvertisement
    guard transition.to == .active, !isBackAfterPause, let cause = router.cause(ofTakeover: transition.reason, at: now)
    else { return nil }
    let from = transition.reason.otherRouter.map { router.name(of: $0.address) }
    return Move(virtualRouter: router.configuration.name, from: from, to: router.nodeName, cause: cause)
  }

  private func moveForRelease(_ transition: Transition, of router: Router, at now: Instant) -> Move? {
    let name = router.configuration.name
    let own = router.nodeName
    if let holder = router.election.holder {
      let node = router.name(of: holder.address)
      guard !standbys.contains(node) else { return nil }
      return Move(
        virtualRouter: name, from: own, to: node, cause: router.unhealthyCause ?? router.preference(for: holder))
    }
    // This node has failed in step 2 of a handover, and its predecessor has never released the addresses.
    if let predecessor = router.members.states.first(where: { $0.report.request == .takeOver && $0.isAlive(at: now) }) {
      return router.unhealthyCause.map { Move(virtualRouter: name, from: own, to: predecessor.node, cause: $0) }
    }
    // A node that is cut off cannot know whether another one takes over. Nor does it know yet whether a router without
    // vipd will.
    guard case .blocker(let blocker) = transition.reason, !blocker.isCutOff,
      !router.isLeftToLease,
      !router.hasStandby(at: now),
      blocker.allowsHandover || router.election.conditions.bestPlainPeer == 0
    else { return nil }
    return router.unhealthyCause.map { Move(virtualRouter: name, from: own, to: nil, cause: $0) }
  }
}

extension Router {
  /// Why this node is not as healthy as it can be, in a few words; nil if it is.
  var unhealthyCause: String? {
    let failed = conditions.failedTrackers(of: configuration).map { tracker in
      "\(tracker) failed on \(nodeName)" + (conditions.trackers[tracker]?.detail.map { ": \($0)" } ?? "")
    }
    let failures = failed.isEmpty ? nil : failed.joined(separator: "; ")
    switch conditions.isStarted ? blocker : .stopped {
    case nil: return failures ?? participation.demotion.map { "\(nodeName) was demoted, because \($0.cause)" }
    case .stopped: return "vipd on \(nodeName) was stopped"
    case .drained: return "an admin drained \(nodeName)"
    case .removed where configuration.service != nil:
      return "its service was removed or scaled to 0, or its label changed"
    case .removed, .reconfigured: return "the cluster file of \(nodeName) changed"
    case .firewall: return "the firewall of \(nodeName) refuses its packets"
    case .interfaceDown(let interface): return "\(interface) of \(nodeName) lost its link"
    case .notPrimary(let tracker):
      return "\(nodeName) is no longer the primary" + (conditions.trackers[tracker]?.detail.map { ": \($0)" } ?? "")
    case .trackerDown(let tracker) where lacksContainer:
      return "\(nodeName): " + (conditions.trackers[tracker]?.detail ?? "its container has failed")
    case .trackerDown, .unhealthy: return failures ?? "a check failed on \(nodeName)"
    case let blocker?: return "\(nodeName): \(blocker.sentence)"
    }
  }

  /// Why this node has taken over, for the history; nil if nothing has moved.
  fileprivate func cause(ofTakeover reason: Transition.Reason, at now: Instant) -> String? {
    let predecessor = reason.otherRouter.map { name(of: $0.address) } ?? ""
    let state = members[predecessor]
    switch reason {
    case .silence where state?.isDeaf == true: return state?.report.cause ?? "\(predecessor) receives nothing"
    case .silence where state?.report.fitness.priority == 0: return state?.report.cause ?? "\(predecessor) released it"
    case .silence(let holder):
      let hasWaited = now - holder.heard >= configuration.interval.duration * 2 + Timing.answerTime
      return hasWaited && hasMissedAllAnswers(since: holder.heard, at: now)
        ? "\(nodeName) no longer heard any other node" : "\(predecessor) stopped answering"
    case .released: return state?.report.cause ?? "\(predecessor) released it"
    case .preemption where sharesFault(with: predecessor): return Self.equalFault(wonBy: nodeName)
    case .preemption(let holder):
      return state?.report.cause
        ?? Self.ranking(of: nodeName, participation.fitness.priority, over: priority(of: holder))
    case .moved: return Self.pin(to: nodeName)
    case .noAdvertisement:
      return configuration.trackers.contains(where: \.isPrimary)
        ? "\(nodeName) is the primary" : "no other node held it"
    case .addressOwner: return "\(nodeName) owns it"
    case .resumption, .startup, .superseded, .unheard, .blocker, .absence, .noQuorum: return nil
    }
  }

  /// Why this node has released the addresses, as its successor records it; nil if this node has not seen why.
  fileprivate func cause(ofRelease reason: Transition.Reason, endsHandover: Bool) -> String? {
    switch reason {
    case .blocker: return unhealthyCause
    case .superseded(let successor) where endsHandover:
      let node = name(of: successor.address)
      if isPinned(to: successor) { return Self.pin(to: node) }
      if sharesFault(with: node) { return Self.equalFault(wonBy: node) }
      let fault = participation.fitness.isHealthy ? nil : unhealthyCause
      return fault ?? Self.ranking(of: node, priority(of: successor), over: participation.fitness.priority)
    default: return nil
    }
  }

  /// Whether the other Backups, which were there a moment ago, have not replied to this node's requests either.
  fileprivate func hasMissedAllAnswers(since silence: Instant, at now: Instant) -> Bool {
    let firstRequest = silence + configuration.interval.duration * 2
    let others = members.states.filter { member in member.isStandby(at: now) && member.report.fitness.priority > 0 }
    return !others.isEmpty && others.allSatisfy { $0.time < firstRequest }
  }

  /// Why this node has yielded although nothing is wrong with it.
  fileprivate func preference(for holder: ActiveRouter) -> String {
    let node = name(of: holder.address)
    switch statistics.takeover {
    case .silence(let predecessor) where predecessor.address == holder.address:
      return "\(node) had kept it, and \(nodeName) hears it again"
    case _ where isPinned(to: holder): return Self.pin(to: node)
    case .noAdvertisement where members[node] != nil || participation.probation.end != nil,
      .silence where members[node] != nil:
      return "\(node) held it too, and \(nodeName) had not heard it"
    default: return Self.ranking(of: node, priority(of: holder), over: participation.fitness.priority)
    }
  }

  /// A member may advertise less than its priority for a while. Its hellos show that nothing is wrong with it.
  private func priority(of holder: ActiveRouter) -> UInt8 {
    let advertised = holder.priority.fieldValue
    guard let report = members[name(of: holder.address)]?.report, report.fitness.isHealthy else { return advertised }
    return max(advertised, report.healthyPriority.rawValue)
  }

  private static func ranking(of winner: String, _ priority: UInt8, over other: UInt8) -> String {
    priority > other ? "\(winner) is ready, and has the higher priority" : "\(winner) won the election"
  }

  /// Whether failed checks cost this node and another one the same. Those checks then explain no move between the two.
  private func sharesFault(with node: String) -> Bool {
    guard blocker == nil, let theirs = members[node]?.report, !theirs.fitness.isHealthy else { return false }
    // A drain is not part of the raw penalty.
    guard theirs.fitness.priority > 1 else { return false }
    return comparison.own.failures > 0 && theirs.rawPenalty == comparison.own.penalty
  }

  private static func equalFault(wonBy winner: String) -> String {
    "\(winner) has the higher priority, and checks fail equally on both nodes"
  }

  private static func pin(to node: String) -> String { "an admin moved it to \(node)" }
}
