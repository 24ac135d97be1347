// What a person reads first: whether something is wrong, and where each address is. Made in one place (``ClusterView``), for `vipctl
// status`, `watch` and `probe`, the live page, `doctor`, and the metrics.

import ProblemTypes
import TextOutput

public struct ClusterSummary: Codable, Sendable, Hashable {
  /// How the cluster is for its clients.
  public enum Level: String, Codable, Sendable, Hashable, CaseIterable {
    case ok
    /// This vipd has just started, and does not know yet.
    case starting
    /// Clients are served, but the next failure may hurt.
    case warning
    /// Clients of at least one address are not served, or may not be.
    case critical
  }

  /// That of the worst problem.
  public var level: Level
  /// Whether clients are served, in words: `clients of 10.0.10.39 are not served`.
  public var service: String
  /// The worst first.
  public var problems: [Problem]
  /// One for each virtual router, in the cluster file's order.
  public var addresses: [AddressSummary]

  package init(problems: [Problem], addresses: [AddressSummary]) {
    self.problems = problems.worstFirst
    self.addresses = addresses
    service = Self.service(of: addresses)
    if problems.contains(where: { $0.severity == .critical }) {
      level = .critical
    } else if addresses.contains(where: { $0.clients == .starting }) {
      level = .starting
    } else {
      level = problems.isEmpty ? .ok : .warning
    }
  }

  /// Whether this node has no network, and cannot know where the addresses are.
  public var isCutOff: Bool {
    problems.contains { $0.severity == .critical && [.cutOff, .nodeAddress].contains($0.kind) }
  }

  private static func service(of addresses: [AddressSummary]) -> String {
    guard !addresses.isEmpty else { return "there is no virtual address" }
    let worstFirst: [AddressSummary.Clients] = [.notServed, .inDoubt, .unknown, .starting]
    let worst = worstFirst.first { state in addresses.contains { $0.clients == state } } ?? .served
    let affected = addresses.filter { $0.clients == worst }
    let some = affected.count == 1 ? affected[0].title : "\(affected.count) of \(addresses.count) addresses"
    let clients = affected.count == addresses.count ? "clients" : "clients of \(some)"
    switch worst {
    case .served: return "clients are served"
    case .notServed: return "\(clients) are not served"
    case .inDoubt: return "\(clients) may not be served"
    case .unknown: return "unknown whether \(clients) are served"
    case .starting: return "not known yet whether \(clients) are served"
    }
  }

  /// - Parameter now: time since 1970.
  package mutating func countMoves(in history: [AddressMove], at now: Duration) {
    let begin = (now - .seconds(3600)).timestamp()
    let recent = Dictionary(grouping: history.filter { $0.isMove && $0.time >= begin }, by: \.virtualRouter)
    for index in addresses.indices {
      addresses[index].movesLastHour = recent[addresses[index].virtualRouter]?.count ?? 0
    }
  }
}

/// Where the addresses of one virtual router are, and which node takes over next.
public struct AddressSummary: Codable, Sendable, Hashable {
  /// What clients of the addresses get, as far as the health checks show it.
  public enum Clients: String, Codable, Sendable, Hashable {
    /// One node holds the addresses, and no check says that its service has failed.
    case served
    case notServed = "not_served"
    /// Two hosts have them, or a program that brings clients to the holder fails.
    case inDoubt = "in_doubt"
    /// This node is cut off, or the holder runs no vipd.
    case unknown
    /// The first election or the first health check is not over.
    case starting
  }

  public var virtualRouter: String
  /// Without prefix lengths, and without link-local addresses if there are others.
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
  /// The service whose label has asked for the address.
  public var service: String?
  public var clients = Clients.served
  /// Whether `vipctl move` keeps them on the holder.
  public var isPinned = false
  public var movesLastHour = 0
  /// Set if this node cannot know whether another one would take over.
  public var isNextUnknown: Bool?

  enum CodingKeys: String, CodingKey {
    case addresses, holders, next, reason, service, clients
    case isNextUnknown = "next_unknown"
    case isPinned = "pinned"
    case movesLastHour = "moves_last_hour"
    case virtualRouter = "virtual_router"
    case since = "since_seconds"
    case isReady = "ready"
  }

  /// `10.0.10.39` or `10.0.10.53 (dns)`, or the virtual router's name if its addresses are not known.
  public var title: String { addresses.first.map { $0 + (service.map { " (\($0))" } ?? "") } ?? virtualRouter }

  /// `web2 is next, and ready`
  public var outlook: String {
    if isNextUnknown == true { return "it is unknown which node is next" }
    if next == nil, isReady { return "it follows the primary" }
    guard let next else { return "no other node can take over: \(reason ?? "none participates")" }
    return isReady ? "\(next) is next, and ready" : "\(next) is next, but not ready: \(reason ?? "it is unhealthy")"
  }

  /// The same for a table: `web2, ready`.
  public var nextInWords: String {
    if isNextUnknown == true { return "unknown" }
    if next == nil, isReady { return "the next primary" }
    guard let next else { return reason.map { "none: \($0)" } ?? "none" }
    return isReady ? "\(next), ready" : "\(next), not ready: \(reason ?? "it is unhealthy")"
  }
}
