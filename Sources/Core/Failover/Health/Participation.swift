// Computes this node's `Fitness` for one virtual router from the configuration, the trackers, the host's network, and
// an admin's drain or move. None of these moves the addresses directly: they change the fitness, and the election
// reacts.

import NetworkTypes
import RouterTypes
import VRRP

/// Whether, and with which priority, this node takes part in the election of one virtual router.
public struct Participation: Sendable {
  public private(set) var fitness = Fitness.absent
  /// The priority after the trackers' weights and a demotion are applied. It includes each adjustment, and the blocker
  /// if a tracker causes one.
  public private(set) var health: EffectivePriority
  /// Why the node does not participate, or only as a last resort; nil if it participates normally.
  public private(set) var blocker: ParticipationBlocker?
  /// The priority that the node has, or would have if it participated.
  public private(set) var priority: Priority
  /// When the node may take over from a healthy holder; nil if it always may.
  public private(set) var dampingEnd: Instant?
  public private(set) var damping: FlapDamping
  public private(set) var probation = PortProbation()
  /// When the next of this type's timers expires. The caller must then call ``assess(_:_:_:at:)`` again.
  private(set) var deadline: Instant?
  /// The trackers that have failed during the ``TakeoverGrace``, and do not count yet.
  public private(set) var ignoredTrackers: [String] = []
  /// This node's demotion, which may have expired or may rest; nil if nothing is left of one.
  public private(set) var lastDemotion: Demotion?
  /// Whether an unforced drain is this node's only fault: its checks all pass, and it is not demoted.
  private(set) var isOnlyDrained = false
  /// The priority that results from the trackers alone.
  private var trackerHealth: EffectivePriority
  /// The failed trackers that ``health`` includes.
  private var countedFailures: [String] = []
  private var isHolder: Bool = false
  /// Whether this closed standby has been unreachable as the holder too. Its demotion then no longer rests.
  private var isClosureConfirmed: Bool = false
  private var pin: Pin?
  /// Whether a `swarm` check fails. This node then does not fail back, even if that check fails on the holder too: a manager
  /// that returns can make the others lose their leader, and rejoins long after them.
  public private(set) var isOutsideSwarm: Bool = false
  private var rejoinedAt: Instant?
  private var grace = TakeoverGrace()

  /// `vipctl move` gives this node priority 254, so that no other VRRP router takes the addresses back.
  private enum Pin: Equatable {
    case pending(until: Instant)
    /// This node is the holder. The pin lasts until it loses the addresses.
    case holding
  }

  /// The inputs to the assessment that come from the other parts of the virtual router.
  struct Situation {
    /// Why the configuration or the host's state keeps this node out of the election, or makes it the last resort.
    var blocker: ParticipationBlocker?
    var isHolder: Bool
    /// See ``Fitness/isEligible``.
    var isEligible: Bool
    /// False if a member does not receive this node's packets. After a failback to this node, that member would hear no
    /// holder, and take over again. Also false while the host lacks its default route.
    var mayFailBack: Bool
    /// Whether no other host was heard since the link came up, so the switch port may still block. See
    /// ``PortProbation``.
    var hasHeardNobody: Bool
    /// See ``FailbackProbation``.
    var awaitsHolderOnOwnNetwork = false
    /// Whether the host can serve only one of the two address families.
    var lacksFamily = false
    /// Whether this node and the holder are both demoted.
    var sharesDemotionWithHolder = false
  }

  init(_ configuration: VirtualRouterConfiguration, since now: Instant) {
    health = EffectivePriority(of: configuration, trackers: [:])
    trackerHealth = health
    priority = health.priority
    damping = FlapDamping(since: now)
  }

  public var isPinned: Bool { pin != nil }
  /// Why this node ranks behind the healthy nodes although its checks may pass; nil if it is not demoted.
  public var demotion: Demotion? { isRepairUnproven || isDemotionResting ? nil : lastDemotion }
  /// Whether a demotion has expired without a sign of a repair. This node then does not fail back.
  public var isRepairUnproven: Bool { lastDemotion?.kind == .expired }

  private var isClosedHolder: Bool { isHolder && lastDemotion?.kind == .closedStandby }
  /// A closed standby may serve only the virtual address. So while it is the holder, its demotion rests until a test of
  /// that address confirms or ends it. Otherwise it would yield to any node at once.
  private var isDemotionResting: Bool { isClosedHolder && !isClosureConfirmed }

  /// A closed standby's demotion keeps its kind when it is confirmed, so that an open port still ends it at once.
  mutating func setDemotion(_ new: Demotion?) {
    isClosureConfirmed = isClosedHolder && new != nil
    if !isClosureConfirmed { lastDemotion = new }
  }

  /// Recomputes ``fitness``, ``priority``, ``blocker``, and ``deadline`` from the current inputs.
  mutating func assess(
    _ configuration: VirtualRouterConfiguration, _ node: NodeConditions, _ situation: Situation, at now: Instant
  ) {
    isHolder = situation.isHolder
    // As the holder, the node is tested again.
    if situation.isHolder, isRepairUnproven { lastDemotion = nil }
    updateProbation(configuration, situation, at: now)
    updateDamping(configuration, node, situation, at: now)
    updatePin(isHolder: situation.isHolder, at: now)
    updateTrackerHealth(configuration, node, isHolder: situation.isHolder, at: now)
    health = trackerHealth
    if demotion != nil, let step = configuration.demotionStep { health.demote(by: step) }

    let drain = node.drain.map { ParticipationBlocker.drained(isForced: $0.isForced) }
    let blockers = [situation.blocker, health.blocker, drain].compactMap(\.self)
    blocker = blockers.first { !$0.isLastResort } ?? blockers.first

    let healthyPriority = configuration.healthyPriority
    // A failed check cannot lower a priority that is already 1, so a negative weight also counts as a failure.
    let hasNegativeWeight = trackerHealth.adjustments.contains { $0.weight < 0 }
    let checksPass = trackerHealth.priority >= healthyPriority && !hasNegativeWeight
    let isHealthy = blocker == nil && checksPass && demotion == nil
    isOnlyDrained = blocker == .drained(isForced: false) && checksPass && countedFailures.isEmpty && demotion == nil
    let usesPin = isHealthy && isPinned
    priority = usesPin ? max(health.priority, .pinned) : health.priority
    // A last-resort blocker lowers the priority even if `blocker` names a stricter one.
    if blockers.contains(where: \.isLastResort) { priority = .least }

    // An address owner always preempts. RFC 9568 §6.1
    let isOwner = priority == .addressOwner
    fitness = Fitness(priority, of: healthyPriority)
    fitness.isHealthy = isHealthy
    if usesPin { fitness.standing = .pinned }
    if demotion != nil { fitness.standing = blocker == nil && checksPass ? .onlyDemoted : .demotedAndFaulty }
    fitness.isEligible = situation.isEligible || isOwner
    if !isOwner, !usesPin { fitness.failback = failback(configuration, node, situation, at: now) }
    // A node that stays out of the election is absent, whatever its priority and health are.
    let isExcluded = blockers.contains { !$0.isLastResort }
    if !node.isStarted || isExcluded { fitness = .absent }

    let pendingDampingEnd = isDamped(at: now) ? dampingEnd : nil
    deadline = earliest(pendingDampingEnd, pinEnd, probation.end, grace.end)
  }

  private mutating func updateTrackerHealth(
    _ configuration: VirtualRouterConfiguration, _ node: NodeConditions, isHolder: Bool, at now: Instant
  ) {
    if let restartTime = configuration.restartTime {
      let timeout = configuration.trackers.compactMap { node.takeoverScripts[$0.tracker] }.max()
      grace.update(isHolder: isHolder, scriptTimeout: timeout, restartTime: restartTime, at: now)
    } else {
      grace = TakeoverGrace()
    }
    let failed = node.failedTrackers(of: configuration)
    ignoredTrackers = grace.end == nil ? [] : failed.filter { !countedFailures.contains($0) }
    // While a failure is ignored, the previous health stays in effect.
    guard ignoredTrackers.isEmpty else { return }
    countedFailures = failed
    trackerHealth = node.effectivePriority(in: configuration, isHolder: isHolder)
  }

  // MARK: Failbacks

  private func failback(
    _ configuration: VirtualRouterConfiguration, _ node: NodeConditions, _ situation: Situation, at now: Instant
  ) -> Fitness.Failback {
    // If this node and the holder are both demoted, ignore `preempt: never`. It could otherwise leave the addresses on
    // the worse of the two.
    let mayPreempt = configuration.preemption != .never || situation.sharesDemotionWithHolder
    guard mayPreempt, situation.mayFailBack, !isRepairUnproven, !isOutsideSwarm else { return .never }
    let mustWait = isDamped(at: now) || !node.hasChecked(configuration) || situation.awaitsHolderOnOwnNetwork
    return mustWait ? .later : .atOnce
  }

  private func isDamped(at now: Instant) -> Bool {
    guard let dampingEnd else { return false }
    return now < dampingEnd
  }

  private mutating func updateDamping(
    _ configuration: VirtualRouterConfiguration, _ node: NodeConditions, _ situation: Situation, at now: Instant
  ) {
    if node.hasChecked(configuration) {
      var down = Set(node.failedTrackers(of: configuration))
      // A fault of this host's network is damped like a failed tracker, under a name that no tracker has.
      if situation.blocker?.isNetworkFault == true || situation.lacksFamily { down.insert(FlapDamping.link) }
      damping.record(down: down, isPlanned: node.isInMaintenance(for: configuration), at: now)
    }
    let wasOutsideSwarm: Bool = isOutsideSwarm
    isOutsideSwarm = node.failedTrackers(of: configuration).contains { node.trackers[$0]?.isAboutSwarm == true }
    if wasOutsideSwarm, !isOutsideSwarm { rejoinedAt = now }
    dampingEnd = damping.end(firstStep: configuration.preemption.delay)
    if let rejoinedAt, let end = dampingEnd {
      dampingEnd = max(end, rejoinedAt + configuration.preemption.rejoinDelay)
    }
  }

  /// Updates the port probation. When it ends on a standby, the failback delay restarts, because the node has only been
  /// reachable since its switch port began to forward.
  private mutating func updateProbation(
    _ configuration: VirtualRouterConfiguration, _ situation: Situation, at now: Instant
  ) {
    let wasOnProbation = probation.end != nil
    probation.update(configuration, isHolder: situation.isHolder, hasHeardNobody: situation.hasHeardNobody, at: now)
    let isOnProbation = probation.end != nil
    if wasOnProbation, !isOnProbation, !situation.isHolder { damping.restartDelay(at: now) }
  }

  // MARK: An admin's pin

  /// Pins the virtual router to this node.
  ///
  /// - Parameter end: when the pin expires unless this node has become the holder.
  mutating func pin(until end: Instant) {
    if pin != .holding { pin = .pending(until: end) }
  }

  mutating func unpin() { pin = nil }

  private var pinEnd: Instant? {
    guard case .pending(let end) = pin else { return nil }
    return end
  }

  private mutating func updatePin(isHolder: Bool, at now: Instant) {
    guard isPinned else { return }
    if isHolder {
      pin = .holding
    } else if pin == .holding || pinEnd.isDue(at: now) {
      pin = nil
    }
  }
}
