import NetworkTypes
import Peers
import RouterTypes
import VRRP

/// Decides whether this node holds the addresses of one virtual router. It wraps the state machine of RFC 9568 in the
/// rules that vipd adds, and no other code starts or ends a role. It is a value without a clock or I/O.
///
/// A member is a peer that runs vipd, and sends its state in hellos on the encrypted channel. A plain peer speaks only
/// VRRP. A node's `Fitness` says how well it would serve: a failed check lowers its priority, and a drain lowers that
/// priority to 1. A stop, a lost link, or a failed check with weight 0 lowers it to 0. A failed check moves the
/// addresses only to a node whose priority is then higher.
///
/// Comments cite the rules by these names. ElectionRules.md lists what each rule prevents, and what it costs.
///
/// - Hello-as-advertisement rule: a hello in which a member says that it is the holder counts as its advertisement, so
///   a firewall that drops VRRP does not cause two holders.
/// - Deaf-holder rule: the other nodes ignore a holder that receives no packets, because it cannot serve clients.
/// - Handover rule: the holder picks its successor, and keeps serving until that node has the addresses. It releases
///   them first only if it cannot serve. A standby preempts only a holder that cannot hand over to it. A handover has
///   three steps: in the prepare step, the successor confirms that it is ready; in the transfer step, it installs the
///   addresses; in the release step, the old holder removes them.
/// - One-way-link rule: if a second holder does not receive this holder's packets, it will never yield. So this holder
///   yields, provided that the other one can serve equally well, and is not handing over to it.
/// - Lease-wait rule: a standby delays its takeover while a silent holder's kernel still replies for the addresses.
/// - Shared-silence rule: standbys that know no holder start their timers from the same moment, so that the best one
///   wins, and not the one that started first.
/// - Stall rule: a holder that was stalled for longer than its lease becomes a standby, because another node may have
///   taken over.
/// - Restart rule: if vipd starts and finds its addresses still in the kernel, it continues as the holder.
public struct Election: Sendable {
  public enum Event: Sendable {
    /// Reevaluates the election under the ``ElectionConditions`` that are passed with the event.
    case conditions
    /// ``Election/deadline(_:)`` may be due. The caller must handle all waiting packets first, or a stall of this node
    /// would look like a silent holder.
    case timer(HolderProbe.Permission)
    /// An advertisement that has passed all receive checks.
    case advertisement(ObservedRouter)
    /// A member's hello has arrived. The conditions of this event already include the member's new state.
    indirect case hello(MemberState)
    /// vipd has started, and the kernel still has the addresses from its previous run (restart rule).
    case restartedAsHolder
    /// Applies the VRRP parameters of a configuration. A holder advertises immediately, even if they are unchanged.
    case parameters(VirtualRouter.Parameters)
    /// Ends the present role immediately, without a handover. The node may rejoin the election at the next event.
    case interrupt(ParticipationBlocker)

    var isRestartAsHolder: Bool {
      if case .restartedAsHolder = self { true } else { false }
    }
  }

  public enum Action: Sendable, Hashable {
    case advertise(AdvertisedPriority)
    /// Send one last advertisement to the router to which this node has just yielded. It makes that router announce the
    /// addresses again, so that clients stop sending to this host.
    case farewell(Priority, to: IPAddress)
    /// Send a gratuitous ARP or an unsolicited neighbor advertisement for each address.
    case announce
    /// Repeat the announcement, because another Active Router may have drawn clients to its own host.
    case announceAgain
    /// A handover was aborted, and this node stays the holder.
    case aborted(Successor, HandoverObstacle)
    /// The role has changed. This is always the last action.
    indirect case transition(Transition)

    var isAdvertisement: Bool {
      if case .advertise = self { true } else { false }
    }
  }

  /// Another Active Router, as its advertisement or its hello shows it.
  public struct ObservedRouter: Sendable {
    public var router: ActiveRouter
    public var interval: AdvertisementInterval
    /// The priority that the router has while all its trackers are up. A lower one shows that it is unhealthy.
    public var healthyPriority: Priority

    public init(_ router: ActiveRouter, interval: AdvertisementInterval, healthyPriority: Priority) {
      self.router = router
      self.interval = interval
      self.healthyPriority = healthyPriority
    }
  }

  public private(set) var phase = Phase.inactive(.stopped, successor: nil)
  /// The RFC's state machine.
  public private(set) var stateMachine: VirtualRouter
  /// The conditions of the latest event.
  public private(set) var conditions = ElectionConditions()

  /// The actions collected while handling the current event.
  private var actions: [Action] = []
  /// The reason to report in the transition if the current event changes the role.
  private var reason = Transition.Reason.startup

  public init(_ stateMachine: VirtualRouter) { self.stateMachine = stateMachine }

  /// Handles an event that happened at `now`. Returns what the caller must do, in order.
  public mutating func handle(_ event: Event, under conditions: ElectionConditions, at now: Instant) -> [Action] {
    let oldRole = phase.role
    self.conditions = conditions
    stepDownIfStalled(at: now)
    joinOrLeave(at: now)

    switch event {
    case .conditions: break
    case .timer(let permission): fireTimers(permission, at: now)
    case .advertisement(let observed): receive(observed, at: now)
    case .hello(let member): receive(member, at: now)
    case .restartedAsHolder: if phase.role == .backup { takeOver(because: .resumption, at: now) }
    case .parameters(let parameters): adopt(parameters, at: now)
    case .interrupt(let blocker): becomeInactive(because: blocker, at: now)
    }

    advanceHandover(at: now)
    publishFitness(at: now)
    if phase.role != oldRole { actions.append(.transition(Transition(from: oldRole, to: phase.role, reason: reason))) }
    return actions.takeAll()
  }

  /// When ``Event/timer(_:)`` is due.
  public func deadline(_ permission: HolderProbe.Permission) -> Instant? {
    switch phase {
    case .inactive: nil
    case .standby: permission == .wait ? nil : stateMachine.deadline
    case .holding(let tenure): earliest(stateMachine.deadline, tenure.backoff?.end)
    case .handingOver(_, let handover): earliest(stateMachine.deadline, handover.deadline)
    }
  }

  private mutating func fireTimers(_ permission: HolderProbe.Permission, at now: Instant) {
    if let known = phase.knownHolder {
      // Lease-wait rule: an expired timer is not enough for a takeover. `HolderProbe` must permit it too.
      let hasExpired = permission == .byTimer && stateMachine.deadline.isDue(at: now)
      guard hasExpired || permission == .atOnce else { return }
      takeOver(because: reasonToReplace(known), at: now)
      return
    }
    if stateMachine.deadline.isDue(at: now) { run(.timer, at: now) }
    if phase.isBackingOff { phase.updateTenure { tenure in _ = tenure.backoff?.end.takeIfDue(at: now) } }
    if let handover = phase.handover, handover.deadline <= now {
      fail(handover, because: handover.isTransferring ? .noTakeover : .notReady, at: now)
    }
  }
}

// MARK: - Beginning and ending a role

extension Election {
  /// Makes an inactive node a standby when its priority rises above 0, and the reverse when it falls to 0. This does
  /// not apply to a holder, which leaves through a handover.
  private mutating func joinOrLeave(at now: Instant) {
    guard phase.tenure == nil else { return }
    guard let priority = Priority(rawValue: conditions.fitness.priority) else {
      if phase.role == .backup { becomeInactive(because: blocker, at: now) }
      return
    }
    stateMachine.priority = priority
    if case .inactive = phase { becomeStandby(.nobody, because: .startup, at: now) }
  }

  /// Makes this node the holder.
  private mutating func takeOver(because reason: Transition.Reason, at now: Instant) {
    self.reason = reason
    let sent = Tenure.SentAdvertisement(time: now, maxAbsence: conditions.maxAbsence)
    phase = .holding(Tenure(since: now, publishedFitness: conditions.fitness, lastAdvertisement: sent))
    stateMachine.priority = Priority(rawValue: advertisedFitness.priority) ?? stateMachine.priority
    run(.takeOver, at: now)
  }

  /// Stall rule: makes a holder step down if it has not advertised for so long that another node may have taken over.
  private mutating func stepDownIfStalled(at now: Instant) {
    guard let tenure = phase.tenure else { return }
    let absence = now - tenure.lastAdvertisement.time
    if isAdvertising, absence >= tenure.lastAdvertisement.maxAbsence {
      // Stay the holder if this check passed a moment ago, because the overdue advertisement is about to be sent.
      if let wakeUp = tenure.lastWakeUp, now - wakeUp < Timing.maxResponseTime { return }
      stepDown(for: nil, because: .absence(absence), at: now)
    } else if stateMachine.deadline.isDue(at: now) {
      phase.updateTenure { $0.lastWakeUp = now }
    }
  }

  /// Ends this node's time as the holder, and releases the addresses.
  private mutating func stepDown(for successor: ActiveRouter?, because reason: Transition.Reason, at now: Instant) {
    run(.yield, at: now)
    guard let priority = Priority(rawValue: conditions.fitness.priority) else {
      becomeInactive(because: blocker, successor: successor, at: now)
      return
    }
    stateMachine.priority = priority
    // Active_Down_Timer starts now. After a stall, the successor's next hello may describe the same old advertisement
    // again. If that set the timer back, this node would take over a second time.
    var followed = successor
    followed?.lastHeardAt = now
    becomeStandby(followed.map(KnownHolder.following) ?? .nobody, because: reason, at: now)
  }

  /// Ends this node's time as the holder although no other node has taken over.
  ///
  /// Usually the node cannot participate, and becomes inactive. If it has recovered since it dropped the addresses, it
  /// joins the election again as after a start, and the transition reports a start as its reason.
  private mutating func releaseWithoutSuccessor(at now: Instant) {
    stopAdvertising(at: now)
    stepDown(for: nil, because: .startup, at: now)
  }

  /// Makes a standby forget the holder, and wait for one as after a start.
  private mutating func rejoinAsStandby(at now: Instant) {
    run(.shutdown, at: now)
    becomeStandby(.nobody, because: .startup, at: now)
  }

  private mutating func becomeStandby(_ known: KnownHolder, because reason: Transition.Reason, at now: Instant) {
    self.reason = reason
    phase = .standby(known)
    run(.startup, at: now)
    // Priority 255 starts as the Active Router. RFC 9568 §6.4.1
    if isAdvertising { takeOver(because: .addressOwner, at: now) }
  }

  private mutating func becomeInactive(
    because blocker: ParticipationBlocker, successor: ActiveRouter? = nil, at now: Instant
  ) {
    run(.shutdown, at: now)
    reason = .blocker(blocker)
    phase = .inactive(blocker, successor: successor)
  }

  private mutating func adopt(_ new: VirtualRouter.Parameters, at now: Instant) {
    let old = exchange(&stateMachine.parameters, with: new)
    if isAdvertising { advertiseNow(at: now) }

    // A standby restarts its timer if the version has changed, or the interval that the timer is based on. In version
    // 3, the timer uses the holder's interval once a holder is known. In version 2, it always uses this node's, because
    // advertisements with another interval are discarded (RX-11).
    let countsInOwnInterval = holder == nil || new.version == .v2
    let hasNewInterval = countsInOwnInterval && new.interval != old.interval
    guard phase.role == .backup, hasNewInterval || new.version != old.version else { return }
    rejoinAsStandby(at: now)
  }

  private func reasonToReplace(_ known: KnownHolder) -> Transition.Reason {
    switch known {
    case .nobody: .noAdvertisement
    case .following(let holder), .resigned(let holder): .silence(holder)
    case .releasing(let holder): .released(holder)
    case .preempting(let holder): conditions.isPinned ? .moved(holder) : .preemption(holder)
    }
  }

  private var blocker: ParticipationBlocker { conditions.blocker ?? .stopped }
}

// MARK: - The handover rule
//
// A drain, a move, a stop, a failback, and every fault that the holder detects all use the same three steps:
//
// - Prepare step: the holder asks the successor to prepare, and waits until it responds that it is ready.
// - Transfer step: the holder advertises its real priority, and asks the successor to take over. The successor reports
//   when its kernel has the addresses.
// - Release step: the holder removes the addresses.
//
// A plain peer cannot respond to requests, so the prepare step is skipped, and its advertisement counts as proof that
// it has the addresses. No step waits for a hook. The holder removes the addresses before the successor has them only
// if it cannot serve.

extension Election {
  /// Begins a handover if there is a successor, and takes each step whose condition is met.
  private mutating func advanceHandover(at now: Instant) {
    guard phase.tenure != nil else { return }
    if phase.handover == nil { beginHandover(at: now) }
    if !conditions.canServe {
      reason = .blocker(blocker)
      phase.updateHandover { $0.keepsAddresses = false }
    }
    while let handover = phase.handover {
      takeStep(of: handover, at: now)
      let isWaiting = phase.handover?.progress == handover.progress
      if isWaiting { return }
    }
  }

  private mutating func beginHandover(at now: Instant) {
    let motive = motive(at: now)
    if let backoff = phase.tenure?.backoff, backoff.motive != motive { phase.updateTenure { $0.backoff = nil } }
    guard let tenure = phase.tenure, !phase.isBackingOff, let successor = motive?.successor else { return }
    phase = .handingOver(tenure, Handover(successor: successor, step: firstStep(with: successor, at: now)))
  }

  private mutating func takeStep(of handover: Handover, at now: Instant) {
    // Until the transfer step, the holder still switches to a better successor, or cancels a handover that is no longer
    // needed.
    if !handover.isTransferring {
      let best = chooseSuccessor(for: leavingFitness, except: handover.passedOver, at: now)
      guard best == handover.successor else {
        if let best {
          turn(to: best, at: now)
        } else {
          endWithoutSuccessor(at: now)
        }
        return
      }
    }
    switch handover.step {
    case .preparing(let since, _): awaitReadiness(in: handover, since: since, at: now)
    case .transferring(let since, _): awaitTakeover(in: handover, since: since, at: now)
    }
  }

  /// The prepare step: begins the transfer once the successor has reported that it is ready. The holder does not wait
  /// for a plain peer, or if it has already dropped the addresses and so has no service left to protect.
  private mutating func awaitReadiness(in handover: Handover, since: Instant, at now: Instant) {
    if let member = conditions.state(of: handover.successor, at: now), handover.keepsAddresses {
      guard member.report.isReady, member.hasConfirmed(since) else { return }
    }
    let end = now + takeoverTimeout(of: handover.successor)
    phase.updateHandover { handover in
      handover.step = .transferring(since: now, until: end)
      handover.hasBegunTransfer = true
    }
    publishFitness(at: now)
  }

  /// The transfer step: checks whether the holder should stop waiting for the successor to take over. The usual end of
  /// this step, in which the successor appears as the new holder, is in ``meetInTransfer(_:from:at:)``.
  private mutating func awaitTakeover(in handover: Handover, since: Instant, at now: Instant) {
    let member = conditions.state(of: handover.successor, at: now)
    let knowsOfRequest = member?.hasConfirmed(since) == true

    if let member, knowsOfRequest, !member.isActive, !member.report.fitness.shouldReplace(advertisedFitness) {
      fail(handover, because: .noTakeover, at: now)
      return
    }

    // Cancel the handover if this node has recovered. But a member that was asked to take over may already have the
    // addresses, so a holder that is still serving waits for that member's response.
    let hasRecovered = conditions.fitness.priority > publishedPriority
    let awaitsMember = handover.successor != .plainVRRP && handover.keepsAddresses
    if hasRecovered, !awaitsMember { endWithoutSuccessor(at: now) }
  }

  /// The release step: handles another Active Router that appears during the transfer, and steps down if it is the
  /// successor or wins the election. For a member, this waits for a hello that confirms that its kernel has the
  /// addresses, because it starts advertising before they are installed.
  private mutating func meetInTransfer(_ observed: ObservedRouter, from member: MemberState?, at now: Instant) {
    let other = observed.router
    guard other.priority != .releasing else { return }
    // Do not wait for a hello from a member whose vipd has left the election: the advertisement may come from a
    // keepalived that has replaced vipd on that host.
    let isReplaced = phase.handover?.successor == .plainVRRP && member?.report.fitness.participates == false
    if let member, !isReplaced, !member.isActive || member.report.isInstalling { return }

    if !isAdvertising || phase.handover?.successor == .member(other.address) {
      stepDown(for: other, because: .superseded(other), at: now)
      run(observed.event(preemptMode: false), at: now)
    } else {
      contest(observed, at: now)
    }
  }

  /// Handles a successor that has failed in the prepare step or the transfer step.
  ///
  /// The holder tries the next candidate if the handover is urgent, or if the holder was only guessing that a plain
  /// peer would take over. Otherwise (in a drain, a move, or a failback), or if no candidate is left, it aborts the
  /// handover.
  private mutating func fail(_ handover: Handover, because obstacle: HandoverObstacle, at now: Instant) {
    let passedOver = handover.passedOver.union([handover.successor])
    let goesOn = handover.successor == .plainVRRP || isUrgent(for: handover.successor, at: now)
    if goesOn, let next = chooseSuccessor(for: leavingFitness, except: passedOver, at: now) {
      phase.updateHandover { $0.passedOver = passedOver }
      turn(to: next, at: now)
    } else {
      abort(handover, because: obstacle, at: now)
    }
  }

  /// Ends a failed handover. If this node remains the holder, it retries after a backoff, provided that the reason for
  /// the handover still exists. A drain or a move is not undone here; the command that started it does that.
  private mutating func abort(_ handover: Handover, because obstacle: HandoverObstacle, at now: Instant) {
    endWithoutSuccessor(at: now)
    guard let tenure = phase.tenure else { return }
    publishFitness(at: now)
    // A handover that failed before the transfer has cost clients nothing, so it may be repeated soon.
    let length =
      handover.hasBegunTransfer ? Timing.handoverBackoff(after: tenure.backoff?.length) : PeerTiming.helloInterval
    let backoff = HandoverBackoff(
      motive: motive(at: now), failed: handover.successor, obstacle: obstacle, length: length, end: now + length)
    phase.updateTenure { $0.backoff = backoff }
    actions.append(.aborted(handover.successor, obstacle))
  }

  /// Ends a handover in which no node took over. This node remains the holder, unless it has priority 0 or has already
  /// dropped the addresses.
  private mutating func endWithoutSuccessor(at now: Instant) {
    guard let tenure = phase.tenure, leavingFitness.participates else {
      releaseWithoutSuccessor(at: now)
      return
    }
    if phase.handover?.isTransferring == true { actions.append(.announceAgain) }
    phase = .holding(tenure)
  }

  private mutating func turn(to successor: Successor, at now: Instant) {
    let step = firstStep(with: successor, at: now)
    phase.updateHandover { handover in
      handover.successor = successor
      handover.step = step
    }
  }

  /// The prepare step. An urgent handover gives up early, so that a stuck successor does not delay the next candidate.
  /// Its retry waits longer, because the network may just be slow, unless this node has to leave anyway.
  private func firstStep(with successor: Successor, at now: Instant) -> Handover.Step {
    let isRetry = phase.tenure?.backoff != nil
    let allowsForSlowNetwork = isRetry && leavingFitness.participates
    let givesUpEarly = isUrgent(for: successor, at: now) && !allowsForSlowNetwork
    let timeout = givesUpEarly ? Timing.urgentReadinessTimeout : Timing.handoverStepTimeout
    return .preparing(since: now, until: now + timeout)
  }

  private func takeoverTimeout(of successor: Successor) -> Duration {
    guard successor == .plainVRRP else { return Timing.handoverStepTimeout }
    return Timing.plainTakeoverTimeout(stateMachine.parameters, afterRelease: !leavingFitness.participates)
  }

  /// Whether the handover is urgent, as after a stop, a forced drain, or a fault. An ordinary drain, a move, and a
  /// failback are not urgent: they give the successor more time to prepare, and are aborted if it fails.
  private func isUrgent(for successor: Successor, at now: Instant) -> Bool {
    if !leavingFitness.participates { return true }
    if conditions.blocker == .drained(isForced: false) { return false }
    guard let member = conditions.state(of: successor, at: now), member.report.fitness.participates else {
      return !conditions.fitness.isHealthy
    }
    return member.report.fitness.isHealthier(than: conditions.fitness)
  }

  /// The fitness that a successor must beat. Once the holder has dropped the addresses, it is the worst possible one,
  /// so that any successor will do.
  private var leavingFitness: Fitness { phase.handover?.keepsAddresses == false ? .absent : conditions.fitness }

  /// Returns the successor that this holder would pick if it had the given fitness; nil if it would keep the addresses.
  /// Withheld members are skipped only if `fitness` is this node's present one.
  func chooseSuccessor(for fitness: Fitness, except passedOver: Set<Successor> = [], at now: Instant) -> Successor? {
    var candidates = conditions.candidates(at: now)
    candidates.removeAll { passedOver.contains(.member($0.address)) }
    if fitness == conditions.fitness { candidates.removeAll { conditions.withheld.contains($0.address) } }
    let bestMember = successor(of: fitness, among: candidates)
    if !passedOver.contains(.plainVRRP), prefersPlainVRRP(with: fitness, over: bestMember) { return .plainVRRP }
    return bestMember.map { .member($0.address) }
  }

  /// Whether a holder with this fitness should just advertise its lower priority, and let any VRRP router take over.
  private func prefersPlainVRRP(with fitness: Fitness, over bestMember: Candidate?) -> Bool {
    // A holder with priority 0 and no member to ask has no other choice.
    if bestMember == nil, !fitness.participates { return true }
    // Otherwise the priority must be falling, because a plain peer has already ignored the present one.
    guard fitness.priority < publishedPriority else { return false }
    if let bestMember { return conditions.bestPlainPeer > bestMember.fitness.priority }
    if conditions.bestPlainPeer > fitness.priority { return true }
    // A drained holder also tries a host whose vipd is silent, because keepalived may have replaced vipd there.
    return fitness.isLastResort && conditions.withheld.isEmpty && conditions.hasSilentPeer
  }

  /// The priority that this holder has told the other nodes; 0 on any other node.
  private var publishedPriority: UInt8 { (phase.tenure?.publishedFitness ?? .absent).priority }

  private func motive(at now: Instant) -> HandoverBackoff.Motive? {
    guard let successor = chooseSuccessor(for: conditions.fitness, at: now) else { return nil }
    return HandoverBackoff.Motive(
      ownPriority: conditions.fitness.priority, successor: successor,
      successorsPriority: conditions.state(of: successor, at: now)?.report.fitness.priority)
  }

  /// Updates the fitness that a holder reports to other nodes, and advertises immediately if the priority has changed.
  /// During a handover, the priority never rises, and a lower one is held back until the transfer step, so that no
  /// router takes over before the successor is ready.
  private mutating func publishFitness(at now: Instant) {
    guard var fitness = phase.tenure?.publishedFitness else { return }
    if let handover = phase.handover {
      if handover.isTransferring, leavingFitness.priority <= fitness.priority { fitness = leavingFitness }
      // A node that has dropped the addresses advertises at most priority 1, so that it loses to one that has them.
      if !handover.keepsAddresses { fitness.priority = min(fitness.priority, Priority.least.rawValue) }
    } else {
      fitness = conditions.fitness
    }
    phase.updateTenure { $0.publishedFitness = fitness }

    guard let priority = Priority(rawValue: advertisedFitness.priority) else {
      stopAdvertising(at: now)
      return
    }
    let oldPriority = exchange(&stateMachine.priority, with: priority)
    if !isAdvertising {
      resumeAdvertising(at: now)
    } else if priority != oldPriority {
      advertiseNow(at: now)
    }
  }
}

// MARK: - Receiving advertisements and hellos

extension Election {
  private mutating func receive(_ observed: ObservedRouter, at now: Instant) {
    let wasAdvertising = isAdvertising
    let losingPriority = stateMachine.priority
    consider(observed, from: conditions.members.current(observed.router.address, at: now), at: now)
    if wasAdvertising, phase.role == .backup { actions.append(.farewell(losingPriority, to: observed.router.address)) }
  }

  private mutating func receive(_ member: MemberState, at now: Instant) {
    if member.report.isHolder {
      receive(fromHolder: member, at: now)
    } else {
      receive(fromStandby: member, at: now)
    }
    if isAdvertising, member.report.hasYielded { actions.append(.announceAgain) }
  }

  /// Handles the hello of a member that is a holder. The hello may make this node yield (one-way-link rule), otherwise
  /// counts as an advertisement (hello-as-advertisement rule), and may ask this node to take over (handover rule).
  private mutating func receive(fromHolder member: MemberState, at now: Instant) {
    let observed = member.observedRouter(at: now)
    if let tenure = phase.tenure, isAdvertising {
      // Ignore a hello from before this node's takeover, because it cannot show whether the member knows of that
      // takeover.
      guard member.time > tenure.since else { return }
      if mustYield(to: member, holdingSince: tenure.since) {
        stepDown(for: observed.router, because: .unheard(observed.router), at: now)
        return
      }
    }
    consider(observed, from: member, at: now)

    guard phase.role == .backup, acceptsRequest(of: member, at: now) else { return }
    let predecessor: KnownHolder = member.isActive ? .preempting(observed.router) : .releasing(observed.router)
    takeOver(because: reasonToReplace(predecessor), at: now)
  }

  private mutating func receive(fromStandby member: MemberState, at now: Instant) {
    switch phase.knownHolder {
    case .following(let holder), .preempting(let holder):
      if holder.address == member.address, holder.lastHeardAt < member.time { acceptResignation(of: holder, at: now) }
    case .nobody: shareSilence(of: member, at: now)
    case .releasing, .resigned, nil: break
    }
  }

  /// Handles a hello in which the known holder says that it is no longer the holder, for example after losing its link.
  ///
  /// If that member was silent for less than two intervals, this node leaves its timer unchanged, so that the former
  /// holder can win again (shared-silence rule) and keep its connections. Otherwise the hello counts as the
  /// advertisement with priority 0 that the holder could not send, which speeds up the takeover.
  private mutating func acceptResignation(of holder: ActiveRouter, at now: Instant) {
    guard let silence, now - silence.since >= silence.interval.duration * 2 else {
      phase = .standby(.resigned(holder))
      return
    }
    shortenTimerToSkewTime(after: holder, interval: silence.interval, at: now)
    phase = .standby(.releasing(ActiveRouter(address: holder.address, priority: .releasing, lastHeardAt: now)))
  }

  /// Shared-silence rule: backdates this standby's timer to when a standby with a lower priority began to wait.
  /// Otherwise that node would win just because it started a moment earlier, and a failback would follow.
  ///
  /// The timer stays unchanged if that node has already waited for two intervals, because too little time would remain
  /// for the probes of the lease-wait rule. It also stays unchanged if this node is flapping, and so should not win.
  private mutating func shareSilence(of member: MemberState, at now: Instant) {
    let isBetter = conditions.fitness.priority > member.report.fitness.priority && !conditions.isFlapping
    guard isBetter, stateMachine.priority != .addressOwner, member.report.silence > .zero, let own = silence else {
      return
    }
    let begin = member.time - member.report.silence
    guard begin < own.since, now - begin < own.interval.duration * 2 else { return }
    restartActiveDownTimer(from: begin)
  }

  /// Whether this standby obeys a holder's request to take over, in the transfer step of a handover. It declines if
  /// another node is already Active too, because there would then be three holders.
  private func acceptsRequest(of holder: MemberState, at now: Instant) -> Bool {
    guard holder.report.request == .takeOver, now - holder.time < holder.maxTakeoverRequestAge else { return false }
    let others = conditions.members.filter { $0.address != holder.address && $0.isAlive(at: now) }
    let isContested = others.contains { $0.isActive && !$0.seemsDeaf }
    return !isContested && !followsPlainPeer && conditions.fitness.shouldReplace(holder.report.fitness)
  }

  /// Whether this standby follows a plain peer as the holder. A member whose firewall drops VRRP does not notice that
  /// peer's takeover, and may still ask this node to take over.
  private var followsPlainPeer: Bool {
    guard conditions.hasPlainPeer, case .following(let holder) = phase.knownHolder else { return false }
    return !conditions.members.contains { $0.address == holder.address }
  }

  /// One-way-link rule: whether this holder must yield to a second holder that does not receive it, or does not have it
  /// in its configuration. False if that member has a higher priority, because it then wins by the RFC anyway.
  private func mustYield(to member: MemberState, holdingSince since: Instant) -> Bool {
    let theirs = member.report.fitness
    let memberMayLose = member.isActive && theirs.priority <= stateMachine.priority.rawValue
    guard memberMayLose, stateMachine.priority != .addressOwner else { return false }
    // A member that is handing over to this node has just heard it, so its acknowledgment is probably only late. It is
    // about to step down, and no holder would remain if this node yielded too.
    guard member.report.request != .takeOver else { return false }
    let missesThisNode = !member.report.namesReceiver || member.hasMissedAll(since: max(since, member.roleSince))
    let servesAsWell = member.hearing == .members && !conditions.fitness.rescues(from: theirs)
    return missesThisNode && servesAsWell
  }

  private mutating func consider(_ observed: ObservedRouter, from member: MemberState?, at now: Instant) {
    // Deaf-holder rule: ignore a holder that receives nothing. A standby needs stronger evidence for that than a
    // holder, because the standby would go on to take the addresses, whereas the holder merely keeps them.
    let isDeaf = isAdvertising ? member?.seemsDeaf : member?.isDeaf
    if isDeaf == true, observed.router.priority != .releasing {
      if isAdvertising { actions.append(.announceAgain) }
      return
    }
    switch phase {
    case .inactive: break
    case .standby(let known): follow(observed, from: member, after: known)
    case .handingOver(_, let handover) where handover.isTransferring || !isAdvertising:
      meetInTransfer(observed, from: member, at: now)
    case .holding, .handingOver:
      // Do not contest a node that is handing over to this one: it advertises until this node confirms the takeover.
      // Its priority 0 still needs a response, or a plain peer would take over. RFC 9568 §6.4.3
      if member?.report.request != .takeOver || observed.router.priority == .releasing { contest(observed, at: now) }
    }
  }

  /// Updates a standby's timer and its known holder after an Active Router's advertisement or hello. RFC 9568 §6.4.2
  private mutating func follow(_ observed: ObservedRouter, from member: MemberState?, after known: KnownHolder) {
    guard case .backup(let oldTimer, let interval) = stateMachine.state else { return }
    let other = observed.router
    let preemptMode = preempts(observed, member)
    let isPreempted = preemptMode && other.priority.fieldValue < stateMachine.priority.rawValue
    guard known.isSuperseded(by: other, isPreempted: isPreempted, holderTimeout: interval.duration * 3) else { return }

    var updated = stateMachine
    _ = updated.handle(observed.event(preemptMode: preemptMode), at: other.lastHeardAt)
    if other.priority == .releasing {
      stateMachine = updated
      phase = .standby(.releasing(other))
    } else if isPreempted {
      phase = .standby(.preempting(other))
    } else {
      // A hello describes an advertisement in the past, so it could shorten the timer of a node that has just started.
      // If no holder was known before, accept the new timer only if it expires later.
      if known.router != nil || !updated.deadline.isDue(at: oldTimer) { stateMachine = updated }
      phase = .standby(.following(other))
    }
  }

  /// Whether this standby preempts the given holder (the RFC's Preempt_Mode). A member normally hands over by itself
  /// (handover rule), so it is preempted only if it is less healthy than this node and does not receive its hellos.
  private func preempts(_ observed: ObservedRouter, _ member: MemberState?) -> Bool {
    guard case .contending(let priority) = observed.router.priority else { return false }
    guard let member else { return conditions.fitness.shouldReplace(Fitness(priority, of: observed.healthyPriority)) }
    return !member.receivesThisNode && conditions.fitness.rescues(from: member.report.fitness)
  }

  /// Resolves a conflict between this holder and another Active Router. If the other one wins by priority or address,
  /// this node steps down. Otherwise it announces again, and advertises so that the other one yields. RFC 9568 §6.4.3
  private mutating func contest(_ observed: ObservedRouter, at now: Instant) {
    let reply = stateMachine.handle(observed.event(preemptMode: false), at: now)
    guard isAdvertising else {
      stepDown(for: observed.router, because: .superseded(observed.router), at: now)
      return
    }
    actions.append(.announceAgain)
    let minDistance = Timing.minReplyDistance(at: stateMachine.parameters.interval)
    if let lastReply = phase.tenure?.lastReply, now - lastReply < minDistance { return }
    phase.updateTenure { $0.lastReply = now }
    perform(reply, at: now)
  }
}

// MARK: - Queries

extension Election {
  /// The other holder that this node follows, preempts, or has handed over to.
  public var holder: ActiveRouter? {
    if case .inactive(_, let successor) = phase { return successor }
    return phase.knownHolder?.router
  }

  /// The fitness that this node sends in its hellos. A holder's advertisements carry the same priority.
  public var advertisedFitness: Fitness {
    guard var fitness = phase.tenure?.publishedFitness else { return conditions.fitness }
    fitness.priority = min(fitness.priority, conditions.maxAdvertisedPriority)
    return fitness
  }

  /// The order of succession that this node sends in its hellos; empty unless it is the holder.
  func publishedSuccession(at now: Instant) -> Succession {
    phase.role == .active ? Succession(ofHolderIn: self, at: now) : Succession()
  }

  /// Whether this node or the member is in the transfer step of a handover, in which two nodes are Active on purpose.
  func isTransferring(with member: MemberState) -> Bool {
    member.report.request == .takeOver || phase.handover?.isTransferring == true
  }

  /// The handover request to put in a hello to this member; `.none` unless the member is the successor.
  public func request(to member: IPAddress) -> Hello.Request {
    guard let handover = phase.handover, handover.successor == .member(member) else { return .none }
    return handover.isTransferring ? .takeOver : .prepare
  }

  /// When this standby began to wait for an advertisement, and the interval that its timer is based on. Nil if the node
  /// is not a standby, is preempting the holder, or has received priority 0.
  var silence: (since: Instant, interval: AdvertisementInterval)? {
    guard case .standby(let known) = phase, case .backup(let timer, let interval) = stateMachine.state else {
      return nil
    }
    switch known {
    case .preempting, .releasing: return nil
    case .nobody, .following, .resigned:
      return (
        timer - stateMachine.parameters.version.activeDownInterval(of: stateMachine.priority, at: interval), interval
      )
    }
  }
}

// MARK: - The RFC's state machine

extension Election {
  /// Whether the RFC's state machine is Active. That is false on a holder that has already sent priority 0, and only
  /// keeps the addresses until a successor has them.
  private var isAdvertising: Bool { stateMachine.state.name == .active }

  // The RFC has no events for the following operations, so each is composed of the events that have the same effect.

  /// Makes a holder advertise before Adver_Timer expires.
  private mutating func advertiseNow(at now: Instant) { run(.timer, at: now) }

  /// Makes a holder send priority 0, and then nothing more. It keeps the addresses until its phase changes.
  private mutating func stopAdvertising(at now: Instant) { run(.shutdown, at: now) }

  /// Makes a holder advertise and announce again after ``stopAdvertising(at:)``.
  private mutating func resumeAdvertising(at now: Instant) {
    run(.startup, at: now)
    run(.takeOver, at: now)
  }

  /// Sets a standby's Active_Down_Timer as if it had begun to wait at this time.
  private mutating func restartActiveDownTimer(from begin: Instant) {
    run(.shutdown, at: begin)
    run(.startup, at: begin)
  }

  /// Makes a standby wait only for Skew_Time, as if the holder had advertised priority 0.
  private mutating func shortenTimerToSkewTime(
    after holder: ActiveRouter, interval: AdvertisementInterval, at now: Instant
  ) {
    run(.advertisement(.releasing, interval, sender: holder.address, preemptMode: false), at: now)
  }

  private mutating func run(_ event: VirtualRouter.Event, at now: Instant) {
    perform(stateMachine.handle(event, at: now), at: now)
  }

  private mutating func perform(_ new: [VirtualRouter.Action], at now: Instant) {
    for action in new {
      switch action {
      case .advertise(let priority):
        let sent = Tenure.SentAdvertisement(time: now, maxAbsence: conditions.maxAbsence)
        phase.updateTenure { $0.lastAdvertisement = sent }
        actions.append(.advertise(priority))
      case .announce: actions.append(.announce)
      }
    }
  }
}

extension Election.ObservedRouter {
  fileprivate func event(preemptMode: Bool) -> VirtualRouter.Event {
    .advertisement(router.priority, interval, sender: router.address, preemptMode: preemptMode)
  }
}

extension KnownHolder {
  /// Whether a standby should replace its known holder with the router that it has just observed.
  ///
  /// - Parameters:
  ///   - isPreempted: whether the standby would preempt `other`.
  ///   - holderTimeout: after this time without an advertisement, the known router no longer counts.
  fileprivate func isSuperseded(by other: ActiveRouter, isPreempted: Bool, holderTimeout: Duration) -> Bool {
    guard let known = router, other.lastHeardAt - known.lastHeardAt < holderTimeout else { return true }
    let isSameRouter = known.address == other.address
    let startsElection = isPreempted || other.priority == .releasing
    // A hello can describe an advertisement that is older than the last one received.
    let isNewer = other.lastHeardAt >= known.lastHeardAt
    switch self {
    // While a partition heals, the loser's last advertisements must not start an election.
    case .following where startsElection: return isSameRouter
    case .releasing where !isSameRouter: return true
    // A repeated priority 0 does not restart Skew_Time.
    case .releasing where other.priority == .releasing: return false
    default: return startsElection || isNewer
    }
  }
}
