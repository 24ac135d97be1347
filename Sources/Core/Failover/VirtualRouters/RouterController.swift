// Runs one virtual router on this node. `VirtualRouter` is only the RFC's state machine; this type connects the
// election around it with the health checks, the kernel, the hooks, and the log.
//
// Its main entry point, `handle`, takes the same four steps for every event:
//
//   1. record the input    2. assess health    3. run the election    4. derive the outputs
//      RouterInputs           RouterHealth        Election               HeldAddresses, HookState,
//      SilenceWatch           ─▶ Fitness          ─▶ actions             HelloTrigger, RouterReporter
//
// Between steps 3 and 4, a holder defends its addresses. Each part owns its state, and gets the parts that it reads as
// arguments. Only `Election` changes the role.
//
// To follow a failed health check to the move, read `RouterHealth.assess`, and then the handover in `Election`. For a
// dead holder, read `HolderProbe`, and then `Election.fireTimers`. For a healed partition, read
// `Election.receive(fromHolder:at:)`, `consider`, and `contest`, and then `defendAddresses` below. RouterViews.swift
// has the queries that other code uses.

import NetworkTypes
import Peers
import RouterTypes
import VRRP

/// All state of one virtual router on this node.
public struct RouterController: Sendable {
  private(set) var inputs: RouterInputs
  private(set) var silenceWatch = SilenceWatch()

  private(set) var health: RouterHealth
  public private(set) var election: Election
  public private(set) var roleHistory: RoleHistory

  private(set) var heldAddresses = HeldAddresses()
  public private(set) var advertiser = Advertiser()
  public private(set) var hooks = HookState()
  private var helloTrigger = HelloTrigger()
  private(set) var reporter = RouterReporter()

  /// When ``RouterEvent/deadline`` is due: the earliest of all timers.
  private(set) var deadline: Instant?
  /// vipd delays its exit until this time, so that clients can finish their TCP handshakes after a handover.
  private(set) var lingerEnd: Instant?

  init(_ configuration: VirtualRouterConfiguration, _ conditions: NodeConditions, since now: Instant) {
    inputs = RouterInputs(configuration, conditions)
    health = RouterHealth(configuration, since: now)
    election = Election(VirtualRouter(configuration.parameters, priority: configuration.priority))
    roleHistory = RoleHistory(since: now)
  }

  mutating func handle(_ event: RouterEvent, _ outbox: inout Outbox, at now: Instant) {
    let wasActive = isActive
    // After a stall, another node may have served the addresses. Tell the `Connections` module before an overdue
    // announcement brings that node's clients here.
    if let tenure = election.phase.tenure, now - tenure.lastAdvertisement.time > configuration.holderTimeout {
      reportContest(&outbox, at: now)
    }
    let electionEvent = record(event, &outbox, at: now)
    runElection(on: electionEvent, &outbox, at: now)
    reporter.logIgnoredTrackers(health.participation.ignoredTrackers, inputs, &outbox)
    if wasActive { defendAddresses(after: event, &outbox, at: now) }
    deriveOutputs(&outbox, at: now)
  }

  /// Counts a discarded packet without running the election. Any host can send such packets, so they must stay cheap.
  mutating func discard(_ datagram: ReceivedDatagram, for reason: DiscardReason, at now: Instant) {
    advertiser.recordDiscarded(datagram, for: reason, inputs.configuration, at: now)
  }

  /// Sets the wall clock, which signed advertisements need. The election does not read it.
  mutating func setBootTime(_ time: Duration) { inputs.nodeEnvironment.conditions.bootTime = time }
}

// MARK: - 1. Recording the input

extension RouterController {
  /// Passes an event to the parts that it concerns, and returns the corresponding event for the election.
  private mutating func record(_ event: RouterEvent, _ outbox: inout Outbox, at now: Instant) -> Election.Event {
    switch event {
    case .setup(let setup, let nodeEnvironment):
      update(nodeEnvironment, &outbox, at: now)
      return apply(setup, &outbox, at: now)
    case .nodeEnvironment(let nodeEnvironment): update(nodeEnvironment, &outbox, at: now)
    case .deadline:
      for timer in Timer.allCases where deadline(of: timer, at: now).isDue(at: now) { expire(timer, &outbox, at: now) }
      return .timer(silenceWatch.takeoverPermission(in: election, at: now))
    case .wakeUp, .addressConflict, .portForwards, .otherCardDown: break
    case .tick(let all):
      inputs.members.refresh(for: inputs.configuration, at: now)
      reporter.logOneWayLinks(oneWayLinks(among: all, at: now), inputs, &outbox, at: now)
    case .refresh: return .parameters(configuration.parameters)

    case .advertisement(let accepted): return receiveAdvertisement(accepted, &outbox, at: now)
    case .hello(let report, let origin): return receiveHello(report, from: origin, at: now)
    case .probeSent(let hostRepliedAt, let spacing):
      silenceWatch.recordProbe(
        hostRepliedAt: hostRepliedAt, spacing: spacing, by: ownCandidate, inputs, election, &outbox, at: now)
    case .probeReply(let suspects, let isAssumed):
      silenceWatch.recordReply(suspects: suspects, isAssumed: isAssumed, at: now)

    case .kernel(let outcome, let hasAddresses):
      heldAddresses.record(outcome, hasAddresses: hasAddresses, isHolder: isActive, at: now)
      if let outcome { reporter.log(outcome, heldAddresses.failures, isHolder: isActive, inputs, &outbox, at: now) }
    case .hooks(let progress): hooks.progress = progress
    case .demotion(let demotion):
      // The decision comes from another thread, so the addresses may have moved in the meantime.
      let appliesToRole = demotion?.applies(toHolder: isActive) ?? true
      guard appliesToRole, configuration.demotionStep != nil, demotion != participation.lastDemotion else { break }
      health.setDemotion(demotion, &outbox)
      reporter.logDemotion(demotion, inputs, &outbox)
    case .notSent(let problem, let family, let isTotal):
      advertiser.recordSendFailure(problem, in: family, isTotal: isTotal)
      let isRefusedByFirewall = isTotal && problem.kind == .firewall && family == primaryAddress.family
      if isRefusedByFirewall {
        health.refusedSends.recordRefusal(interval: inputs.configuration.interval.duration, at: now)
      }

    case .move(let node): health.move(to: node, inputs, &outbox, at: now)
    case .resume: health.resume()
    }
    return .conditions
  }

  private mutating func update(_ nodeEnvironment: NodeEnvironment, _ outbox: inout Outbox, at now: Instant) {
    let isUDPRefused = nodeEnvironment.conditions.isUDPRefused
    if isUDPRefused != conditions.isUDPRefused { health.refusedSends.recordHellos(areRefused: isUDPRefused, at: now) }
    inputs.nodeEnvironment = nodeEnvironment
    outbox.request(.settings)
  }

  /// Applies a new configuration, or a change of the host's interfaces.
  private mutating func apply(_ setup: RouterSetup, _ outbox: inout Outbox, at now: Instant) -> Election.Event {
    let old = configuration
    let new = setup.configuration
    // Log the failure here only in Initialize. In any other state, the transition to Initialize logs the failure as its
    // reason.
    if role == .initialize { reporter.logPlacementFailure(of: setup, inputs, &outbox, at: now) }
    // Some changes, such as a new source address, end the role. That must happen first, because the last advertisement
    // is sent with the old configuration.
    if !new.canReconfigureInPlace(from: old) { interrupt(because: .reconfigured, &outbox, at: now) }
    inputs.binding = setup.binding
    if case .replaced(let name) = setup.bindingChange { interrupt(because: .interfaceReplaced(name), &outbox, at: now) }
    guard setup.isNewConfiguration else { return .conditions }

    inputs.adoptConfiguration(of: setup, at: now)
    health.adoptConfiguration(of: setup, at: now)
    advertiser.forgetComparisons(new)
    if case .inactive = election.phase { election = Election(VirtualRouter(new.parameters, priority: new.priority)) }
    if setup.hasLeasedAddresses { return .restartedAsHolder }

    let hasNewAddress = !new.addresses.allSatisfy(old.addresses.contains)
    if isActive, hasNewAddress { heldAddresses.scheduleAnnouncement(at: now) }
    let advertisesTheSame = old.parameters == new.parameters && old.addresses == new.addresses
    return advertisesTheSame ? .conditions : .parameters(new.parameters)
  }

  /// Ends the present role immediately, without a handover.
  private mutating func interrupt(because blocker: ParticipationBlocker, _ outbox: inout Outbox, at now: Instant) {
    perform(election.handle(.interrupt(blocker), under: election.conditions, at: now), &outbox, at: now)
    heldAddresses.failures.forgetRefusals()
  }

  private mutating func receiveAdvertisement(_ accepted: Reception.Accepted, _ outbox: inout Outbox, at now: Instant)
    -> Election.Event
  {
    let received = accepted.received
    let needsComparison = advertiser.record(accepted, inputs.configuration, at: now)
    if needsComparison { reportMismatches(of: received, &outbox, at: now) }
    guard inputs.isFromPeer(received) else { return .conditions }
    health.failbackProbation.recordHolder(isOnOwnNetwork: true)
    return .advertisement(
      inputs.members.observedRouter(of: received, in: inputs.configuration, holder: election.holder, at: now))
  }

  /// If this were inlined, Swift would copy the whole router for each advertisement, and not only for a new one.
  @inline(never)
  private mutating func reportMismatches(of received: ReceivedAdvertisement, _ outbox: inout Outbox, at now: Instant) {
    let all = mismatches(of: received.source, received.advertisement)
    guard let new = advertiser.recordMismatches(all, of: received.source) else { return }
    reporter.logMismatches(new, areResolved: all.isEmpty, of: received.source, inputs, &outbox, at: now)
  }

  private mutating func receiveHello(_ report: Hello.RouterReport, from origin: RouterMembers.Origin, at now: Instant)
    -> Election.Event
  {
    let oldSuccession = inputs.members[origin.member.node]?.report.succession
    let isLeaving = election.phase.handover != nil && !participation.fitness.participates
    guard
      let member = inputs.members.record(report, from: origin, in: inputs.configuration, isLeaving: isLeaving, at: now)
    else { return .conditions }
    reporter.recordHello(of: member, isHolder: isActive)
    if report.succession != oldSuccession { recordAborts(in: report.succession, after: oldSuccession, at: now) }
    health.updatePin(after: member, isHolder: isActive, inputs, at: now)
    if member.isActive {
      health.failbackProbation.recordHolder(isOnOwnNetwork: !inputs.isHeardOnlyOnOtherNetworks(origin.member, at: now))
    }
    return .hello(member)
  }

  /// Records the handovers that another holder has aborted. If this node was the successor, its `vipctl move` has
  /// failed.
  private mutating func recordAborts(in succession: Succession, after old: Succession?, at now: Instant) {
    for address in members.states.map(\.address) + [primaryAddress] {
      guard let obstacle = succession[address], obstacle.isFailure, obstacle != old?[address] else { continue }
      reporter.recordAbort(to: .member(address), because: obstacle, at: now)
      if address == primaryAddress, !isActive { health.unpin() }
    }
  }
}

// MARK: - 2 and 3. Assessing health, and running the election

extension RouterController {
  /// Assesses this node's health, and passes it to the election with the event. Health depends on the role, so both are
  /// repeated until the role stays the same.
  private mutating func runElection(on firstEvent: Election.Event, _ outbox: inout Outbox, at now: Instant) {
    var event = firstEvent
    while true {
      let oldRole = role
      let conditions = health.assess(
        inputs, roleHistory, heldAddresses, isHolder: isActive, isResuming: event.isRestartAsHolder, &outbox, at: now)
      perform(election.handle(event, under: conditions, at: now), &outbox, at: now)
      if election.phase.handover != nil { health.failbackProbation.recordHandover() }
      if role == oldRole { return }
      event = .conditions
    }
  }

  private mutating func perform(_ actions: [Election.Action], _ outbox: inout Outbox, at now: Instant) {
    // The kernel reports a refused send only after all of these actions, so several advertisements count as one.
    if actions.contains(where: \.isAdvertisement) { health.refusedSends.recordSend() }
    for action in actions {
      switch action {
      case .advertise(let priority):
        advertise(priority, &outbox, at: now)
        if configuration.isLeased { outbox.request(.renewal) }
      case .farewell(let priority, let winner): advertise(.contending(priority), only: winner, &outbox, at: now)
      case .announce:
        heldAddresses.recordFirstAnnouncement(at: now)
        announce(&outbox)
      case .announceAgain:
        reportContest(&outbox, at: now)
        if heldAddresses.takeAnnouncementAgainstSecondHolder(at: now) { announce(&outbox) }
      case .aborted(let successor, let obstacle):
        reporter.recordAbort(to: successor, because: obstacle, at: now)
        reporter.logAbort(sentence(for: obstacle, of: successor), inputs, &outbox, at: now)
      case .transition(let transition): changeRole(transition, &outbox, at: now)
      }
    }
  }

  private mutating func changeRole(_ transition: Transition, _ outbox: inout Outbox, at now: Instant) {
    let hasSuccessor = election.holder != nil
    roleHistory.record(transition, hasSuccessor: hasSuccessor, at: now)
    hooks.cancelRepetitions()
    if transition.from == .initialize { health.failbackProbation.begin(at: now) }
    if transition.to == .active {
      heldAddresses.acquire(areInstalled: transition.reason == .resumption, &outbox)
      lingerEnd = nil
      // Repeat the hooks later, because the predecessor's hook may finish after this node's, and undo its effect.
      if inputs.members.hadUnfinishedHooks(at: now) { hooks.scheduleRepetitions(inputs.configuration, at: now) }
    } else if transition.from == .active {
      let isStoppingAlone = !hasSuccessor && transition.reason == .blocker(.stopped)
      heldAddresses.release(mayLeaveToLease: isStoppingAlone, inputs, &outbox, at: now)
      if hasSuccessor, configuration.keepsConnections { lingerEnd = now + Timing.connectionOverlap }
    }
    let causes = MoveCauses(inputs: inputs, health: health, takeoverReason: roleHistory.takeoverReason, now: now)
    reporter.record(transition, election, causes, isLeftToLease: heldAddresses.isLeftToLease, &outbox)
  }

  private mutating func advertise(
    _ priority: AdvertisedPriority, only peer: IPAddress? = nil, _ outbox: inout Outbox, at now: Instant
  ) {
    let clock = conditions.bootTime + now.sinceBoot
    for family in configuration.families where peer == nil || peer?.family == family.family {
      guard let interface = inputs.binding.placement?.vrrpInterfaces[family.family]?.index else { continue }
      let transmission = advertiser.transmission(
        of: priority, in: family, inputs.configuration, only: peer, on: interface, clock: clock)
      if let transmission { outbox.add(.sockets(.send(transmission))) }
    }
  }

  /// Sends a gratuitous ARP or a neighbor advertisement for each address, so that clients send to this host.
  private mutating func announce(_ outbox: inout Outbox) {
    for place in binding.places { advertiser.countAnnouncement(in: place.address.family) }
    outbox.announce(binding.places.map { Announcement(address: $0.ip, interfaceIndex: $0.interfaceIndex) }, of: vrid)
  }
}

// MARK: - 4. Deriving the outputs

extension RouterController {
  private mutating func deriveOutputs(_ outbox: inout Outbox, at now: Instant) {
    if let reason = roleHistory.lastTransition?.reason {
      hooks.align(
        with: election.phase, because: reason, cause: reporter.causeOfLastMove,
        hasAddresses: heldAddresses.kernel == .installed, of: inputs.configuration, &outbox)
    }
    reporter.finishEvent(inputs, election, &outbox)
    health.updateSharedFailure(inputs, &outbox, at: now)
    heldAddresses.checkKernel(isRequested: role == .backup && inputs.members.isAskedToPrepare(at: now), &outbox)
    helloTrigger.update(to: AnnouncedState(inputs, health, election, heldAddresses, hooks, at: now), &outbox)
    silenceWatch.endProbeIfOutdated(in: election)
    deadline = Timer.allCases.reduce(nil) { earliest($0, deadline(of: $1, at: now)) }
  }
}

// MARK: - Defending the addresses
//
// Clients use the host that has announced an address last. So whenever another host may have announced it, the
// kernel has lost it, or a switch port may have dropped the announcement, the holder announces it again.

extension RouterController {
  /// Reacts to an event that arrived while this node was the holder, after the election has handled it.
  private mutating func defendAddresses(after event: RouterEvent, _ outbox: inout Outbox, at now: Instant) {
    guard isActive else {
      if case .hello(_, let origin) = event, case .unheard = roleHistory.lastTransition?.reason {
        announce(onBehalfOf: origin.member, &outbox)
      }
      return
    }
    switch event {
    case .advertisement(let accepted): detectSplitBrain(in: accepted.received, &outbox, at: now)
    case .hello(_, let origin):
      if let member = members[origin.member.node] { detectSplitBrain(with: member, &outbox, at: now) }
    case .addressConflict:
      reportContest(&outbox, at: now)
      if heldAddresses.takeAnnouncementAgainstConflict(at: now) { announce(&outbox) }
    case .portForwards, .otherCardDown: heldAddresses.recordLostAnnouncements()
    case .setup(let setup, _) where setup.bindingChange == .hardwareAddress: announce(&outbox)
    case .setup(let setup, _) where setup.bindingChange == .ownAddressReturned:
      reporter.logReturnOfOwnAddress(inputs, &outbox)
      restoreService(wereReinstalled: false, &outbox)
    case .kernel(let outcome?, _):
      guard let repair = outcome.repair else { return }
      if case .expired = repair { reportContest(&outbox, at: now) }
      restoreService(wereReinstalled: true, &outbox)
    default: break
    }
    // A holder on probation may be about to yield, and must not draw the real holder's clients here first.
    let isOnProbation = participation.probation.end != nil
    // In a handover, a port's first packet may be the successor's announcement, which must remain the last one.
    let isHandingOver = election.phase.handover != nil
    if !isOnProbation, !isHandingOver { heldAddresses.repeatLostAnnouncements(at: now) }
  }

  /// Announces the addresses, and runs the hooks again. When the kernel removes an address, it also removes what
  /// depends on it, such as a route that a hook has added.
  ///
  /// - Parameter wereReinstalled: false if only the host's own address was gone.
  private mutating func restoreService(wereReinstalled: Bool, _ outbox: inout Outbox) {
    announce(&outbox)
    guard hooks.role == .active else { return }
    outbox.add(
      .daemon(.repeatHooks(vrid, includesAllScripts: wereReinstalled, reason: "an address was installed again")))
  }

  /// Tells the `Connections` module that another host may have accepted connections to the addresses. Right after a
  /// takeover, the module expects that anyway.
  private func reportContest(_ outbox: inout Outbox, at now: Instant) {
    if isActive, hasHeldForAnInterval(at: now) { outbox.add(.connections(.contested(vrid))) }
  }

  /// Announces the addresses with the hardware address of the member to which this node has just yielded.
  ///
  /// That member does not receive this node, so it does not know that clients send here, and would not announce.
  private func announce(onBehalfOf member: Member, _ outbox: inout Outbox) {
    let all = binding.places.compactMap { place in
      member.paths.hardwareAddress(on: place.interfaceIndex).map { hardware in
        Announcement(address: place.ip, interfaceIndex: place.interfaceIndex, hardwareAddress: hardware)
      }
    }
    outbox.announce(all, of: vrid)
  }

  /// Handles the advertisement of a second holder against which this node has kept the role.
  private mutating func detectSplitBrain(in received: ReceivedAdvertisement, _ outbox: inout Outbox, at now: Instant) {
    guard case .contending(let priority) = received.advertisement.priority, inputs.isFromPeer(received) else { return }
    if let node = node(at: received.source), let member = members[node], election.isTransferring(with: member) {
      return
    }
    hooks.countCompetitor(inputs.configuration, at: now)
    guard hasHeldForAnInterval(at: now) else { return }
    reporter.recordSplitBrain(with: received.source, priority, inputs, &outbox, at: now)
  }

  /// Handles a hello that shows that its sender is a second holder, or was one until a moment ago.
  private mutating func detectSplitBrain(with member: MemberState, _ outbox: inout Outbox, at now: Instant) {
    let isSecondHolder = member.isActive && !election.isTransferring(with: member)
    // Respond with a hello, because the second holder may not receive this node's advertisements.
    if isSecondHolder { outbox.request(.response) }
    // After a handover, the predecessor briefly reports that it has yielded too. That was no split brain.
    let wasSecondHolder = member.report.hasYielded && now - roleHistory.since > PeerTiming.peerTimeout
    guard wasSecondHolder || isSecondHolder, hasHeldForAnInterval(at: now) else { return }
    hooks.scheduleRepetitions(inputs.configuration, at: now)
    if let priority = Priority(rawValue: member.report.fitness.priority) {
      reporter.recordSplitBrain(with: member.address, priority, inputs, &outbox, at: now)
    }
  }

  /// Whether this node has been Active for so long that another holder's packet cannot be the predecessor's last one.
  private func hasHeldForAnInterval(at now: Instant) -> Bool {
    now - roleHistory.since > max(configuration.interval.duration, Timing.maxResponseTime)
  }
}

// MARK: - Timers

extension RouterController {
  /// All reasons for which a virtual router wakes up.
  private enum Timer: CaseIterable {
    case election, probe, health
    case ownAddressGap, addressBackoff
    case announcement, hookRepetition, splitBrain, linger
  }

  /// When a timer is due; nil if it does not run. Each time is read from the part that owns it, so none can be stale.
  private func deadline(of timer: Timer, at now: Instant) -> Instant? {
    switch timer {
    case .election: silenceWatch.deadline(of: election, at: now)
    case .probe: silenceWatch.probeDeadline(in: election, at: now)
    case .health: health.deadline
    case .ownAddressGap: inputs.binding.deadline
    case .addressBackoff: heldAddresses.failures.deadline
    case .announcement: heldAddresses.nextAnnouncementAt
    case .hookRepetition: hooks.nextRepetition
    case .splitBrain: reporter.splitBrain.present?.end
    case .linger: lingerEnd
    }
  }

  private mutating func expire(_ timer: Timer, _ outbox: inout Outbox, at now: Instant) {
    switch timer {
    // These timers only wake the node. The code that owns each deadline checks whether it is due.
    case .election, .probe, .health: break
    case .ownAddressGap: inputs.binding.stopWaiting()
    case .addressBackoff: heldAddresses.failures.endBackoff()
    case .announcement: if heldAddresses.takeDueAnnouncement(at: now) { announce(&outbox) }
    case .hookRepetition:
      hooks.removeDueRepetitions(at: now)
      let reason = "another node was Active too: running again, so that this node's changes apply last"
      if hooks.role == .active { outbox.add(.daemon(.repeatHooks(vrid, includesAllScripts: false, reason: reason))) }
    case .splitBrain: reporter.endSplitBrain(isHolder: isActive, inputs, &outbox, at: now)
    case .linger: lingerEnd = nil
    }
  }
}
