/// A node of the cluster file, as far as this node knows: an entry of the status's key `nodes`.
public struct ClusterNodeStatus: Codable, Sendable, Hashable {
  public var node: String
  /// Time since the node's last hello; nil (null in JSON) if there was none.
  @OptionalSeconds public var lastReport: Duration?
  public var report: NodeReport?
  /// By how many seconds the node's clock is ahead of this host's; nil unless they differ by more than 10.
  public var clockError: Int?
  /// Whether the node's hellos arrive, and its vipd has not announced a stop.
  var alive: Bool

  /// Whether ``report`` describes the node as it is now.
  public var isAlive: Bool { alive && report != nil }

  enum CodingKeys: String, CodingKey {
    case node, report, alive
    case lastReport = "last_report_seconds"
    case clockError = "clock_error_seconds"
  }
}

extension ClusterView {
  /// All nodes, including this one, in the cluster file's order.
  var nodes: [ClusterNodeStatus] {
    cluster.nodeNames.map { name in
      let known = cluster.reports[name]
      return ClusterNodeStatus(
        node: name, lastReport: known?.age, report: known?.report, clockError: known?.clockError,
        alive: cluster.sendsHellos(name))
    }
  }
}
