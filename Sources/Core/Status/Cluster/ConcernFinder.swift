import Failover
import NetworkTypes
import ProblemTypes

/// Finds in the nodes' reports all that speaks against each node of one virtual router. It judges nothing.
struct ConcernFinder {
  private let cluster: ClusterReports
  private let election: ElectionState
  private let members: [ReportedRole]
  private let closedNodes: [String]
  private let unsurveyedNodes: [String]
  private let missingContact: MissingIPContact?
  private let nodesWithoutNetwork: [String]

  /// - Parameter nodeProblems: the problems that the live nodes report, each with its node.
  init(of election: ElectionState, in cluster: ClusterReports, nodeProblems: [Problem]) {
    self.cluster = cluster
    self.election = election
    members = cluster.reportedRoles(of: election.name)
    closedNodes = cluster.closedNodes(in: election)
    unsurveyedNodes = cluster.unsurveyedNodes(in: election)
    missingContact = election.holders.first.flatMap { MissingIPContact(of: $0, in: nodeProblems) }
    let backups: [String] = members.filter { $0.state == .backup }.map(\.node)
    nodesWithoutNetwork = nodeProblems.nodesWithoutNetwork(in: election.name, backups: backups)
  }

  var readiness: Readiness {
    var readiness = Readiness(
      healthyStandbys: members.filter(\.isHealthyStandby).map(\.node), closedPeers: cluster.closedPeers(in: election))
    for member in members {
      let concerns: [Concern] = concerns(of: member)
      if !concerns.isEmpty { readiness.concerns[member.node] = concerns }
    }
    return readiness
  }

  private var holder: String? { election.holders.first }

  private var holderRole: NodeReport.Role? { members.first { $0.node == holder }?.role }

  private func concerns(of member: ReportedRole) -> [Concern] {
    let role: NodeReport.Role = member.role
    let port: String = election.verifiedPortInWords
    var concerns: [Concern] = []
    if let fault = role.fault { concerns.append(.unfit(fault: fault)) }
    if let gap = routeGap(of: member) { concerns.append(.lostRoute(gap: gap)) }
    if let concern = lostContact(of: member) { concerns.append(concern) }
    // A node learns only a moment later than the others that its port has opened.
    if closedNodes.contains(member.node) || role.isClosed { concerns.append(.closedPort(port: port)) }
    concerns += mismatches(of: member)
    if role.isRepairUnproven { concerns.append(.unprovenRepair) }
    if let check = failedRun(of: member) { concerns.append(.failedRun(check: check)) }
    if member.node == election.successor, election.outlook.isSuccessorOnProbation { concerns.append(.probation) }
    if unsurveyedNodes.contains(member.node) { concerns.append(.unsurveyedPort(port: port)) }
    return concerns
  }

  /// A check whose last run has failed on a node. It does not count against a standby if the holder shares it.
  private func failedRun(of member: ReportedRole) -> String? {
    member.role.unlistedFailedRun ?? member.role.failedRuns.first { !isShared($0, by: member) }
  }

  private func isShared(_ check: String, by member: ReportedRole) -> Bool {
    guard member.node != holder, let holderRole else { return false }
    // A busy holder may still serve its clients, so its timeout excuses only another timeout.
    let excused: [String] = holderRole.timedOutRuns.contains(check) ? member.role.timedOutRuns : holderRole.failedRuns
    return excused.contains(check)
  }

  /// The gap in a node's default routes, unless the node at the other end of a move is no better: it has had that gap for as
  /// long, or has had no route since its boot.
  private func routeGap(of member: ReportedRole) -> RouteGap? {
    guard !member.role.routeGaps.isEmpty else { return nil }
    let counterpart: String? = member.node == holder ? election.successor : holder
    let theirs: NodeReport.Role? = members.first { $0.node == counterpart }?.role
    let longer: [IPFamily: RouteGap] = member.role.routeGaps.filter { family, gap in
      guard let theirGap = theirs?.routeGaps[family] else { return theirs?.unroutedFamilies.contains(family) != true }
      return theirGap < gap
    }
    return longer.values.max()
  }

  /// Which of the packets between a standby and the holder are lost, if that may concern clients too.
  private func lostContact(of member: ReportedRole) -> Concern? {
    guard let holder else { return nil }
    if nodesWithoutNetwork.contains(member.node) { return .silentNetwork(holder: holder) }
    if let missingContact, missingContact.riskyStandbys(among: members).contains(member.node) {
      let cause: String? = missingContact.wrongCard.map { _ in "the packets of \(holder) reach its other card" }
      return .noIPContact(holder: holder, diagnosis: missingContact.problem.text, cause: cause)
    }
    let isMute: Bool = members.contains {
      election.holders.contains($0.node) && $0.role.muteStandbys.contains(member.node)
    }
    guard isMute else { return nil }
    // Other connections may show that only vipd's packets are dropped.
    let reachesAddress: Bool = member.role.reachability?.result == .reachable
    return reachesAddress || cluster.portState(of: member.node, in: election.name) == .open
      ? nil : .mute(holder: holder)
  }

  /// Where a standby's report conflicts with the holder's.
  private func mismatches(of member: ReportedRole) -> [Concern] {
    guard let holder, member.node != holder else { return [] }
    // Right after a move, the new holder's advertisement arrives before the reports are updated.
    let isSettled: Bool = election.holders.count == 1 && holderRole?.state != .backup && cluster.haveReportsSettled
    var concerns: [Concern] = []
    if isSettled, !receivesAdvertisements(member) { concerns.append(.missesAdvertisements(holder: holder)) }
    if let held = holderRole?.addresses, held != member.role.addresses {
      let known: Set<IPAddress> = Set(member.role.addresses)
      let missing: IPAddress? = held.first { !known.contains($0) }
      if let missing { concerns.append(.missingAddress(address: missing, isSettled: isSettled)) }
    }
    return concerns
  }

  /// Whether a standby receives the advertisements of the holder, or of another live node. Following another node is
  /// not a reception problem: that node either took over while the holder was stalled, or is shown as a second holder.
  private func receivesAdvertisements(_ standby: ReportedRole) -> Bool {
    guard let followed = standby.role.activeNode else { return false }
    return followed == holder || members.contains { $0.node == followed }
  }
}
