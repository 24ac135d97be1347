// What a person reads first: whether something is wrong, and where each address is. Made in one place (``ClusterView``), for `vipctl
// status`, `watch` and `probe`, the live page, `doctor`, and the metrics.

import TextOutput

public struct ClusterSummary: Codable, Sendable, Hashable {
  /// How bad a problem is for clients.
  public enum Level: String, Codable, Sendable, Hashable, CaseIterable {
    case ok
    /// Clients are served, but the next failure may hurt.
    case warning
    /// Clients of at least one address are not served, or may not be.
    case critical
  }

  /// The level of the worst problem.
  public var level: Level
  /// `every address is held`, or how many are not; nil if this node cannot know it.
  public var service: String?
  /// The worst first.
  public var problems: [ClusterProblem]
  /// One for each virtual router, in the cluster file's order.
  public var addresses: [AddressSummary]

  init(problems: [ClusterProblem], addresses: [AddressSummary]) {
    self.problems = Level.allCases.reversed().flatMap { level in problems.filter { $0.level == level } }
    level = self.problems.first?.level ?? .ok
    self.addresses = addresses
    let lost = addresses.count { $0.holders.isEmpty }
    if !isCutOff, !addresses.isEmpty {
      service = lost == 0 ? "every address is held" : "\(lost) of \(addresses.count) addresses not held"
    }
  }

  /// Whether this node has no network, and cannot know where the addresses are.
  public var isCutOff: Bool { problems.contains { $0.kind == .cutOff } }
}

/// One line for a person, and its parts for an alert.
public struct ClusterProblem: Codable, Sendable, Hashable {
  /// Not an enum, because a newer vipd may know kinds that an older vipctl does not.
  public struct Kind: RawRepresentable, Codable, Sendable, Hashable {
    public var rawValue: String

    public init(rawValue: String) { self.rawValue = rawValue }

    /// No node holds an address.
    public static let noHolder = Kind(rawValue: "no_holder")
    /// Two nodes hold the same address.
    public static let severalHolders = Kind(rawValue: "several_holders")
    /// The holder's host lacks one of the addresses.
    public static let missingAddress = Kind(rawValue: "missing_address")
    /// The holder's service has failed, and no other node is better.
    public static let unhealthyHolder = Kind(rawValue: "unhealthy_holder")
    /// This node has lost its network, and knows nothing of the others.
    public static let cutOff = Kind(rawValue: "cut_off")
    /// The node that is next would not serve, although it is healthy: it has another file, for example.
    public static let unreadyStandby = Kind(rawValue: "unready_standby")
    /// A program or a unit that follows an address fails. It is critical on the holder.
    public static let failedFollower = Kind(rawValue: "failed_follower")
    public static let silentNode = Kind(rawValue: "silent_node")
    public static let stoppedNode = Kind(rawValue: "stopped_node")
    public static let drainedNode = Kind(rawValue: "drained_node")
    /// A node's service, network, or file has a problem.
    public static let nodeProblem = Kind(rawValue: "node_problem")
  }

  public var kind: Kind
  public var level: ClusterSummary.Level
  /// The node that has it; nil if it concerns all.
  public var node: String?
  /// The virtual router; nil if it concerns all.
  public var virtualRouter: String?
  /// `web1: proxy fails: connection refused`. Names the next step, if there is one.
  public var text: String

  enum CodingKeys: String, CodingKey {
    case kind, level, node, text
    case virtualRouter = "virtual_router"
  }
}

/// Where the addresses of one virtual router are, and which node takes over next.
public struct AddressSummary: Codable, Sendable, Hashable {
  public var virtualRouter: String
  /// Without prefix lengths and link-local addresses.
  public var addresses: [String]
  /// Usually one. None if no holder is known.
  public var holders: [String]
  /// How long the holder has had them; nil (null in JSON) if this is not known.
  @OptionalSeconds public var since: Duration?
  /// Nil (null in JSON) if no other node can take over.
  @ExplicitNull public var next: String?
  public var isReady: Bool
  /// Why the next node is not ready, or why there is none.
  public var reason: String?

  enum CodingKeys: String, CodingKey {
    case addresses, holders, next, reason
    case virtualRouter = "virtual_router"
    case since = "since_seconds"
    case isReady = "ready"
  }

  /// `10.0.10.39`, or the virtual router's name if it has only link-local addresses.
  public var title: String { addresses.first ?? virtualRouter }

  /// `web2 is next, and ready`
  public var outlook: String {
    guard let next else { return "no other node can take over: \(reason ?? "none participates")" }
    return isReady ? "\(next) is next, and ready" : "\(next) is next, but not ready: \(reason ?? "it is unhealthy")"
  }

  /// The same for a table: `web2, ready`.
  public var nextInWords: String {
    guard let next else { return reason.map { "none: \($0)" } ?? "none" }
    return isReady ? "\(next), ready" : "\(next), not ready: \(reason ?? "it is unhealthy")"
  }
}
