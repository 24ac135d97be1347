// Combines this node's state with the reports of the others into one view of the cluster.
//
// `ClusterReports` has the facts. From those, `ConcernFinder` lists what speaks against each node, `AddressLocator`
// describes each address's holder and successor, `AddressDiagnosis` its problems and its state, and `NodeDiagnosis` the
// problems of the nodes.

import Failover
import TextOutput
import VRRP

/// The whole cluster, as one node sees it at one moment.
public struct ClusterView: Sendable {
  /// What another node has reported.
  struct KnownReport: Sendable {
    var report: NodeReport
    /// Time since the node's last hello.
    var age: Duration
    /// For how long the node has reported the same roles and cluster file.
    var unchanged: Duration
    /// By how many seconds the node's clock is ahead of this host's; nil if the clocks agree.
    var clockError: Int?
    var recheck = Rechecks.Message()
    var lastAlert: LastAlert?
  }

  let cluster: ClusterReports
  /// The history without the transitions, the oldest entry first.
  let history: [HistoryEntry]
  /// Where each address is, and what is wrong.
  public let summary: ClusterSummary

  /// - Parameters:
  ///   - reports: the other nodes' reports, by node name.
  ///   - earlierTenures: from ``HistoryLog/earlierTenures(localNode:)``.
  ///   - closedPorts: from ``ClosedPortWatch/confirmed``.
  ///   - wallClock: the time since 1970.
  init(
    _ local: LocalState, reports: [String: KnownReport], history: [HistoryEntry] = [],
    earlierTenures: [String: EarlierTenure] = [:], closedPorts: Set<ClosedPortWatch.Standby> = [], wallClock: Duration
  ) {
    let cluster = ClusterReports(local, peerReports: reports, wallClock: wallClock)
    let nodeProblems = NodeDiagnosis(cluster: cluster).problems
    let diagnoses = local.elections.map { election -> AddressDiagnosis in
      let readiness: Readiness = ConcernFinder(of: election, in: cluster, nodeProblems: nodeProblems).readiness
      return AddressDiagnosis(
        cluster: cluster, election: election,
        location: AddressLocator(of: election, in: cluster, readiness: readiness).location,
        closedStandbys: cluster.closedStandbys(in: election).filter(closedPorts.contains).map(\.node))
    }
    let problems = diagnoses.flatMap(\.problems) + nodeProblems
    let anHourAgo = (wallClock - .seconds(3600)).timestamp()
    let recentMoves = Dictionary(grouping: history.filter { $0.isMove && $0.time >= anHourAgo }, by: \.virtualRouter)
    let addresses = diagnoses.map { diagnosis -> AddressSummary in
      var address = diagnosis.location
      address.state = diagnosis.state(given: problems)
      address.readiness.isOutage = address.isOutage
      address.movesLastHour = recentMoves[address.virtualRouter]?.count ?? 0
      // A restart of its vipd does not end the tenure of a node that is still the only holder.
      if let earlier = earlierTenures[address.virtualRouter], address.holders == [earlier.holder] {
        address.since? += earlier.length
      }
      return address
    }
    let causes = problems.oneForEachCause(addresses: addresses) { router in
      cluster.reportedRoles(of: router).filter { $0.state == .backup }.map(\.node)
    }
    self.cluster = cluster
    self.history = history
    summary = ClusterSummary(
      problems: causes, addresses: addresses,
      awaitedNodes: cluster.awaitedNodes,
      uncheckedNodes: cluster.uncheckedNodes)
  }
}
