import Failover
import NetworkTypes
import ProblemTypes
import RouterTypes

/// All facts about this node at one moment. Its report, its local state, and its JSON are each derived from this value.
public struct StatusSnapshot: Sendable {
  let node: Node
  /// All nodes of the cluster file, in its order.
  let nodeNames: [String]
  let version: String
  let uptime: Duration
  let file: ConfigurationStatus
  let now: Instant
  /// The time since 1970.
  let wallClock: Duration

  /// Whether vipd has left all elections, and is about to exit.
  public var isStopped: Bool = false
  /// The problems of vipd's process, files, and host that make the node unhealthy.
  public var faults: [Problem] = []
  /// Those that do not.
  public var warnings: [Problem] = []
  public var trackers: [TrackerStatus] = []
  public var hooks: [HookStatus] = []
  /// The results of `verify`, by the virtual router's name.
  public var verifyLogs: [String: VerifyLog] = [:]
  /// The uptime at which vipd has last compared its files on disk with those in effect.
  public var filesExaminedAt: Duration = .zero
  public var isReloading: Bool = false

  public init(
    of node: Node, among nodeNames: [String], version: String, uptime: Duration, file: ConfigurationStatus,
    at now: Instant, wallClock: Duration
  ) {
    self.node = node
    self.nodeNames = nodeNames
    self.version = version
    self.uptime = uptime
    self.file = file
    self.now = now
    self.wallClock = wallClock
  }

  /// This node's name in the cluster file.
  var name: String { node.conditions.name }
  var diagnosis: Diagnosis { Diagnosis(of: node, at: now) }

  /// The virtual routers, without duplicate names. After a reload, one that is still leaving the election may have the
  /// same name as its replacement.
  var routers: [RouterController] {
    var names: Set<String> = []
    return node.routers.filter { !$0.hasLeft && names.insert($0.configuration.name).inserted }
  }
}
