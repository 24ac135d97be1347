import NetworkTypes

/// The nodes of one virtual router that clients probably cannot reach, although the election would choose them.
///
/// The status finds them in the nodes' reports. Only `vipctl drain` and `vipctl move` act on them, by refusing.
public struct HandoverRisks: Sendable, Equatable {
  /// Why a standby should not get the addresses now.
  public enum Risk: Sendable, Equatable {
    /// No other node could connect to this port, such as `port 443`, in its last survey.
    case closedPort(String)
    /// The port may be closed. A vipd has just started, and its first survey will show that.
    case unsurveyedPort(String)
    /// No IP packets pass between the standby and the holder. The value is what the status says about that.
    case noIPContact(String)
    /// The standby lacks a default route that it has had, and the holder has not lost its own.
    case lostRoute(RouteGap)
    /// The standby's cluster file lacks this address of the holder, so no host would have it.
    case missingAddress(IPAddress)
  }

  /// The evidence that clients may depend on this node, even while it holds no address.
  public struct ClosedPeers: Sendable, Equatable {
    /// The port of `verify`, such as `port 443`.
    public let port: String
    /// The live nodes on which that port is closed.
    public let nodes: [String]

    public init(port: String, nodes: [String]) {
      self.port = port
      self.nodes = nodes
    }
  }

  /// What to do about a standby whose port is closed.
  public static let closedPortAdvice =
    "check its service and its firewall; if the service runs only on the holder, remove `failover`"

  /// The risk of each such standby, by its name.
  public var standbys: [String: Risk]
  /// The healthy standbys to suggest in their place.
  public var alternatives: [String]
  /// Nil unless this node is the last healthy one whose port is open.
  public var closedPeers: ClosedPeers?

  public init(standbys: [String: Risk] = [:], alternatives: [String] = [], closedPeers: ClosedPeers? = nil) {
    self.standbys = standbys
    self.alternatives = alternatives
    self.closedPeers = closedPeers
  }
}

/// Why `vipctl drain` or `vipctl move` does not hand addresses to a node with one of the ``HandoverRisks``.
public struct HandoverRefusal: Sendable, Equatable {
  /// The cause and the remedy, for the admin.
  public let message: String
  /// What the next report may show, which would end the refusal: `port 443 is open on web2`. Nil if waiting does not help.
  public let awaitedCondition: String?
}
