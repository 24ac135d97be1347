// One virtual router on this node. It gives its `Election` the conditions and the events, and turns the election's actions into directives.
//
//   Participation ─ Fitness ─┐                    ┌─▶ Advertiser: advertisements
//   RouterMembers ───────────┼─▶ Election ─▶ role ─┼─▶ holding: addresses and routes, for the reconciler
//   HolderProbe, Quorum ─────┘                    └─▶ report: for the members
//
// It decides nothing about roles itself.

import NetworkTypes
import Peers
import TextOutput
import VRRP

package struct Router: Sendable {
  package private(set) var configuration: VirtualRouterConfiguration
  /// Set when the file no longer has this virtual router, or no longer has this node in it. It is deleted after it has released the addresses.
  package private(set) var isRemoved = false
  package private(set) var election: Election
  package private(set) var participation: Participation
  package private(set) var members = RouterMembers()
  package private(set) var site = Site()
  package private(set) var troubles = AddressTroubles()
  package private(set) var advertiser = Advertiser()
  /// Nil unless the holder needs a majority.
  package private(set) var quorum: Quorum?
  package private(set) var splitBrain = SplitBrain()
  package private(set) var statistics: Statistics
  /// The earliest of all parts.
  private(set) var deadline: Instant?
  /// Whether vipd has stopped without a successor, so that the kernel serves until the lease ends. If all vipd are restarted together, this
  /// one continues then.
  var isLeftToLease: Bool { lastLeaseEnd != nil }

  private var surroundings: Surroundings
  private var lastStanding = Participation.Standing()
  private var probe: HolderProbe?
  private var announcements: AnnouncementSchedule?
  private(set) var followers = FollowerRuns()
  private var moves = MoveRecorder()
  private var linkReports = LinkReports()
  /// The member that an admin on this node wants to take over.
  private var offer: (node: String, end: Instant)?
  /// What the members were last told.
  private var told: Summary?
  private var lastYield: Instant?
  private var lastLeaseEnd: Instant?
  /// Until when this host's kernel refuses no connection to the addresses.
  private var resetsResume: Instant?
  /// vipd does not end before this time: handshakes finish, and voters learn that this node has left.
  private var lingerEnd: Instant?

  /// What the rest of the node knows.
  struct Surroundings: Sendable {
    var conditions: NodeConditions
    /// Why this node can neither receive advertisements nor do without them, or cannot keep addresses.
    var obstacle: Blocker?
    /// Why a network of the addresses does not work.
    var networkFailure: String?
    var hasReceivedNothing = false
    /// The members that may run another VRRP implementation.
    var plainPeers: Set<String> = []
  }

  package struct Statistics: Sendable {
    /// When it entered its state.
    package var since: Instant
    package var transitions = 0
    package var lastTransition: Transition?
    /// Why it last became Active.
    var takeover: Transition.Reason?
  }

  private struct Summary: Equatable {
    var fitness: Fitness
    var isHolder: Bool
    var isProvisional: Bool
    var successor: IPAddress?
    var leavesItToVRRP: Bool
  }

  init(_ configuration: VirtualRouterConfiguration, _ conditions: NodeConditions, since now: Instant) {
    self.configuration = configuration
    election = Election(VirtualRouter(configuration.parameters, priority: configuration.priority))
    participation = Participation(configuration, since: now)
    statistics = Statistics(since: now)
    surroundings = Surroundings(conditions: conditions)
  }

  package var vrid: VRID { configuration.vrid }
  package var role: StateName { election.role }
  package var isActive: Bool { election.role == .active }
  /// The role of its programs and units.
  package var followedRole: StateName { followers.role }
  package var blocker: Blocker? { participation.blocker }
  package var isWitness: Bool { configuration.majority?.isWitness == true }
  /// Whether it was removed from the file and has released its addresses. It may still serve connections.
  package var hasLeft: Bool { isRemoved && role == .initialize }
  /// Whether it neither participates nor has a move to finish.
  var isIdle: Bool {
    role == .initialize && !election.isLeaving && lingerEnd == nil && quorum?.majority.hasReleased != false
  }
  var conditions: NodeConditions { surroundings.conditions }
  var nodeName: String { surroundings.conditions.name }

  /// The name of the node that sends from this address; nil if it is not known.
  package func node(at address: IPAddress) -> String? { members.node(at: address, in: configuration) }

  func name(of address: IPAddress) -> String { node(at: address) ?? address.description }

  func isPeer(_ node: String) -> Bool { configuration.families[0].peers.contains { $0.node == node } }
}

// MARK: - The election

extension Router {
  /// Call this after each change of the node or of the host.
  mutating func settle(in surroundings: Surroundings, _ outbox: inout Outbox, at now: Instant) {
    self.surroundings = surroundings
    assess(&outbox, at: now)
    update(&outbox, at: now)
  }

  /// Call this at the start, if the kernel still has the addresses of the previous vipd: no other node takes over before their lease ends.
  mutating func resume(in surroundings: Surroundings, _ outbox: inout Outbox, at now: Instant) {
    self.surroundings = surroundings
    assess(isHolder: true, &outbox, at: now)
    perform(election.resume(members.states, at: now), &outbox, at: now)
    if isActive { outbox.log(.notice, "\(configuration.name): continues as the holder") }
  }

  /// Call this at the deadline, after ``ask(hostAnswer:pause:_:at:)``.
  mutating func serveDeadline(_ outbox: inout Outbox, at now: Instant) {
    if let due = earliest(participation.deadline, site.deadline, troubles.deadline), due <= now {
      site.review(at: now)
      troubles.review(at: now)
      assess(&outbox, at: now)
    }
    _ = lingerEnd.takeIfDue(at: now)
    endSplitBrain(&outbox, at: now)
    update(&outbox, thenDoesChores: true, at: now)
  }

  /// Once a second: what members have said grows old.
  mutating func review(_ all: Members, _ outbox: inout Outbox, at now: Instant) {
    members.review(configuration, at: now)
    linkReports.report(oneWayLinks(among: all, at: now), of: configuration, on: nodeName, &outbox, at: now)
    guard standing(at: now) != lastStanding, role != .initialize else { return }
    assess(&outbox, at: now)
    update(&outbox, at: now)
  }

  /// Advertises now, so that the next vipd has time to start.
  mutating func refresh(_ outbox: inout Outbox, at now: Instant) {
    update(&outbox, at: now)
    perform(election.refresh(configuration.parameters, at: now), &outbox, at: now)
  }

  mutating func update(_ outbox: inout Outbox, thenDoesChores: Bool = false, at now: Instant) {
    readQuorum(at: now)
    let actions = election.update(members.states, permission: permission(at: now), at: now)
    if thenDoesChores, isActive { doChores(&outbox, at: now) }
    perform(actions, &outbox, at: now)
  }

  /// - Parameter interruption: a reason to leave the election for a moment.
  private mutating func assess(
    isHolder: Bool = false, interruption: Blocker? = nil, _ outbox: inout Outbox, at now: Instant
  ) {
    let ofFile: Blocker? = isRemoved ? .removed : isWitness ? .witness : nil
    let ofHost =
      site.blocker ?? surroundings.obstacle ?? troubles.blocker
      ?? surroundings.networkFailure.map(Blocker.networkFailed)
    lastStanding = standing(at: now)
    let situation = Participation.Situation(
      blocker: interruption ?? ofFile ?? ofHost, isHolder: isHolder || isActive, standing: lastStanding,
      hasReceivedNothing: surroundings.hasReceivedNothing)
    participation.assess(configuration, conditions, situation, at: now)
    outbox.request(.settings)

    election.conditions.fitness = participation.fitness
    election.conditions.blocker =
      blocker.flatMap { conditions.isStarted || !$0.leavesTime && !$0.isLastResort ? $0 : nil } ?? .stopped
    election.conditions.isChosen = participation.isChosen
    election.conditions.areUnitsRunning = followers.progress.mustStop
    let earliestTakeover = configuration.version.activeDownInterval(of: .addressOwner, at: configuration.interval)
    election.conditions.longestAbsence = max(earliestTakeover, configuration.lease ?? .zero)
    election.conditions.longestPause = configuration.longestPause
    // Units and votes need a successor that waits for them.
    let mayLeaveItToVRRP = configuration.followTimeout == nil && configuration.majority == nil
    let plain = configuration.families[0].peers.filter { mayLeaveItToVRRP && surroundings.plainPeers.contains($0.node) }
    election.conditions.bestPlainPeer = plain.compactMap(\.healthyPriority).max()?.rawValue ?? 0
    readQuorum(at: now)
  }

  private func standing(at now: Instant) -> Participation.Standing {
    Participation.Standing(
      isEligible: quorum?.isElectable != false && members.allNameThisNode(at: now),
      isHeardByAll: memberThatMissesThisNode(at: now) == nil)
  }

  private mutating func perform(_ actions: [Election.Action], _ outbox: inout Outbox, at now: Instant) {
    for action in actions {
      switch action {
      case .advertise(let priority):
        advertise(priority, &outbox, at: now)
        if configuration.isLeased { outbox.request(.renewal) }
      case .farewell(let winner): advertise(.contending(election.router.priority), only: winner, &outbox, at: now)
      case .announce:
        announcements = AnnouncementSchedule(announcedAt: now)
        announce(&outbox)
      case .announceAgain:
        awaitLists(&outbox, at: now)
        if announcements?.conflict(at: now) == true { announce(&outbox) }
      case .askMembers:
        outbox.request([.hellos, .questions])
        if let end = election.provisional?.end, end != resetsResume { holdBackResets(until: end, &outbox) }
      case .confirm:
        if let move = moves.confirm(at: now) { outbox.add(.moved(move)) }
        if let takeover = followers.confirm() { outbox.add(.follow(takeover, of: configuration)) }
        beginForGood(&outbox, at: now)
      case .stopUnits: outbox.add(.stopUnits(vrid))
      case .transition(let transition):
        record(transition, &outbox, at: now)
        // Fitness depends on the role.
        assess(&outbox, at: now)
        return update(&outbox, at: now)
      }
    }
    if participation.isRestored, let holder = election.holder, holder.priority != .releasing {
      participation.compareChoice(holderIsChosen: isChosen(holder))
      assess(&outbox, at: now)
      return update(&outbox, at: now)
    }
    if moves.awaitsHolder {
      var recorder = moves
      if let entry = recorder.noteHolder(of: self) { outbox.add(.moved(entry)) }
      moves = recorder
    }
    tellMembers(&outbox)
    updateDeadline(at: now)
  }

  private mutating func record(_ transition: Transition, _ outbox: inout Outbox, at now: Instant) {
    (statistics.since, statistics.lastTransition) = (now, transition)
    statistics.transitions += 1
    let followed = followers.follow(transition, isProvisional: election.provisional != nil)
    if isActive {
      (statistics.takeover, lastYield, lingerEnd) = (transition.reason, nil, nil)
      if let predecessor = transition.reason.otherRouter { inheritConnections(from: predecessor.address, &outbox) }
      if let end = election.provisional?.end {
        holdBackResets(until: end, &outbox)
      } else {
        beginForGood(&outbox, at: now)
      }
    } else if transition.from == .active {
      release(because: transition.reason, &outbox, at: now)
    }
    if transition.from == .active || isActive { outbox.request(.wanted) }
    outbox.add(.transition(transition, of: configuration))
    if let followed { outbox.add(.follow(followed, of: configuration)) }
    var recorder = moves
    for move in recorder.moves(for: transition, of: self, at: now) { outbox.add(.moved(move)) }
    moves = recorder
  }

  /// The takeover is final.
  private mutating func beginForGood(_ outbox: inout Outbox, at now: Instant) {
    if let end = resetsResume, now < end { holdBackResets(until: now, &outbox) }
    if members.states.contains(where: { $0.report.isUnfinished && now - $0.time < Timing.longestFarewell }) {
      followers.scheduleRepetitions(configuration, at: now)
    }
  }

  private mutating func release(because reason: Transition.Reason, _ outbox: inout Outbox, at now: Instant) {
    announcements = nil
    if election.holder != nil {
      lastYield = now
      if case .unheard = reason { return }
      guard configuration.keepsConnections else { return }
      lingerEnd = now + Connections.overlap
      outbox.add(.connections(.willHandOver(configuration.addresses.map(\.address.address))))
    } else if reason == .blocker(.stopped), configuration.isLeased, quorum == nil, !mayBeSecondHolder,
      !election.hasStandby(among: members.states, at: now),
      Timing.handoverTime(configuration.version, at: configuration.interval) < Timing.longestHandover
    {
      // A member that starts now waits only as long as its own interval requires.
      lastLeaseEnd = now + Timing.shortestLease + Timing.renewalSlack
    }
  }

  /// Then nothing must stay behind for a vipd that ends.
  package var mayBeSecondHolder: Bool { followers.haveSkippedTakeover || site.lostLink != nil }

  private mutating func doChores(_ outbox: inout Outbox, at now: Instant) {
    if announcements?.isDue(at: now) == true { announce(&outbox) }
    guard followers.takeRepetition(at: now), followers.role == .active else { return }
    outbox.add(
      .repeatPrograms(
        vrid, reason: "another node was Active too: running again, so that this node's changes apply last"))
  }

  private mutating func updateDeadline(at now: Instant) {
    var question: Instant?
    if let silence = election.silence {
      if let known = probe, !Self.isSameSilence(known.since, silence.since) { probe = nil }
      question =
        probe?.deadline(skewTime: election.router.skewTime(silence.interval), at: now)
        ?? HolderProbe.earliestQuestion(after: silence.since, silence.interval)
    } else {
      probe = nil
    }
    deadline = earliest(
      election.deadline(permission(at: now)), question, participation.deadline, site.deadline, troubles.deadline,
      announcements?.next,
      followers.deadline, splitBrain.present?.end, lingerEnd, quorum?.deadline)
  }
}

// MARK: - Advertisements

extension Router {
  mutating func receive(_ accepted: Reception.Accepted, _ outbox: inout Outbox, at now: Instant) {
    let received = accepted.received
    if advertiser.record(accepted, configuration, at: now) { reportMismatches(of: received, &outbox, at: now) }
    guard members.isPeer(received.source, received.advertisement, in: configuration) else { return }
    let wasActive = isActive
    let sighting = members.sighting(of: received, in: configuration, holder: election.holder, at: now)
    readQuorum(at: now)
    perform(election.receive(sighting, members.states, at: now), &outbox, at: now)
    guard wasActive, isActive, case .contending(let priority) = received.advertisement.priority else { return }
    // An advertisement does not say whether its sender is only provisional. A member's hello does.
    guard members.states.first(where: { $0.address == sighting.router.address })?.isRival ?? true else { return }
    if followers.countCompetitor() { followers.scheduleRepetitions(configuration, at: now) }
    noteSplitBrain(with: received.source, priority, &outbox, at: now)
  }

  mutating func discard(_ datagram: ReceivedDatagram, for reason: DiscardReason, at now: Instant) {
    advertiser.recordDiscarded(datagram, for: reason, configuration, at: now)
  }

  mutating func noteSendFailure(_ problem: Problem, in family: IPFamily, isTotal: Bool) {
    advertiser.noteFailure(problem, in: family, isTotal: isTotal)
  }

  /// How an advertisement differs from this node's file.
  func mismatches(of source: IPAddress, _ advertisement: Advertisement) -> [ConfigMismatch] {
    guard !members.isPeer(source, advertisement, in: configuration) else {
      return configuration.mismatches(with: advertisement)
    }
    return [
      .anotherCluster(usesAddresses: configuration.family(source.family)?.sharesAddress(with: advertisement) ?? false)
    ]
  }

  private mutating func advertise(
    _ priority: AdvertisedPriority, only peer: IPAddress? = nil, _ outbox: inout Outbox, at now: Instant
  ) {
    guard site.lostLink == nil else { return }
    for family in configuration.families where peer == nil || peer?.family == family.family {
      guard let interface = site.placement?.speaking[family.family]?.index,
        let transmission = advertiser.transmission(
          of: priority, in: family, configuration, only: peer, on: interface,
          clock: surroundings.conditions.bootTime + now.sinceBoot)
      else { continue }
      outbox.add(.send(transmission))
    }
  }

  /// Signatures need the present clock.
  mutating func setBootTime(_ time: Duration) { surroundings.conditions.bootTime = time }

  private mutating func reportMismatches(of received: ReceivedAdvertisement, _ outbox: inout Outbox, at now: Instant) {
    let found = mismatches(of: received.source, received.advertisement)
    guard let new = advertiser.note(found, of: received.source) else { return }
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

  /// Another router says that it is Active, and this node stays Active: there are two holders.
  private mutating func noteSplitBrain(
    with other: IPAddress, _ priority: Priority, _ outbox: inout Outbox, at now: Instant
  ) {
    defer { updateDeadline(at: now) }
    guard hasHeldForAnInterval(at: now), election.provisional == nil else { return }
    guard
      splitBrain.record(other, configuration.peer(at: other)?.node, priority, at: now, memory: configuration.memory),
      let text = MessageFormatter(configuration: configuration, now: now).text(for: splitBrain)
    else { return }
    if outbox.suppressed(text, from: node(at: other), at: now) != nil { outbox.log(.warning, text) }
    outbox.publish(.peer, text, about: configuration.name)
  }

  /// Before that, another holder's packet may be the predecessor's last one.
  private func hasHeldForAnInterval(at now: Instant) -> Bool {
    now - statistics.since > max(configuration.interval.duration, Timing.answerTime)
  }

  private mutating func endSplitBrain(_ outbox: inout Outbox, at now: Instant) {
    guard let over = splitBrain.finish(at: now) else { return }
    let text = MessageFormatter(configuration: configuration, now: now).text(forEndOf: over, isActive: isActive)
    outbox.log(.notice, text)
    outbox.publish(.peer, text, about: configuration.name)
  }
}

// MARK: - Members

extension Router {
  /// - Returns: Whether both nodes are Active. Then the member may not have received this node's advertisements, and needs a hello.
  mutating func receive(
    _ report: Hello.Router, from origin: RouterMembers.Origin, _ outbox: inout Outbox, at now: Instant
  ) -> Bool {
    guard let member = members.note(report, from: origin, in: configuration, isLeaving: election.isLeaving, at: now)
    else { return false }
    let wasActive = isActive
    if isActive, !report.isHolder { moves.noteStandby(member.node) }
    if member.isActive, offer?.node == member.node { offer = nil }
    if report.isOffer, member.isConfigured, now - member.time < Timing.longestRequest { choose(&outbox, at: now) }
    // The latest choice counts.
    let isChoiceOld = isActive && participation.isChosen && !report.isHolder && report.isChosen
    if isChoiceOld { participation.endChoice() }
    if isChoiceOld || role != .initialize && standing(at: now) != lastStanding {
      assess(&outbox, at: now)
      update(&outbox, at: now)
    }
    readQuorum(at: now)
    let actions = election.receive(member, members.states, at: now)
    perform(actions, &outbox, at: now)

    if wasActive, !isActive, case .unheard? = statistics.lastTransition?.reason {
      announce(for: origin.member, &outbox)
    }
    guard wasActive, isActive else { return false }
    // The predecessor says so too, but only for a moment.
    let wasRival = report.hasYielded && !report.isProvisional && now - statistics.since > PeerTiming.peerTimeout
    if wasRival || member.isRival && hasHeldForAnInterval(at: now) {
      followers.scheduleRepetitions(configuration, at: now)
      if let priority = Priority(rawValue: report.fitness.priority) {
        noteSplitBrain(with: member.address, priority, &outbox, at: now)
      }
    }
    updateDeadline(at: now)
    return member.isActive
  }

  /// What this node tells a member.
  func report(to member: Member, at now: Instant) -> Hello.Router {
    let state = members[member.node]
    var report = Hello.Router(
      vrid: vrid, fitness: election.fitness, healthyPriority: configuration.healthyPriority,
      interval: configuration.interval)
    report.isHolder = isActive || election.isLeaving
    report.isProvisional = followers.haveSkippedTakeover
    report.provisionalRest = election.provisional.map { max(.zero, $0.end - now) } ?? .zero
    if report.isHolder {
      report.silence = now - election.lastAdvertisement
      report.handover = state.map(election.handover) ?? .none
    }
    // Only a predecessor's cause is ever read.
    if report.fitness.loss > 0, report.isHolder || statistics.lastTransition?.from == .active { report.cause = trouble }
    if let lastYield, now - lastYield < Timing.longestFarewell {
      report.hasYielded = state?.hasConfirmed(lastYield) != true
    }
    // A node that leaves this virtual router no longer has to know its members.
    report.namesReceiver = isRemoved || member.isConfigured && isPeer(member.node)
    report.lacksAdvertisements = state.map { lacksAdvertisements(of: $0, at: now) } ?? false
    report.isOffer = offer.map { $0.node == member.node && now < $0.end } ?? false
    report.isMulticast = configuration.transport == .multicast
    report.isUnfinished = followers.progress.areUnfinished
    report.addresses = configuration.addresses.filter { !$0.address.address.isLinkLocal }.map {
      AddressDigest($0.address.address)
    }
    return report
  }

  private mutating func tellMembers(_ outbox: inout Outbox) {
    let summary = Summary(
      fitness: election.fitness, isHolder: isActive || election.isLeaving, isProvisional: election.provisional != nil,
      successor: election.successor,
      leavesItToVRRP: election.leavesItToVRRP)
    guard summary != told else { return }
    if let successor = summary.successor, successor != told?.successor {
      moves.noteStandby(name(of: successor))
      outbox.request([.urgentHellos, .questions])
    }
    // The successor's answer is its advertisement, but only a hello helps if VRRP is blocked.
    outbox.request(summary.isHolder != told?.isHolder ?? false ? .repeatedHellos : .hellos)
    told = summary
  }
}

// MARK: - An admin's choice

extension Router {
  /// `vipctl move`. An admin can ask on any node, which passes it on in its hellos.
  mutating func move(to node: String, _ outbox: inout Outbox, at now: Instant) {
    if node == nodeName { return choose(&outbox, at: now) }
    offer = (node, now + Timing.offer)
    outbox.request(.urgentHellos)
  }

  /// Call one of these before ``settle(in:_:at:)``.
  mutating func restoreChoice(at now: Instant) { participation.restoreChoice(at: now) }
  mutating func endChoice() { participation.endChoice() }

  /// Whether `vipctl move` has chosen another holder.
  func isChosen(_ holder: ActiveRouter) -> Bool {
    node(at: holder.address).flatMap { members[$0] }.map {
      holder.priority == .contending(.chosen) && $0.report.healthyPriority < .chosen
    }
      ?? configuration.isChosen(holder)
  }

  private mutating func choose(_ outbox: inout Outbox, at now: Instant) {
    guard conditions.isStarted, participation.isFit else { return }
    // A holder without vipd is replaced only after Active_Down_Interval.
    let longest = max(Timing.offer, configuration.interval.duration * 5) + (configuration.followTimeout ?? .zero)
    participation.choose(until: now + longest)
    assess(&outbox, at: now)
    update(&outbox, at: now)
  }
}

// MARK: - A silent holder

extension Router {
  /// Whether this node would take over if another host did not have the addresses.
  package var isOccupied: Bool { probe?.isOccupied == true }

  /// Whether ``ask(hostAnswer:pause:_:at:)`` is due.
  func mustAsk(at now: Instant) -> Bool {
    guard let silence = election.silence else { return false }
    return (probe?.nextQuestion ?? HolderProbe.earliestQuestion(after: silence.since, silence.interval)) <= now
  }

  /// The members that may have left the addresses in their kernels: the one that held them last or, if that is not known, all that have said
  /// nothing lately. Other VRRP implementations do not use leases.
  func suspects(among all: Members, at now: Instant) -> [Member] {
    if let holder = election.holder {
      let node = node(at: holder.address)
      return all.filter { $0.node == node && $0.runsVipd }
    }
    return all.filter { $0.isConfigured && $0.runsVipd && !$0.hasSpoken(since: now - (probe?.hostMemory ?? .zero)) }
  }

  /// The caller then asks the kernels. See ``HolderProbe/ask(hostAnswer:pause:rank:at:)``.
  mutating func ask(hostAnswer: Instant?, pause: Duration, _ outbox: inout Outbox, at now: Instant) {
    guard let silence = election.silence else { return }
    let isLeased = configuration.isLeased && election.holder != nil
    var next =
      probe
      ?? HolderProbe(
        since: silence.since, interval: silence.interval, version: configuration.version, isLeased: isLeased,
        mustBeFree: configuration.takesOnlyFreeAddresses && election.holder == nil)
    let own = (election.conditions.fitness.priority, election.router.parameters.primaryAddress)
    let rank = members.states.count { $0.isStandby(at: now) && ($0.report.fitness.priority, $0.address) > own }
    if next.ask(hostAnswer: hostAnswer, pause: pause, rank: rank, at: now) { outbox.request([.hellos, .questions]) }
    probe = next
  }

  /// A host has answered for the addresses.
  ///
  /// - Parameter isCertain: whether that counts even if no suspect's host has answered for its own address.
  mutating func noteAnswer(suspects: [Member], isCertain: Bool = false, at now: Instant) {
    guard let memory = probe?.hostMemory else { return }
    let mayServe = suspects.contains {
      isCertain || $0.interfaceIndex == nil || $0.answered.map { now - $0 <= memory } ?? false
    }
    if mayServe || probe?.mustBeFree == true { probe?.noteAnswer(isAssumed: isCertain, at: now) }
    updateDeadline(at: now)
  }

  private func permission(at now: Instant) -> Election.Permission {
    guard let silence = election.silence else { return .byTimer }
    guard let probe, Self.isSameSilence(probe.since, silence.since) else { return .wait }
    return probe.permission(skewTime: election.router.skewTime(silence.interval), at: now)
  }

  /// Hellos tell the time of an advertisement in whole milliseconds.
  private static func isSameSilence(_ old: Instant, _ new: Instant) -> Bool {
    old <= new && new - old < .milliseconds(2)
  }
}

// MARK: - Addresses

extension Router {
  /// What this virtual router wants of the kernel; nil if nothing.
  func holding(renewedAt renewal: Instant) -> Wanted.Holding? {
    guard isActive || isLeftToLease, !site.places.isEmpty else { return nil }
    var holding = Wanted.Holding(
      vrid: vrid, places: site.places, end: configuration.lease.map { renewal + $0 + Timing.renewalSlack })
    holding.routes = configuration.routes
    if let quorum {
      // A vipd that was started again keeps the addresses without a majority, but does not renew them.
      (holding.end, holding.isStrict) = (quorum.majority.leaseEnd ?? Instant(sinceBoot: .zero), true)
    } else if isLeftToLease {
      holding.end = lastLeaseEnd
      holding.routes.removeAll { !$0.ends(with: site.places.map(\.address.address)) }
    }
    return holding
  }

  /// Call this when the host's interfaces or the file have changed, and then ``settle(in:_:at:)``.
  ///
  /// - Parameter isPaused: whether the kernel still has the addresses, and no network has link. The members then see only a silence.
  mutating func place(_ result: Result<Placement, Blocker>, isPaused: Bool, _ outbox: inout Outbox, at now: Instant) {
    // In any other state, the transition to Initialize is logged with this reason.
    if case .failure(let blocker) = result, role == .initialize, blocker != site.displacement, !isRemoved {
      outbox.logOccasionally("\(configuration.name): cannot hold its addresses: \(blocker.sentence)", at: now)
    }
    // The members count from the last advertisement.
    let patience =
      isPaused && election.provisional == nil ? election.lastAdvertisement + configuration.longestPause - now : .zero
    let hadLink = site.lostLink == nil
    let change = site.move(to: result, for: configuration, isHolder: isActive, linkPatience: patience, at: now)
    if hadLink, let blocker = site.lostLink {
      outbox.log(
        .warning,
        "\(configuration.name): \(blocker.sentence); keeping the addresses for \(patience.inWords), in case the link returns"
      )
    }
    switch change {
    case .replaced(let name):
      troubles.forgetRefusals()
      assess(interruption: .interfaceReplaced(name), &outbox, at: now)
      perform(election.update(members.states, permission: .wait, at: now), &outbox, at: now)
    case .ownAddressReturned where isActive:
      outbox.log(.notice, "\(configuration.name): this host's own address was removed and added again")
      repair(&outbox)
    case .linkReturned where isActive:
      outbox.log(.notice, "\(configuration.name): the link is back")
      perform(election.refresh(configuration.parameters, at: now) + [.announceAgain], &outbox, at: now)
    case .hardwareAddress where isActive: announce(&outbox)
    case .ownAddressReturned, .linkReturned, .hardwareAddress, nil: break
    }
  }

  /// What the reconciler has done for this virtual router.
  mutating func note(_ outcome: KernelReport.Outcome, _ outbox: inout Outbox, at now: Instant) {
    let name = configuration.name
    for failure in (outcome.refusals ?? [:]).values.sorted() + outcome.routeFailures where site.lostLink == nil {
      outbox.logOccasionally(failure, at: now)
    }
    guard isActive else { return }
    troubles.noteRoutes(failures: outcome.routeFailures)
    guard let refusals = outcome.refusals else { return }
    troubles.noteInstallation(refusals: refusals, at: now)
    if case .addressesRefused(let cause)? = troubles.blocker { outbox.publish(.address, cause, about: name) }
    switch outcome.repair {
    case .removed(let addresses):
      let names = addresses.map(\.description).joined(separator: ", ")
      let text = "\(name): another program removed \(names); installing it again"
      let count = troubles.noteLoss(of: names, at: now)
      outbox.logOccasionally(text, at: now)
      outbox.publish(.address, text + (count >= 3 ? " (\(count) times within a minute)" : ""), about: name)
    case .expired(let addresses):
      let names = addresses.map(\.description).joined(separator: ", ")
      outbox.log(.warning, "\(name): the lease of \(names) expired while vipd was delayed; installing it again")
    case .demoted:
      outbox.log(
        .notice,
        "\(name): its addresses had become this host's source addresses; installing them again after the host's")
    case nil: break
    }
    if case .expired? = outcome.repair {
      // A pause must not run the programs again.
      awaitLists(&outbox, at: now)
      announce(&outbox)
    } else if outcome.repair != nil, refusals.isEmpty {
      repair(&outbox)
    }
    assess(&outbox, at: now)
    update(&outbox, at: now)
  }

  /// Another host has claimed the addresses without speaking VRRP to this node. Neighbors use the latest announcement.
  mutating func defend(_ outbox: inout Outbox, at now: Instant) {
    awaitLists(&outbox, at: now)
    if announcements?.defend(at: now) == true { announce(&outbox) }
    updateDeadline(at: now)
  }

  mutating func note(_ progress: FollowerProgress, _ outbox: inout Outbox, at now: Instant) {
    if progress.areUnfinished != followers.progress.areUnfinished { outbox.request(.hellos) }
    followers.progress = progress
    election.conditions.areUnitsRunning = progress.mustStop
    if isActive { update(&outbox, at: now) }
  }

  /// What depends on the addresses may have gone with them.
  private mutating func repair(_ outbox: inout Outbox) {
    announce(&outbox)
    if followers.role == .active { outbox.add(.repeatPrograms(vrid, reason: "an address was installed again")) }
  }

  /// Another node may have served the addresses. Connections that began there come here after the next announcement, perhaps before its list.
  private mutating func awaitLists(_ outbox: inout Outbox, at now: Instant) {
    let isDue = resetsResume.map { now - $0 >= Timing.leastListExchangeDistance } ?? true
    guard configuration.keepsConnections, isDue, hasHeldForAnInterval(at: now) else { return }
    holdBackResets(until: now + Timing.listExchange, &outbox)
  }

  /// This lasts also if the node yields before the end: its announcements may reach clients late.
  private mutating func holdBackResets(until end: Instant, _ outbox: inout Outbox) {
    resetsResume = end
    let addresses = configuration.addresses.map(\.address.address)
    outbox.add(.connections(.holdBackResets(addresses, until: end)))
  }

  private mutating func announce(_ outbox: inout Outbox) {
    for place in site.places { advertiser.countAnnouncement(in: place.address.family) }
    outbox.announce(
      site.places.map { Announcement(address: $0.address.address, interfaceIndex: $0.interfaceIndex) }, of: vrid)
  }

  /// The member stays Active, and does not know that neighbors send to this node. Its hellos show its hardware address on each network.
  private func announce(for member: Member, _ outbox: inout Outbox) {
    let all = site.places.compactMap { place in
      member.paths.hardwareAddress(on: place.interfaceIndex).map { hardware in
        Announcement(address: place.address.address, interfaceIndex: place.interfaceIndex, hardwareAddress: hardware)
      }
    }
    outbox.announce(all, of: vrid)
  }

  /// A predecessor may still serve its connections, even a silent one. This host's kernel must not refuse their packets.
  private func inheritConnections(from predecessor: IPAddress, _ outbox: inout Outbox) {
    guard configuration.keepsConnections else { return }
    let node = node(at: predecessor)
    for place in site.places {
      let family = place.address.family
      let isOnOwnNetwork = place.interfaceIndex == site.placement?.speaking[family]?.index
      let peer = isOnOwnNetwork ? configuration.family(family)?.peers.first { $0.node == node } : nil
      outbox.add(.connections(.willInherit(place.address.address, from: node, at: peer?.address)))
    }
  }
}

// MARK: - The cluster file

extension Router {
  /// Call ``place(_:_:at:)`` and ``settle(in:_:at:)`` afterwards.
  mutating func reconfigure(to new: VirtualRouterConfiguration, _ outbox: inout Outbox, at now: Instant) {
    advertiser.forgetComparisons(new)
    isRemoved = false
    guard new.canReconfigureInPlace(from: configuration) else { return restart(with: new, &outbox, at: now) }
    let old = configuration
    configuration = new
    members.review(new, at: now)
    guard old.parameters != new.parameters || old.addresses != new.addresses else { return }
    perform(election.refresh(new.parameters, at: now), &outbox, at: now)
    // The first repetition announces them, when they have their places.
    if isActive, !new.addresses.allSatisfy(old.addresses.contains) { announcements = AnnouncementSchedule(dueAt: now) }
  }

  mutating func remove() { isRemoved = true }

  /// With another own address, for example. It stops with the old configuration, which its last advertisement needs.
  private mutating func restart(with new: VirtualRouterConfiguration, _ outbox: inout Outbox, at now: Instant) {
    election.conditions.fitness = .absent
    election.conditions.blocker = .reconfigured
    for action in election.update(members.states, permission: .wait, at: now) {
      if case .advertise(let priority) = action { advertise(priority, &outbox, at: now) }
      if case .transition(let transition) = action { record(transition, &outbox, at: now) }
    }
    (configuration, election, site, probe) = (
      new, Election(VirtualRouter(new.parameters, priority: new.priority)), Site(), nil
    )
    troubles.forgetRefusals()
  }
}

// MARK: - The majority

extension Router {
  /// Call this at the start, and with a new file.
  mutating func updateQuorum(saved: VoterLists?, hasAddresses: Bool = false, at now: Instant) {
    guard let rule = configuration.majority, let own = configuration.families.first?.localAddress else {
      return quorum = nil
    }
    guard quorum?.majority.own == own else {
      return quorum = Quorum(rule, own: own, saved: saved, hasAddresses: hasAddresses, seed: conditions.seed, at: now)
    }
    quorum?.apply(isRemoved ? nil : rule, at: now)
    if isRemoved { lingerEnd = now + Quorum.lastQuestion }
  }

  /// - Returns: The answer.
  mutating func receive(_ ballot: Ballot, from member: Member, _ outbox: inout Outbox, at now: Instant) -> Ballot? {
    let leaseEnd = quorum?.majority.leaseEnd
    let answer = quorum?.receive(ballot, from: member, at: now)
    if answer != nil, isRemoved, conditions.isStarted { lingerEnd = now + Quorum.lastQuestion }
    if quorum?.majority.leaseEnd != leaseEnd { outbox.request(.wanted) }
    // A Backup's timer waits for the advertisements that have arrived.
    if isActive || election.candidacy != nil { update(&outbox, at: now) } else { updateDeadline(at: now) }
    return answer
  }

  /// Call this at the end of each event.
  ///
  /// - Parameter isKernelSettled: whether the kernel has confirmed that it has no address but the wanted ones.
  mutating func ballots(isKernelSettled: Bool, _ outbox: inout Outbox, at now: Instant) -> [(
    ballot: Ballot, voter: IPAddress
  )] {
    if !isActive {
      let isVacant = isKernelSettled && followers.progress.haveStopped ?? (configuration.followTimeout == nil)
      quorum?.stand(with: election.candidacy == nil ? nil : election.router.priority, isVacant: isVacant)
    }
    let wasElectable = quorum?.isElectable
    let questions = quorum?.questions(at: now) ?? []
    if quorum?.isElectable != wasElectable {
      assess(&outbox, at: now)
      tellMembers(&outbox)
    }
    updateDeadline(at: now)
    return questions
  }

  mutating func forget(voter node: String, at now: Instant) { quorum?.forget(node, at: now) }

  private mutating func readQuorum(at now: Instant) {
    guard let quorum else { return election.conditions.hasQuorum = true }
    election.conditions.hasQuorum = quorum.end.map { now < $0 } ?? false
    election.conditions.electable = isActive ? quorum.electable(among: members, at: now) : []
  }
}

extension Hello.Router {
  /// Whether `vipctl move` has chosen the sender: its priority is higher than in its file.
  fileprivate var isChosen: Bool { fitness.priority == Priority.chosen.rawValue && healthyPriority < .chosen }
}
