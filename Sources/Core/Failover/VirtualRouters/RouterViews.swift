// What the node, the members, and the reconciler read of one virtual router. Nothing here changes it.
//
// Swift copies the whole router, 3 kB, to call a getter from a mutating method. So those that each advertisement calls
// are inlined.

import NetworkTypes
import Peers
import RouterTypes
import VRRP

extension Router {
  public var vrid: VRID { configuration.vrid }
  @inline(__always) public var role: StateName { election.phase.role }
  @inline(__always) public var isActive: Bool { role == .active }
  public var blocker: Blocker? { participation.blocker }
  public var isWitness: Bool { configuration.quorumRule?.isWitness == true }
  /// Whether the virtual router was removed from the file and has released its addresses. It may still serve
  /// connections.
  public var hasLeft: Bool { isRemoved && role == .initialize }
  var conditions: NodeConditions { nodeFacts.conditions }
  var lacksFamily: Bool { binding.placement?.familyFailure != nil }
  var nodeName: String { nodeFacts.conditions.name }
  public var primaryAddress: IPAddress { election.router.parameters.primaryAddress }
  var setup: RouterSetup { RouterSetup(configuration: configuration, isRemoved: isRemoved, binding: binding) }

  /// Whether the virtual router neither participates nor has a move to finish.
  var isIdle: Bool {
    guard case .inactive = election.phase else { return false }
    return lingerEnd == nil && quorum?.voting.hasReleased != false
  }

  /// The name of the node that sends from this address; nil if it is not known.
  public func node(at address: IPAddress) -> String? { members.node(at: address, in: configuration) }

  func name(of address: IPAddress) -> String {
    if address == primaryAddress { return nodeName }
    return node(at: address) ?? address.description
  }

  func isPeer(_ node: String) -> Bool { configuration.families[0].peers.contains { $0.node == node } }

  /// How an advertisement differs from this node's file.
  public func mismatches(of source: IPAddress, _ advertisement: Advertisement) -> [ConfigMismatch] {
    guard !members.isPeer(source, advertisement, in: configuration) else {
      return configuration.mismatches(with: advertisement)
    }
    return [
      .anotherCluster(usesAddresses: configuration.family(source.family)?.sharesAddress(with: advertisement) ?? false)
    ]
  }

  /// Whether `vipctl move` has pinned the addresses to another holder. Only its hellos show that: any VRRP router may
  /// advertise the same priority.
  public func isPinned(to holder: ActiveRouter) -> Bool {
    holder.priority == .contending(.pinned) && members[name(of: holder.address)]?.report.isPinned == true
  }
}

// MARK: - Who holds the addresses

extension Router {
  /// The names of the holders, as hellos and advertisements show them: the node that took over last, and each one that
  /// has still been Active well after that. An older hello proves no split brain, because its sender may have died.
  public func holders(at now: Instant) -> [String] {
    let active = members.states.filter { $0.isActive && $0.isAlive(at: now) }
    var claims = active.map { member in (node: member.node, begin: member.roleBegin, lastSign: member.time) }
    if isActive { claims.append((nodeName, statistics.since, now)) }
    guard let newest = claims.max(by: { $0.begin < $1.begin }) else {
      return advertisingHolder(at: now).map { [name(of: $0.address)] } ?? []
    }
    return claims.filter { $0.node == newest.node || $0.lastSign - newest.begin > Timing.maxOverlap }.map(\.node)
      .sorted()
  }

  /// The router that this node follows. A node that stays out follows none, but still receives a plain peer.
  public func advertisingHolder(at now: Instant) -> ActiveRouter? {
    guard role == .initialize else { return election.holder?.priority == .releasing ? nil : election.holder }
    for peer in configuration.families[0].peers where members[peer.node]?.isAlive(at: now) != true {
      guard let heard = advertiser.sender(at: peer.address)?.heard, now - heard.last < configuration.memory else {
        continue
      }
      let priority = heard.advertisement.priority
      if priority != .releasing { return ActiveRouter(address: peer.address, priority: priority, heard: heard.last) }
    }
    return nil
  }
}

// MARK: - Who is next

extension Router {
  var ownCandidate: Candidate { Candidate(address: primaryAddress, fitness: participation.fitness) }

  /// Who is next, as the holder publishes it. A plain peer publishes nothing, so this node then computes it in that
  /// peer's place.
  public func succession(at now: Instant) -> Succession {
    if isActive { return publishedSuccession(at: now) }
    let holders = members.states.filter { $0.isActive && $0.isAlive(at: now) }
    if let holder = holders.max(by: { $0.time < $1.time }) { return holder.report.succession }

    var theirs = Fitness.absent
    if let holder = election.holder, case .contending(let priority) = holder.priority {
      theirs = Fitness(priority, of: configuration.peer(at: holder.address)?.healthyPriority ?? priority)
    }
    return Succession(of: theirs, among: election.conditions.candidates(at: now) + [ownCandidate])
  }

  /// The name of the node that takes over next; nil if there is none, or if it does not run vipd.
  public func nextHolder(at now: Instant) -> String? {
    let next = succession(at: now).next
    let addresses = members.states.map(\.address) + [primaryAddress]
    return addresses.first { AddressDigest($0) == next }.map(name)
  }

  func publishedSuccession(at now: Instant) -> Succession {
    isActive ? Succession(ofHolderIn: election, at: now) : Succession()
  }

  /// Whether this holder is handing over, or is comparing its failed checks with those of a healthier node.
  public var isMovePending: Bool { election.phase.handover != nil || comparison.deadline != nil }

  /// Whether any member would take over if this node fell silent.
  func hasStandby(at now: Instant) -> Bool {
    members.states.contains { $0.isStandby(at: now) && $0.report.fitness.shouldReplace(.absent) }
  }

  /// Whether another node holds the addresses, and has not shown that it is healthier than this one.
  func isHolderNoHealthier(at now: Instant) -> Bool {
    guard let holder = members.states.first(where: { $0.isActive && $0.isAlive(at: now) }) else { return false }
    return !holder.report.fitness.isHealthier(than: participation.fitness)
      || comparison.unproven.contains(holder.address)
  }

  /// Why a handover has failed, for an admin.
  public func sentence(for obstacle: Obstacle, of successor: Successor) -> String {
    guard case .member(let address) = successor else { return "no other node took over" }
    let failure = obstacle == .notReady ? "did not confirm that it is ready" : "did not install the addresses"
    return "\(name(of: address)) \(failure)"
  }
}

// MARK: - For the members

extension Router {
  /// What this node tells a member.
  func report(to member: Member, at now: Instant) -> Hello.RouterReport {
    var report = Hello.RouterReport(
      vrid: vrid, fitness: election.advertisedFitness, healthyPriority: configuration.healthyPriority,
      interval: configuration.interval)
    if let tenure = election.phase.tenure {
      report.isHolder = true
      report.silence = now - tenure.lastAdvertisement
    } else if election.holder == nil, let silence = election.silence {
      report.silence = now - silence.since
    }
    report.succession = publishedSuccession(at: now)
    report.isReady = kernel == .ready
    report.isInstalling = kernel == .installing
    report.isUDPRefused = conditions.isUDPRefused
    report.lacksFamily = lacksFamily
    if !configuration.trackers.isEmpty { report.rawPenalty = comparison.own.penalty }
    report.recheckRequest = comparison.request
    report.recheckResponse = comparison.responses[member.node] ?? 0
    report.roleAge = now - statistics.since
    report.isMulticast = configuration.transport == .multicast
    report.isUnfinished = hooks.areUnfinished
    report.addresses = configuration.addresses.map(\.ip).filter { !$0.isLinkLocal }.map(AddressDigest.init)
    // Only a predecessor's cause is ever read.
    let isPredecessor = report.isHolder || statistics.lastTransition?.from == .active
    if isPredecessor, !participation.fitness.isHealthy { report.cause = unhealthyCause }

    let state = members[member.node]
    if let state {
      report.request = election.request(to: state.address)
      report.lacksAdvertisements = lacksAdvertisements(of: state, at: now)
    }
    if let lastYield = statistics.lastYield, now - lastYield < Timing.maxFarewell {
      report.hasYielded = state?.hasConfirmed(lastYield) != true
    }
    if let pinRequest { report.isPinRequest = pinRequest.node == member.node && now < pinRequest.end }
    let isConfiguredPeer = member.isConfigured && isPeer(member.node)
    // A node that leaves this virtual router no longer has to know its members.
    report.namesReceiver = isRemoved || isConfiguredPeer
    return report
  }
}

extension Hello.RouterReport {
  /// Whether `vipctl move` has pinned the addresses to the sender: its priority is higher than in its file.
  var isPinned: Bool { fitness.priority == Priority.pinned.rawValue && healthyPriority < .pinned }
}

// MARK: - For the probes of a silent holder

extension Router {
  /// Whether this node would take over if another host did not have the addresses.
  public var isOccupied: Bool { probe?.isOccupied == true }

  /// Whether a probe is due.
  @inline(__always) func isProbeDue(at now: Instant) -> Bool {
    guard let silence = election.silence else { return false }
    return (probe?.nextProbe ?? HolderProbe.earliestProbe(after: silence.since, silence.interval)) <= now
  }

  /// The members that may have left the addresses in their kernels: the one that held them last or, if that is not
  /// known, all that have said nothing lately. Other VRRP implementations do not use leases.
  func suspects(among all: Members, at now: Instant) -> [Member] {
    if let holder = election.holder {
      let node = node(at: holder.address)
      return all.filter { $0.node == node && $0.runsVipd }
    }
    let lately = now - (probe?.hostMemory ?? .zero)
    return all.filter { member in member.isConfigured && member.runsVipd && !member.hasSpoken(since: lately) }
  }
}

// MARK: - For the reconciler

extension Router {
  /// Whether this virtual router waits for the reconciler's next report.
  var awaitsKernel: Bool { kernel == .checking || kernel == .installing }

  var isLeftToLease: Bool {
    if case .leftToLease = kernel { true } else { false }
  }

  /// What this virtual router wants of the kernel; nil if nothing.
  func holding(renewedAt renewal: Instant) -> DesiredState.Holding? {
    guard isActive || isLeftToLease, !binding.places.isEmpty else { return nil }
    let end = configuration.lease.map { renewal + $0 + Timing.renewalSlack }
    var holding = DesiredState.Holding(vrid: vrid, places: binding.places, end: end)
    holding.routes = configuration.routes
    // Anyone who deploys a service can mistype an address of a range. An owner's addresses are its host's own.
    holding.adopts = !configuration.takesOnlyFreeAddresses && configuration.priority != .addressOwner
    if let quorum {
      // A vipd that was started again keeps the addresses without a quorum, but does not renew them.
      let alreadyOver = Instant(sinceBoot: .zero)
      holding.end = quorum.voting.leaseEnd ?? alreadyOver
      holding.isStrict = true
    } else if case .leftToLease(let end) = kernel {
      holding.end = end
      holding.routes.removeAll { !$0.ends(with: binding.places.map(\.ip)) }
    }
    return holding
  }
}
