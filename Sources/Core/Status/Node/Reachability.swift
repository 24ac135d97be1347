// Derives from one node's connection attempts (the key `verify`) whether it can reach a virtual router's addresses.

import Configuration
import NetworkTypes
import TextOutput

/// One node's result of `verify` for one virtual router.
public struct Reachability: Codable, Sendable, Hashable {
  public enum Result: String, Codable, Sendable, Hashable {
    case unknown
    /// At least one of the last two attempts succeeded.
    case reachable
    /// At least one of the last two attempts succeeded, but attempts fail repeatedly.
    case unreliable
    /// The last two attempts have failed.
    case unreachable
  }

  public var result = Result.unknown
  /// Why attempts fail (`port 443 times out`), or why the result is unknown.
  public var detail: String?
  /// Whether any attempt has succeeded, even before this vipd started. If none has, `verify` may be misconfigured.
  public var hasSucceeded = false
  /// When the present outage began, in seconds since 1970; nil if there is none.
  public var outageBegan: Int?
  /// The result of trying the same port on the other nodes. With `failover: true`, a standby sets it while it cannot
  /// connect to the addresses, and the holder then sets it too. Otherwise it is nil.
  public var outageSurvey: OutageSurvey?
  /// The addresses that did not answer in the last failed attempt; nil unless attempts fail.
  public var failedAddresses: [IPAddress]?
  /// Nil without `failover: true`, or without a recent result.
  public var portSurvey: PortSurvey?

  enum CodingKeys: String, CodingKey {
    case result, detail
    case hasSucceeded = "has_succeeded"
    // Other versions of vipd and vipctl use this name, so it differs from the property's.
    case outageSurvey = "cross_check"
    case failedAddresses = "failed_addresses"
    case portSurvey = "port_survey"
    case outageBegan = "outage_began"
  }

  public var isFailure: Bool { result == .unreachable || result == .unreliable }

  /// The result as these nodes see it: `port 443 times out from web2`.
  public func sentence(from nodes: String) -> String {
    switch result {
    case .reachable: "reachable from \(nodes)"
    case .unreachable: "\(detail ?? "it fails") from \(nodes)"
    case .unreliable: "\(detail ?? "it fails") repeatedly from \(nodes)"
    case .unknown: "\(nodes) cannot verify it: \(detail ?? "no result yet")"
    }
  }
}

/// A ``PortSurvey`` that was made while a standby cannot connect to a virtual address. It distinguishes a broken holder
/// from a broken standby.
public struct OutageSurvey: Codable, Sendable, Hashable {
  /// The nodes that accept connections to the same port on their own addresses.
  public var openNodes: [String]

  public init(openNodes: [String]) { self.openNodes = openNodes }

  enum CodingKeys: String, CodingKey {
    case openNodes = "open_nodes"
  }
}

/// One try to connect to all addresses of a virtual router. Among several addresses, the worst result counts, which
/// compares as the greatest.
public enum ConnectionAttempt: Codable, Sendable, Comparable {
  case answered
  /// This host cannot test the addresses as a client would, for the given reason.
  case impossible(String)
  /// An address has not answered, with the cause: `port 443 times out`.
  case failed(String)

  public var isFailure: Bool {
    if case .failed = self { true } else { false }
  }
}

/// The latest attempts of one node for one virtual router.
public struct AttemptLog: Sendable {
  /// How long an attempt's result stays valid. If the last attempt is older, the helper or the host has stalled.
  public static let maxAge = ClusterConfiguration.Verification.interval * 4
  private static let capacity = 20
  /// How many interruptions an address may have and still count as reliable. A failover and its failback may each cause
  /// one.
  private static let maxInterruptions = 2
  /// How many consecutive failures make an address unreachable. A single failure may just be a lost packet.
  private static let minFailures = 2

  /// A period in which all attempts have failed.
  public struct UnreachablePeriod: Sendable, Equatable {
    /// The outage's length. It is counted in attempts, so it is exact to a second.
    public var length: Duration
    public var cause: String
    /// Whether the node that measured the outage lacked its own link meanwhile. Clients may then have been served.
    public var wasObserverCutOff = false
  }

  /// The new result after an attempt, and the outage that has ended with it, if any.
  public struct Change: Sendable {
    /// The result of the attempts since this vipd started.
    public var reachability: Reachability
    public var endedOutage: UnreachablePeriod?
  }

  /// Whether each attempt succeeded, the oldest first.
  private var answers: [Bool] = []
  private var failuresInARow = 0
  /// Whether this node has lacked its link since the last attempt that did not fail.
  private var wasCutOff = false
  private var lastFailure = ""
  private var lastFailedAddresses: [IPAddress]?
  private var lastAttempt: Instant?
  /// The result of the attempts since this vipd started.
  private var latest = Reachability()
  private let wasReachedBeforeStart: Bool

  public init(wasReachedBeforeStart: Bool = false) { self.wasReachedBeforeStart = wasReachedBeforeStart }

  /// The present result; unknown if the last attempt is older than ``maxAge``.
  public func reachability(at now: Instant) -> Reachability {
    var reachability = hasRecentAttempt(at: now) ? latest : Reachability()
    reachability.hasSucceeded = latest.hasSucceeded || wasReachedBeforeStart
    return reachability
  }

  /// Adds an attempt to the log.
  ///
  /// - Parameter wallClock: the time since 1970, which dates the beginning of an outage.
  /// - Returns: What has changed; nil if the result stays the same.
  public mutating func record(
    _ attempt: ConnectionAttempt, outageSurvey: OutageSurvey? = nil, failedAddresses: [IPAddress]? = nil,
    at now: Instant,
    wallClock: Duration
  ) -> Change? {
    let oldResult = reachability(at: now).result
    let oldOutage = outage
    if !hasRecentAttempt(at: now) { forget(because: nil) }
    lastAttempt = now
    if !attempt.isFailure { wasCutOff = false }

    switch attempt {
    case .impossible(let reason): forget(because: NodeReport.short(reason))
    case .answered:
      latest.hasSucceeded = true
      append(isAnswered: true, wallClock: wallClock)
    case .failed(let cause):
      lastFailure = NodeReport.short(cause)
      lastFailedAddresses = failedAddresses
      append(isAnswered: false, wallClock: wallClock)
    }
    latest.outageSurvey = latest.result == .unreachable ? outageSurvey : nil
    var endedOutage = outage == nil ? oldOutage : nil
    // A measurement can end without a successful attempt, for example when this node takes over. The outage may then
    // continue, so mark its length as a lower bound.
    if let cause = endedOutage?.cause, attempt != .answered { endedOutage?.cause = "possibly longer: \(cause)" }
    guard latest.result != oldResult || endedOutage != nil else { return nil }
    return Change(reachability: latest, endedOutage: endedOutage)
  }

  /// Records that this node has no link to the addresses at the moment.
  public mutating func recordLostLink() { wasCutOff = true }

  private func hasRecentAttempt(at now: Instant) -> Bool {
    guard let lastAttempt else { return false }
    return now - lastAttempt < Self.maxAge
  }

  /// The current outage, if any. Failures before the first success since the start are not an outage, because every
  /// cluster starts without a holder.
  private var outage: UnreachablePeriod? {
    guard latest.result == .unreachable, latest.hasSucceeded else { return nil }
    return UnreachablePeriod(
      length: ClusterConfiguration.Verification.interval * failuresInARow, cause: lastFailure,
      wasObserverCutOff: wasCutOff)
  }

  private mutating func forget(because reason: String?) {
    answers = []
    failuresInARow = 0
    latest = Reachability(detail: reason, hasSucceeded: latest.hasSucceeded)
  }

  private mutating func append(isAnswered: Bool, wallClock: Duration) {
    answers = answers.suffix(Self.capacity - 1) + [isAnswered]
    failuresInARow = isAnswered ? 0 : failuresInARow + 1
    latest.result = result
    latest.detail = latest.isFailure ? lastFailure : nil
    latest.failedAddresses = latest.isFailure ? lastFailedAddresses : nil
    guard let outage else {
      latest.outageBegan = nil
      return
    }
    if latest.outageBegan == nil { latest.outageBegan = Int((wallClock - outage.length).components.seconds) }
  }

  /// The result that follows from the logged attempts.
  private var result: Reachability.Result {
    if failuresInARow >= Self.minFailures { return .unreachable }
    guard answers.contains(true) else { return .unknown }
    let interruptions = zip(answers, answers.dropFirst()).count { earlier, later in earlier && !later }
    return interruptions > Self.maxInterruptions ? .unreliable : .reachable
  }
}
