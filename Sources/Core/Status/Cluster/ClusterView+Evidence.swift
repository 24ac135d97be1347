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
  public func readiness(since begin: Duration) -> [VRID: Readiness] {
    let checked: Set<String> = Set(responses(\.responses).filter { $0.value >= begin }.keys)
    let probed: Set<String> = Set(responses(\.probeResponses).filter { $0.value >= begin }.keys)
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
  private func portConcern(of node: String, in election: ElectionState, probed: Set<String>) -> Concern? {
    guard election.failsOver, !election.followsPrimary else { return nil }
    let observers: [ReportedRole] = cluster.reportedRoles(of: election.name).filter { member in
      member.node != node && member.role.reachability != nil
    }
    let surveys: [PortSurvey] = observers.filter { probed.contains($0.node) }.compactMap(
      \.role.reachability?.portSurvey)
    if surveys.contains(where: { $0.openNodes.contains(node) }) { return nil }

    let isSurveyAwaited: Bool = observers.contains { observer in
      let isInMaintenance: Bool = observer.known.report.isDrained && !election.holders.contains(observer.node)
      return !probed.contains(observer.node) && !isInMaintenance
    }
    if isSurveyAwaited { return .unsurveyedPort(port: election.verifiedPortInWords) }
    let isClosed: Bool = surveys.contains { $0.closedNodes.contains(node) } && cluster.isHolderOpen(in: election)
    return isClosed ? .closedPort(port: election.verifiedPortInWords) : nil
  }

  /// Whether another live node runs the cluster file with this digest.
  public func hasPeer(withFile digest: String) -> Bool {
    cluster.liveNodes.contains { $0.name != cluster.local.name && $0.known.report.digest == digest }
  }

  /// For each live node, the latest of this node's requests to which it has given such a response.
  func responses(_ kind: (Rechecks.Message) -> [String: Duration]) -> [String: Duration] {
    guard let request = cluster.local.recheck.request else { return [:] }
    var responses: [String: Duration] = [:]
    for (node, known) in cluster.liveNodes {
      // A later response is one to this node's previous vipd.
      if let response = kind(known.recheck)[cluster.local.name], response <= request { responses[node] = response }
    }
    return responses
  }
}
