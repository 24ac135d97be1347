// What a person reads first: whether something is wrong, and where each address is. Made in one place (``ClusterView``), for `vipctl
// status`, `watch` and `probe`, the live page, `doctor`, and the metrics.

import TextOutput

public struct ClusterSummary: Codable, Sendable, Hashable {
  /// How the cluster is for its clients.
  public enum Level: String, Codable, Sendable, Hashable, CaseIterable {
    case ok
    /// Clients are served, but the next failure may hurt.
    case warning
    /// Clients of at least one address are not served, or may not be.
    case critical
  }

  /// That of the worst problem.
  public var level: Level
  /// `every address is held`, or how many are not; nil if this node cannot know it.
  public var service: String?
  /// The worst first.
  public var problems: [Problem]
  /// One for each virtual router, in the cluster file's order.
  public var addresses: [AddressSummary]

  package init(problems: [Problem], addresses: [AddressSummary]) {
    self.problems = problems.worstFirst
    level = problems.isEmpty ? .ok : problems.contains { $0.severity == .critical } ? .critical : .warning
    self.addresses = addresses
    let lost = addresses.count { $0.holders.isEmpty }
    if !isCutOff, !addresses.isEmpty {
      service = lost == 0 ? "every address is held" : "\(lost) of \(addresses.count) addresses not held"
    }
  }

  /// Whether this node has no network, and cannot know where the addresses are.
  public var isCutOff: Bool { problems.contains { $0.kind == .cutOff } }
}

/// Where the addresses of one virtual router are, and which node takes over next.
public struct AddressSummary: Codable, Sendable, Hashable {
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

  enum CodingKeys: String, CodingKey {
    case addresses, holders, next, reason, service
    case virtualRouter = "virtual_router"
    case since = "since_seconds"
    case isReady = "ready"
  }

  /// `10.0.10.39` or `10.0.10.53 (dns)`, or the virtual router's name if its addresses are not known.
  public var title: String { addresses.first.map { $0 + (service.map { " (\($0))" } ?? "") } ?? virtualRouter }

  /// `web2 is next, and ready`
  public var outlook: String {
    if next == nil, isReady { return "it follows the primary" }
    guard let next else { return "no other node can take over: \(reason ?? "none participates")" }
    return isReady ? "\(next) is next, and ready" : "\(next) is next, but not ready: \(reason ?? "it is unhealthy")"
  }

  /// The same for a table: `web2, ready`.
  public var nextInWords: String {
    if next == nil, isReady { return "the next primary" }
    guard let next else { return reason.map { "none: \($0)" } ?? "none" }
    return isReady ? "\(next), ready" : "\(next), not ready: \(reason ?? "it is unhealthy")"
  }
}
