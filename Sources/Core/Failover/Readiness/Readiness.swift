/// The nodes of one virtual router, with all that speaks against giving each of them the addresses.
///
/// The status finds these facts in the nodes' reports. ``Concern/effect(on:)`` says what they mean.
public struct Readiness: Sendable, Hashable {
  /// The evidence that clients may depend on this node, even while it holds no address.
  public struct ClosedPeers: Sendable, Hashable {
    /// The port of `verify`, such as `port 443`.
    public let port: String
    /// The live nodes on which that port is closed.
    public let nodes: [String]

    public init(port: String, nodes: [String]) {
      self.port = port
      self.nodes = nodes
    }
  }

  /// The concerns of each node that has any, the most telling one first.
  public var concerns: [String: [Concern]]
  /// The standbys that are neither drained nor demoted, and whose checks pass.
  public var healthyStandbys: [String]
  /// Nil unless this node is the last healthy one whose port is open.
  public var closedPeers: ClosedPeers?
  /// Whether clients get no service, as far as this node knows.
  public var isOutage: Bool = false

  public init(concerns: [String: [Concern]] = [:], healthyStandbys: [String] = [], closedPeers: ClosedPeers? = nil) {
    self.concerns = concerns
    self.healthyStandbys = healthyStandbys
    self.closedPeers = closedPeers
  }

  public subscript(node: String) -> [Concern] { concerns[node, default: []] }

  /// The concerns that keep a gate closed to a node.
  public func obstacles(of node: String, to gate: Concern.Gate) -> [Concern] {
    self[node].filter { $0.effect(on: gate) != .none }
  }

  /// The standbys to suggest in place of one that is refused.
  public var alternatives: [String] {
    healthyStandbys.filter { obstacles(of: $0, to: .handover).allSatisfy(\.isMissingEvidence) }
  }

  /// What would still speak against a drained or demoted node after `vipctl resume`.
  public func obstaclesAfterResume(of node: String) -> [Concern] {
    obstacles(of: node, to: .rescue).filter { !$0.isUnfit }
  }
}
