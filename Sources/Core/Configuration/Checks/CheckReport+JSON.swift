// The output of `vipctl check --json`.

import TextOutput

extension CheckReport {
  /// One JSON object, with a newline at its end.
  public func json() -> String {
    let report: JSONObject = [
      "file": outcome.fileName, "ok": errorCount == 0, "errors": errorCount, "warnings": warningCount,
      "diagnostics": outcome.diagnostics.map(object(for:)), "cluster": outcome.configuration.map(object(for:)),
    ]
    guard let document = try? JSON.document(report) else { preconditionFailure("a report is valid JSON") }
    return document
  }

  private func object(for diagnostic: Diagnostic) -> JSONObject {
    [
      "severity": diagnostic.severity.rawValue, "line": diagnostic.line, "column": diagnostic.column,
      "message": diagnostic.message, "details": diagnostic.details, "hint": diagnostic.hint,
    ]
  }

  private func object(for cluster: ClusterConfiguration) -> JSONObject {
    [
      "name": cluster.name,
      "nodes": cluster.nodes.map(object(for:)),
      "virtual_routers": cluster.virtualRouters.map { object(for: $0, in: cluster) },
    ]
  }

  private func object(for node: ClusterConfiguration.NodeEntry) -> JSONObject {
    ["name": node.name.rawValue, "addresses": node.addresses, "priority": node.priority.rawValue]
  }

  private func object(for router: ClusterConfiguration.VirtualRouterEntry, in cluster: ClusterConfiguration)
    -> JSONObject
  {
    [
      "name": router.name.rawValue, "vrid": router.advertisedVRID.rawValue,
      "interval_ms": router.interval.centiseconds * 10,
      "addresses": router.addresses.map(\.address.description),
      "failover_cases": cluster.failoverCases(of: router).map { object(for: $0, router.trackers) },
    ]
  }

  /// What can happen on a node while it holds the addresses.
  private func object(for failover: FailoverCase, _ trackers: [ClusterConfiguration.TrackedBy]) -> JSONObject {
    [
      "holder": failover.holder.name.rawValue, "priority": failover.holder.priority.rawValue,
      "next": failover.next?.name.rawValue, "next_priority": failover.next?.priority.rawValue,
      "dead_host_seconds": failover.maxFailoverTime?.inSeconds,
      "trackers": trackers.filter { failover.tracks($0.tracker) }.map { tracked -> JSONObject in
        [
          "name": tracked.tracker.rawValue, "weight": tracked.weight, "computed": tracked.isAutomatic,
          "priority_after": failover.priority(failed: [tracked.tracker])?.rawValue,
          "moves": failover.moves(failed: [tracked.tracker]),
        ]
      },
    ]
  }
}
