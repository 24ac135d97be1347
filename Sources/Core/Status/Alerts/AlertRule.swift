import NetworkTypes

/// Decides when a node sends its status to one entry of `alerts`. The goal is to send few messages, while the last
/// message always agrees with `vipctl status`.
///
/// Nothing is saved, and the nodes do not tell each other what they have sent: duplicates are better than silence.
public struct AlertRule: Sendable {
  /// The timeout for one delivery. It expires before the next attempt is due.
  public static let deliveryTimeout = Duration.seconds(10)
  /// Once a state has lasted this long, the sender has reported it too, even if it saw that state a little later.
  private static let confirmationTime = AlertThrottle.usualWait + AlertThrottle.maxStep
  /// The shortest stall during which another node takes over as the sender, and sends.
  public static let minStall = AlertThrottle.usualWait

  /// Why the last delivery has failed; nil once one has succeeded.
  public private(set) var failure: String?
  /// The state in the last message that has reached the receiver.
  public private(set) var lastDelivered: AlertState?
  private var duty = Duty.none
  private var throttle = AlertThrottle()
  private var lastEvaluation: Instant?
  /// Since when this node has seen, without a gap, that its last message is true; nil while that message is false.
  private var trueSince: Instant?
  /// When the delivery in progress began; nil if there is none.
  private var deliveryBeganAt: Instant?
  /// When the receiver's last `Retry-After` ends. No message is sent before, not even about an outage.
  private var deferredUntil: Instant?

  /// Which status changes this node must still report to the receiver.
  private enum Duty {
    /// The node has sent nothing that it must correct.
    case none
    /// The node has sent this state as the sender, and reports every change.
    case everyChange(from: AlertState)
    /// The sender was stalled, so the last message may be another node's. It sends again even if nothing has changed.
    case repetition(of: AlertState)
    /// The node is no longer the sender, but its message may be the last one. It reports one more change.
    case oneChange(from: AlertState)
    /// A former sender has sent this state, which may end before the sender reports it. So the node goes on reporting
    /// changes until one of its messages has stayed true for ``confirmationTime``.
    case confirmation(of: AlertState)

    /// The state in this node's last message; nil if the node is not responsible for any.
    var sent: AlertState? {
      switch self {
      case .none: nil
      case .everyChange(let sent), .repetition(let sent), .oneChange(let sent), .confirmation(let sent): sent
      }
    }
  }

  public init() {}

  /// Whether the caller must evaluate again in about a second, even if the status does not change.
  public var isCounting: Bool {
    switch duty {
    case .repetition, .confirmation: true
    case .none, .everyChange, .oneChange: throttle.need != .nothing || deliveryBeganAt != nil
    }
  }

  /// Compares the present state with the one that was last sent.
  ///
  /// - Returns: Whether the caller must send the present status now, and then call
  ///   ``finishDelivery(failure:retryAfter:at:)``.
  public mutating func evaluate(_ state: AlertState, isSender: Bool, at now: Instant) -> Bool {
    if let begin = deliveryBeganAt, now - begin >= AlertThrottle.usualWait {
      finishDelivery(failure: "its helper has reported no result", at: now)
    }
    let elapsed = now - (lastEvaluation ?? now)
    lastEvaluation = now
    updateDuty(given: state, isSender: isSender, isAfterGap: elapsed > AlertThrottle.maxStep, at: now)
    throttle.advance(by: elapsed, to: need(toReport: state, isSender: isSender), at: now)

    if let deferredUntil, now < deferredUntil { return false }
    let hasWaited = throttle.hasWaited(at: now) || isRepetitionDue(at: now)
    guard hasWaited, state.level != .starting, deliveryBeganAt == nil else { return false }

    duty = isSender ? .everyChange(from: state) : .confirmation(of: state)
    trueSince = now
    throttle.deliveryBegan()
    deliveryBeganAt = now
    return true
  }

  /// Records the result of the delivery in progress.
  ///
  /// - Parameters:
  ///   - failure: why the delivery has failed; nil if it has succeeded.
  ///   - retryAfter: the minimum time until the next attempt, if the receiver has asked for one.
  public mutating func finishDelivery(failure: String?, retryAfter: Duration = .zero, at now: Instant) {
    guard let begin = deliveryBeganAt.take() else { return }
    self.failure = failure
    if failure == nil {
      lastDelivered = duty.sent
      throttle.deliverySucceeded(at: now)
    } else {
      throttle.deliveryFailed(after: now - begin)
      lastEvaluation = now
      deferredUntil = now + retryAfter
    }
  }

  /// Records that this node was stalled for at least ``minStall``. The rule cannot infer that, because a quiet node
  /// evaluates it less often.
  public mutating func recordStall() {
    if case .everyChange(let sent) = duty { duty = .repetition(of: sent) }
    trueSince = nil
  }

  private mutating func updateDuty(given state: AlertState, isSender: Bool, isAfterGap: Bool, at now: Instant) {
    if state != duty.sent {
      trueSince = nil
    } else if trueSince == nil || isAfterGap {
      trueSince = now
    }
    switch duty {
    case .everyChange(let sent), .repetition(let sent):
      if !isSender { duty = .oneChange(from: sent) }
    case .confirmation:
      if let trueSince, now - trueSince >= Self.confirmationTime { duty = .none }
    case .none, .oneChange: break
    }
  }

  /// A repetition waits for a stable state. It is not urgent, and must not report a fault that is otherwise too short.
  private func isRepetitionDue(at now: Instant) -> Bool {
    guard case .repetition = duty, let trueSince else { return false }
    return now - trueSince >= throttle.wait(at: now)
  }

  private func isMessageDue(about state: AlertState, isSender: Bool) -> Bool {
    let needsRetry = failure != nil && deliveryBeganAt == nil
    if needsRetry { return true }
    // A new sender always sends, because it cannot know what another node has sent meanwhile.
    return switch duty {
    case .none: isSender
    case .everyChange(let sent), .repetition(let sent): state != sent
    case .oneChange(let sent), .confirmation(let sent): isSender || state != sent
    }
  }

  private func need(toReport state: AlertState, isSender: Bool) -> AlertThrottle.Need {
    guard isMessageDue(about: state, isSender: isSender) else { return .nothing }
    return switch (duty.sent?.level ?? .ok, state.level) {
    case (.ok, .warning), (.ok, .critical), (.warning, .critical): .escalation
    default: .change
    }
  }
}
