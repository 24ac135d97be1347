// One virtual router on one node: the RFC's state machine, and the rules that vipd adds. No other code starts or ends a role.
//
// 1. A member's "I hold them" counts as its advertisement. Neither counts if that member receives nothing: it serves no client.
// 2. The holder names its successor, which takes over at once (leadership transfer, as in Raft). So a Backup preempts only a holder that
//    cannot name it: another VRRP implementation, or an unhealthy one that does not receive this node.
// 3. A holder yields to another one that does not receive it, because that one will never yield; but only if that one can serve as well.
// 4. A Backup does not take over while a silent holder's kernel still serves the addresses, or without a majority that it needs.
// 5. A holder that leaves serves until another node is Active.
// 6. A holder gives up when its right has ended: it has lost its majority, or has stood still for too long.
// 7. A takeover after silence is provisional: if the old holder returns in time, it keeps the addresses.
//
// A value without a clock or I/O. Architecture.md explains it with a picture.

import NetworkTypes
import Peers
import VRRP

package struct Election: Sendable {
  /// What the rest of the node contributes. The election does not ask why.
  package struct Conditions: Sendable {
    package var fitness = Fitness.absent
    /// Why the priority is 0.
    package var blocker = Blocker.stopped
    /// Whether the priority is an admin's choice. Only for the reason of a transition.
    package var isChosen = false
    /// False if the file requires a majority, and this node has none.
    package var hasQuorum = true
    /// The members that can get a majority as soon as this node has released its own.
    package var electable: [IPAddress] = []
    /// Whether units must stop before this node names a successor.
    package var areUnitsRunning = false
    /// The highest priority among the peers that may run another VRRP implementation.
    package var bestPlainPeer: UInt8 = 0
    /// After this time without an advertisement, the lease has ended, and another node may have taken over.
    package var longestAbsence = Duration.seconds(3)
    /// A takeover is provisional until the old holder has been silent for this time.
    package var longestPause = Duration.zero
  }

  /// Rule 4: what `HolderProbe` has found out about a silent holder.
  package enum Permission: Sendable { case wait, byTimer, atOnce }

  package enum Action: Sendable, Hashable {
    case advertise(AdvertisedPriority)
    /// After this node has yielded: one more advertisement, to the winner, which then announces the addresses again (FSM-12).
    case farewell(to: IPAddress)
    case announce
    /// Another Active Router may have announced the addresses.
    case announceAgain
    case stopUnits
    case askMembers
    /// The provisional takeover has become final.
    case confirm
    /// Always last.
    case transition(Transition)
  }

  /// Another Active Router, as its advertisement or its hello shows it.
  package struct Sighting: Sendable {
    package var router: ActiveRouter
    package var interval: AdvertisementInterval
    /// Its priority while all its trackers are up.
    package var healthyPriority: Priority

    package init(_ router: ActiveRouter, interval: AdvertisementInterval, healthyPriority: Priority) {
      (self.router, self.interval, self.healthyPriority) = (router, interval, healthyPriority)
    }
  }

  package var conditions = Conditions()
  package private(set) var router: VirtualRouter
  /// Active while this node wants the addresses. That is the only output that concerns the kernel, and the reconciler makes it true.
  package private(set) var role = StateName.initialize
  /// The other holder that this node follows, preempts, or has handed over to.
  package private(set) var holder: ActiveRouter?
  /// Set while this node would be Active if it had a majority: why.
  package private(set) var candidacy: Transition.Reason?
  package private(set) var provisional: Provisional?
  /// The member that this holder asks to take over.
  package private(set) var successor: IPAddress?
  /// Whether this holder names no successor, because a router without vipd may be a better one.
  package private(set) var leavesItToVRRP = false
  package private(set) var lastAdvertisement = Instant(sinceBoot: .zero)

  /// The last holder, after it has said that it is none any longer.
  private var formerHolder: ActiveRouter?
  private var isPreempting = false
  private var activeSince = Instant(sinceBoot: .zero)
  private var lastReply: Instant?
  /// Rule 5: when this node next looks whether it should still wait.
  private var handoverEnd: Instant?
  /// When each member was named that has not confirmed it yet.
  private var unanswered: [IPAddress: Instant] = [:]
  /// Of the next transition to Backup or Active.
  private var reason = Transition.Reason.startup
  private var actions: [Action] = []

  package init(_ router: VirtualRouter) { self.router = router }

  /// Whether this node has sent priority 0, and waits for a successor.
  package var isLeaving: Bool { handoverEnd != nil }

  /// What this node advertises, and tells the members.
  package var fitness: Fitness {
    var fitness = conditions.fitness
    fitness.priority = min(fitness.priority, provisional?.priority ?? .max)
    return fitness
  }

  /// When ``update(_:permission:at:)`` is due.
  package func deadline(_ permission: Permission) -> Instant? {
    let isHeldBack = role == .backup && (permission == .wait || candidacy != nil && holder == nil)
    let answerEnd = successor.flatMap { unanswered[$0] }.map { $0 + Timing.successorTime }
    return earliest(isHeldBack ? nil : router.deadline, handoverEnd, answerEnd, isActive ? provisional?.deadline : nil)
  }

  /// Since when a Backup has heard no holder; nil if its timer runs for another reason.
  var silence: (since: Instant, interval: AdvertisementInterval)? {
    guard case .backup(let timer, let interval) = router.state, !isPreempting, holder?.priority != .releasing,
      candidacy == nil
    else { return nil }
    return (timer - router.parameters.version.activeDownInterval(of: router.priority, at: interval), interval)
  }

  // MARK: - Events

  /// Call this after each change of the conditions, and at the deadline. Calling it more often does no harm.
  package mutating func update(_ members: [MemberState], permission: Permission, at now: Instant) -> [Action] {
    giveUpIfOverdue(at: now)
    if let priority = Priority(rawValue: fitness.priority) {
      participate(with: priority, at: now)
      fireTimer(permission, members, at: now)
    } else {
      leave(members, at: now)
    }
    return finish(members, at: now)
  }

  /// An advertisement has passed all receive checks.
  package mutating func receive(_ sighting: Sighting, _ members: [MemberState], at now: Instant) -> [Action] {
    giveUpIfOverdue(at: now)
    let wasActive = isActive
    consider(sighting, from: members.current(sighting.router.address, at: now), at: now)
    if wasActive, !isActive { actions.append(.farewell(to: sighting.router.address)) }
    return finish(members, at: now)
  }

  /// A member's hello has arrived. `members` has it already.
  package mutating func receive(_ member: MemberState, _ members: [MemberState], at now: Instant) -> [Action] {
    giveUpIfOverdue(at: now)
    if member.report.isHolder {
      consider(holder: member, among: members, at: now)
    } else if let known = holder, known.address == member.address, known.priority != .releasing,
      known.heard < member.time
    {
      (holder, formerHolder, isPreempting) = (nil, known, false)
    }
    if isActive, member.report.hasYielded { actions.append(.announceAgain) }
    return finish(members, at: now)
  }

  /// This node was the holder until vipd restarted, and the kernel still has the addresses.
  package mutating func resume(_ members: [MemberState], at now: Instant) -> [Action] {
    guard let priority = Priority(rawValue: conditions.fitness.priority) else { return [] }
    participate(with: priority, at: now)
    takeOver(because: .resumption, [], at: now)
    return finish(members, at: now)
  }

  /// Takes the parameters of a new file, and advertises now if this node is Active.
  package mutating func refresh(_ new: VirtualRouter.Parameters, at now: Instant) -> [Action] {
    let old = router.parameters
    // A Backup's timer counts in its own interval if it follows no router, or if version 2 has discarded other intervals (RX-11).
    let isTimerOld = new.version != old.version || new.interval != old.interval && (holder == nil || new.version == .v2)
    router.parameters = new
    if isTimerOld, role == .backup { restart(at: now) }
    if isActive { run(.timer, at: now) }
    return actions.takeAll()
  }

  // MARK: - This node

  private var isActive: Bool { if case .active = router.state { true } else { false } }

  private mutating func participate(with priority: Priority, at now: Instant) {
    let isNews = isActive && router.priority != priority
    router.priority = priority
    if router.state == .initialize {
      (reason, handoverEnd) = (priority == .addressOwner ? .addressOwner : .startup, nil)
      restart(at: now)
      // It was about to leave, and still has the addresses.
      if role == .active { takeOver(because: .resumption, [], at: now) }
    } else if isNews {
      run(.timer, at: now)
    }
  }

  private mutating func fireTimer(_ permission: Permission, _ members: [MemberState], at now: Instant) {
    let isDue = router.deadline.map { $0 <= now } ?? false
    if isActive {
      if isDue { run(.timer, at: now) }
    } else if permission == .atOnce || isDue && permission == .byTimer {
      takeOver(because: candidacy ?? expectation, members, at: now)
      holder = nil
    } else if let candidacy {
      takeOver(because: candidacy, members, at: now)
    }
  }

  /// Why Active_Down_Timer runs.
  private var expectation: Transition.Reason {
    guard let holder else { return formerHolder.map(Transition.Reason.silence) ?? .noAdvertisement }
    return holder.priority == .releasing || isPreempting ? replacement(of: holder) : .silence(holder)
  }

  private func replacement(of holder: ActiveRouter) -> Transition.Reason {
    if holder.priority == .releasing { return .released(holder) }
    return conditions.isChosen ? .moved(holder) : .preemption(holder)
  }

  /// Rule 4
  private mutating func takeOver(because reason: Transition.Reason, _ members: [MemberState], at now: Instant) {
    guard conditions.hasQuorum else { return candidacy = reason }
    if reason != .resumption { provisional = provisionalTakeover(because: reason, members, at: now) }
    router.priority = Priority(rawValue: fitness.priority) ?? router.priority
    self.reason = reason
    run(.takeOver, at: now)
  }

  /// Rule 5
  private mutating func leave(_ members: [MemberState], at now: Instant) {
    if isActive { handoverEnd = now + Timing.handoverTime(router.parameters.version, at: router.parameters.interval) }
    if router.state != .initialize { run(.shutdown, at: now) }
    guard let end = handoverEnd, end <= now else { return }
    // A vipd that has ended could not remove the addresses when a slow member takes over after all.
    let mayWait = conditions.blocker == .stopped && now - lastAdvertisement < Timing.longestHandover
    handoverEnd = mayWait && hasStandby(among: members, at: now) ? now + Timing.answerTime : nil
  }

  /// Rule 6
  private mutating func giveUpIfOverdue(at now: Instant) {
    if !conditions.hasQuorum { handoverEnd = nil }
    guard isActive else { return }
    if !conditions.hasQuorum {
      reason = .noMajority
      restart(at: now)
    } else if now - lastAdvertisement >= max(conditions.longestAbsence, conditions.longestPause) {
      reason = .absence(now - lastAdvertisement)
      run(.yield, at: now)
    }
  }

  /// Rule 7. The successor of a provisional holder waits for the same old holder.
  private func provisionalTakeover(because reason: Transition.Reason, _ members: [MemberState], at now: Instant)
    -> Provisional?
  {
    let pause = conditions.longestPause
    let standIn = members.first { member in member.address == reason.otherRouter?.address }
    if let standIn, case let end = standIn.time + standIn.report.provisionalRest, now < end,
      standIn.report.isProvisional
    {
      return Provisional(replacing: nil, among: members, silentSince: end - pause, longestPause: pause, at: now)
    }
    switch reason {
    case .silence where holder != nil || formerHolder == nil, .noAdvertisement:
      let since = holder?.heard ?? silence?.since ?? now
      return Provisional(replacing: holder, among: members, silentSince: since, longestPause: pause, at: now)
    default: return nil
    }
  }

  private mutating func reviewProvisional(_ members: [MemberState], at now: Instant) {
    // A holder that leaves may stay after all.
    guard isActive else { return provisional = isLeaving ? provisional : nil }
    if provisional?.takeQuestion(at: now) == true { actions.append(.askMembers) }
    guard provisional?.isOver(members, at: now) == true else { return }
    provisional = nil
    if let priority = Priority(rawValue: fitness.priority) { participate(with: priority, at: now) }
    actions.append(.confirm)
  }

  // MARK: - Other holders

  /// Rules 1 to 3
  private mutating func consider(holder member: MemberState, among members: [MemberState], at now: Instant) {
    let priority = AdvertisedPriority(fieldValue: member.report.fitness.priority)
    let heard = priority == .releasing ? now : member.time - member.report.silence
    let other = ActiveRouter(address: member.address, priority: priority, heard: heard)
    let sighting = Sighting(other, interval: member.report.interval, healthyPriority: member.report.healthyPriority)
    if isActive {
      // It may not know yet that this node is Active.
      guard member.time > activeSince else { return }
      if mustYield(to: member) { return yield(to: other, because: .unheard(other), at: now) }
    }
    consider(sighting, from: member, at: now)
    guard role == .backup, member.report.handover == .toReceiver, now - member.time < Timing.longestRequest else {
      return
    }
    // Beside a second holder, this node would only be a third one.
    let isContested = members.contains {
      $0.address != member.address && $0.isActive && $0.isAlive(at: now) && !$0.seemsDeaf
    }
    if !isContested || member.report.isProvisional, conditions.fitness.shouldReplace(member.report.fitness) {
      takeOver(because: replacement(of: other), members, at: now)
    }
  }

  /// Rule 3
  private func mustYield(to member: MemberState) -> Bool {
    let missesThisNode = !member.report.isProvisional && member.hasMissedAll(since: max(activeSince, member.roleSince))
    let staysActive = !member.report.namesReceiver || missesThisNode
    let theirs = member.report.fitness
    let servesClients = member.hearing == .members && !conditions.fitness.rescues(from: theirs)
    return member.isActive && staysActive && servesClients && theirs.priority <= router.priority.rawValue
      && router.priority != .addressOwner
  }

  private mutating func consider(_ sighting: Sighting, from member: MemberState?, at now: Instant) {
    let other = sighting.router
    // Rule 1. A holder may doubt sooner than a Backup, because it only stays.
    if let member, other.priority != .releasing, isActive ? member.seemsDeaf : member.isDeaf {
      if isActive { actions.append(.announceAgain) }
      return
    }
    let preemptMode = preempts(other, healthyPriority: sighting.healthyPriority, member)
    let event = VirtualRouter.Event.advertisement(
      other.priority, sighting.interval, sender: other.address, preemptMode: preemptMode)
    switch router.state {
    case .initialize:
      if isLeaving, other.priority != .releasing { (holder, handoverEnd) = (other, nil) }
    case .backup(_, let interval):
      follow(other, event, every: interval, isNamed: member?.report.handover == .toReceiver)
    case .active:
      // The predecessor's last advertisements may arrive after its request.
      if member?.report.handover != .toReceiver { contest(other, event, at: now) }
    }
  }

  /// Rule 2: Preempt_Mode, for one holder.
  private func preempts(_ other: ActiveRouter, healthyPriority: Priority, _ member: MemberState?) -> Bool {
    guard case .contending(let priority) = other.priority else { return false }
    let own = conditions.fitness
    guard let member else { return own.shouldReplace(Fitness(priority, of: healthyPriority)) }
    let theirs = member.report.fitness
    return member.report.handover == .byVRRP
      ? own.shouldReplace(theirs) : !member.receivesThisNode && own.rescues(from: theirs)
  }

  private mutating func follow(
    _ other: ActiveRouter, _ event: VirtualRouter.Event, every interval: AdvertisementInterval, isNamed: Bool
  ) {
    let known = holder.flatMap { holder in other.heard - holder.heard < interval.duration * 3 ? holder : nil }
    let followsAnother =
      known.map { $0.address != other.address && $0.priority != .releasing && !isPreempting } ?? false
    var next = router
    _ = next.handle(event, at: other.heard)
    if other.priority == .releasing {
      // While a partition heals, the end of a third holder must not start an election. Nor does a repetition restart Skew_Time.
      if followsAnother || known?.address == other.address && known?.priority == .releasing { return }
      (router, holder) = (next, other)
    } else if case .advertisement(.contending(let theirs), _, _, preemptMode: true) = event, theirs < router.priority {
      if !followsAnother { (holder, isPreempting) = (other, true) }
    } else if known.map({ $0.heard <= other.heard || $0.priority == .releasing && $0.address != other.address }) ?? true
    {
      // A hello tells of an advertisement in the past. That must not shorten the timer of a node that has just started.
      if holder != nil || earliest(next.deadline, router.deadline) == router.deadline { router = next }
      (holder, isPreempting) = (other, false)
      if !isNamed { candidacy = nil }
    }
  }

  private mutating func contest(_ other: ActiveRouter, _ event: VirtualRouter.Event, at now: Instant) {
    let reply = router.handle(event, at: now)
    guard isActive else { return (holder, reason) = (other, .superseded(other)) }
    actions.append(.announceAgain)
    guard lastReply.map({ now - $0 >= Timing.leastReplyDistance(at: router.parameters.interval) }) ?? true else {
      return
    }
    lastReply = now
    perform(reply, at: now)
  }

  private mutating func yield(to other: ActiveRouter, because reason: Transition.Reason, at now: Instant) {
    run(.yield, at: now)
    (holder, handoverEnd, self.reason) = (other, nil, reason)
  }

  // MARK: - The successor

  /// What this holder tells a member.
  package func handover(to member: MemberState) -> Hello.Handover {
    if leavesItToVRRP { return .byVRRP }
    return successor == member.address ? .toReceiver : member.hasSameFile ? .none : .afterReload
  }

  /// Whether any member would take over if this node left.
  package func hasStandby(among members: [MemberState], at now: Instant) -> Bool {
    Failover.successor(of: .absent, among: members.filter { $0.isStandby(at: now) }.map(\.candidate)) != nil
  }

  /// Rule 2
  private mutating func nameSuccessor(among members: [MemberState], at now: Instant) {
    let isAnyBetter = members.indices.contains { members[$0].report.fitness.priority > conditions.fitness.priority }
    guard isActive || isLeaving, isAnyBetter else {
      if !unanswered.isEmpty { unanswered = [:] }
      return (successor, leavesItToVRRP) = (nil, false)
    }
    for member in members where unanswered[member.address].map(member.hasConfirmed) == true {
      unanswered[member.address] = nil
    }
    let reachable = members.filter { member in
      let isOverdue = unanswered[member.address].map { now - $0 >= Timing.successorTime } ?? false
      return member.isStandby(at: now) && member.receivesThisNode && !isOverdue && (member.isConfigured || isLeaving)
    }
    var best = Failover.successor(of: conditions.fitness, among: reachable.map(\.candidate))
    // The old holder may return, and then a failback would have been a second move.
    if provisional != nil, best?.fitness.rescues(from: conditions.fitness) == false { best = nil }
    leavesItToVRRP = best.map { $0.fitness.priority < conditions.bestPlainPeer } ?? false
    if best != nil, isActive, conditions.areUnitsRunning {
      actions.append(.stopUnits)
      best = nil
    }
    let named = leavesItToVRRP ? nil : best?.address
    if let named, named != successor, unanswered[named] == nil { unanswered[named] = now }
    successor = named
  }

  /// With a majority, the successor can take over only after this node has released the addresses. It must know by then that it is named.
  private mutating func releaseMajority(_ members: [MemberState], at now: Instant) {
    guard let next = conditions.electable.first(where: { $0 == successor && unanswered[$0] == nil || isLeaving }) else {
      return
    }
    let priority = AdvertisedPriority(fieldValue: members.current(next, at: now)?.report.fitness.priority ?? 1)
    let other = ActiveRouter(address: next, priority: priority, heard: now)
    yield(to: other, because: .superseded(other), at: now)
    successor = nil
  }

  // MARK: - The state machine

  private mutating func run(_ event: VirtualRouter.Event, at now: Instant) {
    let before = router.state.name
    perform(router.handle(event, at: now), at: now)
    guard router.state.name != before else { return }
    (holder, formerHolder, isPreempting, candidacy) = (nil, nil, false, nil)
    if isActive { activeSince = now }
  }

  private mutating func restart(at now: Instant) {
    run(.shutdown, at: now)
    run(.startup, at: now)
  }

  private mutating func perform(_ new: [VirtualRouter.Action], at now: Instant) {
    for action in new {
      switch action {
      case .advertise(let priority):
        lastAdvertisement = now
        actions.append(.advertise(priority))
      case .announce: actions.append(.announce)
      }
    }
  }

  /// Comes last in each event.
  private mutating func finish(_ members: [MemberState], at now: Instant) -> [Action] {
    reviewProvisional(members, at: now)
    nameSuccessor(among: members, at: now)
    releaseMajority(members, at: now)
    let new = isLeaving && role == .active && conditions.blocker.leavesTime ? .active : router.state.name
    if new != role {
      let cause = new == .initialize ? .blocker(conditions.blocker) : reason
      actions.append(.transition(Transition(from: role, to: new, reason: cause)))
      role = new
    }
    return actions.takeAll()
  }
}

extension Array {
  /// Leaves the array empty.
  mutating func takeAll() -> Self {
    defer { self = [] }
    return self
  }
}
