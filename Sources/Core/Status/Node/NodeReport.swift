// What the nodes report to each other, so that the status of each one has the whole cluster.

import Failover
import NetworkTypes
import Peers
import ProblemTypes
import RouterTypes
import TextOutput
import VRRP

/// What a node tells the others about itself, for people. `NodeReport+Wire.swift` has its form on the wire.
public struct NodeReport: Codable, Sendable, Hashable {
  public var version: String
  /// The digest of the node's cluster file.
  public var digest: String?
  public var health: NodeHealth
  /// Whether an admin has drained the node.
  public var isDrained: Bool
  /// Set in the last report of a vipd that was stopped.
  public var isStopped: Bool?
  public var virtualRouters: [Role]
  public var trackers: [TrackerSummary]
  /// The latest transitions, the oldest first. Not in the status: `GET /v1/history` has them.
  public var transitions: [ControlEvent]?
  /// The latest moves that the node knows of, whichever node has recorded them. Not in the status either.
  public var moves: [HistoryEntry]?

  /// The node's part in one virtual router.
  public struct Role: Codable, Sendable, Hashable {
    public var name: String
    public var state: StateName
    public var effectivePriority: Int
    /// The node whose advertisements it receives, or itself if it is Active; nil if there is none.
    public var activeNode: String?
    /// Why the node is not fit to hold the addresses; nil if it is fit.
    public var problem: String?
    /// When the node entered its state, by its clock, in seconds since 1970. Only for vipd 0.3.
    public var began: Int?
    /// What `problem` means for clients; harmless if there is no problem.
    public var impact: Impact
    /// Whether `vipctl move` keeps the addresses on the node.
    public var isPinned: Bool
    /// The virtual addresses in the node's file, without prefix lengths and link-local addresses.
    public var addresses: [String]
    /// Whether the node's kernel has confirmed all of the addresses.
    public var isInstalled: Bool
    public var checks: CheckSummary?
    /// What the node sees of the addresses from outside; nil without `verify`.
    public var reachability: Reachability?

    enum CodingKeys: String, CodingKey {
      case name, state, problem, began, impact, addresses, checks, reachability
      case isInstalled = "installed"
      case isPinned = "chosen"
      case effectivePriority = "effective_priority"
      case activeNode = "active_node"
    }
  }

  /// The state of one of the node's health checks.
  public struct TrackerSummary: Codable, Sendable, Hashable {
    public var name: String
    public var isUp: Bool
    /// Why the tracker is down; nil while it is up.
    public var detail: String?
    /// Always false. vipctl 0.3 cannot read a status without this key.
    var hasNeverPassed = false

    enum CodingKeys: String, CodingKey {
      case name, detail
      case isUp = "up"
      case hasNeverPassed = "never_passed"
    }
  }

  enum CodingKeys: String, CodingKey {
    case version, digest, health, trackers, transitions, moves
    case isDrained = "drained"
    case isStopped = "stopped"
    case virtualRouters = "virtual_routers"
  }
}

extension NodeReport {
  /// The most problems, and the most trackers, in a report.
  private static let maxDetails = 16
  /// The longest text in a report, in Unicode scalars.
  private static let maxTextLength = 200

  /// A report repeats the history of this period, because earlier reports may be lost.
  private static let repeatPeriod = Duration.seconds(3)
  private static let minTransitions = 4
  private static let maxTransitions = 64
  /// A report repeats at least this many of the latest moves, so that a node that was absent learns of them.
  private static let minMoves = 32
  /// The limit for recent moves. Hundreds of virtual routers may move together.
  private static let maxMoves = 256

  /// The accepted times, in seconds since 1970. Any number can arrive, and times are added and subtracted.
  private static let plausibleTimes = 0...(1 << 40)
  /// How far in the future an entry of a received history may be.
  private static let maxClockLead = Duration.seconds(86_400)

  /// A node's report about itself. It stays the same as long as nothing important changes.
  ///
  /// - Parameter wallClock: the time since 1970.
  public init(
    _ status: NodeStatus, transitions: [ControlEvent]? = nil, moves: [HistoryEntry]? = nil, wallClock: Duration
  ) {
    version = status.version
    digest = status.configuration?.digest
    health = status.health
    isDrained = status.drain != nil
    virtualRouters = Self.roles(in: status, wallClock: wallClock)
    trackers = status.trackers.map(TrackerSummary.init(of:))

    let periodStart = (wallClock - Self.repeatPeriod).timestamp()
    if let moves {
      let recentCount = moves.count { $0.time > periodStart }
      self.moves = moves.suffix(max(Self.minMoves, recentCount))
    }
    if let transitions {
      let recentCount = transitions.suffix(Self.maxTransitions).count { $0.time > periodStart }
      self.transitions = transitions.suffix(max(Self.minTransitions, recentCount))
    }
    shorten()
  }

  /// One role for each virtual router, because both of its address families have the same role.
  private static func roles(in status: NodeStatus, wallClock: Duration) -> [Role] {
    let families = Dictionary(grouping: status.virtualRouters, by: \.name)
    var seen: Set<String> = []
    return status.virtualRouters.compactMap { router in
      guard seen.insert(router.name).inserted else { return nil }
      let addresses = families[router.name, default: []].flatMap(\.addresses)
      let global = addresses.compactMap { InterfaceAddress($0.address)?.ip }.filter { !$0.isLinkLocal }
      let impact: Impact = router.problem == nil ? .harmless : (router.impact ?? .outage)
      return Role(
        name: router.name, state: router.state, effectivePriority: router.effectivePriority,
        activeNode: router.activeRouter?.node, problem: router.problem,
        began: Int((wallClock - router.since) / .seconds(1)), impact: impact, isPinned: router.isPinned == true,
        addresses: global.map(\.description), isInstalled: addresses.allSatisfy(\.installed), checks: router.checks,
        reachability: router.reachability)
    }
  }

  /// A text as a report may carry it: limited in length, and safe to print.
  static func short(_ text: String) -> String { printable(String(text.unicodeScalars.prefix(maxTextLength))) }

  /// A problem with short texts and without commands: what another node says must not end up in an admin's shell.
  private static func shortened(_ problem: Problem) -> Problem {
    var shortened = Problem(
      Problem.Kind(rawValue: short(problem.kind.rawValue)), virtualRouter: problem.virtualRouter.map(short),
      address: problem.address.map(short), subject: problem.subject.map(short), short(problem.text),
      advice: problem.fix.advice.map(short))
    shortened.peer = problem.peer.map(short)
    return shortened
  }

  /// Applies the limits on texts and lists. The receiver does this again, because the sender may have other limits.
  private mutating func shorten() {
    let short = Self.short
    version = short(version)
    digest = digest.map(short)
    health.problems = health.problems.prefix(Self.maxDetails).map(Self.shortened)
    for (index, role) in virtualRouters.enumerated() {
      virtualRouters[index].problem = role.problem.map(short)
      virtualRouters[index].reachability?.detail = role.reachability?.detail.map(short)
    }
    trackers = trackers.prefix(Self.maxDetails).map { tracker in
      var tracker = tracker
      tracker.name = short(tracker.name)
      tracker.detail = tracker.detail.map(short)
      return tracker
    }
    transitions = transitions?.suffix(Self.maxTransitions).map { event in
      var event = event
      event.message = short(event.message)
      event.tracker = nil
      return event
    }
    moves = moves?.suffix(Self.maxMoves)
  }

  /// The roles, for comparing two reports: without their times, whose rounding may differ, and without what `verify`
  /// sees.
  package var roles: [Role] {
    virtualRouters.map { role in
      var role = role
      role.began = nil
      role.reachability = nil
      return role
    }
  }

  /// The part of a received report that this node uses. The sender may have another version, or a wrong clock.
  ///
  /// - Parameters:
  ///   - nodes: the names of the nodes in this node's cluster file.
  ///   - names: the names of this node's virtual routers.
  ///   - wallClock: the time since 1970.
  package func checked(nodes: Set<String>, virtualRouters names: Set<String>, wallClock: Duration) -> NodeReport {
    func isPlausible(_ timestamp: String) -> Bool {
      guard let time = Duration(timestamp: timestamp) else { return false }
      return time <= wallClock + Self.maxClockLead
    }
    var report = self
    report.shorten()
    var unseen = names
    report.virtualRouters = report.virtualRouters.compactMap { role in
      // Unknown and repeated virtual routers are dropped.
      guard unseen.remove(role.name) != nil else { return nil }
      var role = role
      role.addresses = role.addresses.compactMap { IPAddress($0)?.description }
      if let holder = role.activeNode, !nodes.contains(holder) { role.activeNode = nil }
      if let began = role.began, !Self.plausibleTimes.contains(began) { role.began = nil }
      return role
    }
    report.transitions = report.transitions?.filter { event in
      if let router = event.virtualRouter, !names.contains(router) { return false }
      return event.kind == .transition && isPlausible(event.time)
    }
    report.moves = report.moves?.filter { move in names.contains(move.virtualRouter) && isPlausible(move.time) }
    return report
  }
}

extension NodeReport.TrackerSummary {
  fileprivate init(of tracker: TrackerStatus) {
    self.init(
      name: tracker.name, isUp: tracker.up, detail: tracker.up ? nil : tracker.detail)
  }
}

/// A node of the cluster file, as far as this node knows.
public struct ClusterNodeStatus: Codable, Sendable, Hashable {
  public var node: String
  /// Time since the node's last hello; nil (null in JSON) if there was none.
  @OptionalSeconds public var lastReport: Duration?
  public var report: NodeReport?
  /// By how many seconds the node's clock is ahead of this host's; nil unless they differ by more than 10.
  public var clockError: Int?
  /// Whether its hellos arrive, and its vipd has not said that it stops; nil from vipd 0.3.
  var alive: Bool?

  /// Whether ``report`` describes the node as it is now.
  public var isAlive: Bool { alive != false && report != nil }

  /// The warning that the times in the node's logs cannot be compared with this host's; nil if the clocks agree.
  public var clockProblem: Problem? {
    guard let clockError else { return nil }
    let difference = "\(Duration.seconds(clockError.magnitude).inWords) \(clockError > 0 ? "ahead of" : "behind")"
    return Problem(
      .clockSkew, node: node, "its clock is about \(difference) this host's", advice: "`timedatectl` on both")
  }

  enum CodingKeys: String, CodingKey {
    case node, report, alive
    case lastReport = "last_report_seconds"
    case clockError = "clock_error_seconds"
  }
}
