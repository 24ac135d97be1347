// Turns all that a node knows about itself into its `Fitness` for one virtual router: the file, the trackers, the host's network, and an
// admin's drain or move. Whatever should move the addresses only changes that value.

import NetworkTypes
import VRRP

package struct Participation: Sendable {
  package private(set) var fitness = Fitness.absent
  package private(set) var health: EffectivePriority
  /// Why the node does not participate, or only as a last resort; nil if it participates normally.
  package private(set) var blocker: Blocker?
  /// Whether this node is as healthy as it can be.
  package private(set) var isFit = false
  /// The priority that the node has, or would have if it participated.
  package private(set) var priority: Priority
  /// When it may take over from a healthy holder; nil if it always may.
  package private(set) var dampingEnd: Instant?
  private(set) var damping: FlapDamping
  /// When ``assess(_:_:_:at:)`` would give another result.
  private(set) var deadline: Instant?
  private var choice: Choice?
  private var hearing = Hearing.proven

  /// `vipctl move` gives this node priority 254, so that no other one takes the addresses back, whatever VRRP implementation it runs.
  private enum Choice: Equatable {
    /// From before a restart. It counts once this node knows that an admin has not chosen another one since.
    case restored(until: Instant)
    case pending(until: Instant)
    /// Until this node loses the addresses.
    case holding
  }

  /// Unless the file has `preempt: true`, a node that has just booted must not win against a holder that it could not hear: its switch port may
  /// forward only seconds after the link is up. So it has priority 1 until it has received something, and as a holder for four more intervals.
  private enum Hearing: Equatable {
    case nothingYet
    case meeting(until: Instant)
    case proven
  }

  /// What the members would do if this node took over.
  struct Standing: Sendable, Equatable {
    /// See ``Fitness/isEligible``.
    var isEligible = true
    /// A member that does not receive this node would take over from it, so a failback would only start a circle.
    var isHeardByAll = true
  }

  /// What the rest of the virtual router contributes.
  struct Situation {
    /// Why the file or the host keeps this node out.
    var blocker: Blocker?
    var isHolder: Bool
    var standing: Standing
    /// Whether nothing has arrived since VRRP's network has had link, although members would answer.
    var hasReceivedNothing: Bool
  }

  init(_ configuration: VirtualRouterConfiguration, since now: Instant) {
    health = EffectivePriority(of: configuration, trackers: [:])
    priority = health.priority
    damping = FlapDamping(since: now)
  }

  package var isChosen: Bool { choice != nil }
  var isBlind: Bool { hearing != .proven }

  mutating func assess(
    _ configuration: VirtualRouterConfiguration, _ node: NodeConditions, _ situation: Situation, at now: Instant
  ) {
    assessHealth(configuration, node, situation, at: now)
    reviewChoice(isHolder: situation.isHolder, isStarted: node.isStarted, at: now)
    reviewHearing(configuration, situation, at: now)
    let blockers = [situation.blocker, health.blocker, node.drain.map { .drained(isForced: $0.isForced) }].compactMap(
      \.self)
    blocker = blockers.first { !$0.isLastResort } ?? blockers.first
    let healthy = configuration.healthyPriority
    // A priority of 1 cannot fall.
    isFit = blocker == nil && health.priority >= healthy && !health.adjustments.contains { $0.weight < 0 }

    let countsAsChosen = isFit && isChosen && !isRestored
    let usual =
      blockers.contains(where: \.isLastResort)
      ? .least : countsAsChosen ? max(health.priority, .chosen) : health.priority
    priority = isBlind ? .least : usual
    let isDamped = dampingEnd.map { now < $0 } ?? false
    var failback: Fitness.Failback = isDamped || !node.hasChecked(configuration) ? .later : .atOnce
    if configuration.preemption == .never || !situation.standing.isHeardByAll { failback = .never }
    // RFC 9568 §6.1, Preempt_Mode
    let isOwner = priority == .addressOwner
    fitness = Fitness(usual, of: healthy, failback: isOwner || countsAsChosen ? .atOnce : failback)
    (fitness.priority, fitness.isEligible) = (priority.rawValue, situation.standing.isEligible || isOwner)
    if !node.isStarted || blocker?.isLastResort == false { fitness = .absent }
    deadline = earliest(isDamped ? dampingEnd : nil, node.isStarted ? choiceEnd : nil, meetingEnd)
  }

  /// A tracker without a result counts as down, so that a node which has just started does not take over. On the holder it counts as up:
  /// otherwise the addresses would leave, and return a moment later.
  private mutating func assessHealth(
    _ configuration: VirtualRouterConfiguration, _ node: NodeConditions, _ situation: Situation, at now: Instant
  ) {
    if node.hasChecked(configuration) {
      let link = situation.blocker?.isCutOff == true ? [FlapDamping.link] : []
      damping.note(
        down: Set(node.failedTrackers(of: configuration) + link), isPlanned: node.isInMaintenance(for: configuration),
        at: now)
    }
    dampingEnd = damping.end(firstStep: configuration.preemption.delay)
    health = EffectivePriority(
      of: configuration.priority, weights: configuration.trackers,
      releasesWhenUnhealthy: configuration.releasesWhenUnhealthy,
      dynamicWeights: node.trackers.compactMapValues(\.weight),
      isUp: { tracker in node.trackers[tracker]?.isUp ?? (situation.isHolder ? true : nil) })
  }

  // MARK: An admin's choice

  var isRestored: Bool { if case .restored = choice { true } else { false } }

  /// - Parameter end: when this node must be the holder.
  mutating func choose(until end: Instant) { if choice != .holding { choice = .pending(until: end) } }

  mutating func restoreChoice(at now: Instant) { choice = .restored(until: now + Timing.longestRestart) }

  mutating func endChoice() { choice = nil }

  /// The latest choice counts.
  mutating func compareChoice(holderIsChosen: Bool) {
    guard case .restored(let end) = choice else { return }
    choice = holderIsChosen ? nil : .pending(until: end)
  }

  private var choiceEnd: Instant? {
    switch choice {
    case .restored(let end), .pending(let end): end
    case .holding, nil: nil
    }
  }

  /// A vipd that is stopped comes back, and then gets the addresses again.
  private mutating func reviewChoice(isHolder: Bool, isStarted: Bool, at now: Instant) {
    guard choice != nil, isStarted else { return }
    if isHolder { choice = .holding } else if choiceEnd.map({ $0 <= now }) ?? true { choice = nil }
  }

  // MARK: A node that has received nothing

  private var meetingEnd: Instant? { if case .meeting(let end) = hearing { end } else { nil } }

  private mutating func reviewHearing(
    _ configuration: VirtualRouterConfiguration, _ situation: Situation, at now: Instant
  ) {
    let mayBeBlind = configuration.preemption.protectsLowerPriority && configuration.priority != .addressOwner
    if !mayBeBlind {
      hearing = .proven
    } else if !situation.isHolder {
      hearing = situation.hasReceivedNothing ? .nothingYet : .proven
    } else if hearing == .nothingYet, !situation.hasReceivedNothing {
      hearing = .meeting(until: now + configuration.interval.duration * 4)
    } else if let meetingEnd, meetingEnd <= now {
      hearing = .proven
    }
  }
}
