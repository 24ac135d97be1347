// Builds the `LocalState`: the facts from the election that the cluster's summary needs in addition to the reports.

import Configuration
import Failover
import NetworkTypes
import Peers
import ProblemTypes
import RouterTypes
import TextOutput
import VRRP

extension StatusSnapshot {
  public var localState: LocalState {
    let peers = peerStates
    let related = [name] + peers.map(\.name)
    // A node that was removed from the configuration reports only on itself.
    let shownNodes = nodeNames.contains(name) ? nodeNames.filter(related.contains) : [name]
    return LocalState(
      name: name, report: report, uptime: uptime, file: file, nodeNames: shownNodes,
      elections: routers.map(election(of:)), peers: peers, lacksKey: node.members.keys == nil && !peers.isEmpty,
      evidence: evidence)
  }

  private var evidence: Rechecks.Evidence {
    func oldest(_ begins: [Instant?]) -> Instant? {
      begins.contains(nil) ? nil : begins.compactMap(\.self).min() ?? now
    }
    // A failed run may excuse another node's, so it must be new too.
    let failed: Set<String> = Set(routers.flatMap(failedRuns).map(\.name))
    let counted: [TrackerStatus] = trackers.filter { tracker in
      tracker.up || tracker.pending || failed.contains(tracker.name)
    }
    let ofTrackers: [Instant?] = counted.map(\.lastBegin)
    // A reload reads the files itself, and may be the command that waits for this evidence.
    let ofFiles: Instant = isReloading ? now : now - (uptime - filesExaminedAt)
    let ofProbes: [Instant?] =
      verifyLogs.values.map { $0.evidenceBegin(at: now) } + [ofFiles, node.routes.evidenceBegin]
    return Rechecks.Evidence(checksBegin: oldest(ofTrackers), probesBegin: oldest(ofProbes))
  }

  // MARK: Elections

  private func election(of router: RouterController) -> ElectionState {
    let configuration = router.configuration
    let verification = verifyLogs[configuration.name]?.verification
    return ElectionState(
      name: configuration.name,
      vrid: configuration.vrid,
      addresses: configuration.addresses.map(\.ip),
      interval: configuration.interval.duration,
      followsPrimary: configuration.trackers.contains(where: \.isPrimary),
      failsOver: verification?.candidates.isEmpty == false,
      verifiedPort: verification?.check.port,
      since: now - router.roleHistory.since,
      holders: router.holders(at: now),
      successor: router.nextHolder(at: now),
      outlook: AddressSummary.Outlook(
        peers: configuration.families.flatMap(\.peers).map(\.node).uniqued, failback: router.pendingFailback(at: now),
        isSuccessorOnProbation: router.isSuccessorOnProbation(at: now)),
      memberRoles: memberRoles(in: router),
      isCutOff: router.role == .initialize && router.blocker?.isCutOff == true,
      isMovePending: router.isMovePending,
      areHooksUnfinished: areHooksUnfinishedOnHolder(of: router),
      penalties: penalties(in: router),
      demotion: router.participation.lastDemotion,
      missing: missingAddress(of: router))
  }

  private func areHooksUnfinishedOnHolder(of router: RouterController) -> Bool {
    if router.isActive { return router.hooks.areUnfinished }
    return router.members.states.contains { member in
      member.role == .active && member.isAlive(at: now) && member.report.isUnfinished
    }
  }

  private func penalties(in router: RouterController) -> [String: Int] {
    func penalty(of fitness: Fitness) -> Int {
      Int(fitness.penalty) - (fitness.isDemoted ? router.configuration.demotionStep ?? 0 : 0)
    }
    var penalties = [name: penalty(of: router.participation.fitness)]
    for member in router.members.states { penalties[member.node] = penalty(of: member.report.fitness) }
    return penalties
  }

  private func memberRoles(in router: RouterController) -> [String: MemberRole] {
    var roles: [String: MemberRole] = [:]
    for member in router.members.states where member.isAlive(at: now) {
      roles[member.node] = MemberRole(state: member.role, since: now - member.roleBegin)
    }
    return roles
  }

  private func missingAddress(of router: RouterController) -> (address: InterfaceAddress, cause: String?)? {
    guard router.isActive else { return nil }
    for virtual in router.configuration.addresses.reversed() {
      let condition = diagnosis.condition(of: virtual, router)
      guard !condition.isInstalled, let problem = condition.problem, problem.kind == .missingAddress else { continue }
      return (virtual.address, problem.sentence)
    }
    return nil
  }

  // MARK: Peers

  /// The addresses of all peers, without duplicates.
  var peerAddresses: [Peer] {
    var seen: Set<IPAddress> = []
    let all = node.routers.flatMap(\.configuration.families).flatMap(\.peers)
    return all.filter { seen.insert($0.address).inserted }
  }

  func member(named name: String) -> Member? { node.members.first { $0.isConfigured && $0.node == name } }

  private var peerStates: [PeerState] {
    let all = peerAddresses
    return all.map(\.node).uniqued.map { name in
      state(ofPeer: name, at: all.filter { $0.node == name }.map(\.address))
    }
  }

  private func state(ofPeer name: String, at addresses: [IPAddress]) -> PeerState {
    let member = member(named: name)
    let contact = member.map(contact(with:)) ?? .unknown
    // Ignore a key mismatch while the peer's host is down, because any host can send junk in a dead node's name.
    let hasKeyMismatch = member?.hasKeyMismatch(at: now) == true && contact != .hostDown
    let lastHeard = addresses.compactMap { diagnosis.heard(from: $0)?.last }.max()
    return PeerState(
      name: name, address: addresses[0], contact: contact, hasKeyMismatch: hasKeyMismatch,
      lastAdvertisement: lastHeard.map { now - $0 }, report: member.flatMap(encodedReport(of:)),
      isReportAwaited: member?.isStatusAwaited(at: now) == true,
      isInCrashLoop: member?.restarts.isCrashLoop(at: now) == true,
      restartsRepeatedly: member?.restarts.areRepeated(at: now) == true)
  }

  private func contact(with member: Member) -> PeerState.Contact {
    if member.isAlive(at: now) { return .hellos }
    if member.probeReplyAt.isWithinPeerTimeout(of: now) { return .hostOnly }
    return node.host.isNeighbor(member) ? .hostDown : .unknown
  }

  private func encodedReport(of member: Member) -> PeerState.EncodedReport? {
    guard let heard = member.lastHeardAt, !member.status.encoded.isEmpty else { return nil }
    return PeerState.EncodedReport(
      encoded: member.status.encoded, digest: member.status.digest, age: now - heard, clockOffset: member.clockOffset)
  }
}
