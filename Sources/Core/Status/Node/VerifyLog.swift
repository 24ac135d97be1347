import Configuration
import NetworkTypes

/// One node's latest results of `verify` for one virtual router: its attempts on the virtual addresses, and its surveys
/// of the other nodes' own addresses.
public struct VerifyLog: Sendable {
  public let verification: ClusterConfiguration.Verification
  public var attempts: AttemptLog
  /// The survey that this node makes as the holder, while a standby cannot connect.
  public var outageSurvey: (result: OutageSurvey, time: Instant)?
  public var portSurvey: (result: PortSurvey, time: Instant)?
  /// When the last attempt began; nil if it has failed, and the addresses still count as reachable.
  public var attemptBegin: Instant?
  /// When the last survey of all nodes began.
  public var portSurveyBegin: Instant?
  /// Whether the helper has failed since its last attempt, so that no new result can be expected.
  public var hasLostHelper: Bool = false
  /// The addresses that the attempts leave out.
  public private(set) var omitted: [IPAddress] = []

  /// - Parameter previous: the log before a reload. Its attempts still count if only the nodes or `failover` have changed.
  public init(_ verification: ClusterConfiguration.Verification, wasReachedBeforeStart: Bool, previous: VerifyLog?) {
    self.verification = verification
    attempts = AttemptLog(wasReachedBeforeStart: wasReachedBeforeStart)
    guard let previous, previous.verification.check == verification.check else { return }
    guard previous.verification.addresses == verification.addresses else { return }
    attempts = previous.attempts
    omitted = previous.omitted
  }

  /// An address that was left out has never answered, so it must not count as one that has stopped answering.
  public mutating func omit(_ addresses: [IPAddress]) {
    if !omitted.allSatisfy(addresses.contains) { attempts.forgetSuccesses() }
    omitted = addresses
  }

  /// Forgets that nodes were closed while they were alive, unless they still are. They may return repaired.
  public mutating func recordLiveNodes(_ nodes: [String]) {
    guard let last = portSurvey?.result else { return }
    portSurvey?.result = last.updated(liveNodes: nodes.filter((last.liveClosedNodes ?? []).contains))
  }

  /// See ``Rechecks/Evidence``.
  func evidenceBegin(at now: Instant) -> Instant? {
    if hasLostHelper { return reachability(at: now).portSurvey == nil ? now : nil }
    guard let attemptBegin, !verification.candidates.isEmpty else { return attemptBegin }
    return portSurveyBegin.map { min($0, attemptBegin) }
  }

  /// The results that are still valid.
  public func reachability(at now: Instant) -> Reachability {
    var reachability = attempts.reachability(at: now)
    // If this node has a result of its own, it is a standby again, and only that result's outage survey counts.
    if let last = outageSurvey, now - last.time < AttemptLog.maxAge, reachability.result == .unknown {
      reachability.outageSurvey = last.result
    }
    if let last = portSurvey, now - last.time < PortSurvey.maxAge { reachability.portSurvey = last.result }
    return reachability
  }
}
