import Configuration
import Failover
import NetworkTypes
import ProblemTypes
import RouterTypes

/// All facts about this node at one moment. Its report, its local state, and its JSON are each derived from this value.
public struct StatusSnapshot: Sendable {
  let node: Node
  let configuration: ClusterConfiguration
  let daemon: DaemonFacts
  let helpers: HelperResults
  let now: Instant
  /// The time since 1970.
  let wallClock: Duration

  public init(
    of node: Node, in configuration: ClusterConfiguration, daemon: DaemonFacts, helpers: HelperResults, at now: Instant,
    wallClock: Duration
  ) {
    self.node = node
    self.configuration = configuration
    self.daemon = daemon
    self.helpers = helpers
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

/// What vipd knows about its own process, its files, and its host.
public struct DaemonFacts: Sendable {
  let version: String
  let uptime: Duration
  let file: ConfigurationStatus
  /// Whether vipd has left all elections, and is about to exit.
  let isStopped: Bool
  /// The problems that make the node unhealthy.
  let faults: [Problem]
  /// The problems that do not make the node unhealthy.
  let warnings: [Problem]

  public init(
    version: String, uptime: Duration, file: ConfigurationStatus, isStopped: Bool = false, faults: [Problem] = [],
    warnings: [Problem] = []
  ) {
    self.version = version
    self.uptime = uptime
    self.file = file
    self.isStopped = isStopped
    self.faults = faults
    self.warnings = warnings
  }
}

/// The latest results of the helper processes.
public struct HelperResults: Sendable {
  let trackers: [TrackerState]
  let hooks: [HookStatus]
  /// The results of `verify`, by the virtual router's name.
  let reachability: [String: Reachability]

  public init(
    trackers: [TrackerState] = [], hooks: [HookStatus] = [], reachability: [String: Reachability] = [:]
  ) {
    self.trackers = trackers
    self.hooks = hooks
    self.reachability = reachability
  }
}

/// One health check on this node.
public struct TrackerState: Sendable {
  public enum Result: Sendable {
    case pending, up, down
    /// Down only because the Swarm runs the service on other nodes.
    case elsewhere
    /// Down only because the Swarm has no quorum.
    case noQuorum
  }

  /// Details that only this node's JSON shows. ``TrackerStatus`` describes them.
  public typealias Statistics = (duration: Duration?, output: String?, streak: Int, checks: Int, timeouts: Int)

  let definition: ClusterConfiguration.Tracker
  let result: Result
  /// Time since the tracker went up or down.
  let since: Duration
  /// The last result in one line.
  let detail: String
  /// Which of the check's keys may be wrong; nil if the result does not suggest that.
  let advice: String?
  /// The check's counters and last output; nil before the helper's first report.
  let statistics: Statistics?

  public init(
    of definition: ClusterConfiguration.Tracker, _ result: Result, since: Duration, detail: String,
    advice: String? = nil, statistics: Statistics?
  ) {
    self.definition = definition
    self.result = result
    self.since = since
    self.detail = detail
    self.advice = advice
    self.statistics = statistics
  }

  var name: String { definition.name.rawValue }
}
