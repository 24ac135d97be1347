// The status of a node, from the state of its protocol. vipd adds what it knows about itself and the host.

import Configuration
import Failover
import NetworkTypes
import Peers
import ProblemTypes
import RouterTypes
import TextOutput
import VRRP

extension NodeStatus {
  /// The status of `node` at the time `now`.
  ///
  /// - Parameters:
  ///   - name: this node's name in the file.
  ///   - trackers: the running trackers.
  ///   - absence: why this node has no part in the file; nil if it has one.
  ///   - isBrief: whether to leave out the texts and numbers that reports to other nodes do not need.
  ///   - wallClock: the time since 1970, for the times of day in messages.
  package init(
    of node: Node, named name: String, in configuration: ClusterConfiguration, version: String, uptime: Duration,
    trackers: [TrackerStatus], hooks: [HookStatus], absence: Problem?, isBrief: Bool, at now: Instant,
    wallClock: Duration
  ) {
    let builder = NodeStatusBuilder(
      node: node, name: name, trackers: trackers, isBrief: isBrief, now: now, wallClock: wallClock)
    self.init(
      cluster: configuration.name, node: name, version: version, uptime: uptime,
      virtualRouters: builder.virtualRouters(in: configuration), trackers: trackers, peers: builder.peers)
    self.hooks = hooks
    addresses = configuration.nodes.first { $0.name.rawValue == name }?.addresses.map(\.description)
    strays = builder.strays
    addressConflicts = builder.addressConflicts
    unknownSenders = builder.unknownSenders
    drain = builder.drain
    signing = configuration.signing?.summary
    fingerprint = node.members.keys?.sealing.fingerprint
    nodeNames = configuration.nodes.map(\.name.rawValue)
    health = builder.health(hooks: hooks, absence: absence)
  }
}

/// Makes the parts of a ``NodeStatus`` from a node at one moment.
private struct NodeStatusBuilder {
  let node: Node
  let name: String
  let trackers: [TrackerStatus]
  let isBrief: Bool
  let now: Instant
  let wallClock: Duration

  private var diagnosis: Diagnosis { Diagnosis(of: node, at: now) }

  // MARK: The node

  /// The node's health. It is healthy if it participates in all its virtual routers and has no problems of its own.
  func health(hooks: [HookStatus], absence: Problem?) -> NodeHealth {
    var ownProblems = [absence, drainProblem].compactMap(\.self)
    ownProblems += diagnosis.problems
    ownProblems += trackers.filter(\.isFailing).map { tracker in
      let grace = diagnosis.isIgnored(tracker: tracker.name) ? "; that is \(MessageFormatter.graceExplanation)" : ""
      return Problem(.tracker, subject: tracker.name, "\(tracker.name) fails: \(tracker.detail)\(grace)")
    }
    ownProblems += hooks.compactMap { $0.problem(wallClock: wallClock) }
    let checksPass = trackers.allSatisfy { tracker in
      let mayBeDown = tracker.primary == true && tracker.pending != true
      return tracker.up || mayBeDown
    }
    return NodeHealth(
      isHealthy: ownProblems.isEmpty && checksPass,
      problems: ownProblems + hooks.compactMap(\.scriptProblem) + diagnosis.foreignProblems)
  }

  var drain: DrainStatus? {
    guard let drain = node.conditions.drain else { return nil }
    return DrainStatus(forced: drain.isForced, remaining: drain.end.map { end in max(.zero, end - now) })
  }

  /// The warning while the node is drained: `drained by an admin for another 29 min, until 2026-03-01 02:16 UTC`.
  private var drainProblem: Problem? {
    guard let drain = node.conditions.drain else { return nil }
    var text = "drained by an admin"
    if let end = drain.end {
      let remaining = end - now
      // In whole minutes, so that the report rarely changes.
      let minutes = remaining.components.seconds / 60 + 1
      text += " for another \(Duration.seconds(minutes * 60).inWords), until \((wallClock + remaining).clockTime)"
    }
    return Problem(.drainedNode, text, advice: "`vipctl resume` there")
  }

  var strays: StrayStatus {
    let malformed = node.claims.malformed.map { defect, count in (defect.rawValue, count) }
    return StrayStatus(
      discarded: counts(node.reception.strays), unexamined: 0,
      malformedClaims: Dictionary(malformed, uniquingKeysWith: +), unsigned: node.members.rejected)
  }

  var addressConflicts: [AddressConflictStatus] {
    node.claims.sorted(node.members).map { claim, sightings in AddressConflictStatus(claim, sightings, at: now) }
  }

  // MARK: Virtual routers

  /// One status for each virtual router and address family.
  func virtualRouters(in cluster: ClusterConfiguration) -> [VirtualRouterStatus] {
    var trackerNames: [String: [String]] = [:]
    for entry in cluster.virtualRouters { trackerNames[entry.name.rawValue] = entry.trackers.map(\.tracker.rawValue) }
    return node.routers.filter { !$0.hasLeft }.flatMap { router in
      router.configuration.families.map { family in
        status(of: router, family, trackerNames: trackerNames[router.configuration.name])
      }
    }
  }

  private func status(of router: Router, _ family: FamilyConfiguration, trackerNames: [String]?) -> VirtualRouterStatus
  {
    let configuration = router.configuration
    let statistics = router.statistics
    let traffic = router.advertiser[family.family]
    let problem = problem(of: router)
    let effectivePriority =
      router.isActive ? router.participation.fitness.priority : router.participation.priority.rawValue
    let adjustments = router.participation.health.adjustments.map { adjustment in
      PriorityAdjustment(tracker: adjustment.tracker, amount: adjustment.weight)
    }
    return VirtualRouterStatus(
      name: configuration.name,
      family: family.family,
      vrid: Int(configuration.advertisedVRID.rawValue),
      interface: interface(of: router, family),
      state: router.role,
      since: now - statistics.since,
      priority: Int(configuration.priority.rawValue),
      effectivePriority: Int(effectivePriority),
      reason: isBrief ? "" : MessageFormatter(configuration: configuration, now: now).standing(of: router),
      activeRouter: activeRouter(of: router, family),
      addresses: family.addresses.map { status(of: $0, router) },
      transitions: statistics.transitions,
      advertisementsSent: traffic.sent,
      advertisementsReceived: traffic.received,
      discarded: isBrief ? [:] : counts(traffic.discarded),
      adjustments: adjustments,
      interval: configuration.interval.duration,
      protocolVersion: Int(configuration.version.rawValue),
      announcementsSent: traffic.announcements,
      addressesLost: router.addressFailures.losses,
      conflicts: router.splitBrain.count,
      problem: problem?.text,
      impact: problem?.impact,
      isPinned: router.participation.isPinned ? true : nil,
      isCutOff: router.blocker?.isCutOff,
      oneWayLinks: router.oneWayLinks(among: node.members, at: now).map { OneWayLinkStatus($0) },
      settings: isBrief ? nil : configuration.settings.lines,
      quorum: router.quorum.map { QuorumStatus($0.voting, at: now) },
      primaryTracker: configuration.trackers.first(where: \.isPrimary)?.tracker,
      service: configuration.service,
      successor: router.nextHolder(at: now),
      trackers: trackerNames,
      checks: checks(of: router),
      holders: router.holders(at: now),
      memberRoles: memberRoles(in: router))
  }

  private func memberRoles(in router: Router) -> [String: MemberRole] {
    var roles: [String: MemberRole] = [:]
    for member in router.members.states where member.isAlive(at: now) {
      let knowsBegin = member.report.roleAge != nil
      roles[member.node] = MemberRole(state: member.role, since: knowsBegin ? now - member.roleBegin : nil)
    }
    return roles
  }

  /// The interface that VRRP uses, or the one in the file while the router does not participate.
  private func interface(of router: Router, _ family: FamilyConfiguration) -> String? {
    if let blocker = router.blocker, !blocker.isLastResort { return family.interface }
    return router.binding.placement?.speaking[family.family]?.name ?? family.interface
  }

  private func checks(of router: Router) -> CheckSummary {
    if router.configuration.trackers.isEmpty { return .absent }
    return failedTrackers(of: router).isEmpty && !router.lacksContainer ? .passing : .failing
  }

  private func failedTrackers(of router: Router) -> [TrackerStatus] {
    let tracked = router.configuration.trackers.map(\.tracker)
    return trackers.filter { tracker in tracked.contains(tracker.name) && !tracker.up }
  }

  /// Why this node is not fit to hold the addresses; nil if it is fit. A failed tracker matters only to the virtual
  /// routers that use it.
  private func problem(of router: Router) -> (text: String, impact: Impact)? {
    if router.isWitness { return ("it only votes", .outage) }
    let failed = failedTrackers(of: router)
    let isFailingHolder = router.isActive && !failed.isEmpty
    if case .drained? = router.blocker, !isFailingHolder { return ("it is drained", .harmless) }
    if router.lacksContainer { return ("no running container", .outage) }
    if router.isOccupied { return ("refused, because another host answers for it", .outage) }
    if case .notPrimary(let name)? = router.blocker {
      var text = "it is not the primary"
      if let tracker = trackers.first(where: { $0.name == name }) { text += ": \(tracker.detail)" }
      return (text, .outage)
    }
    // The election lets a holder keep its rank until its first check is over.
    let isUnchecked = failed.contains { tracker in tracker.pending == true }
    let mayBeUnhealthy = !router.participation.fitness.isHealthy || isUnchecked
    guard mayBeUnhealthy, !failed.isEmpty else {
      return router.blocker.map { ($0.sentence, .outage) }
    }
    let impacts = failed.map(\.impact)
    let worst = [Impact.outage, .unknown].first(where: impacts.contains) ?? .harmless
    return (failed.map(\.failure).joined(separator: ", "), worst)
  }

  /// The number of discarded packets for each reason, even where it is still zero.
  private func counts(_ discarded: [DiscardReason: Int]) -> [String: Int] {
    Dictionary(
      DiscardReason.allCases.map { ($0.rawValue, discarded[$0] ?? 0) }, uniquingKeysWith: { first, _ in first })
  }

  private func activeRouter(of router: Router, _ family: FamilyConfiguration) -> HolderStatus? {
    switch router.role {
    case .active:
      return HolderStatus(
        node: name, address: family.localAddress.description,
        priority: Int(router.participation.priority.rawValue))
    case .backup, .initialize:
      guard let heard = router.advertisingHolder(at: now), case .contending(let priority) = heard.priority else {
        return nil
      }
      let node = router.node(at: heard.address)
      // A peer that advertises in one family is alive in the other too.
      let address = family.peers.first { $0.node == node }?.address ?? heard.address
      return HolderStatus(node: node, address: address.description, priority: Int(priority.rawValue))
    }
  }

  private func status(of address: VirtualAddress, _ router: Router) -> VirtualAddressStatus {
    let condition = diagnosis.condition(of: address, router)
    return VirtualAddressStatus(
      address: address.address.description, installed: condition.isInstalled,
      interface: router.binding.placement?.carrying[address]?.name ?? address.interface,
      problem: router.isWitness ? nil : condition.problem?.sentence)
  }

  // MARK: Other routers

  /// One status for each address of a peer.
  var peers: [PeerStatus] {
    let all = node.routers.flatMap { $0.configuration.families.flatMap(\.peers) }
    var seen: Set<IPAddress> = []
    return all.compactMap { peer in
      guard seen.insert(peer.address).inserted else { return nil }
      var status = PeerStatus(node: peer.node, address: peer.address.description, lastHeard: nil, sendsHellos: false)
      status.key = diagnosis.key(of: peer).map { Int($0) }
      status.mismatches = diagnosis.problems(ofPeer: peer.address)
      addAdvertisements(from: peer.address, to: &status)
      addMessages(from: peer.node, to: &status)
      return status
    }
  }

  /// Fills in what a peer's VRRP advertisements show.
  private func addAdvertisements(from address: IPAddress, to status: inout PeerStatus) {
    guard let heard = diagnosis.heard(from: address) else { return }
    status.lastHeard = now - heard.last
    status.checksum = heard.checksums
    status.priority = Int(heard.advertisement.priority.fieldValue)
    status.advertisementsReceived = heard.count
    status.protocolVersion = Int(heard.advertisement.version.rawValue)
    status.interval = heard.advertisement.interval.duration
    status.hopLimit = Int(heard.hopLimit)
  }

  /// Fills in what the messages of a peer's vipd show.
  private func addMessages(from peer: String, to status: inout PeerStatus) {
    guard let member = node.members.first(where: { $0.isConfigured && $0.node == peer }) else { return }
    status.sendsHellos = member.heard != nil
    status.isAlive = member.isAlive(at: now)
    status.fingerprint = member.fingerprint
    let answers = member.isAlive(at: now) || member.answered.isWithinPeerTimeout(of: now)
    if answers || node.host.isNeighbor(member) { status.isHostUp = answers }
    // Any host can send junk in a dead node's name.
    if member.hasKeyMismatch(at: now), status.isHostUp != false { status.hasKeyMismatch = true }
    status.carriers = member.carriers(at: now).map(\.rawValue)
    status.member = PeerStatus.EncodedReport(member, at: now)
  }

  var unknownSenders: [UnknownSenderStatus] {
    diagnosis.unknownSenders.compactMap { address in
      diagnosis.heard(from: address).map { heard in
        UnknownSenderStatus(
          address: address.description, lastHeard: now - heard.last, vrids: heard.vrids.map { Int($0.rawValue) },
          priority: Int(heard.advertisement.priority.fieldValue), checksum: heard.checksums,
          advertisementsReceived: heard.count)
      }
    }
  }
}

extension AddressConflictStatus {
  fileprivate init(_ claim: AddressClaim, _ sightings: AddressClaims.Sightings, at now: Instant) {
    self.init(
      address: claim.address.description, hardwareAddress: claim.hardwareAddress.description,
      node: claim.node, interface: claim.interface, since: now - sightings.first, lastHeard: now - sightings.last,
      claims: sightings.count)
  }
}

extension OneWayLinkStatus {
  fileprivate init(_ link: OneWayLink) {
    let cause: Cause? =
      switch link.cause {
      case .unknown: nil
      case .file: .file
      case .vrid: .vrid
      }
    self.init(from: link.from, to: link.to, cause: cause)
  }
}

extension PeerStatus.EncodedReport {
  fileprivate init?(_ member: Member, at now: Instant) {
    guard let heard = member.heard, !member.status.encoded.isEmpty else { return nil }
    self.init(
      encoded: member.status.encoded, digest: member.status.digest, age: now - heard, clockOffset: member.clockOffset)
  }
}

extension TrackerStatus {
  /// What it means for clients that the tracker is down. Containers continue to serve while their Swarm has no quorum.
  fileprivate var impact: Impact {
    if lacksQuorum == true { return .harmless }
    return pending == true ? .unknown : .outage
  }

  /// Why the tracker is down, in a few words.
  fileprivate var failure: String {
    if pending == true { return "\(name) is not checked yet" }
    return elsewhere == true ? "\(name) runs on other nodes" : "\(name) fails"
  }
}
