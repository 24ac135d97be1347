// The key `nodes` of the status: the `NodeReport` of each node, as JSON.

import NetworkTypes
import RouterTypes

/// A node of the cluster file, as far as this node knows.
public struct ClusterNodeStatus: Codable, Sendable, Hashable {
  public var node: String
  /// Time since the node's last hello; nil (null in JSON) if there was none.
  @OptionalSeconds public var lastReport: Duration?
  public var report: ReportStatus?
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

/// What a node says about itself.
public struct ReportStatus: Codable, Sendable, Hashable {
  public let version: String
  public let digest: String
  public let health: NodeHealth
  public let isDrained: Bool
  /// True if the node's vipd was stopped; otherwise the key is omitted.
  public let isStopped: Bool?
  public let virtualRouters: [Role]
  public let trackers: [Tracker]

  enum CodingKeys: String, CodingKey {
    case version, digest, health, trackers
    case isDrained = "drained"
    case isStopped = "stopped"
    case virtualRouters = "virtual_routers"
  }

  init(_ report: NodeReport) {
    version = report.version
    digest = report.digest
    health = report.health
    isDrained = report.isDrained
    isStopped = report.isStopped.nilIfFalse
    virtualRouters = report.roles.map(Role.init)
    trackers = report.trackers.map { tracker in
      Tracker(name: tracker.name, isUp: tracker.failure == nil, detail: tracker.failure)
    }
  }

  public struct Role: Codable, Sendable, Hashable {
    public let name: String
    public let state: StateName
    public let effectivePriority: Int
    public let activeNode: String?
    public let problem: String?
    public let began: Int?
    public let impact: Impact
    public let isPinned: Bool
    public let addresses: [String]
    public let isInstalled: Bool
    public let checks: CheckSummary
    public let reachability: Reachability?

    enum CodingKeys: String, CodingKey {
      case name, state, problem, began, impact, addresses, checks, reachability
      case isInstalled = "installed"
      // Other versions of vipctl read this key, so it differs from the property's name.
      case isPinned = "chosen"
      case effectivePriority = "effective_priority"
      case activeNode = "active_node"
    }

    init(_ role: NodeReport.Role) {
      name = role.name
      state = role.state
      effectivePriority = role.effectivePriority
      activeNode = role.activeNode
      problem = role.fault?.text
      began = role.began.map { Int($0) }
      impact = role.impact
      isPinned = role.isPinned
      addresses = role.addresses.map(\.description)
      isInstalled = role.isInstalled
      checks = role.checks
      reachability = role.reachability
    }
  }

  public struct Tracker: Codable, Sendable, Hashable {
    public let name: String
    public let isUp: Bool
    public let detail: String?

    enum CodingKeys: String, CodingKey {
      case name, detail
      case isUp = "up"
    }
  }
}

extension ClusterView {
  /// All nodes, including this one, in the cluster file's order.
  var nodes: [ClusterNodeStatus] {
    cluster.nodeNames.map { name in
      let known = cluster.reports[name]
      return ClusterNodeStatus(
        node: name, lastReport: known?.age, report: known.map { ReportStatus($0.report) },
        clockError: known?.clockError,
        alive: cluster.sendsHellos(name))
    }
  }
}
