// The queries with which the node, the status, and the commands read one virtual router. Nothing here changes it.
//
// To call a getter from a mutating method, Swift copies the whole router, which has 3 kB. The getters that run for each
// advertisement are inlined to avoid that.

import NetworkTypes
import Peers
import RouterTypes
import VRRP

extension RouterController {
  @inline(__always) public var configuration: VirtualRouterConfiguration { inputs.configuration }
  @inline(__always) public var isRemoved: Bool { inputs.isRemoved }
  @inline(__always) public var binding: InterfaceBinding { inputs.binding }
  @inline(__always) public var members: RouterMembers { inputs.members }
  @inline(__always) public var participation: Participation { health.participation }
  public var isFailureShared: Bool { health.isFailureShared }
  /// Until when this node waits to hear the holder on the virtual router's own network; nil if it does not wait.
  public var failbackProbationEnd: Instant? { health.failbackProbation.waitEnd }
  public var addressFailures: AddressFailures { heldAddresses.failures }
  public var splitBrain: SplitBrain { reporter.splitBrain }
  public var transitionCount: Int { reporter.transitionCount }
  var unhealthyCause: String? { participation.unhealthyCause(inputs) }

  public var vrid: VRID { configuration.vrid }
  @inline(__always) public var role: StateName { election.phase.role }
  @inline(__always) public var isActive: Bool { role == .active }
  public var blocker: ParticipationBlocker? { participation.blocker }
  /// Whether the virtual router was removed from the configuration and has released its addresses. It may still serve
  /// connections.
  public var hasLeft: Bool { isRemoved && role == .initialize }
  @inline(__always) var conditions: NodeConditions { inputs.conditions }
  var lacksFamily: Bool { inputs.lacksFamily }
  /// The default routes that the host has had on the addresses' interfaces, and lacks now.
  public var routeGaps: [IPFamily: RouteGap] { inputs.routeGaps }
  var nodeName: String { inputs.nodeName }
  public var primaryAddress: IPAddress { election.stateMachine.parameters.primaryAddress }
  var setup: RouterSetup { RouterSetup(configuration: configuration, isRemoved: isRemoved, binding: binding) }

  /// Whether this host has no link to the network of a virtual address.
  @inline(__always) public var lacksLink: Bool {
    binding.blocker?.isCutOff == true || binding.placement?.missing.values.contains(where: \.isCutOff) == true
  }

  /// Whether this host lacks a network or an address family, or has another fault of its own. Its failure to reach
  /// another host then says nothing about that host.
  public var lacksOwnNetwork: Bool {
    if lacksLink || binding.vrrpFailure != nil || binding.familyFailure != nil { return true }
    return switch blocker {
    case nil, .drained?, .trackerDown?, .unhealthy?, .notPrimary?, .trackerUnchecked?: false
    case _?: true
    }
  }

  /// Whether the virtual router neither participates nor has a move to finish.
  var isIdle: Bool {
    guard case .inactive = election.phase else { return false }
    return lingerEnd == nil
  }

  /// The name of the node that sends from this address; nil if it is not known.
  public func node(at address: IPAddress) -> String? { inputs.node(at: address) }

  func name(of address: IPAddress) -> String {
    if address == primaryAddress { return nodeName }
    return inputs.name(of: address)
  }

  /// How an advertisement differs from this node's configuration.
  public func mismatches(of source: IPAddress, _ advertisement: Advertisement) -> [ConfigMismatch] {
    guard !members.isPeer(source, advertisement, in: configuration) else {
      return configuration.mismatches(with: advertisement)
    }
    return [
      .anotherCluster(usesAddresses: configuration.family(source.family)?.sharesAddress(with: advertisement) ?? false)
    ]
  }

  /// Whether `vipctl move` has pinned the addresses to another holder.
  public func isPinned(to holder: ActiveRouter) -> Bool { inputs.isPinned(to: holder) }
}

// MARK: - Who holds the addresses

extension RouterController {
  /// The names of the nodes that hold the addresses; more than one means a split brain. The node that took over last
  /// always counts. An earlier holder counts only if it was still Active well after that takeover, because it may have
  /// died since its last hello.
  public func holders(at now: Instant) -> [String] {
    let active = members.states.filter { $0.isActive && $0.isAlive(at: now) }
    var claims = active.map { member in (node: member.node, begin: member.roleBegin, lastSign: member.time) }
    if isActive { claims.append((nodeName, roleHistory.since, now)) }
    guard let newest = claims.max(by: { $0.begin < $1.begin }) else {
      return advertisingHolder(at: now).map { [name(of: $0.address)] } ?? []
    }
    return claims.filter { $0.node == newest.node || $0.lastSign - newest.begin > Timing.maxOverlap }.map(\.node)
      .sorted()
  }

  /// The other router that currently advertises as the holder; nil if there is none. An inactive node's election does
  /// not track the holder, so such a node looks for a recent advertisement from a plain peer.
  public func advertisingHolder(at now: Instant) -> ActiveRouter? {
    guard role == .initialize else { return election.holder?.priority == .releasing ? nil : election.holder }
    for peer in configuration.families[0].peers where members[peer.node]?.isAlive(at: now) != true {
      guard let heard = advertiser.sender(at: peer.address)?.heard, now - heard.last < configuration.holderTimeout
      else {
        continue
      }
      let priority = heard.advertisement.priority
      if priority != .releasing {
        return ActiveRouter(address: peer.address, priority: priority, lastHeardAt: heard.last)
      }
    }
    return nil
  }
}

// MARK: - Who is next

extension RouterController {
  var ownCandidate: Candidate { Candidate(address: primaryAddress, fitness: participation.fitness) }

  /// The order of succession that the holder has published. If the holder is a plain peer, or there is none, this node
  /// computes the order itself.
  public func succession(at now: Instant) -> Succession {
    if isActive { return election.publishedSuccession(at: now) }
    if let holder = holdingMember(at: now) { return holder.report.succession }
    return Succession(of: holderFitness(at: now), among: standbys(at: now))
  }

  private func holdingMember(at now: Instant) -> MemberState? {
    members.states.filter { $0.isActive && $0.isAlive(at: now) }.max { $0.time < $1.time }
  }

  private func holderFitness(at now: Instant) -> Fitness {
    if isActive { return participation.fitness }
    if let holder = holdingMember(at: now) { return holder.report.fitness }
    guard let holder = election.holder, case .contending(let priority) = holder.priority else { return .absent }
    return Fitness(priority, of: configuration.peer(at: holder.address)?.healthyPriority ?? priority)
  }

  private func standbys(at now: Instant) -> [Candidate] {
    election.conditions.candidates(at: now) + (isActive ? [] : [ownCandidate])
  }

  /// The name of the healthy standby that takes the addresses from the holder now, or after its failback delay.
  ///
  /// This compares the fitness itself, because the holder's published obstacles lag behind a `vipctl resume`.
  public func pendingFailback(at now: Instant) -> String? {
    let holder = holderFitness(at: now)
    guard holder.participates else { return nil }
    let published = succession(at: now)
    let willing = standbys(at: now).filter { standby in
      let isDue = [nil, .delay].contains(standby.fitness.obstacle(toReplacing: holder))
      let isRefused = [.oneWayLink, .otherFile].contains(published[standby.address])
      return standby.fitness.isHealthy && isDue && !isRefused
    }
    return successor(of: .absent, among: willing).map { name(of: $0.address) }
  }

  /// Whether the successor is in its failback delay or its probation, whatever its priority is.
  public func isSuccessorOnProbation(at now: Instant) -> Bool {
    let next = succession(at: now).next
    return standbys(at: now).contains { AddressDigest($0.address) == next && $0.fitness.failback == .later }
  }

  /// The name of the node that takes over next; nil if there is none, or if it does not run vipd.
  public func nextHolder(at now: Instant) -> String? {
    let next = succession(at: now).next
    let addresses = members.states.map(\.address) + [primaryAddress]
    return addresses.first { AddressDigest($0) == next }.map(name)
  }

  /// Whether this drained holder keeps the addresses only because the members that could take over are unhealthy.
  public func awaitsHealthySuccessor(at now: Instant) -> Bool {
    isActive && election.phase.handover == nil && !health.membersWithheldByDrain(inputs, at: now).isEmpty
  }

  /// Whether this standby would fail back if a repair had been seen after its demotion.
  public var isFailbackWithheld: Bool {
    guard participation.isRepairUnproven, configuration.preemption != .never, let holder = election.holder else {
      return false
    }
    return participation.fitness.isHealthy && participation.fitness.priority > holder.priority.fieldValue
  }

  /// The standbys of which only Ethernet frames reach this holder, although another one's UDP datagrams do. Their answers
  /// may not reach clients either.
  public func muteStandbys(among all: Members, at now: Instant) -> [String] {
    guard isActive else { return [] }
    let standbys = all.filter { member in
      guard let state = members[member.node], state.isAlive(at: now) else { return false }
      return now - state.since > PeerTiming.gracePeriod
    }
    guard standbys.contains(where: { $0.transports(at: now).contains(.udp) }) else { return [] }
    return standbys.filter { $0.transports(at: now) == [.ethernet] && $0.paths.outgoing.contains(.udp) }.map(\.node)
  }

  /// Whether this holder is handing over, or is comparing its failed checks with those of a healthier node.
  public var isMovePending: Bool { election.phase.handover != nil || health.comparison.deadline != nil }

  /// Describes for an admin why a handover has failed.
  public func sentence(for obstacle: HandoverObstacle, of successor: Successor) -> String {
    guard case .member(let address) = successor else { return "no other node took over" }
    let failure = obstacle == .notReady ? "did not confirm that it is ready" : "did not install the addresses"
    return "\(name(of: address)) \(failure)"
  }
}

// MARK: - For the members

extension RouterController {
  /// Builds this virtual router's part of a hello to the given member.
  func report(to member: Member, at now: Instant) -> Hello.RouterReport {
    var report = Hello.RouterReport(
      vrid: vrid, fitness: election.advertisedFitness, healthyPriority: configuration.healthyPriority,
      interval: configuration.interval)
    if let tenure = election.phase.tenure {
      report.isHolder = true
      report.silence = now - tenure.lastAdvertisement.time
    } else if election.holder == nil, let silence = election.silence {
      report.silence = now - silence.since
    }
    report.succession = election.publishedSuccession(at: now)
    report.isReady = heldAddresses.kernel == .ready
    report.isInstalling = heldAddresses.kernel == .installing
    report.isUDPRefused = conditions.isUDPRefused
    report.lacksFamily = lacksFamily
    if !configuration.trackers.isEmpty { report.rawPenalty = health.comparison.own.penalty }
    report.toleratedFailures = health.comparison.own.toleratedFailures
    report.quorumDoubt = health.comparison.own.quorumDoubt
    report.recheckRequest = health.comparison.request
    report.recheckResponse = health.comparison.responses[member.node] ?? 0
    report.roleAge = now - roleHistory.since
    report.isMulticast = configuration.transport == .multicast
    report.isUnfinished = hooks.areUnfinished
    report.addresses = configuration.addresses.map(\.ip).filter { !$0.isLinkLocal }.map(AddressDigest.init)
    // Only a current or former holder says why it is unhealthy, which its successor records as the cause of the move.
    let isPredecessor = report.isHolder || roleHistory.lastTransition?.from == .active
    if isPredecessor, !participation.fitness.isHealthy { report.cause = unhealthyCause }

    let state = members[member.node]
    if let state {
      report.request = election.request(to: state.address)
      report.lacksAdvertisements = lacksAdvertisements(of: state, at: now)
    }
    if let lastYield = roleHistory.yieldedAt, now - lastYield < Timing.maxFarewell {
      report.hasYielded = state?.hasConfirmed(lastYield) != true
    }
    if let pinRequest = health.pinRequest {
      report.isPinRequest = pinRequest.node == member.node && now < pinRequest.end
    }
    let isConfiguredPeer = member.isConfigured && inputs.isPeer(member.node)
    // A node that was removed from the virtual router claims to know every member. Otherwise the members would consider
    // themselves ineligible, and it could not hand over.
    report.namesReceiver = isRemoved || isConfiguredPeer
    return report
  }
}

// MARK: - For the probes of a silent holder

extension RouterController {
  @inline(__always) func isProbeDue(at now: Instant) -> Bool { silenceWatch.isProbeDue(in: election, at: now) }

  /// The members whose kernels may still have the addresses on a lease: the last holder or, if that is unknown, all
  /// members that have been silent lately. Plain peers are left out, because they do not use leases.
  func suspects(among all: Members, at now: Instant) -> [Member] {
    if let holder = election.holder {
      let node = node(at: holder.address)
      return all.filter { $0.node == node && $0.runsVipd }
    }
    let lately = now - (silenceWatch.probe?.hostTimeout ?? .zero)
    return all.filter { member in member.isConfigured && member.runsVipd && !member.hasSpoken(since: lately) }
  }
}

// MARK: - For the reconciler

extension RouterController {
  /// Whether this virtual router waits for the reconciler's next report.
  var awaitsKernel: Bool { heldAddresses.awaitsKernel }

  /// The addresses, routes, and lease that the kernel should have for this virtual router; nil if it should have none.
  func holding(renewedAt renewal: Instant) -> DesiredState.Holding? {
    guard isActive || heldAddresses.isLeftToLease, !binding.places.isEmpty else { return nil }
    let end = configuration.lease.map { renewal + $0 + Timing.renewalSlack }
    var holding = DesiredState.Holding(vrid: vrid, places: binding.places, end: end)
    holding.routes = configuration.routes
    // The address owner's addresses belong to the host.
    holding.adopts = configuration.priority != .addressOwner
    if case .leftToLease(let end) = heldAddresses.kernel {
      holding.end = end
      holding.routes.removeAll { !$0.ends(with: binding.places.map(\.ip)) }
    }
    return holding
  }
}
