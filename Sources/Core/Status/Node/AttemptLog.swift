import Configuration
import NetworkTypes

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
    /// The addresses that have failed in any of the attempts.
    public var addresses: [IPAddress] = []
  }

  /// The new result after an attempt, and the outage that has ended with it, if any.
  public struct Change: Sendable {
    /// The result of the attempts since this vipd started.
    public var reachability: Reachability
    public var endedOutage: UnreachablePeriod?
  }

  /// Whether each attempt succeeded, the oldest first.
  private var answers: [Bool] = []
  private var loss = PacketLoss()
  private var failuresInARow = 0
  /// Whether this node has lacked its link since the last attempt that did not fail.
  private var wasCutOff = false
  private var lastFailure = ""
  private var lastFailedAddresses: [IPAddress]?
  /// The addresses that have failed in the last ``failuresInARow`` attempts.
  private var outageAddresses: [IPAddress] = []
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
  /// - Parameters:
  ///   - timedOut: those of the failed addresses that have not responded at all.
  ///   - wallClock: the time since 1970, which dates the beginning of an outage.
  /// - Returns: What has changed; nil if the result stays the same.
  public mutating func record(
    _ attempt: ConnectionAttempt, outageSurvey: OutageSurvey? = nil, failedAddresses: [IPAddress]? = nil,
    timedOut: [IPAddress] = [], at now: Instant, wallClock: Duration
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
      append(isAnswered: true, timedOut: [], wallClock: wallClock)
    case .failed(let cause):
      lastFailure = NodeReport.short(cause)
      lastFailedAddresses = failedAddresses
      if failuresInARow == 0 { outageAddresses = [] }
      outageAddresses = Set(outageAddresses).union(failedAddresses ?? []).sorted()
      append(isAnswered: false, timedOut: timedOut, wallClock: wallClock)
    }
    latest.outageSurvey = latest.result == .unreachable ? outageSurvey : nil
    var endedOutage = outage == nil ? oldOutage : nil
    // A measurement can end without a successful attempt, for example when this node takes over. The outage may then
    // continue, so mark its length as a lower bound.
    if let cause = endedOutage?.cause, attempt != .answered { endedOutage?.cause = "possibly longer: \(cause)" }
    guard latest.result != oldResult || endedOutage != nil else { return nil }
    return Change(reachability: latest, endedOutage: endedOutage)
  }

  /// Makes the successes so far prove nothing, because the next attempts include more addresses.
  mutating func forgetSuccesses() { latest.hasSucceeded = false }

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
      wasObserverCutOff: wasCutOff, addresses: outageAddresses)
  }

  private mutating func forget(because reason: String?) {
    answers = []
    loss = PacketLoss()
    failuresInARow = 0
    latest = Reachability(detail: reason, hasSucceeded: latest.hasSucceeded)
  }

  private mutating func append(isAnswered: Bool, timedOut: [IPAddress], wallClock: Duration) {
    answers = answers.suffix(Self.capacity - 1) + [isAnswered]
    failuresInARow = isAnswered ? 0 : failuresInARow + 1
    loss.record(timedOut: timedOut, failuresInARow: failuresInARow)
    latest.lossPercent = loss.percent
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
