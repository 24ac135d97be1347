import Failover
import NetworkTypes
import Peers
import ProblemTypes
import TextOutput
import VRRP

/// Finds where a virtual router's addresses are. The election names the holder and the successor, and the nodes'
/// reports add the details.
struct AddressLocator {
  private let cluster: ClusterReports
  private let election: ElectionState
  private let members: [ReportedRole]
  /// The healthy standbys whose port is closed now.
  private let closedStandbys: [ClosedPortWatch.Standby]
  /// The standbys whose port has been closed for a minute.
  private let confirmedClosedPorts: Set<ClosedPortWatch.Standby>
  private let missingContact: MissingIPContact?
  /// The standbys that are not ready because of ``missingContact``.
  private let cutOffStandbys: [String]

  init(
    of election: ElectionState, in cluster: ClusterReports, closedPorts: Set<ClosedPortWatch.Standby>,
    nodeProblems: [Problem]
  ) {
    self.cluster = cluster
    self.election = election
    members = cluster.reportedRoles(of: election.name)
    closedStandbys = cluster.closedStandbys(in: election)
    confirmedClosedPorts = closedPorts
    missingContact = election.holders.first.flatMap { MissingIPContact(of: $0, in: nodeProblems) }
    cutOffStandbys = missingContact?.riskyStandbys(among: members) ?? []
  }

  private var router: String { election.name }

  /// Where the addresses are. ``ClusterView`` adds their state, and what it knows from the history.
  var location: AddressSummary {
    // Name no holder while this node is cut off, because everything that it has heard is out of date.
    let holders = cluster.isCutOff ? [] : election.holders
    let since = members.first { $0.node == holders.first && $0.state == .active }?.since
    let holderRole = holders.first.flatMap { cluster.member($0, in: router)?.role }
    let successor = successorStatus(holders: holders)
    var outlook: AddressSummary.Outlook = election.outlook
    outlook.isOwnPortClosed = closedStandbys.contains { $0.node == cluster.local.name }
    outlook.nodeWithoutRoute = nodeWithoutRoute(successor: successor.node)
    return AddressSummary(
      virtualRouter: router, addresses: shownAddresses, holders: holders, since: since,
      successor: successor, state: .unknown, checks: holderRole?.checks,
      outsideView: outsideView(holders: holders, tenure: since), isPinned: holderRole?.isPinned ?? false,
      movesLastHour: 0, areHooksUnfinished: election.areHooksUnfinished,
      isSuccessorClosed: closedStandbys.contains { $0.node == successor.node }, outlook: outlook)
  }

  /// The healthy standbys whose port has been closed for a minute.
  var confirmedClosedStandbys: [String] { closedStandbys.filter(confirmedClosedPorts.contains).map(\.node) }

  /// The addresses without prefix lengths. Link-local ones are shown only if there are no others.
  private var shownAddresses: [String] {
    let global = election.addresses.filter { !$0.isLinkLocal }
    return (global.isEmpty ? election.addresses.uniqued : global).map(\.description)
  }

  // MARK: The outside view

  /// What the standbys see of the addresses; nil without `verify`.
  private func outsideView(holders: [String], tenure: Duration?) -> OutsideView? {
    let results = members.compactMap(\.role.reachability)
    guard !results.isEmpty else { return nil }
    var view = OutsideView(nodes: [:], hasSucceeded: results.contains(where: \.hasSucceeded))
    guard !holders.isEmpty else { return view }
    // Right after a move, the results may still describe the previous holder.
    if let tenure, tenure < OutsideView.settlingTime { return view }
    // A node that has just changed its role may have lacked its link a moment ago.
    let observers = members.filter { !holders.contains($0.node) && $0.since >= OutsideView.settlingTime }
    let isReached = observers.contains { $0.role.reachability?.result == .reachable }
    for observer in observers {
      // A demoted node's network may still be broken, so its failure casts no doubt on another node's success.
      if isReached, observer.role.isDemoted, observer.role.reachability?.isFailure == true { continue }
      view.nodes[observer.node] = observer.role.reachability
    }
    return view
  }

  // MARK: The successor

  /// The commands have refused an unhealthy successor before they look at these risks. They know its health from hellos,
  /// which are ahead of the reports just after a `vipctl resume`, so unhealthy nodes are not left out here.
  var risks: HandoverRisks {
    var risks: [String: HandoverRisks.Risk] = [:]
    if let holder = election.holders.first {
      for member in members {
        risks[member.node] = missingAddress(of: member, beside: holder).map(HandoverRisks.Risk.missingAddress)
      }
    }
    for node in cluster.unsurveyedNodes(in: election) { risks[node] = .unsurveyedPort(election.verifiedPortInWords) }
    for member in members {
      if let gap = routeGap(of: member.node, beside: election.holders.first) { risks[member.node] = .lostRoute(gap) }
    }
    for node in muteStandbys { risks[node] = .noIPContact("no IP packets from \(node) reach the holder") }
    // A node learns only a moment later than the others that its port has opened.
    let closed = cluster.closedNodes(in: election) + members.filter(\.role.isClosed).map(\.node)
    for node in closed { risks[node] = .closedPort(election.verifiedPortInWords) }
    if let missingContact {
      for node in cutOffStandbys { risks[node] = .noIPContact(missingContact.problem.text) }
    }
    let good = members.filter { $0.isHealthyStandby && risks[$0.node] == nil }
    return HandoverRisks(
      standbys: risks, alternatives: good.map(\.node), closedPeers: cluster.closedPeers(in: election))
  }

  /// The gap in a node's default routes, unless the other node has had that gap for as long.
  private func routeGap(of node: String, beside other: String?) -> RouteGap? {
    let own: [IPFamily: RouteGap] = cluster.member(node, in: router)?.role.routeGaps ?? [:]
    let theirs: [IPFamily: RouteGap] = other.flatMap { cluster.member($0, in: router)?.role.routeGaps } ?? [:]
    let longer: [IPFamily: RouteGap] = own.filter { family, gap in
      guard let theirGap = theirs[family] else { return true }
      return theirGap < gap
    }
    return longer.values.max()
  }

  /// This node, the successor, or the holder, if a move would gain or lose a default route.
  private func nodeWithoutRoute(successor: String?) -> String? {
    guard let holder = election.holders.first else { return nil }
    return [cluster.local.name, successor, holder].compactMap(\.self).first { node in
      routeGap(of: node, beside: node == holder ? successor : holder) != nil
    }
  }

  /// The standbys whose IP packets do not reach the holder, unless other connections show that only vipd's are dropped.
  private var muteStandbys: [String] {
    let reported = election.holders.flatMap { cluster.member($0, in: router)?.role.muteStandbys ?? [] }
    return reported.filter { node in
      let reachesAddress = cluster.member(node, in: router)?.role.reachability?.result == .reachable
      return !reachesAddress && cluster.portState(of: node, in: router) != .open
    }
  }

  private func successorStatus(holders: [String]) -> SuccessorStatus {
    guard let holder = holders.first else { return .noHolder }
    if cluster.local.lacksKey { return .unknown(reason: "no cluster key") }
    if election.followsPrimary {
      let hasOtherCandidate = members.contains { $0.node != holder }
      return hasOtherCandidate ? .nextPrimary : .nobody(reason: reasonForNoSuccessor(of: holder))
    }
    if let next = namedSuccessor(besides: holders) {
      guard let reason = obstacle(for: next, toReplacing: holder, isSplitBrain: holders.count > 1) else {
        return .ready(node: next.node)
      }
      return .notReady(node: next.node, reason: reason)
    }
    if cluster.local.peers.isEmpty { return .nobody(reason: "this is the only node") }
    let reason = reasonForNoSuccessor(of: holder)
    return mayUnnamedNodeTakeOver(from: holder) ? .unknown(reason: reason) : .nobody(reason: reason)
  }

  /// Whether some node may take over although the election names no successor.
  private func mayUnnamedNodeTakeOver(from holder: String) -> Bool {
    // A node without this cluster key takes over by plain VRRP, but reports nothing.
    let others = cluster.nodeNames.filter { $0 != holder }
    if others.contains(where: cluster.mayBePlainRouter) { return true }
    // A holder that receives nothing names no successor, even if there are healthy standbys.
    return members.contains { member in
      member.node != holder && member.state == .backup && member.role.fault == nil
    }
  }

  /// The successor that the election names; nil unless it is a live Backup.
  private func namedSuccessor(besides holders: [String]) -> ReportedRole? {
    guard let name = election.successor, !holders.contains(name) else { return nil }
    return members.first { $0.node == name && $0.state == .backup }
  }

  /// Why the successor is not ready; nil if it is ready.
  private func obstacle(for next: ReportedRole, toReplacing holder: String, isSplitBrain: Bool) -> String? {
    if let problem = next.role.fault { return problem }
    if routeGap(of: next.node, beside: holder) == .lasting { return "it has lost its default route" }
    if cutOffStandbys.contains(next.node) { return "no IP packets pass between it and \(holder)" }
    if muteStandbys.contains(next.node) { return "no IP packets from it reach \(holder)" }
    if closedStandbys.contains(where: { $0.node == next.node }) { return "\(election.verifiedPortInWords) is closed" }
    return isSplitBrain ? nil : mismatch(of: next, with: holder)
  }

  /// Why the successor's report conflicts with the holder's: it misses the advertisements, or lacks an address. Nil if
  /// the reports agree, or are too recent to compare.
  private func mismatch(of next: ReportedRole, with holder: String) -> String? {
    // Do not compare the reports right after a move: the new holder's advertisement arrives before they are updated.
    let isMoveUnreported = cluster.member(holder, in: router)?.role.state == .backup
    guard cluster.haveReportsSettled, !isMoveUnreported else { return nil }
    guard receivesAdvertisements(next, holder: holder) else {
      return "it does not receive the advertisements of \(holder)"
    }
    return missingAddress(of: next, beside: holder).map { "its cluster file lacks \($0)" }
  }

  /// The first of the holder's addresses that a node's cluster file lacks; nil if it has all.
  private func missingAddress(of node: ReportedRole, beside holder: String) -> IPAddress? {
    let held: [IPAddress] = cluster.member(holder, in: router)?.role.addresses ?? []
    guard held != node.role.addresses else { return nil }
    let known: Set<IPAddress> = Set(node.role.addresses)
    return held.first { !known.contains($0) }
  }

  /// Whether a standby receives the advertisements of the holder, or of another live node. Following another node is
  /// not a reception problem: that node either took over while the holder was stalled, or is shown as a second holder.
  private func receivesAdvertisements(_ standby: ReportedRole, holder: String) -> Bool {
    guard let followed = standby.role.activeNode else { return false }
    return followed == holder || cluster.member(followed, in: router) != nil
  }

  /// Why no other node can take over.
  private func reasonForNoSuccessor(of holder: String) -> String {
    let others = cluster.nodeNames.filter { $0 != holder }
    if others.allSatisfy(cluster.hasKeyMismatch) { return "no other node has this node's cluster key" }
    let silent = others.filter(cluster.isSilent)
    if silent.count == others.count {
      let verb = silent.count == 1 ? "does" : "do"
      return "\(silent.inWords) \(verb) not answer"
    }
    let reasons = others.compactMap { node -> String? in
      if silent.contains(node) { return "\(node) does not answer" }
      guard let problem = cluster.member(node, in: router)?.role.fault else { return nil }
      return "\(node): \(problem)"
    }
    return reasons.isEmpty ? "none participates" : reasons.joined(separator: "; ")
  }
}
