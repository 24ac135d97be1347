// What all virtual routers of a node share: who the node is, whether it runs, and what its admin and its trackers say.

import NetworkTypes
import RouterTypes

/// The state of a node that concerns all its virtual routers.
public struct NodeConditions: Sendable {
  /// This node's name in the cluster file.
  public let name: String
  /// When the host booted, as time since 1970 by its present clock. Only signatures and the status depend on it.
  var bootTime = Duration.zero
  public internal(set) var isStarted = false
  /// Whether this host's firewall refuses the UDP datagrams to the members.
  var isUDPRefused = false
  public internal(set) var drain: Drain?
  /// The latest result of each tracker, by name. Trackers that were not checked yet are missing.
  public private(set) var trackers: [String: TrackerResult] = [:]
  /// The trackers whose service a takeover script may be restarting now, each with that script's timeout. All virtual
  /// routers that use such a tracker get the same ``TakeoverGrace``, so that they stay on the same node.
  var takeoverScripts: [String: Duration] = [:]
  /// The default routes that the host has had since its boot, and lacks now.
  var routeGaps: [Uplink: RouteGap] = [:]

  mutating func record(_ results: [String: TrackerResult]) { trackers.merge(results) { _, new in new } }

  /// Drops the results of all trackers except the named ones, so that a tracker that a later reload adds again does not
  /// start with an old result.
  mutating func keepTrackers(_ names: Set<String>) { trackers = trackers.filter { name, _ in names.contains(name) } }

  /// Whether a virtual router's trackers are expected to fail: the node is drained, or its service is being stopped.
  public func isInMaintenance(for configuration: VirtualRouterConfiguration) -> Bool {
    drain != nil || configuration.trackers.contains { trackers[$0.tracker]?.isStopping == true }
  }

  func hasChecked(_ configuration: VirtualRouterConfiguration) -> Bool {
    configuration.trackers.allSatisfy { trackers[$0.tracker] != nil }
  }

  /// This node's priority with the weights of the trackers.
  ///
  /// A tracker without a result counts as down, so that a node which has just started does not take over. On the holder
  /// it counts as up: otherwise the addresses would leave, and return a moment later.
  func effectivePriority(in configuration: VirtualRouterConfiguration, isHolder: Bool) -> EffectivePriority {
    var dynamicWeights: [String: Int] = [:]
    for tracked in configuration.trackers { dynamicWeights[tracked.tracker] = trackers[tracked.tracker]?.weight }
    return EffectivePriority(
      of: configuration.priority, weights: configuration.trackers,
      releasesWhenUnhealthy: configuration.releasesWhenUnhealthy, dynamicWeights: dynamicWeights,
      isUp: { tracker in trackers[tracker]?.isUp ?? (isHolder ? true : nil) })
  }

  /// The names of a virtual router's trackers that are down.
  public func failedTrackers(of configuration: VirtualRouterConfiguration) -> [String] {
    configuration.trackers.map(\.tracker).filter { trackers[$0]?.isUp == false }
  }
}

/// What a tracker has found.
public struct TrackerResult: Sendable, Hashable {
  public var isUp: Bool
  /// A priority adjustment that replaces the configured weight while the tracker is up.
  public var weight: Int?
  /// Whether its service is being stopped on purpose.
  public var isStopping: Bool
  /// The result in words, for the history: `connection refused`.
  public var detail: String?
  /// The latest run of a polled check; nil for the kinds that watch a process, a container, a file, or a link.
  public var poll: Poll?
  /// Whether the check asks if this host is a working manager of a Swarm.
  public var isAboutSwarm: Bool = false

  /// What a check has found out about a Swarm's quorum.
  public enum Quorum: Sendable { case certain, doubtful }

  /// One run of a script, HTTP, TCP, or Swarm check, before `rise` and `fall` are applied.
  public struct Poll: Sendable, Hashable {
    public var hasPassed: Bool
    public var begin: Instant
    /// The time limit of each run.
    public var timeout: Duration
    /// Nil unless the check asks for a Swarm's quorum.
    public var quorum: Quorum?

    public init(hasPassed: Bool, begin: Instant, timeout: Duration, quorum: Quorum? = nil) {
      self.quorum = quorum
      self.hasPassed = hasPassed
      self.begin = begin
      self.timeout = timeout
    }
  }

  public init(isUp: Bool, weight: Int? = nil, isStopping: Bool = false, detail: String? = nil, poll: Poll? = nil) {
    self.isUp = isUp
    self.weight = weight
    self.isStopping = isStopping
    self.detail = detail
    self.poll = poll
  }
}
