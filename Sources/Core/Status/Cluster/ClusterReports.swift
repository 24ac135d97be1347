// The inputs of a `ClusterView`. Liveness and roles come from the election, and the details from each node's report.

import NetworkTypes
import Peers
import RouterTypes
import VRRP

/// One live node's role in one virtual router, according to its report and its hellos.
struct ReportedRole {
  var node: String
  var known: ClusterView.KnownReport
  var role: NodeReport.Role
  /// The state in the node's last hello, which may be newer than the one in `role`.
  var state: StateName
  /// How long the node has been in its state.
  var since: Duration

  /// Whether the node is neither drained nor demoted, and its checks pass.
  var isHealthy: Bool { role.fault == nil && role.checks != .failing }

  var isHealthyStandby: Bool { state == .backup && isHealthy }
}

/// The reports of all nodes at one moment. It is a class, so that its readers share one copy.
final class ClusterReports: Sendable {
  let local: LocalState
  /// The last report of each node, including this one, by node name.
  let reports: [String: ClusterView.KnownReport]
  /// The nodes whose reports describe them as they are now, in the cluster file's order.
  let liveNodes: [(name: String, known: ClusterView.KnownReport)]
  /// Whether this node has lost its network, and has heard from no peer since. The peers may still be serving.
  let isCutOff: Bool

  private let helloSenders: [String]
  // The roles are indexed by virtual router, because searching hundreds of them for each summary would be slow.
  private let rolesByRouter: [String: [ReportedRole]]

  /// - Parameter wallClock: the time since 1970.
  init(_ local: LocalState, peerReports: [String: ClusterView.KnownReport], wallClock: Duration) {
    var reports = peerReports
    reports[local.name] = ClusterView.KnownReport(
      report: local.report, age: .zero, unchanged: local.unchanged, recheck: local.recheck)
    self.local = local
    self.reports = reports
    helloSenders = local.nodeNames.filter { name in
      if name == local.name { return true }
      return local.peer(name)?.contact == .hellos && reports[name]?.report.isStopped != true
    }
    liveNodes = helloSenders.compactMap { name in reports[name].map { (name, $0) } }

    let lacksNetwork = !local.elections.isEmpty && local.elections.allSatisfy(\.isCutOff)
    let wasAnsweredSince = liveNodes.contains { $0.name != local.name && $0.known.age <= local.unchanged }
    isCutOff = lacksNetwork && local.nodeNames.count > 1 && !wasAnsweredSince

    let elections = Dictionary(grouping: local.elections, by: \.name)
    var members: [String: [ReportedRole]] = [:]
    for (node, known) in liveNodes {
      for role in known.report.roles {
        guard let election = elections[role.name]?.first else { continue }
        // Prefer the role that the election knows, which is more recent. Fall back to the report for a peer whose
        // configuration gives this virtual router different addresses, because the election has no role for it.
        let elected =
          node == local.name ? MemberRole(state: role.state, since: election.since) : election.memberRoles[node]
        let reportedAge = role.began.map { max(.zero, wallClock - .seconds($0)) }
        let since = elected?.since ?? reportedAge ?? known.unchanged
        members[role.name, default: []].append(
          ReportedRole(node: node, known: known, role: role, state: elected?.state ?? role.state, since: since))
      }
    }
    rolesByRouter = members
  }

  /// All nodes, in the cluster file's order.
  var nodeNames: [String] { local.nodeNames }

  /// The nodes that have not reported yet, but may be about to.
  var awaitedNodes: [String] { local.peers.filter(\.isReportAwaited).map(\.name) }

  /// The live nodes with a health check that has no result yet.
  var uncheckedNodes: [String] {
    liveNodes.filter { node in node.known.report.roles.contains { $0.impact == .unknown } }.map(\.name)
  }

  /// Whether the reports have been stable for long enough to be compared. Shortly after a change, some may predate it.
  var haveReportsSettled: Bool { reports.values.allSatisfy { $0.unchanged >= PeerTiming.peerTimeout } }

  /// Whether a node's hellos arrive, and its vipd has not said that it stops. Its first report may still be missing.
  func sendsHellos(_ node: String) -> Bool { helloSenders.contains(node) }

  /// Whether a node may be a plain peer: its host is up, but runs no vipd that this node can talk to.
  func mayBePlainRouter(_ node: String) -> Bool {
    guard isSilent(node), let peer = local.peer(node) else { return false }
    let isUpWithoutReport = [.hellos, .hostOnly].contains(peer.contact) && reports[node] == nil
    return peer.hasKeyMismatch || isUpWithoutReport
  }

  func hasKeyMismatch(_ node: String) -> Bool { local.peer(node)?.hasKeyMismatch == true }

  /// A node's role in a virtual router; nil unless the node is alive and reports this virtual router.
  func member(_ node: String, in router: String) -> ReportedRole? {
    reportedRoles(of: router).first { $0.node == node }
  }

  /// The nodes whose live reports have this virtual router, in the cluster file's order.
  func reportedRoles(of router: String) -> [ReportedRole] {
    rolesByRouter[router, default: []]
  }

  /// Whether other nodes can connect to the port of a virtual router's `verify` on a node's own address.
  func portState(of node: String, in router: String) -> PortState {
    let surveys = reportedRoles(of: router).filter { $0.node != node }.compactMap(\.role.reachability?.portSurvey)
    return PortState(of: node, in: surveys)
  }

  /// Whether this node lacks a current report from `node`.
  func isSilent(_ node: String) -> Bool { !liveNodes.contains { $0.name == node } }

  /// Whether a live report says that its node holds this address, in whichever virtual router.
  func isHeldInAnyRouter(_ address: IPAddress) -> Bool {
    rolesByRouter.values.joined().contains { $0.state == .active && $0.role.addresses.contains(address) }
  }
}
