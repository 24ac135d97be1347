// What a person reads first: whether something is wrong, and where each address is. Made in one place
// (``ClusterView``), for `vipctl status`, `watch` and `probe`, the live page, `doctor`, and the metrics.

import ProblemTypes
import TextOutput

/// The verdict on a cluster, with its problems and the place of each address.
public struct ClusterSummary: Codable, Sendable, Hashable {
  private static let maxListedAddresses = 4

  /// How the cluster is for its clients.
  public enum Level: String, Codable, Sendable, Hashable, CaseIterable {
    case ok
    /// This vipd has just started, or still waits for a new holder's report, or for a node's first health checks.
    case starting
    /// No address is known to fail, but the next failure may hurt.
    case warning
    /// At least one address fails, or may fail.
    case critical
  }

  /// The level of the worst problem.
  public var level: Level
  /// The states of the addresses, in words: `10.0.10.39 is reachable from web2`.
  public var verdict: String
  /// The main problem and its effect, in words; nil unless the level is a warning or critical, or a
  /// standby has not been checked yet.
  public var headline: String?
  /// The problems of all addresses and nodes, the worst first.
  public var problems: [Problem]
  /// One summary for each virtual router, in the cluster file's order.
  public var addresses: [AddressSummary]

  /// - Parameter uncheckedNodes: the live nodes whose first health checks are not over. The cluster is not OK before that,
  ///   or an admin would reboot the next node too early.
  public init(problems: [Problem], addresses: [AddressSummary], uncheckedNodes: [String] = []) {
    self.problems = problems.worstFirst
    self.addresses = addresses
    verdict = Self.verdict(on: addresses)
    let awaitsReport = problems.isEmpty && addresses.contains { $0.state == .unknown }
    if problems.contains(where: { $0.severity == .critical }) {
      level = .critical
    } else if addresses.contains(where: { $0.state == .starting }) || awaitsReport {
      level = .starting
    } else if problems.isEmpty, !uncheckedNodes.isEmpty {
      level = .starting
      headline = "the health checks of \(uncheckedNodes.inWords) have no result yet; \(verdict)"
    } else {
      level = problems.isEmpty ? .ok : .warning
    }
    if level != .starting { headline = Headline(summary: self).text }
  }

  /// `OK, 10.0.10.39 is healthy`, or `WARNING: web1 does not answer, so 10.0.10.39 has no standby`.
  public var firstLine: String {
    let level = level.rawValue.uppercased()
    return headline.map { "\(level): \($0)" } ?? "\(level), \(verdict)"
  }

  /// Whether this node has no network, and cannot know where the addresses are.
  public var isCutOff: Bool {
    problems.contains { $0.severity == .critical && [.cutOff, .nodeAddress].contains($0.kind) }
  }

  /// One line for `systemctl status`: `web1 holds 10.0.10.39; OK, 10.0.10.39 is healthy`
  public func line(for node: String) -> String {
    let held = addresses.filter { $0.holders.contains(node) }.flatMap(\.addresses)
    let list = held.count > Self.maxListedAddresses ? "\(held.count) addresses" : held.inWords
    return "\(node) holds \(held.isEmpty ? "no address" : list); \(firstLine)"
  }

  /// A clause for each state that addresses are in. Addresses that work are left out while any other one does not.
  private static func verdict(on addresses: [AddressSummary]) -> String {
    guard !addresses.isEmpty else { return "there is no virtual address" }
    let doubtful = addresses.filter { $0.state < .held }
    let shown = (doubtful.isEmpty ? addresses : doubtful).sorted { $0.state < $1.state }
    let total = addresses.flatMap(\.addresses).count

    let clauses = shown.map(\.stateInWords).uniqued.map { state in
      clause(about: shown.filter { $0.stateInWords == state }, in: state, total: total)
    }
    return clauses.joined(separator: "; ")
  }

  /// The verdict on virtual routers in the same state: `2 of 5 addresses are unhealthy`. The group must not be empty.
  private static func clause(about group: [AddressSummary], in state: String, total: Int) -> String {
    let count = group.flatMap(\.addresses).count
    let haveSameObservers = Set(group.map(\.observersInWords)).count == 1
    let observers = haveSameObservers ? group[0].observersInWords : ""
    if count <= 1 { return "\(group[0].title) is \(state)\(observers)" }
    let amount = count == total ? "\(total)" : "\(count) of \(total)"
    return "\(amount) addresses are \(state)\(observers)"
  }
}

/// Where the addresses of one virtual router are, and which node takes over next.
public struct AddressSummary: Codable, Sendable, Hashable {
  /// How well the addresses work, as far as the evidence shows. A worse state compares as less.
  public enum State: String, Codable, Sendable, Hashable, CaseIterable, Comparable {
    /// No host has one of the addresses.
    case notHeld = "not_held"
    /// The holder's checks fail.
    case unhealthy
    /// No node that tries gets an answer.
    case unreachable
    /// Two hosts have the addresses, a program that brings clients to the holder fails, or only some attempts get an
    /// answer.
    case inDoubt = "in_doubt"
    /// This node is cut off, or has no report of the holder.
    case unknown
    /// The first election or the first health check is not over.
    case starting
    /// A kernel has confirmed the addresses.
    case held
    /// The addresses are held, and the holder's checks pass.
    case healthy
    /// Another node has just got an answer from the addresses.
    case reachable

    /// Whether there is evidence that clients are not served, or may not be.
    public var isFailure: Bool { self <= .inDoubt }

    public static func < (one: State, other: State) -> Bool {
      let worseThanOther = allCases.prefix { $0 != other }
      return worseThanOther.contains(one)
    }
  }

  public var virtualRouter: String
  /// The virtual addresses, without prefix lengths, and without link-local addresses if there are others.
  public var addresses: [String]
  /// The nodes that hold the addresses: usually one, and none if no holder is known.
  public var holders: [String]
  /// How long the holder has had the addresses; nil (null in JSON) if this is not known.
  @OptionalSeconds public var since: Duration?
  /// The successor; nil (null in JSON) if no other node can take over.
  @ExplicitNull public var next: String?
  /// Whether another node is ready to take over.
  public var isReady: Bool
  /// Why the next node is not ready, or why there is none.
  public var reason: String?
  /// The service whose label has asked for the address.
  public var service: String?
  public var state = State.unknown
  /// The result of the holder's health checks; nil if it is not known.
  public var checks: CheckSummary?
  /// What the standbys see of the addresses; nil without `verify`.
  public var outsideView: OutsideView?
  /// Whether `vipctl move` keeps the addresses on the holder.
  public var isPinned = false
  public var movesLastHour = 0
  /// Set if this node cannot know whether another one would take over.
  public var isNextUnknown: Bool?

  enum CodingKeys: String, CodingKey {
    case addresses, holders, next, reason, service, state, checks
    case outsideView = "outside_view"
    case isNextUnknown = "next_unknown"
    case isPinned = "pinned"
    case movesLastHour = "moves_last_hour"
    case virtualRouter = "virtual_router"
    case since = "since_seconds"
    case isReady = "ready"
  }

  /// The name in messages: `10.0.10.39` or `10.0.10.53 (dns)`, or the virtual router's name if its addresses are not
  /// known.
  public var title: String {
    guard let address = addresses.first else { return virtualRouter }
    guard let service else { return address }
    return "\(address) (\(service))"
  }

  /// The state as the words that follow "10.0.10.39 is".
  public var stateInWords: String {
    switch state {
    case .held where checks == .absent: "held (no health check)"
    case .unknown: "in an unknown state"
    case .starting: "not checked yet"
    default: state.rawValue.replacing("_", with: " ")
    }
  }

  /// The nodes that reach the addresses: ` from web2 and web3`. Empty unless the state is `reachable`.
  fileprivate var observersInWords: String {
    guard state == .reachable, let outsideView else { return "" }
    return " from \(outsideView.reachers.inWords)" + (checks == .absent ? " (no health check)" : "")
  }

  /// Whether the holder is so new that the results of `verify` may still be about the previous one.
  public var hasJustMoved: Bool {
    guard let since else { return false }
    return since < OutsideView.settlingTime
  }

  /// Whether the successor is whichever node becomes the database's primary. Only then is a node ready, but none named.
  private var followsPrimary: Bool { next == nil && isReady }

  /// A sentence about the successor: `web2 is next, and ready`.
  public var successorSentence: String {
    if isNextUnknown == true { return "it is unknown which node is next" }
    if followsPrimary { return "it follows the primary" }
    guard let next else { return "no other node can take over: \(reason ?? "none participates")" }
    return isReady ? "\(next) is next, and ready" : "\(next) is next, but not ready: \(reason ?? "it is unhealthy")"
  }

  /// The successor as a table cell: `web2, ready`.
  public var nextInWords: String {
    if isNextUnknown == true { return "unknown" }
    if followsPrimary { return "the next primary" }
    guard let next else { return reason.map { "none: \($0)" } ?? "none" }
    return isReady ? "\(next), ready" : "\(next), not ready: \(reason ?? "it is unhealthy")"
  }
}
