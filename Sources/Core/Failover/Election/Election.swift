// One virtual router on one node: the state machine of RFC 9568, and the rules that vipd adds. No other code starts or
// ends a role. It is a value without a clock or I/O. Architecture.md names the scenario that fails without each rule.
//
// A member is another vipd that sends hellos on the channel. A plain peer speaks only VRRP. A node's `Fitness` says
// how well it would serve. A failed check lowers its priority. A drain makes it 1.
// A stop, a lost link, or a failed check with weight 0 makes it 0.
//
// 1. A member's hello that says "I hold the addresses" counts as its advertisement.
// 2. A holder that receives nothing is ignored, because it serves no client.
// 3. The holder hands over, in the three steps below. So a standby preempts only a holder that cannot ask it.
// 4. A holder yields to another one that does not receive it, if that one can serve as well.
//    The other one would never yield.
// 5. A standby does not take over while a silent holder's kernel still answers for the addresses.
// 6. Standbys that know no holder count the silence from the same moment, so that the best one wins.
// 7. A holder that has stalled for longer than its lease becomes a standby.
// 8. A vipd that finds its addresses in the kernel at its start continues as the holder.
// 9. In quorum mode, a node holds the addresses only while it has the votes.

import NetworkTypes
import Peers
import RouterTypes
import VRRP

public struct Election: Sendable {
  public enum Event: Sendable {
    /// Only the conditions may have changed.
    case conditions
    /// ``Election/deadline(_:)`` may be due. All packets that have arrived were handled before.
    case timer(HolderProbe.Permission)
    /// An advertisement that has passed all receive checks.
    case advertisement(Sighting)
    /// A member's hello has arrived. The conditions of this event already include the member's new state.
    indirect case hello(MemberState)
    /// vipd has started, and the kernel still has the addresses.
    case resume
    /// The parameters of a new file. A holder advertises at once.
    case parameters(VirtualRouter.Parameters)
    /// Leave now, without a handover. The next event starts afresh.
    case interrupt(Blocker)
  }

  public enum Action: Sendable, Hashable {
    case advertise(AdvertisedPriority)
    /// After this node has yielded: one more advertisement, to the winner, which then announces the addresses again.
    case farewell(Priority, to: IPAddress)
    case announce
    /// Another Active Router may have announced the addresses.
    case announceAgain
    /// A handover was aborted, and this node stays the holder.
    case aborted(Successor, Obstacle)
    /// The role has changed. This is always the last action.
    indirect case transition(Transition)

    var isAdvertisement: Bool {
      if case .advertise = self { true } else { false }
    }
  }

  /// Another Active Router, as its advertisement or its hello shows it.
  public struct Sighting: Sendable {
    public var router: ActiveRouter
    public var interval: AdvertisementInterval
    /// Its priority while all its trackers are up.
    public var healthyPriority: Priority

    public init(_ router: ActiveRouter, interval: AdvertisementInterval, healthyPriority: Priority) {
      self.router = router
      self.interval = interval
      self.healthyPriority = healthyPriority
    }
  }

  public private(set) var phase = Phase.inactive(.stopped, successor: nil)
  /// The RFC's state machine.
  public private(set) var router: VirtualRouter
  /// The conditions of the latest event.
  public private(set) var conditions = ElectionConditions()

  /// What the present event has caused: the actions, and the reason if it ends in another role.
  private var actions: [Action] = []
  private var reason = Transition.Reason.startup

  public init(_ router: VirtualRouter) { self.router = router }

  /// Handles an event that happened at `now`. Returns what the caller must do, in order.
  public mutating func handle(_ event: Event, under conditions: ElectionConditions, at now: Instant) -> [Action] {
    let oldRole = phase.role
    self.conditions = conditions
    giveUpIfOverdue(at: now)
    joinOrLeave(at: now)

    switch event {
    case .conditions: break
    case .timer(let permission): fireTimers(permission, at: now)
    case .advertisement(let sighting): receive(sighting, at: now)
    case .hello(let member): receive(member, at: now)
    case .resume: if phase.role == .backup { takeOver(because: .resumption, at: now) }
    case .parameters(let parameters): adopt(parameters, at: now)
    case .interrupt(let blocker): becomeInactive(because: blocker, at: now)
    }

    if case .awaitingQuorum(let reason, _) = phase { takeOver(because: reason, at: now) }
    advanceHandover(at: now)
    publishFitness(at: now)
    if phase.role != oldRole { actions.append(.transition(Transition(from: oldRole, to: phase.role, reason: reason))) }
    return actions.takeAll()
  }

  /// When ``Event/timer(_:)`` is due.
  public func deadline(_ permission: HolderProbe.Permission) -> Instant? {
    switch phase {
    case .inactive: nil
    case .standby: permission == .wait ? nil : router.deadline
    case .awaitingQuorum(_, let known): known.router == nil ? nil : router.deadline
    case .holding(let tenure): earliest(router.deadline, tenure.backoff?.end)
    case .handingOver(_, let handover): earliest(router.deadline, handover.deadline)
    }
  }

  private mutating func fireTimers(_ permission: HolderProbe.Permission, at now: Instant) {
    if let known = phase.knownHolder {
      // Rule 5
      let hasExpired = permission == .byTimer && router.deadline.isDue(at: now)
      guard hasExpired || permission == .atOnce else { return }
      if !phase.awaitsQuorum { takeOver(because: reasonToReplace(known), at: now) }
      phase.learn(.nobody)
      return
    }
    if router.deadline.isDue(at: now) { run(.timer, at: now) }
    if phase.isBackingOff { phase.updateTenure { tenure in _ = tenure.backoff?.end.takeIfDue(at: now) } }
    if let handover = phase.handover, handover.deadline <= now {
      fail(handover, because: handover.isTransferring ? .noTakeover : .notReady, at: now)
    }
  }
}

// MARK: - Beginning and ending a role

extension Election {
  /// A node participates while its priority is above 0. A holder leaves through a handover instead.
  private mutating func joinOrLeave(at now: Instant) {
    guard phase.tenure == nil else { return }
    guard let priority = Priority(rawValue: conditions.fitness.priority) else {
      if phase.role == .backup { becomeInactive(because: blocker, at: now) }
      return
    }
    router.priority = priority
    if case .inactive = phase { becomeStandby(.nobody, because: .startup, at: now) }
  }

  /// Becomes the holder or, by rule 9, waits for a quorum.
  private mutating func takeOver(because reason: Transition.Reason, at now: Instant) {
    guard conditions.hasQuorum else {
      phase = .awaitingQuorum(reason, phase.knownHolder ?? .nobody)
      return
    }
    self.reason = reason
    phase = .holding(Tenure(since: now, publishedFitness: conditions.fitness, lastAdvertisement: now))
    router.priority = Priority(rawValue: advertisedFitness.priority) ?? router.priority
    run(.takeOver, at: now)
  }

  /// Steps down after a standstill (rule 7), or without a quorum (rule 9).
  private mutating func giveUpIfOverdue(at now: Instant) {
    guard let tenure = phase.tenure else { return }
    let absence = now - tenure.lastAdvertisement
    if !conditions.hasQuorum {
      run(.shutdown, at: now)
      stepDown(for: nil, because: .noQuorum, at: now)
    } else if isAdvertising, absence >= conditions.maxAbsence {
      if let wakeUp = tenure.lastWakeUp, now - wakeUp < Timing.answerTime { return }
      stepDown(for: nil, because: .absence(absence), at: now)
    } else if router.deadline.isDue(at: now) {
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
    router.priority = priority
    // Active_Down_Timer starts now. After a stall, the successor's next hello may describe the same old advertisement
    // again. If that set the timer back, this node would take over a second time.
    var followed = successor
    followed?.heard = now
    becomeStandby(followed.map(KnownHolder.following) ?? .nobody, because: reason, at: now)
  }

  private mutating func becomeStandby(_ known: KnownHolder, because reason: Transition.Reason, at now: Instant) {
    self.reason = reason
    phase = .standby(known)
    run(.startup, at: now)
    // Priority 255 starts as the Active Router. RFC 9568 §6.4.1
    if isAdvertising { takeOver(because: .addressOwner, at: now) }
  }

  private mutating func becomeInactive(because blocker: Blocker, successor: ActiveRouter? = nil, at now: Instant) {
    run(.shutdown, at: now)
    reason = .blocker(blocker)
    phase = .inactive(blocker, successor: successor)
  }

  private mutating func adopt(_ new: VirtualRouter.Parameters, at now: Instant) {
    let old = exchange(&router.parameters, with: new)
    // Firing the timer early makes a holder advertise now.
    if isAdvertising { run(.timer, at: now) }

    // Version 2 discards advertisements with another interval (RX-11). Version 3 counts in the holder's interval.
    let countsInOwnInterval = holder == nil || new.version == .v2
    let hasNewInterval = countsInOwnInterval && new.interval != old.interval
    guard phase.role == .backup, hasNewInterval || new.version != old.version else { return }
    run(.shutdown, at: now)
    becomeStandby(.nobody, because: .startup, at: now)
  }

  private func reasonToReplace(_ known: KnownHolder) -> Transition.Reason {
    switch known {
    case .nobody: .noAdvertisement
    case .following(let holder), .resigned(let holder): .silence(holder)
    case .releasing(let holder): .released(holder)
    case .preempting(let holder): conditions.isPinned ? .moved(holder) : .preemption(holder)
    }
  }

  private var blocker: Blocker { conditions.blocker ?? .stopped }
}

// MARK: - The handover (rule 3)
//
// There is one handover, for a drain, a move, a stop, a failback, and each fault that the holder knows of:
//
// 1. The successor answers that it is ready.
// 2. The holder advertises its present priority. The successor takes over, and its kernel confirms the addresses.
// 3. The holder releases the addresses.
//
// A plain peer cannot answer. It skips step 1, and its advertisement counts as the confirmation. No step waits for a hook.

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
      let isWaiting = phase.handover?.step == handover.step && phase.handover?.successor == handover.successor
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
    // Until the successor is told to take over, the holder can change its mind.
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
    case .asking(let since, _): awaitReadiness(in: handover, since: since, at: now)
    case .transferring(let since, _): awaitTakeover(in: handover, since: since, at: now)
    }
  }

  /// Step 1. A holder that has had to drop the addresses has no service left to protect, and does not wait.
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

  /// Step 2, as long as no other holder has been seen. ``meetInTransfer(_:from:at:)`` completes it.
  private mutating func awaitTakeover(in handover: Handover, since: Instant, at now: Instant) {
    let member = conditions.state(of: handover.successor, at: now)
    let knowsOfRequest = member?.hasConfirmed(since) == true

    // Rule 9: a successor gets the votes only after this node has released the addresses.
    let electable = conditions.electable.first { address in
      let isInformedSuccessor = address == member?.address && knowsOfRequest
      return isInformedSuccessor || !isAdvertising
    }
    if let electable {
      let priority = conditions.members.current(electable, at: now)?.report.fitness.priority ?? 1
      let successor = ActiveRouter(address: electable, priority: AdvertisedPriority(fieldValue: priority), heard: now)
      stepDown(for: successor, because: .superseded(successor), at: now)
      return
    }

    if let member, knowsOfRequest, !member.isActive, !member.report.fitness.shouldReplace(advertisedFitness) {
      fail(handover, because: .noTakeover, at: now)
      return
    }

    // A member that was told to take over may have the addresses already, so a holder that serves waits for its answer.
    let hasRecovered = conditions.fitness.priority > phase.tenure?.publishedFitness.priority ?? 0
    let awaitsMember = handover.successor != .plainVRRP && handover.keepsAddresses
    if hasRecovered, !awaitsMember { endWithoutSuccessor(at: now) }
  }

  /// Step 3. A member's advertisement does not show that its kernel has the addresses, but its hello does.
  private mutating func meetInTransfer(_ sighting: Sighting, from member: MemberState?, at now: Instant) {
    let other = sighting.router
    guard other.priority != .releasing else { return }
    // The sender's last hello is out of date if its vipd has just stopped, and keepalived runs there now.
    let isReplaced = phase.handover?.successor == .plainVRRP && member?.report.fitness.priority == 0
    if let member, !isReplaced, !member.isActive || member.report.isInstalling { return }

    if !isAdvertising || phase.handover?.successor == .member(other.address) {
      stepDown(for: other, because: .superseded(other), at: now)
      run(sighting.event(preemptMode: false), at: now)
    } else {
      contest(sighting, at: now)
    }
  }

  /// The successor has failed in step 1 or 2. A holder that must leave goes on with the next candidate. So does each
  /// holder after plain VRRP, which was only a guess. A drain, a move, or a failback is aborted.
  private mutating func fail(_ handover: Handover, because obstacle: Obstacle, at now: Instant) {
    let passedOver = handover.passedOver.union([handover.successor])
    let goesOn = handover.successor == .plainVRRP || mustLeave(for: handover.successor, at: now)
    if goesOn, let next = chooseSuccessor(for: leavingFitness, except: passedOver, at: now) {
      phase.updateHandover { $0.passedOver = passedOver }
      turn(to: next, at: now)
    } else {
      abort(handover, because: obstacle, at: now)
    }
  }

  /// The same handover is tried again after a backoff, if its motive lasts. `vipctl` takes back a drain or a move.
  private mutating func abort(_ handover: Handover, because obstacle: Obstacle, at now: Instant) {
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

  /// A holder stays, unless it has priority 0 or has dropped the addresses.
  private mutating func endWithoutSuccessor(at now: Instant) {
    guard let tenure = phase.tenure, leavingFitness.priority > 0 else {
      run(.shutdown, at: now)
      stepDown(for: nil, because: .startup, at: now)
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

  private func firstStep(with successor: Successor, at now: Instant) -> Handover.Step {
    let timeout = mustLeave(for: successor, at: now) ? Timing.urgentReadinessTimeout : Timing.handoverStepTimeout
    return .asking(since: now, until: now + timeout)
  }

  private func takeoverTimeout(of successor: Successor) -> Duration {
    guard successor == .plainVRRP else { return Timing.handoverStepTimeout }
    return Timing.plainTakeoverTimeout(router.parameters, afterPriority: leavingFitness.priority)
  }

  /// True for a stop, a forced drain, and a fault. False for a drain, a move, and a failback.
  private func mustLeave(for successor: Successor, at now: Instant) -> Bool {
    if leavingFitness.priority == 0 { return true }
    if conditions.blocker == .drained(isForced: false) { return false }
    guard let member = conditions.state(of: successor, at: now), member.report.fitness.priority > 0 else {
      return !conditions.fitness.isHealthy
    }
    return member.report.fitness.isHealthier(than: conditions.fitness)
  }

  /// A holder that has dropped the addresses accepts any successor.
  private var leavingFitness: Fitness { phase.handover?.keepsAddresses == false ? .absent : conditions.fitness }

  /// To whom this holder would hand over if it had this fitness; nil if it would stay.
  func chooseSuccessor(for fitness: Fitness, except passedOver: Set<Successor> = [], at now: Instant) -> Successor? {
    var candidates = conditions.candidates(at: now)
    candidates.removeAll { passedOver.contains(.member($0.address)) }
    if fitness == conditions.fitness { candidates.removeAll { conditions.withheld.contains($0.address) } }
    let bestMember = successor(of: fitness, among: candidates)

    // A plain peer learns of a handover only from a priority that falls.
    let priorityFalls = fitness.priority < phase.tenure?.publishedFitness.priority ?? 0
    let isPlainPeerBest = priorityFalls && conditions.bestPlainPeer > (bestMember?.fitness ?? fitness).priority
    let isLastResort = priorityFalls && fitness.priority == 1 && conditions.withheld.isEmpty
    let mayDrainToSilentPeer = isLastResort && conditions.hasSilentPeer
    let acceptsAnyRouter = fitness.priority == 0 || mayDrainToSilentPeer
    let isLastChance = bestMember == nil && acceptsAnyRouter
    if isPlainPeerBest || isLastChance, !passedOver.contains(.plainVRRP) { return .plainVRRP }
    return bestMember.map { .member($0.address) }
  }

  private func motive(at now: Instant) -> HandoverBackoff.Motive? {
    guard let successor = chooseSuccessor(for: conditions.fitness, at: now) else { return nil }
    return HandoverBackoff.Motive(
      ownPriority: conditions.fitness.priority, successor: successor,
      successorsPriority: conditions.state(of: successor, at: now)?.report.fitness.priority)
  }

  /// Brings a holder's advertisements up to date. In a handover, the priority falls only with step 2, and never rises.
  private mutating func publishFitness(at now: Instant) {
    guard var fitness = phase.tenure?.publishedFitness else { return }
    if let handover = phase.handover {
      if handover.isTransferring, leavingFitness.priority <= fitness.priority { fitness = leavingFitness }
      // Without the addresses, it must not win against a node that has them.
      if !handover.keepsAddresses { fitness.priority = min(fitness.priority, 1) }
    } else {
      fitness = conditions.fitness
    }
    phase.updateTenure { $0.publishedFitness = fitness }

    guard let priority = Priority(rawValue: advertisedFitness.priority) else {
      run(.shutdown, at: now)
      return
    }
    let oldPriority = exchange(&router.priority, with: priority)
    if !isAdvertising {
      run(.startup, at: now)
      run(.takeOver, at: now)
    } else if priority != oldPriority {
      run(.timer, at: now)
    }
  }
}

// MARK: - What other nodes say

extension Election {
  private mutating func receive(_ sighting: Sighting, at now: Instant) {
    let wasAdvertising = isAdvertising
    let losingPriority = router.priority
    consider(sighting, from: conditions.members.current(sighting.router.address, at: now), at: now)
    if wasAdvertising, phase.role == .backup { actions.append(.farewell(losingPriority, to: sighting.router.address)) }
  }

  private mutating func receive(_ member: MemberState, at now: Instant) {
    if member.report.isHolder {
      receive(fromHolder: member, at: now)
    } else {
      receive(fromStandby: member, at: now)
    }
    if isAdvertising, member.report.hasYielded { actions.append(.announceAgain) }
  }

  /// Handles the hello of a holder, by rules 1, 3, and 4.
  private mutating func receive(fromHolder member: MemberState, at now: Instant) {
    let sighting = member.sighting(at: now)
    if let tenure = phase.tenure, isAdvertising {
      // A hello from before this node's takeover cannot show whether the member knows of that takeover.
      guard member.time > tenure.since else { return }
      if mustYield(to: member, holdingSince: tenure.since) {
        stepDown(for: sighting.router, because: .unheard(sighting.router), at: now)
        return
      }
    }
    consider(sighting, from: member, at: now)

    guard phase.role == .backup, acceptsRequest(of: member, at: now) else { return }
    let predecessor: KnownHolder = member.isActive ? .preempting(sighting.router) : .releasing(sighting.router)
    takeOver(because: reasonToReplace(predecessor), at: now)
  }

  private mutating func receive(fromStandby member: MemberState, at now: Instant) {
    switch phase.knownHolder {
    case .following(let holder), .preempting(let holder):
      if holder.address == member.address, holder.heard < member.time { acceptResignation(of: holder, at: now) }
    case .nobody: shareSilence(of: member, at: now)
    case .releasing, .resigned, nil: break
    }
  }

  /// The known holder says that it is a standby now, for example when its link is back. Within two intervals of silence
  /// (rule 6), it may win again and keep its connections. Later, its hello counts as the advertisement with priority 0
  /// that it could not send.
  private mutating func acceptResignation(of holder: ActiveRouter, at now: Instant) {
    guard let silence, now - silence.since >= silence.interval.duration * 2 else {
      phase.learn(.resigned(holder))
      return
    }
    run(.advertisement(.releasing, silence.interval, sender: holder.address, preemptMode: false), at: now)
    phase.learn(.releasing(ActiveRouter(address: holder.address, priority: .releasing, heard: now)))
  }

  /// Rule 6. Otherwise a worse node that has started a moment earlier would win, and a failback would follow.
  ///
  /// After two intervals, that node is about to take over, and this one would have no time left for rule 5. A node
  /// whose link flaps should not win at all.
  private mutating func shareSilence(of member: MemberState, at now: Instant) {
    let isBetter = conditions.fitness.priority > member.report.fitness.priority && !conditions.isFlapping
    guard isBetter, router.priority != .addressOwner, member.report.silence > .zero, let own = silence else { return }
    let begin = member.time - member.report.silence
    guard begin < own.since, now - begin < own.interval.duration * 2 else { return }
    // Restarts Active_Down_Timer as if this node had begun to wait together with the member.
    run(.shutdown, at: now)
    run(.startup, at: begin)
  }

  /// Step 2 of a handover, on the successor. Beside a second holder, this node would only be a third one.
  private func acceptsRequest(of holder: MemberState, at now: Instant) -> Bool {
    guard holder.report.request == .takeOver, now - holder.time < Timing.maxRequestAge else { return false }
    let others = conditions.members.filter { $0.address != holder.address && $0.isAlive(at: now) }
    let isContested = others.contains { $0.isActive && !$0.seemsDeaf }
    return !isContested && !followsPlainPeer && conditions.fitness.shouldReplace(holder.report.fitness)
  }

  /// Whether a plain peer has taken over already, which a holder behind a firewall cannot hear.
  private var followsPlainPeer: Bool {
    guard conditions.bestPlainPeer > 0, case .following(let holder) = phase.knownHolder else { return false }
    return !conditions.members.contains { $0.address == holder.address }
  }

  /// Rule 4. A member with a higher priority needs no rule: it wins by the RFC.
  private func mustYield(to member: MemberState, holdingSince since: Instant) -> Bool {
    let theirs = member.report.fitness
    let wouldLose = member.isActive && theirs.priority <= router.priority.rawValue
    guard wouldLose, router.priority != .addressOwner else { return false }
    let missesThisNode = !member.report.namesReceiver || member.hasMissedAll(since: max(since, member.roleSince))
    let servesAsWell = member.hearing == .members && !conditions.fitness.rescues(from: theirs)
    return missesThisNode && servesAsWell
  }

  private mutating func consider(_ sighting: Sighting, from member: MemberState?, at now: Instant) {
    // Rule 2. A holder needs less evidence than a standby: the holder merely keeps the addresses, but a standby would
    // take them.
    let isDeaf = isAdvertising ? member?.seemsDeaf : member?.isDeaf
    if isDeaf == true, sighting.router.priority != .releasing {
      if isAdvertising { actions.append(.announceAgain) }
      return
    }
    switch phase {
    case .inactive: break
    case .standby(let known), .awaitingQuorum(_, let known): follow(sighting, from: member, after: known)
    case .handingOver(_, let handover) where handover.isTransferring || !isAdvertising:
      meetInTransfer(sighting, from: member, at: now)
    case .holding, .handingOver:
      // The predecessor advertises until it has this node's confirmation.
      if member?.report.request != .takeOver { contest(sighting, at: now) }
    }
  }

  /// A standby receives an Active Router. RFC 9568 §6.4.2
  private mutating func follow(_ sighting: Sighting, from member: MemberState?, after known: KnownHolder) {
    guard case .backup(let oldTimer, let interval) = router.state else { return }
    let other = sighting.router
    let preemptMode = preempts(sighting, member)
    let isPreempted = preemptMode && other.priority.fieldValue < router.priority.rawValue
    guard known.isSuperseded(by: other, isPreempted: isPreempted, memory: interval.duration * 3) else { return }

    var updated = router
    _ = updated.handle(sighting.event(preemptMode: preemptMode), at: other.heard)
    if other.priority == .releasing {
      router = updated
      phase.learn(.releasing(other))
    } else if isPreempted {
      phase.learn(.preempting(other))
    } else {
      // A hello tells of an advertisement in the past. That must not shorten the timer of a node that has just started.
      if known.router != nil || !updated.deadline.isDue(at: oldTimer) { router = updated }
      let isAsked = member?.report.request == .takeOver
      if isAsked {
        phase.learn(.following(other))
      } else {
        phase = .standby(.following(other))
      }
    }
  }

  /// Preempt_Mode, for one holder. By rule 3, a member is preempted only if it is unhealthy and cannot hear this node.
  private func preempts(_ sighting: Sighting, _ member: MemberState?) -> Bool {
    guard case .contending(let priority) = sighting.router.priority else { return false }
    guard let member else { return conditions.fitness.shouldReplace(Fitness(priority, of: sighting.healthyPriority)) }
    return !member.receivesThisNode && conditions.fitness.rescues(from: member.report.fitness)
  }

  /// Two Active Routers meet, and the higher priority wins. RFC 9568 §6.4.3
  private mutating func contest(_ sighting: Sighting, at now: Instant) {
    let reply = router.handle(sighting.event(preemptMode: false), at: now)
    guard isAdvertising else {
      stepDown(for: sighting.router, because: .superseded(sighting.router), at: now)
      return
    }
    actions.append(.announceAgain)
    let minDistance = Timing.minReplyDistance(at: router.parameters.interval)
    if let lastReply = phase.tenure?.lastReply, now - lastReply < minDistance { return }
    phase.updateTenure { $0.lastReply = now }
    perform(reply, at: now)
  }
}

// MARK: - What others read

extension Election {
  /// The other holder that this node follows, preempts, or has handed over to.
  public var holder: ActiveRouter? {
    if case .inactive(_, let successor) = phase { return successor }
    return phase.knownHolder?.router
  }

  /// What this node advertises, and tells the members.
  public var advertisedFitness: Fitness {
    guard var fitness = phase.tenure?.publishedFitness else { return conditions.fitness }
    fitness.priority = min(fitness.priority, conditions.maxAdvertisedPriority)
    return fitness
  }

  /// What this holder asks of a member.
  public func request(to member: IPAddress) -> Hello.Request {
    guard let handover = phase.handover, handover.successor == .member(member) else { return .none }
    return handover.isTransferring ? .takeOver : .prepare
  }

  /// Since when a standby has heard no holder; nil if its timer runs for another reason.
  var silence: (since: Instant, interval: AdvertisementInterval)? {
    guard case .standby(let known) = phase, case .backup(let timer, let interval) = router.state else { return nil }
    switch known {
    case .preempting, .releasing: return nil
    case .nobody, .following, .resigned:
      return (timer - router.parameters.version.activeDownInterval(of: router.priority, at: interval), interval)
    }
  }
}

// MARK: - The RFC's state machine

extension Election {
  /// False on a holder that has sent priority 0, and waits for a successor.
  private var isAdvertising: Bool { router.state.name == .active }

  private mutating func run(_ event: VirtualRouter.Event, at now: Instant) {
    perform(router.handle(event, at: now), at: now)
  }

  private mutating func perform(_ new: [VirtualRouter.Action], at now: Instant) {
    for action in new {
      switch action {
      case .advertise(let priority):
        phase.updateTenure { $0.lastAdvertisement = now }
        actions.append(.advertise(priority))
      case .announce: actions.append(.announce)
      }
    }
  }
}

extension Election.Sighting {
  fileprivate func event(preemptMode: Bool) -> VirtualRouter.Event {
    .advertisement(router.priority, interval, sender: router.address, preemptMode: preemptMode)
  }
}

extension KnownHolder {
  /// Whether a sighting replaces what a standby knows.
  ///
  /// - Parameters:
  ///   - isPreempted: whether the standby would preempt `other`.
  ///   - memory: after this time without an advertisement, the known router no longer counts.
  fileprivate func isSuperseded(by other: ActiveRouter, isPreempted: Bool, memory: Duration) -> Bool {
    guard let known = router, other.heard - known.heard < memory else { return true }
    let isSameRouter = known.address == other.address
    let startsElection = isPreempted || other.priority == .releasing
    // A hello can describe an advertisement that is older than the last one received.
    let isNewer = other.heard >= known.heard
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
