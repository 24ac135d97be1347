// What a command that gives addresses away knows by evidence that is newer than the command.

import Failover
import VRRP

extension ClusterView {
  /// The readiness in each virtual router, by the latest reports of whatever age.
  public var readiness: [VRID: Readiness] {
    var all: [VRID: Readiness] = [:]
    for (election, address) in zip(cluster.local.elections, summary.addresses) {
      all[election.vrid] = address.readiness
    }
    return all
  }

  /// The same, with a concern for each result that may be older than a recheck.
  ///
  /// - Parameter begin: the uptime at which this node has requested that recheck.
  func readiness(since begin: Duration) -> [VRID: Readiness] {
    let freshness: Freshness = freshness()
    let checked: [String] = cluster.nodeNames.filter { freshness.isNew(.all, of: $0, since: begin) }
    let probed: [String] = cluster.nodeNames.filter { freshness.isNew(.probes, of: $0, since: begin) }
    var all: [VRID: Readiness] = readiness
    for election in cluster.local.elections {
      for node in cluster.nodeNames {
        let known: [Concern] = all[election.vrid]?[node] ?? []
        var new: [Concern] = [portConcern(of: node, in: election, probed: probed)].compactMap(\.self)
        // A failed run is news enough. But if that of the holder excuses it, both must be new.
        let hasExcuse: Bool = cluster.member(node, in: election.name)?.role.failedRuns.isEmpty == false
        let witnesses: [String] = hasExcuse ? [node] + election.holders : [node]
        if !known.contains(where: \.isFailedRun), !witnesses.allSatisfy(checked.contains) { new.append(.oldEvidence) }
        all[election.vrid]?.concerns[node] = known + new.filter { !known.contains($0) }
      }
    }
    return all
  }

  /// What the new surveys say about a node's port. One that finds it open is enough.
  ///
  /// - Parameter probed: the nodes whose survey is new.
  private func portConcern(of node: String, in election: ElectionState, probed: [String]) -> Concern? {
    guard election.failsOver, !election.followsPrimary else { return nil }
    let observers: [ReportedRole] = cluster.reportedRoles(of: election.name).filter { member in
      member.node != node && member.role.reachability != nil
    }
    let surveys: [PortSurvey] = observers.filter { probed.contains($0.node) }.compactMap(
      \.role.reachability?.portSurvey)
    let state = PortState(of: node, in: surveys)
    guard state != .open else { return nil }

    let isSurveyAwaited: Bool = observers.contains { observer in
      let isInMaintenance: Bool = observer.known.report.isDrained && !election.holders.contains(observer.node)
      return !probed.contains(observer.node) && !isInMaintenance
    }
    if isSurveyAwaited { return .unsurveyedPort(port: election.verifiedPortInWords) }
    let isClosed: Bool = state == .closed && cluster.isHolderOpen(in: election)
    return isClosed ? .closedPort(port: election.verifiedPortInWords) : nil
  }

  /// The digest of the cluster file that each other live node runs.
  public var filesOfPeers: [String: String] {
    var digests: [String: String] = [:]
    for (name, known) in cluster.liveNodes where name != cluster.local.name { digests[name] = known.report.digest }
    return digests
  }
}
