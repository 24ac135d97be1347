// Converts a node's report and its view of the cluster into the JSON status, and adds the counters and other details
// that only this node has.

import Configuration
import Failover
import NetworkTypes
import Peers
import ProblemTypes
import RouterTypes
import VRRP

/// The daemon's measurements, which only the JSON and the metrics show.
public struct DaemonStatistics: Sendable {
  let pid: Int
  let timerDelay: TimerDelayStatus
  let clock: ClockStatus
  let connections: ConnectionsStatus
  /// The number of packets that the kernel's filter has rejected without keeping a sample.
  let unexaminedPackets: Int
  let droppedEnvelopes: Int

  public init(
    pid: Int, timerDelay: TimerDelayStatus = .none, clock: ClockStatus = .none,
    connections: ConnectionsStatus = ConnectionsStatus(), unexaminedPackets: Int = 0, droppedEnvelopes: Int = 0
  ) {
    self.pid = pid
    self.timerDelay = timerDelay
    self.clock = clock
    self.connections = connections
    self.unexaminedPackets = unexaminedPackets
    self.droppedEnvelopes = droppedEnvelopes
  }
}

extension StatusSnapshot {
  /// - Parameter view: the view that was built from this snapshot's ``localState``.
  public func status(with view: ClusterView, in configuration: ClusterConfiguration, statistics: DaemonStatistics)
    -> NodeStatus
  {
    let local = view.cluster.local
    return NodeStatus(
      cluster: configuration.name,
      node: name,
      version: version,
      uptime: uptime,
      virtualRouters: virtualRouters(of: local, in: configuration),
      trackers: trackers.map(addingWeight),
      peers: peerAddresses.map { status(of: $0, local.peer($0.node)) },
      hooks: hooks,
      connections: statistics.connections,
      addresses: configuration.nodes.first { $0.name.rawValue == name }?.addresses.map(\.description),
      nodes: view.nodes,
      summary: view.summary,
      silences: Silences.all(in: view.history, at: wallClock),
      health: local.report.health,
      configuration: file,
      timerDelay: statistics.timerDelay,
      pid: statistics.pid,
      signing: configuration.signing?.summary,
      fingerprint: node.members.keys?.sealing.fingerprint,
      otherFingerprints: node.members.keys?.alsoAccepted.map(\.fingerprint),
      strays: strays(statistics),
      addressConflicts: addressConflicts,
      unknownSenders: unknownSenders,
      foreignSenders: foreignSenders,
      drain: drain,
      clock: statistics.clock,
      freshness: view.freshness(maxRegularAge: maxRegularAge(in: configuration), filesExaminedAt: filesExaminedAt))
  }

  /// How long any node of this one's virtual routers may need to notice a fault without a recheck, and to report it.
  private func maxRegularAge(in configuration: ClusterConfiguration) -> Duration {
    let names: Set<String> = Set(routers.map(\.configuration.name))
    let entries = configuration.virtualRouters.filter { names.contains($0.name.rawValue) }
    let tracked: Set<TrackerName> = Set(entries.flatMap(\.trackers).map(\.tracker))
    var times: [Duration] = configuration.trackers.filter { tracked.contains($0.name) }.map { tracker in
      max(tracker.interval, tracker.timeout) * tracker.fall + tracker.timeout * 2
    }
    for log in verifyLogs.values {
      let isSurveyed: Bool = !log.verification.candidates.isEmpty
      times.append(isSurveyed ? PortSurvey.interval + PortSurvey.maxDelay : OutsideView.settlingTime)
    }
    return times.reduce(ConfigurationStatus.examinationInterval + PeerTiming.helloInterval, max)
  }

  // MARK: The node

  private var drain: DrainStatus? {
    guard let drain = node.conditions.drain else { return nil }
    return DrainStatus(forced: drain.isForced, remaining: drain.end.map { end in max(.zero, end - now) })
  }

  private func strays(_ statistics: DaemonStatistics) -> StrayStatus {
    let malformed = node.claims.malformed.map { defect, count in (defect.rawValue, count) }
    return StrayStatus(
      discarded: counts(node.reception.strays), unexamined: statistics.unexaminedPackets,
      malformedClaims: Dictionary(malformed, uniquingKeysWith: +),
      unsigned: node.members.rejected + statistics.droppedEnvelopes)
  }

  private var foreignSenders: [ForeignSenderStatus] {
    routers.compactMap { router in
      guard let (datagram, time) = router.advertiser.otherCluster else { return nil }
      // Another network may use the same VRID.
      let sender: IPAddress = datagram.source
      guard router.binding.placement?.vrrpInterfaces[sender.family]?.index == datagram.interfaceIndex else {
        return nil
      }
      return ForeignSenderStatus(
        address: sender.description, virtualRouter: router.configuration.name, lastHeard: now - time)
    }
  }

  private var addressConflicts: [AddressConflictStatus] {
    node.claims.sorted(node.members).map { claim, observations in AddressConflictStatus(claim, observations, at: now) }
  }

  private func addingWeight(to tracker: TrackerStatus) -> TrackerStatus {
    let uses = node.routers.flatMap(\.configuration.trackers).filter { $0.tracker == tracker.name }
    let weights = Set(uses.map(\.weight))
    var tracker = tracker
    tracker.weight = weights.count == 1 ? weights.first : nil
    return tracker
  }

  // MARK: Virtual routers

  /// One status for each virtual router and address family.
  private func virtualRouters(of local: LocalState, in configuration: ClusterConfiguration) -> [VirtualRouterStatus] {
    var trackerNames: [String: [String]] = [:]
    for entry in configuration.virtualRouters {
      trackerNames[entry.name.rawValue] = entry.trackers.map(\.tracker.rawValue)
    }
    // One index fits all three arrays, because the roles and the elections were built from `routers`, in order.
    return routers.enumerated().flatMap { index, router in
      let role = local.report.roles[index]
      return router.configuration.families.map { family in
        status(of: router, family, role, local.elections[index], trackerNames: trackerNames[role.name])
      }
    }
  }

  private func status(
    of router: RouterController, _ family: FamilyConfiguration, _ role: NodeReport.Role, _ election: ElectionState,
    trackerNames: [String]?
  ) -> VirtualRouterStatus {
    let configuration = router.configuration
    let traffic = router.advertiser[family.family]
    let adjustments = router.participation.health.adjustments.map { adjustment in
      PriorityAdjustment(tracker: adjustment.tracker, amount: adjustment.weight)
    }
    return VirtualRouterStatus(
      name: configuration.name,
      family: family.family,
      vrid: Int(configuration.advertisedVRID.rawValue),
      interface: interface(of: router, family),
      state: router.role,
      since: election.since,
      priority: Int(configuration.priority.rawValue),
      effectivePriority: role.effectivePriority,
      reason: MessageFormatter(configuration: configuration, now: now).explanation(of: router),
      activeRouter: activeRouter(of: router, family),
      addresses: family.addresses.map { status(of: $0, router) },
      transitions: router.transitionCount,
      advertisementsSent: traffic.sent,
      advertisementsReceived: traffic.received,
      discarded: counts(traffic.discarded),
      adjustments: adjustments,
      interval: configuration.interval.duration,
      protocolVersion: Int(configuration.version.rawValue),
      announcementsSent: traffic.announcements,
      addressesLost: router.addressFailures.losses,
      conflicts: router.splitBrain.count,
      problem: role.fault,
      impact: role.fault == nil ? nil : role.impact,
      isPinned: role.isPinned,
      isCutOff: router.blocker?.isCutOff,
      oneWayLinks: router.oneWayLinks(among: node.members, at: now).map { OneWayLinkStatus($0) },
      settings: configuration.settings.lines,
      primaryTracker: configuration.trackers.first(where: \.isPrimary)?.tracker,
      successor: election.successor,
      trackers: trackerNames,
      checks: role.checks,
      reachability: verifyLogs[configuration.name]?.reachability(at: now),
      holders: election.holders)
  }

  /// The interface that VRRP uses, or the configured one while the router does not participate.
  private func interface(of router: RouterController, _ family: FamilyConfiguration) -> String? {
    if let blocker = router.blocker, !blocker.isLastResort { return family.interface }
    return router.binding.placement?.vrrpInterfaces[family.family]?.name ?? family.interface
  }

  /// The number of discarded packets for each reason, even where it is still zero.
  private func counts(_ discarded: [DiscardReason: Int]) -> [String: Int] {
    Dictionary(
      DiscardReason.allCases.map { ($0.rawValue, discarded[$0] ?? 0) }, uniquingKeysWith: { first, _ in first })
  }

  private func activeRouter(of router: RouterController, _ family: FamilyConfiguration) -> HolderStatus? {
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
      // Show the holder's address in this family, even if its advertisement arrived in the other family.
      let address = family.peers.first { $0.node == node }?.address ?? heard.address
      return HolderStatus(node: node, address: address.description, priority: Int(priority.rawValue))
    }
  }

  private func status(of address: VirtualAddress, _ router: RouterController) -> VirtualAddressStatus {
    let condition = diagnosis.condition(of: address, router)
    return VirtualAddressStatus(
      address: address.address.description, installed: condition.isInstalled,
      interface: router.binding.placement?.addressInterfaces[address]?.name ?? address.interface,
      problem: condition.problem?.sentence)
  }

  // MARK: Other routers

  private func status(of peer: Peer, _ state: PeerState?) -> PeerStatus {
    let heard = diagnosis.heard(from: peer.address)
    let member = member(named: peer.node)
    let isHostUp: Bool? =
      switch state?.contact {
      case .hellos, .hostOnly: true
      case .hostDown: false
      case .unknown, nil: nil
      }
    return PeerStatus(
      node: peer.node,
      address: peer.address.description,
      lastHeard: heard.map { now - $0.last },
      sendsHellos: member?.lastHeardAt != nil,
      isAlive: member?.isAlive(at: now),
      isHostUp: isHostUp,
      checksum: heard?.checksums,
      priority: heard.map { Int($0.advertisement.priority.fieldValue) },
      advertisementsReceived: heard?.count,
      protocolVersion: heard.map { Int($0.advertisement.version.rawValue) },
      interval: heard?.advertisement.interval.duration,
      hopLimit: heard.map { Int($0.hopLimit) },
      key: diagnosis.key(of: peer).map { Int($0) },
      mismatches: diagnosis.problems(ofPeer: peer.address),
      fingerprint: member?.fingerprint,
      hasKeyMismatch: state?.hasKeyMismatch == true,
      carriers: member?.transports(at: now).map(\.rawValue))
  }

  private var unknownSenders: [UnknownSenderStatus] {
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
  fileprivate init(_ claim: AddressClaim, _ observations: AddressClaims.Observations, at now: Instant) {
    self.init(
      address: claim.address.description, hardwareAddress: claim.hardwareAddress.description,
      node: claim.node, interface: claim.interface, since: now - observations.first, lastHeard: now - observations.last,
      claims: observations.count)
  }
}

extension OneWayLinkStatus {
  fileprivate init(_ link: OneWayLink) {
    let cause: Cause? =
      switch link.cause {
      case .unknown, .network: nil
      case .configuration: .file
      case .vrid: .vrid
      }
    self.init(from: link.from, to: link.to, cause: cause)
  }
}
