// One virtual router on this node. It has one entry, `handle`, which always does the same four things in order:
//
//   1. store the input    2. assess health      3. run the election    4. derive the outputs
//      members, binding,     Participation         Election               advertisements, hellos,
//      probe, quorum         ─▶ Fitness            ─▶ Phase               hooks, the next deadline
//
// It decides nothing about roles itself. RouterViews.swift has what others read of it.

import NetworkTypes
import Peers
import RouterTypes
import TextOutput
import VRRP

/// All state of one virtual router on this node.
public struct Router: Sendable {
  // MARK: Inputs

  public private(set) var configuration: VirtualRouterConfiguration
  /// Set when the file no longer has this virtual router, or this node in it. It is deleted after its handover.
  public private(set) var isRemoved = false
  public private(set) var binding = InterfaceBinding()
  public private(set) var members = RouterMembers()
  public private(set) var addressFailures = AddressFailures()
  /// The vote on this virtual router; nil unless the holder needs a quorum.
  public private(set) var quorum: Quorum?
  private(set) var nodeFacts: NodeFacts
  private(set) var probe: HolderProbe?
  private(set) var kernel = KernelState.idle
  private var refusedSends = RefusedSends()
  /// The member that an admin on this node wants to take over.
  private(set) var pinRequest: (node: String, end: Instant)?

  // MARK: Decisions

  public private(set) var participation: Participation
  private(set) var comparison = CheckComparison()
  public private(set) var election: Election

  // MARK: Outputs

  public private(set) var advertiser = Advertiser()
  public private(set) var hooks = HookState()
  public private(set) var splitBrain = SplitBrain()
  public private(set) var statistics: Statistics
  /// The earliest of all timers.
  private(set) var deadline: Instant?
  private var announcements: AnnouncementSchedule?
  private var moves = MoveRecorder()
  private var linkReports = LinkReports()
  private var lastNews: News?
  /// Whether a check fails here, and another holder is no healthier. Kept connections then stay.
  public private(set) var isFailureShared = false
  /// vipd does not end before this time: handshakes finish, and voters learn that this node has left.
  private(set) var lingerEnd: Instant?

  /// What this node has asked of its kernel, for steps 1 and 2 of a handover.
  enum KernelState: Equatable {
    case idle
    /// The holder has asked whether this node is ready. This node is ready as soon as its reconciler answers.
    case checking
    case ready
    case installing
    case installed
    /// vipd has stopped without a successor, and the kernel serves until this time. If all nodes are restarted
    /// together, this one continues then.
    case leftToLease(end: Instant)
  }

  public struct Statistics: Sendable {
    /// When the virtual router entered its state.
    public var since: Instant
    public var transitions = 0
    public var lastTransition: Transition?
    /// Why this node last became Active.
    public var takeover: Transition.Reason?
    /// When this node left the addresses to another router; nil while it is Active.
    public var lastYield: Instant?
    /// The last handover that was aborted, by this node or by another holder.
    var lastAbort: (successor: Successor, obstacle: Obstacle, time: Instant)?
  }

  init(_ configuration: VirtualRouterConfiguration, _ conditions: NodeConditions, since now: Instant) {
    self.configuration = configuration
    election = Election(VirtualRouter(configuration.parameters, priority: configuration.priority))
    participation = Participation(configuration, since: now)
    statistics = Statistics(since: now)
    nodeFacts = NodeFacts(conditions: conditions)
  }

  mutating func handle(_ event: RouterEvent, _ outbox: inout Outbox, at now: Instant) {
    let wasActive = isActive
    let ignoredBefore = participation.ignoredTrackers
    // This holder has been silent for so long that another node may have served meanwhile. Observers must learn that
    // before an overdue announcement calls the clients back.
    if let tenure = election.phase.tenure, now - tenure.lastAdvertisement > configuration.memory {
      reportContest(&outbox, at: now)
    }
    var input = store(event, &outbox, at: now)
    // Health depends on the role, so a new role is assessed too.
    while true {
      let oldRole = role
      let conditions = assessHealth(before: input, &outbox, at: now)
      perform(election.handle(input, under: conditions, at: now), &outbox, at: now)
      if role == oldRole { break }
      input = .conditions
    }
    for tracker in participation.ignoredTrackers where !ignoredBefore.contains(tracker) {
      outbox.log(.notice, "\(configuration.name): \(tracker) fails, which is \(MessageFormatter.graceExplanation)")
    }
    if wasActive { reactAsHolder(to: event, &outbox, at: now) }
    deriveOutputs(&outbox, at: now)
  }

  /// Only counts the packet. Any host can send such packets, so they must stay cheap.
  mutating func discard(_ datagram: ReceivedDatagram, for reason: DiscardReason, at now: Instant) {
    advertiser.recordDiscarded(datagram, for: reason, configuration, at: now)
  }

  /// Sets the wall clock, which signatures need. No decision depends on it.
  mutating func setBootTime(_ time: Duration) { nodeFacts.conditions.bootTime = time }
}

// MARK: - 1. Storing the input

extension Router {
  /// - Returns: What the event means for the election.
  private mutating func store(_ event: RouterEvent, _ outbox: inout Outbox, at now: Instant) -> Election.Event {
    switch event {
    case .setup(let setup, let nodeFacts):
      store(nodeFacts, &outbox, at: now)
      return store(setup, &outbox, at: now)
    case .nodeFacts(let nodeFacts): store(nodeFacts, &outbox, at: now)
    case .deadline:
      for timer in Timer.allCases where deadline(of: timer, at: now).isDue(at: now) { expire(timer, &outbox, at: now) }
      return .timer(takeoverPermission(at: now))
    case .wakeUp, .addressConflict: break
    case .tick(let all):
      members.refresh(for: configuration, at: now)
      linkReports.report(oneWayLinks(among: all, at: now), of: configuration, on: nodeName, &outbox, at: now)
    case .refresh: return .parameters(configuration.parameters)

    case .advertisement(let accepted): return store(accepted, &outbox, at: now)
    case .hello(let report, let origin): return store(report, from: origin, &outbox, at: now)
    case .probeSent(let hostAnswer, let pause): storeProbe(hostAnswer: hostAnswer, pause: pause, &outbox, at: now)
    case .probeAnswered(let suspects, let isAssumed): storeProbeAnswer(suspects, isAssumed: isAssumed, at: now)
    case .ballot(let ballot, let member): store(ballot, from: member, &outbox, at: now)
    case .voting(let isKernelSettled): vote(isKernelSettled: isKernelSettled, &outbox, at: now)

    case .kernel(let outcome, let hasAddresses):
      if kernel == .checking { kernel = .ready }
      if kernel == .installing, hasAddresses { kernel = .installed }
      if let outcome { store(outcome, &outbox, at: now) }
    case .hooks(let progress): hooks.progress = progress
    case .demotion(let demotion): applyDemotion(demotion, &outbox)
    case .notSent(let problem, let family, let isTotal):
      advertiser.recordSendFailure(problem, in: family, isTotal: isTotal)
      if isTotal, problem.kind == .firewall, family == primaryAddress.family {
        refusedSends.recordRefusal(interval: configuration.interval.duration, at: now)
      }

    case .move(to: nodeName): pin(at: now)
    case .move(let node):
      pinRequest = (node, now + Timing.pinRequestLifetime)
      outbox.request(.urgentHellos)
    case .resume:
      participation.unpin()
      participation.demotion = nil
    case .forget(let node): quorum?.forget(node, at: now)
    }
    return .conditions
  }

  private mutating func store(_ new: NodeFacts, _ outbox: inout Outbox, at now: Instant) {
    if conditions.isUDPRefused != new.conditions.isUDPRefused {
      refusedSends.recordHellos(areRefused: new.conditions.isUDPRefused, at: now)
    }
    nodeFacts = new
    outbox.request(.settings)
  }

  private mutating func pin(at now: Instant) {
    guard participation.fitness.isHealthy else { return }
    participation.pin(until: now + configuration.maxHandoverTime)
  }

  private mutating func applyDemotion(_ demotion: Demotion?, _ outbox: inout Outbox) {
    // The rule runs on another thread, so the addresses may have moved since its decision.
    guard isActive, configuration.demotionStep != nil, demotion != participation.demotion else { return }
    participation.demotion = demotion
    outbox.request(.settings)
    let change = demotion.map { "demoted, because \($0.cause)" } ?? "no longer demoted, because a standby reaches it"
    let text = "\(configuration.name): \(nodeName) is \(change)"
    outbox.log(demotion == nil ? .notice : .warning, text)
    outbox.publish(.address, text, about: configuration.name)
  }

  // MARK: The file and the interfaces

  private mutating func store(_ setup: RouterSetup, _ outbox: inout Outbox, at now: Instant) -> Election.Event {
    let old = configuration
    let new = setup.configuration
    // In any other state, the transition to Initialize is logged with this reason.
    if let blocker = setup.binding.placementFailure, blocker != binding.placementFailure, role == .initialize,
      !setup.isRemoved
    {
      outbox.logOccasionally("\(new.name): cannot hold its addresses: \(blocker.sentence)", at: now)
    }
    // A change such as another own address ends the role. The last advertisement needs the old configuration.
    if !new.canReconfigureInPlace(from: old) { interrupt(because: .reconfigured, &outbox, at: now) }
    binding = setup.binding
    if case .replaced(let name) = setup.bindingChange { interrupt(because: .interfaceReplaced(name), &outbox, at: now) }
    guard setup.isFromFile else { return .conditions }

    configuration = new
    isRemoved = setup.isRemoved
    if let saved = setup.savedDemotion { participation.demotion = saved }
    if new.demotionStep == nil { participation.demotion = nil }
    advertiser.forgetComparisons(new)
    if !isRemoved { members.refresh(for: new, at: now) }
    updateQuorum(setup, at: now)
    if role == .initialize, election.phase.tenure == nil {
      election = Election(VirtualRouter(new.parameters, priority: new.priority))
    }
    if setup.hasLeasedAddresses {
      if setup.wasPinned { participation.pin(until: now) }
      return .resume
    }
    if isActive, !new.addresses.allSatisfy(old.addresses.contains) { announcements = AnnouncementSchedule(dueAt: now) }
    let advertisesTheSame = old.parameters == new.parameters && old.addresses == new.addresses
    return advertisesTheSame ? .conditions : .parameters(new.parameters)
  }

  private mutating func interrupt(because blocker: Blocker, _ outbox: inout Outbox, at now: Instant) {
    perform(election.handle(.interrupt(blocker), under: election.conditions, at: now), &outbox, at: now)
    addressFailures.forgetRefusals()
  }

  // MARK: Other nodes

  private mutating func store(_ accepted: Reception.Accepted, _ outbox: inout Outbox, at now: Instant) -> Election.Event
  {
    let received = accepted.received
    if advertiser.record(accepted, configuration, at: now) { reportMismatches(of: received, &outbox, at: now) }
    guard members.isPeer(received.source, received.advertisement, in: configuration) else { return .conditions }
    return .advertisement(members.sighting(of: received, in: configuration, holder: election.holder, at: now))
  }

  private mutating func store(
    _ report: Hello.RouterReport, from origin: RouterMembers.Origin, _ outbox: inout Outbox, at now: Instant
  ) -> Election.Event {
    let oldSuccession = members[origin.member.node]?.report.succession
    let isLeaving = election.phase.handover != nil && participation.fitness.priority == 0
    guard let member = members.record(report, from: origin, in: configuration, isLeaving: isLeaving, at: now) else {
      return .conditions
    }
    if isActive, !report.isHolder { moves.recordStandby(member.node) }
    if report.fitness.priority == 0 { moves.recordDeparture(of: member.node) }
    if report.succession != oldSuccession { storeAborts(in: report.succession, after: oldSuccession, at: now) }

    // `vipctl move`: the member has accepted this node's request to pin the addresses there.
    if pinRequest?.node == member.node, report.isPinned { pinRequest = nil }
    // An admin on the member's host moves the addresses to this node.
    if report.isPinRequest, member.isConfigured, now - member.time < Timing.maxRequestAge { pin(at: now) }
    // A standby's pin is newer than this holder's pin, and replaces it.
    if isActive, !report.isHolder, report.isPinned { participation.unpin() }
    return .hello(member)
  }

  /// A move whose handover the holder has aborted is over.
  private mutating func storeAborts(in succession: Succession, after old: Succession?, at now: Instant) {
    for address in members.states.map(\.address) + [primaryAddress] {
      guard let obstacle = succession[address], obstacle.isFailure, obstacle != old?[address] else { continue }
      statistics.lastAbort = (.member(address), obstacle, now)
      if address == primaryAddress, !isActive { participation.unpin() }
    }
  }

  // MARK: A silent holder

  private mutating func storeProbe(hostAnswer: Instant?, pause: Duration, _ outbox: inout Outbox, at now: Instant) {
    guard let silence = election.silence else { return }
    if probe == nil {
      let knowsHolder = election.holder != nil
      probe = HolderProbe(
        since: silence.since, interval: silence.interval, version: configuration.version,
        isLeased: configuration.isLeased && knowsHolder,
        mustBeFree: configuration.takesOnlyFreeAddresses && !knowsHolder)
    }
    let rank = members.states.count { $0.isStandby(at: now) && $0.candidate.outranks(ownCandidate) }
    let asksMembers = probe?.ask(hostAnswer: hostAnswer, pause: pause, rank: rank, at: now)
    if asksMembers == true { outbox.request([.hellos, .replyRequests]) }
  }

  /// Records a reply to a probe. The suspects are the members whose kernels may still have the addresses. Any host can
  /// reply, so a reply counts only if a suspect's host is alive, or cannot be probed.
  private mutating func storeProbeAnswer(_ suspects: [Member], isAssumed: Bool, at now: Instant) {
    guard let probe else { return }
    let mayServe = suspects.contains { suspect in
      if isAssumed || suspect.interfaceIndex == nil { return true }
      guard let answered = suspect.answered else { return false }
      return now - answered <= probe.hostMemory
    }
    if mayServe || probe.mustBeFree { self.probe?.recordReply(isAssumed: isAssumed, at: now) }
  }

  @inline(__always) private func takeoverPermission(at now: Instant) -> HolderProbe.Permission {
    guard let silence = election.silence else { return .byTimer }
    return probe?.permission(skewTime: election.router.skewTime(silence.interval), at: now) ?? .wait
  }

  // MARK: The kernel

  private mutating func store(_ outcome: KernelReport.Outcome, _ outbox: inout Outbox, at now: Instant) {
    let name = configuration.name
    for failure in (outcome.refusals ?? [:]).values.sorted() + outcome.routeFailures {
      outbox.logOccasionally(failure, at: now)
    }
    guard isActive else { return }
    addressFailures.recordRoutes(failures: outcome.routeFailures)
    guard let refusals = outcome.refusals else { return }
    addressFailures.recordInstallation(refusals: refusals, at: now)
    if case .addressesRefused(let cause)? = addressFailures.blocker { outbox.publish(.address, cause, about: name) }
    switch outcome.repair {
    case .removed(let addresses):
      let names = addresses.map(\.description).joined(separator: ", ")
      let text = "\(name): another program removed \(names); installing it again"
      addressFailures.countLoss()
      outbox.logOccasionally(text, at: now)
      outbox.publish(.address, text, about: name)
    case .expired(let addresses):
      let names = addresses.map(\.description).joined(separator: ", ")
      outbox.log(.warning, "\(name): the lease of \(names) expired while vipd was delayed; installing it again")
    case .demoted:
      outbox.log(
        .notice,
        "\(name): its addresses had become this host's source addresses; installing them again after the host's")
    case nil: break
    }
  }

  // MARK: The quorum

  private mutating func updateQuorum(_ setup: RouterSetup, at now: Instant) {
    guard let rule = configuration.quorumRule, let own = configuration.families.first?.localAddress else {
      quorum = nil
      return
    }
    guard quorum?.voting.own == own else {
      quorum = Quorum(
        rule, own: own, saved: setup.savedVoters, hasAddresses: setup.hasLeasedAddresses, seed: conditions.seed, at: now
      )
      return
    }
    quorum?.apply(isRemoved ? nil : rule, at: now)
    if isRemoved { lingerEnd = now + Quorum.lingerAfterRemoval }
  }

  private mutating func store(_ ballot: Ballot, from member: Member, _ outbox: inout Outbox, at now: Instant) {
    guard let voter = quorum?.voter(member) else { return }
    let oldLeaseEnd = quorum?.voting.leaseEnd
    if let response = quorum?.receive(ballot, from: member, at: now) {
      outbox.cast(response, to: voter)
      if isRemoved, conditions.isStarted { lingerEnd = now + Quorum.lingerAfterRemoval }
    }
    if quorum?.voting.leaseEnd != oldLeaseEnd { outbox.request(.desiredState) }
  }

  private mutating func vote(isKernelSettled: Bool, _ outbox: inout Outbox, at now: Instant) {
    if !isActive {
      let haveHooksStopped = hooks.haveStopped(in: configuration)
      let priority = election.phase.awaitsQuorum ? election.router.priority : nil
      quorum?.stand(with: priority, isVacant: isKernelSettled && haveHooksStopped)
    }
    for (ballot, voter) in quorum?.startRoundIfDue(at: now) ?? [] { outbox.cast(ballot, to: voter) }
  }
}

// MARK: - 2. Assessing health

extension Router {
  private mutating func assessHealth(before input: Election.Event, _ outbox: inout Outbox, at now: Instant)
    -> ElectionConditions
  {
    let isResuming = if case .resume = input { true } else { false }
    let situation = Participation.Situation(
      blocker: hostBlocker(at: now), isHolder: isActive || isResuming,
      isEligible: quorum?.isElectable != false && members.allNameThisNode(at: now),
      mayFailBack: memberThatMissesThisNode(at: now) == nil,
      hasHeardNobody: nodeFacts.hasHeardNobody, lacksFamily: binding.familyFailure != nil,
      sharesDemotionWithHolder: participation.demotion != nil && members.isHolderDemoted(in: configuration, at: now))
    participation.assess(configuration, conditions, situation, at: now)

    var result = ElectionConditions()
    result.fitness = participation.fitness
    let canServe = blocker?.allowsHandover != false || blocker?.isLastResort == true
    result.blocker = !conditions.isStarted && canServe ? .stopped : blocker
    result.maxAdvertisedPriority = participation.probation.limit(for: participation.priority, in: configuration)
    result.isPinned = participation.isPinned
    result.isFlapping = participation.damping.failures > 1
    result.members = members.states
    result.hasSilentPeer = nodeFacts.hasSilentPeer && quorum == nil
    result.maxAbsence = configuration.maxAbsence
    if let quorum {
      result.hasQuorum = quorum.end != nil && !quorum.end.isDue(at: now)
      result.electable = isActive ? quorum.electable(among: members, at: now) : []
    } else if !nodeFacts.plainPeers.isEmpty {
      let plainPeers = configuration.families[0].peers.filter { nodeFacts.plainPeers.contains($0.node) }
      result.bestPlainPeer = plainPeers.compactMap(\.healthyPriority).max()?.rawValue ?? 0
    }
    if !configuration.trackers.isEmpty {
      // A plain peer acts on the lower priority, whatever the members find out.
      compareChecks(mayWait: blocker == nil && conditions.isStarted && result.bestPlainPeer == 0, &outbox, at: now)
      result.withheld = withheldMembers
    } else {
      comparison = CheckComparison()
    }
    return result
  }

  private mutating func compareChecks(mayWait: Bool, _ outbox: inout Outbox, at now: Instant) {
    let mayKeepConnections = configuration.keepsConnections && statistics.lastYield != nil
    let mayServeClients = isActive || mayKeepConnections
    let hasStake = mayWait && mayServeClients
    let rivals = members.states.filter { member in
      hasStake && member.isAlive(at: now) && member.report.fitness.isHealthier(than: participation.fitness)
    }
    let demotionStep = participation.demotion == nil ? nil : configuration.demotionStep
    let health = RawHealth(of: configuration.trackers, results: conditions.trackers, demotionStep: demotionStep)
    let mustRecheck = comparison.update(health, rivals: rivals, members: members.states, at: now)
    guard mustRecheck else { return }
    let polled = configuration.trackers.map(\.tracker).filter { conditions.trackers[$0]?.poll != nil }
    outbox.add(.daemon(.recheck(trackers: polled)))
  }

  /// While the healthier members wait for the comparison, the others wait too. Otherwise the addresses would go to a
  /// preferred node whose service has been down all along.
  ///
  /// A pin raises the priority only of a healthy node. It must still outlast a failure that all nodes share.
  private var withheldMembers: [IPAddress] {
    let isPinSuspended = participation.isPinned && blocker == nil && comparison.own.areAllFailuresPolled
    let isComparing = !comparison.unproven.isEmpty
    guard isComparing || isPinSuspended, conditions.isStarted else { return [] }
    let noHealthier = members.states.filter { !$0.report.fitness.isHealthier(than: participation.fitness) }
    return comparison.unproven + noHealthier.map(\.address)
  }

  /// Why the file or the host keeps this node out of the election. Blockers that only make it the last resort are
  /// checked last.
  private func hostBlocker(at now: Instant) -> Blocker? {
    if isRemoved { return .removed }
    if isWitness { return .witness }
    if let blocker = binding.blocker ?? nodeFacts.obstacle ?? addressFailures.blocker { return blocker }
    if isBehindFirewall(at: now) { return .firewall }
    if let failure = binding.familyFailure, hasPeerWithBothFamilies(at: now) { return .networkFailed(failure.sentence) }
    return binding.placement?.missingNetwork(of: configuration).map(Blocker.networkFailed)
  }

  /// A lost family counts only beside a peer that has both, and whose checks are no worse. Otherwise checks and drains
  /// decide as usual. A plain peer says nothing about itself, so it gets its chance.
  private func hasPeerWithBothFamilies(at now: Instant) -> Bool {
    if nodeFacts.plainPeers.contains(where: isPeer) { return true }
    let checked = conditions.effectivePriority(in: configuration, isHolder: isActive)
    let own = Fitness(checked.priority, of: configuration.healthyPriority)
    return members.states.contains { member in
      let theirs = member.report.fitness
      guard member.isAlive(at: now), theirs.priority > 1 else { return false }
      // The family may be returning to all nodes, one after another.
      if let lacked = member.lackedFamily, now - lacked < PeerTiming.gracePeriod { return false }
      return !own.isHealthier(than: theirs)
    }
  }

  /// Hellos in Ethernet frames pass an IP firewall, and would keep the addresses on a host that no client reaches.
  ///
  /// A firewall that refuses all of vipd's packets may still pass the service. So it counts only beside a healthy
  /// member without such a firewall. If all hosts have the same strict rules, nothing moves.
  ///
  /// The node then leaves the election. As a standby, it would not hear a plain peer, and take over again and again.
  private func isBehindFirewall(at now: Instant) -> Bool {
    guard refusedSends.areLasting, conditions.isUDPRefused else { return false }
    return members.states.contains { member in
      member.isAlive(at: now) && member.report.fitness.isHealthy && !member.report.isUDPRefused
    }
  }
}

// MARK: - 3. The election's actions

extension Router {
  private mutating func perform(_ actions: [Election.Action], _ outbox: inout Outbox, at now: Instant) {
    // The kernel answers only after all these actions, so several advertisements count as one.
    if actions.contains(where: \.isAdvertisement) { refusedSends.recordSend() }
    for action in actions {
      switch action {
      case .advertise(let priority):
        advertise(priority, &outbox, at: now)
        if configuration.isLeased { outbox.request(.renewal) }
      case .farewell(let priority, let winner): advertise(.contending(priority), only: winner, &outbox, at: now)
      case .announce:
        announcements = AnnouncementSchedule(announcedAt: now)
        announce(&outbox)
      case .announceAgain:
        reportContest(&outbox, at: now)
        if announcements?.conflict(at: now) == true { announce(&outbox) }
      case .aborted(let successor, let obstacle):
        statistics.lastAbort = (successor, obstacle, now)
        let cause = sentence(for: obstacle, of: successor)
        outbox.logOccasionally("\(configuration.name): the handover was aborted: \(cause)", at: now)
      case .transition(let transition): record(transition, &outbox, at: now)
      }
    }
  }

  private mutating func record(_ transition: Transition, _ outbox: inout Outbox, at now: Instant) {
    statistics.since = now
    statistics.lastTransition = transition
    statistics.transitions += 1
    hooks.cancelRepetitions()
    if isActive {
      beginHolding(because: transition.reason, &outbox, at: now)
    } else if transition.from == .active {
      endHolding(because: transition.reason, &outbox, at: now)
    }
    // The recorder reads `self`, so Swift does not allow changing it in place.
    var recorder = moves
    let move = recorder.record(transition, of: self, endsHandover: lastNews?.successor != nil, at: now)
    moves = recorder
    outbox.add(.daemon(.transition(transition, of: configuration, cause: moves.cause)))
    if let move { outbox.add(.daemon(.moved(move))) }
  }

  private mutating func beginHolding(because reason: Transition.Reason, _ outbox: inout Outbox, at now: Instant) {
    statistics.takeover = reason
    statistics.lastYield = nil
    lingerEnd = nil
    kernel = reason == .resumption ? .installed : .installing
    outbox.request(.desiredState)
    if reason == .resumption { outbox.log(.notice, "\(configuration.name): continues as the holder") }
    if members.states.contains(where: { $0.report.isUnfinished && now - $0.time < Timing.maxFarewell }) {
      hooks.scheduleRepetitions(configuration, at: now)
    }
  }

  private mutating func endHolding(because reason: Transition.Reason, _ outbox: inout Outbox, at now: Instant) {
    announcements = nil
    kernel = .idle
    outbox.request(.desiredState)
    if election.holder != nil {
      statistics.lastYield = now
      if configuration.keepsConnections { lingerEnd = now + Timing.connectionOverlap }
    } else if reason == .blocker(.stopped), mayLeaveAddressesToLease(at: now) {
      kernel = .leftToLease(end: now + Timing.minLease + Timing.renewalSlack)
    }
  }

  /// Whether a vipd that stops may leave the addresses in the kernel: no router is about to take over, and each plain
  /// peer has had its time.
  private func mayLeaveAddressesToLease(at now: Instant) -> Bool {
    guard configuration.isLeased, quorum == nil, !hasStandby(at: now) else { return false }
    return configuration.version.maxSkewTime(at: configuration.interval) < Timing.maxReleaseTime
  }

  private mutating func advertise(
    _ priority: AdvertisedPriority, only peer: IPAddress? = nil, _ outbox: inout Outbox, at now: Instant
  ) {
    let clock = conditions.bootTime + now.sinceBoot
    for family in configuration.families where peer == nil || peer?.family == family.family {
      guard let interface = binding.placement?.vrrpInterfaces[family.family]?.index else { continue }
      let transmission = advertiser.transmission(
        of: priority, in: family, configuration, only: peer, on: interface, clock: clock)
      if let transmission { outbox.add(.sockets(.send(transmission))) }
    }
  }
}

// MARK: - 4. Deriving the outputs

extension Router {
  /// What the members must learn at once.
  private struct News: Equatable {
    var fitness: Fitness
    var isHolder: Bool
    var isPinned: Bool
    var lacksFamily: Bool
    var areHooksUnfinished: Bool
    var kernel: KernelState
    var successor: Successor?
    var step: Handover.Step?
    var succession: Succession
    var rawPenalty: UInt32
    var recheckRequest: UInt32
    var recheckResponses: [String: UInt32]
  }

  private mutating func deriveOutputs(_ outbox: inout Outbox, at now: Instant) {
    if let reason = statistics.lastTransition?.reason {
      hooks.align(
        with: election.phase, because: reason, cause: moves.cause, hasAddresses: kernel == .installed,
        of: configuration, &outbox)
    }
    if moves.awaitsHolder {
      var recorder = moves
      if let entry = recorder.standstillEntry(of: self) { outbox.add(.daemon(.moved(entry))) }
      moves = recorder
    }
    if let entry = moves.splitBrainEntry(of: nodeName, in: configuration.name, among: members.states) {
      outbox.add(.daemon(.moved(entry)))
    }
    let wasFailureShared = isFailureShared
    isFailureShared = comparison.own.failures > 0 && isHolderNoHealthier(at: now)
    if isFailureShared != wasFailureShared { outbox.request(.settings) }
    checkKernelIfAsked(&outbox, at: now)
    requestHellosForNews(&outbox, at: now)
    if probe?.concerns(silenceSince: election.silence?.since) == false { probe = nil }
    deadline = Timer.allCases.reduce(nil) { earliest($0, deadline(of: $1, at: now)) }
  }

  /// Step 1 of a handover, on the successor. A thread for addresses that hangs is found before anything moves.
  private mutating func checkKernelIfAsked(_ outbox: inout Outbox, at now: Instant) {
    let isAsked = role == .backup && members.states.contains { $0.report.request == .prepare && $0.isAlive(at: now) }
    switch kernel {
    case .idle where isAsked:
      kernel = .checking
      outbox.request(.desiredState)
    case .checking where !isAsked, .ready where !isAsked: kernel = .idle
    default: break
    }
  }

  private mutating func requestHellosForNews(_ outbox: inout Outbox, at now: Instant) {
    let handover = election.phase.handover
    let news = News(
      fitness: election.advertisedFitness, isHolder: election.phase.tenure != nil, isPinned: participation.isPinned,
      lacksFamily: lacksFamily, areHooksUnfinished: hooks.areUnfinished, kernel: kernel, successor: handover?.successor,
      step: handover?.step, succession: publishedSuccession(at: now), rawPenalty: comparison.own.penalty,
      recheckRequest: comparison.request, recheckResponses: comparison.responses)
    guard news != lastNews else { return }
    let old = exchange(&lastNews, with: news)

    outbox.request(.hellos)
    // Only a hello shows a new holder if VRRP is blocked.
    if news.isHolder != (old?.isHolder ?? false) { outbox.request(.repeatedHellos) }
    if news.isPinned != old?.isPinned { outbox.request(.settings) }
    // Each step of a handover waits for a hello.
    if case .member(let successor) = news.successor, news.step != old?.step || news.successor != old?.successor {
      moves.recordStandby(name(of: successor))
      outbox.request([.urgentHellos, .replyRequests])
    }
    if kernel != old?.kernel, [.ready, .installed].contains(kernel) { outbox.request(.urgentHellos) }
    // So does a comparison of checks.
    let hasNewRequest = news.recheckRequest != 0 && news.recheckRequest != old?.recheckRequest
    let hasNewResponse = !news.recheckResponses.isEmpty && news.recheckResponses != old?.recheckResponses
    if hasNewRequest || hasNewResponse { outbox.request(.urgentHellos) }
  }

  /// What an event means for a node that was the holder before it, now that the election has seen it.
  private mutating func reactAsHolder(to event: RouterEvent, _ outbox: inout Outbox, at now: Instant) {
    guard isActive else {
      if case .hello(_, let origin) = event, case .unheard = statistics.lastTransition?.reason {
        announce(for: origin.member, &outbox)
      }
      return
    }
    switch event {
    case .advertisement(let accepted): detectSplitBrain(in: accepted.received, &outbox, at: now)
    case .hello(_, let origin):
      if let member = members[origin.member.node] { detectSplitBrain(with: member, &outbox, at: now) }
    case .addressConflict:
      reportContest(&outbox, at: now)
      if announcements?.defend(at: now) == true { announce(&outbox) }
    case .setup(let setup, _) where setup.bindingChange == .hardwareAddress: announce(&outbox)
    case .setup(let setup, _) where setup.bindingChange == .ownAddressReturned:
      outbox.log(.notice, "\(configuration.name): this host's own address was removed and added again")
      restoreService(wereReinstalled: false, &outbox)
    case .kernel(let outcome?, _):
      guard let repair = outcome.repair else { return }
      if case .expired = repair {
        reportContest(&outbox, at: now)
        // In quorum mode, the hooks follow the votes, which a pause has not changed.
        guard quorum == nil else { return announce(&outbox) }
      }
      restoreService(wereReinstalled: true, &outbox)
    default: break
    }
  }

  // MARK: Announcements

  /// Announces the addresses, and runs the hooks again: what depends on an address, such as a route, may have gone with it.
  ///
  /// - Parameter wereReinstalled: false if only the host's own address was gone.
  private mutating func restoreService(wereReinstalled: Bool, _ outbox: inout Outbox) {
    announce(&outbox)
    guard hooks.role == .active else { return }
    let includesAllScripts = wereReinstalled && quorum == nil
    outbox.add(
      .daemon(.repeatHooks(vrid, includesAllScripts: includesAllScripts, reason: "an address was installed again")))
  }

  /// Tells observers that another host may have served the addresses, unless this node has only just taken over.
  private func reportContest(_ outbox: inout Outbox, at now: Instant) {
    if isActive, hasHeldForAnInterval(at: now) { outbox.add(.connections(.contested(vrid))) }
  }

  private mutating func announce(_ outbox: inout Outbox) {
    for place in binding.places { advertiser.countAnnouncement(in: place.address.family) }
    outbox.announce(
      binding.places.map { Announcement(address: $0.ip, interfaceIndex: $0.interfaceIndex) }, of: vrid)
  }

  /// Announces the addresses with a member's hardware address.
  ///
  /// The member stays Active, and does not know that neighbors send to this node. Its hellos show its hardware address
  /// on each network.
  private func announce(for member: Member, _ outbox: inout Outbox) {
    let all = binding.places.compactMap { place in
      member.paths.hardwareAddress(on: place.interfaceIndex).map { hardware in
        Announcement(address: place.ip, interfaceIndex: place.interfaceIndex, hardwareAddress: hardware)
      }
    }
    outbox.announce(all, of: vrid)
  }

  // MARK: Split brains

  private mutating func detectSplitBrain(in received: ReceivedAdvertisement, _ outbox: inout Outbox, at now: Instant) {
    guard case .contending(let priority) = received.advertisement.priority,
      members.isPeer(received.source, received.advertisement, in: configuration)
    else { return }
    if let node = node(at: received.source), let member = members[node], isHandingOver(with: member) { return }
    hooks.countCompetitor(configuration, at: now)
    reportSplitBrain(with: received.source, priority, &outbox, at: now)
  }

  private mutating func detectSplitBrain(with member: MemberState, _ outbox: inout Outbox, at now: Instant) {
    let isRival = member.isActive && !isHandingOver(with: member)
    // The rival may not have received this node's advertisements.
    if isRival { outbox.request(.response) }
    // The predecessor says that it has yielded too, but only for a moment.
    let wasRival = member.report.hasYielded && now - statistics.since > PeerTiming.peerTimeout
    guard wasRival || isRival, hasHeldForAnInterval(at: now) else { return }
    hooks.scheduleRepetitions(configuration, at: now)
    if let priority = Priority(rawValue: member.report.fitness.priority) {
      reportSplitBrain(with: member.address, priority, &outbox, at: now)
    }
  }

  /// Whether this node or the member is in step 2 of a handover, in which two nodes are Active on purpose.
  private func isHandingOver(with member: MemberState) -> Bool {
    member.report.request == .takeOver || election.phase.handover?.isTransferring == true
  }

  private mutating func reportSplitBrain(
    with other: IPAddress, _ priority: Priority, _ outbox: inout Outbox, at now: Instant
  ) {
    guard hasHeldForAnInterval(at: now) else { return }
    let peer = configuration.peer(at: other)?.node
    let isNew = splitBrain.record(other, peer, priority, at: now, memory: configuration.memory)
    guard isNew, let text = MessageFormatter(configuration: configuration, now: now).text(for: splitBrain) else {
      return
    }
    if outbox.admitMessage(text, from: node(at: other), at: now) != nil { outbox.log(.warning, text) }
    outbox.publish(.peer, text, about: configuration.name)
  }

  /// Whether this node has been Active for so long that another holder's packet is not the predecessor's last one.
  private func hasHeldForAnInterval(at now: Instant) -> Bool {
    now - statistics.since > max(configuration.interval.duration, Timing.answerTime)
  }

  private mutating func endSplitBrain(_ outbox: inout Outbox, at now: Instant) {
    guard let over = splitBrain.finish(at: now) else { return }
    let text = MessageFormatter(configuration: configuration, now: now).text(forEndOf: over, isActive: isActive)
    outbox.log(.notice, text)
    outbox.publish(.peer, text, about: configuration.name)
  }

  // MARK: Files that differ

  private mutating func reportMismatches(of received: ReceivedAdvertisement, _ outbox: inout Outbox, at now: Instant) {
    let found = mismatches(of: received.source, received.advertisement)
    guard let new = advertiser.recordMismatches(found, of: received.source) else { return }
    let messages = MessageFormatter(configuration: configuration, now: now)
    let texts =
      found.isEmpty
      ? ["\(messages.name(of: received.source)) and this node match again"]
      : new.map { messages.text(for: $0, by: received.source) }
    for text in texts {
      outbox.report(
        found.isEmpty ? .notice : .warning, "\(configuration.name): \(text)", .peer, from: node(at: received.source),
        about: configuration.name, at: now)
    }
  }
}

// MARK: - Timers

extension Router {
  /// All reasons for which a virtual router wakes up.
  private enum Timer: CaseIterable {
    case election, probe, health, quorum
    case ownAddressGap, addressBackoff
    case announcement, hookRepetition, splitBrain, linger
  }

  /// When a timer is due; nil if it does not run. Each part owns its time, so no timer can be out of date.
  private func deadline(of timer: Timer, at now: Instant) -> Instant? {
    switch timer {
    case .election: electionDeadline(at: now)
    case .probe: probeDeadline(at: now)
    case .health: earliest(participation.deadline, comparison.deadline)
    case .quorum: quorum?.deadline
    case .ownAddressGap: binding.deadline
    case .addressBackoff: addressFailures.deadline
    case .announcement: announcements?.next
    case .hookRepetition: hooks.nextRepetition
    case .splitBrain: splitBrain.present?.end
    case .linger: lingerEnd
    }
  }

  private mutating func expire(_ timer: Timer, _ outbox: inout Outbox, at now: Instant) {
    switch timer {
    // The assessment and the election, which follow, read the time themselves.
    case .election, .probe, .health, .quorum: break
    case .ownAddressGap: binding.stopWaiting()
    case .addressBackoff: addressFailures.endBackoff()
    case .announcement: if announcements?.takeIfDue(at: now) == true { announce(&outbox) }
    case .hookRepetition:
      hooks.removeDueRepetitions(at: now)
      let reason = "another node was Active too: running again, so that this node's changes apply last"
      if hooks.role == .active { outbox.add(.daemon(.repeatHooks(vrid, includesAllScripts: false, reason: reason))) }
    case .splitBrain: endSplitBrain(&outbox, at: now)
    case .linger: lingerEnd = nil
    }
  }

  private func electionDeadline(at now: Instant) -> Instant? {
    guard let deadline = election.deadline(takeoverPermission(at: now)) else { return nil }
    // A probe may have held the timer back. That is no delay of this process.
    return probe == nil ? deadline : max(deadline, now)
  }

  private func probeDeadline(at now: Instant) -> Instant? {
    guard let silence = election.silence else { return nil }
    guard let probe else { return HolderProbe.earliestProbe(after: silence.since, silence.interval) }
    return probe.deadline(skewTime: election.router.skewTime(silence.interval), at: now)
  }
}
