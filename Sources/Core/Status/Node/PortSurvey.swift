/// One node's result of connecting to the port of `verify` on the other nodes' own addresses. A node in neither list
/// was not tried.
///
/// With `failover: true`, each node repeats this all the time. Unlike an ``OutageSurvey``, it never helps to demote a
/// holder: a port that was open some seconds ago may have been closed on all nodes since.
public struct PortSurvey: Codable, Sendable, Hashable {
  public static let interval = Duration.seconds(10)
  /// How long a survey may take to reach the other nodes after it is due. The first one is due when vipd starts.
  public static let maxDelay = Duration.seconds(3)
  /// How long a result stays valid. If the last one is older, the helper or the host has stalled.
  public static let maxAge = interval * 2.5

  public var openNodes: [String]
  public var closedNodes: [String]
  /// The closed nodes whose vipd was running before they were tried, and still is. They are tried once a second.
  public var liveClosedNodes: [String]?

  public init(openNodes: [String], closedNodes: [String]) {
    self.openNodes = openNodes
    self.closedNodes = closedNodes
  }

  /// This survey, after the live nodes that were closed have been tried again.
  ///
  /// - Parameter liveNodes: the nodes that were alive before either survey began.
  public func updated(with retry: PortSurvey? = nil, liveNodes: [String]) -> PortSurvey {
    let opened = retry?.openNodes ?? []
    var survey = PortSurvey(
      openNodes: (openNodes + opened).sorted(), closedNodes: closedNodes.filter { !opened.contains($0) })
    let live = survey.closedNodes.filter(liveNodes.contains)
    survey.liveClosedNodes = live.isEmpty ? nil : live
    return survey
  }

  enum CodingKeys: String, CodingKey {
    case openNodes = "open_nodes"
    case closedNodes = "closed_nodes"
    case liveClosedNodes = "live_closed_nodes"
  }
}

/// What the other live nodes' surveys say about the port on one node's own address.
enum PortState {
  /// No node has tried the port.
  case unknown
  /// At least one node can connect.
  case open
  /// All nodes that have tried the port have failed.
  case closed

  init(of node: String, in surveys: [PortSurvey]) {
    if surveys.contains(where: { $0.openNodes.contains(node) }) {
      self = .open
    } else {
      self = surveys.contains { $0.closedNodes.contains(node) } ? .closed : .unknown
    }
  }
}
