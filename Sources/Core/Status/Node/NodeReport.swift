// A `NodeReport` describes one node, either this node or a peer. The cluster's summary is built from these reports, and
// the status has each one under `nodes[].report`.
//
// `NodeReport+Snapshot.swift` builds this node's report. The folder Wire converts it for other nodes.

import Failover
import NetworkTypes
import ProblemTypes
import RouterTypes

/// What a node says about itself. It stays the same as long as nothing important changes.
public struct NodeReport: Codable, Sendable, Hashable {
  public var version: String
  /// The digest of the node's cluster file.
  public var digest: String
  public var health: NodeHealth
  public var isDrained: Bool = false
  /// Whether this is the last report of a vipd that was stopped.
  @OmittedIfFalse public var isStopped: Bool = false
  public var roles: [Role] = []
  public var trackers: [Tracker] = []
  /// See ``ConfigurationStatus/restartObstacle``.
  public var restartObstacle: String?

  enum CodingKeys: String, CodingKey {
    case version, digest, health, trackers
    case isDrained = "drained"
    case isStopped = "stopped"
    case restartObstacle = "restart_obstacle"
    case roles = "virtual_routers"
  }

  /// The node's role in one virtual router, across all address families.
  public struct Role: Codable, Sendable, Hashable {
    /// The virtual router's name.
    public var name: String
    public var state: StateName
    public var effectivePriority: Int
    /// When the node entered its state, by its own clock, in seconds since 1970. This is a fallback for when the node's
    /// hellos do not give the role's age.
    public var began: UInt32?
    /// The node whose advertisements the reporting node receives, or its own name if it is Active; nil if there is
    /// none.
    public var activeNode: String?
    /// Why the node is not fit to hold the addresses, in a few words: `proxy fails`. Nil if it is fit.
    public var fault: String?
    /// What the node's state means for clients while it holds the addresses.
    public var impact: Impact = .harmless
    /// Whether `vipctl move` keeps the addresses on the node.
    public var isPinned: Bool = false
    @OmittedIfFalse public var isDemoted: Bool = false
    /// Whether that demotion began while the node was a standby, and ends as soon as its port is open.
    @OmittedIfFalse public var isClosed: Bool = false
    /// Whether a demotion has expired without a sign of a repair.
    @OmittedIfFalse var isRepairUnproven: Bool = false
    /// The checks whose last run has failed, although they still count as passing. Not in the JSON.
    var failedRuns: [String] = []
    /// Those of them that have timed out. Not in the JSON.
    var timedOutRuns: [String] = []
    /// A failed run on a node that names only its first one, and so may have others. Not in the JSON.
    var unlistedFailedRun: String?
    /// On a holder, the standbys of which only Ethernet frames arrive. Not in the JSON.
    var muteStandbys: [String] = []
    /// The default routes that the node has had for these addresses, and lacks now. Not in the JSON.
    var routeGaps: [IPFamily: RouteGap] = [:]
    /// The families in which it has no default route for them, whether or not it has ever had one. Not in the JSON.
    var unroutedFamilies: Set<IPFamily> = []
    /// On a holder, whether its only unfinished hooks are being retried. Not in the JSON.
    var areHooksOnlyRetried: Bool = false
    /// The virtual addresses in the node's configuration, without link-local ones.
    public var addresses: [IPAddress]
    /// Those of them that the node has never seen on a holder. Not in the JSON.
    var newAddresses: [IPAddress] = []
    /// Whether the node's kernel has confirmed all of the addresses.
    public var isInstalled: Bool
    public var checks: CheckSummary
    /// What the node sees of the addresses from outside; nil without `verify`.
    public var reachability: Reachability?

    enum CodingKeys: String, CodingKey {
      case name, state, began, impact, addresses, checks, reachability
      case effectivePriority = "effective_priority"
      case activeNode = "active_node"
      case fault = "problem"
      case isPinned = "chosen"
      case isDemoted = "demoted"
      case isClosed = "closed"
      case isRepairUnproven = "repair_unproven"
      case isInstalled = "installed"
    }

    mutating func setFault(_ text: String, _ impact: Impact) {
      fault = text
      self.impact = impact
    }
  }

  /// One of the node's health checks.
  public struct Tracker: Codable, Sendable, Hashable {
    public var name: String
    public var up: Bool
    /// Why the tracker is not up; nil while it is.
    public var detail: String?
  }

  /// Whether both reports have the same configuration and the same roles. This ignores the results of `verify`, single
  /// runs of checks, and the roles' start times, whose rounding may differ.
  public func hasSameState(as other: NodeReport) -> Bool {
    func essentials(of role: Role) -> Role {
      var essentials = role
      essentials.began = nil
      essentials.reachability = nil
      essentials.failedRuns = []
      essentials.timedOutRuns = []
      essentials.unlistedFailedRun = nil
      return essentials
    }
    return digest == other.digest && roles.map(essentials) == other.roles.map(essentials)
  }
}

/// Whether a node can hold its addresses.
public struct NodeHealth: Codable, Sendable, Hashable {
  public var isHealthy: Bool
  /// The node's problems. A healthy node may have some too.
  public var problems: [Problem] = []

  enum CodingKeys: String, CodingKey {
    case isHealthy = "healthy"
    case problems
  }
}

/// What a node's problem means for clients while that node holds the addresses.
public enum Impact: String, Codable, Sendable, Hashable {
  /// The node's service does not answer.
  case outage
  /// The node's service is not affected: the node is only drained, or its Swarm has no quorum.
  case harmless
  /// A health check has no result yet.
  case unknown
}

/// The health checks of one virtual router on one node.
public enum CheckSummary: String, Codable, Sendable, Hashable {
  /// No health check is configured for the virtual router.
  case absent
  case passing
  /// A check fails, or has no result yet.
  case failing
}
