import NetworkTypes

/// Decides when a node sends its status to one entry of `alerts`. The goal is to send few messages, while the last
/// message always agrees with `vipctl status`.
///
/// Nothing is saved, and a new sender always sends: duplicates are better than silence.
public struct AlertRule: Sendable {
  /// The timeout for one delivery. It expires before the next attempt is due.
  public static let deliveryTimeout = Duration.seconds(10)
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
  /// The delivery in progress.
  private var delivery: (state: AlertState, begin: Instant)?
  /// When the receiver's last `Retry-After` ends. No message is sent before, not even about an outage.
  private var deferredUntil: Instant?

  /// Which status changes this node must still report to the receiver.
  private enum Duty {
    /// The node is not the sender, or has not sent since it became the sender.
    case none
    /// The node has sent this state as the sender, and reports every change.
    case everyChange(from: AlertState)
    /// The last message may be another node's, so the sender sends again even if nothing has changed.
    case repetition(of: AlertState)

    /// The state in this node's last message; nil if the node is not responsible for any.
    var sent: AlertState? {
      switch self {
      case .none: nil
      case .everyChange(let sent), .repetition(let sent): sent
      }
    }
  }

  public init() {}

  /// Whether the caller must evaluate again in about a second, even if the status does not change.
  public var isCounting: Bool {
    switch duty {
    case .repetition: true
    case .none, .everyChange: throttle.need != .nothing || delivery != nil
    }
  }

  /// Compares the present state with the one that was last sent.
  ///
  /// - Returns: Whether the caller must send the present status now, and then call
  ///   ``finishDelivery(failure:retryAfter:at:)``.
  public mutating func evaluate(_ state: AlertState, isSender: Bool, at now: Instant) -> Bool {
    if let delivery, now - delivery.begin >= AlertThrottle.usualWait {
      finishDelivery(failure: "its helper has reported no result", at: now)
    }
    let elapsed = now - (lastEvaluation ?? now)
    lastEvaluation = now
    if !isSender { duty = .none }
    if state != duty.sent {
      trueSince = nil
    } else if trueSince == nil || elapsed > AlertThrottle.maxStep {
      trueSince = now
    }
    throttle.advance(by: elapsed, to: need(toReport: state, isSender: isSender), at: now)

    if let deferredUntil, now < deferredUntil { return false }
    let hasWaited = throttle.hasWaited(at: now) || isRepetitionDue(at: now)
    guard hasWaited, state.level != .starting, delivery == nil else { return false }

    duty = .everyChange(from: state)
    trueSince = now
    throttle.deliveryBegan()
    delivery = (state, now)
    return true
  }

  /// Records the result of the delivery in progress.
  ///
  /// - Parameters:
  ///   - failure: why the delivery has failed; nil if it has succeeded.
  ///   - retryAfter: the minimum time until the next attempt, if the receiver has asked for one.
  public mutating func finishDelivery(failure: String?, retryAfter: Duration = .zero, at now: Instant) {
    guard let (state, begin) = delivery.take() else { return }
    self.failure = failure
    if failure == nil {
      lastDelivered = state
      throttle.deliverySucceeded(at: now)
    } else {
      throttle.deliveryFailed(after: now - begin)
      lastEvaluation = now
      deferredUntil = now + retryAfter
    }
  }

  /// Records that another node may have sent a message.
  ///
  /// - Parameter digest: the ``AlertState/digest`` of that message; nil if it is unknown.
  public mutating func recordForeignMessage(digest: UInt64?) {
    guard let sent = duty.sent, sent.digest != digest else { return }
    duty = .repetition(of: sent)
    trueSince = nil
  }

  /// A repetition waits for a stable state. It is not urgent, and must not report a fault that is otherwise too short.
  private func isRepetitionDue(at now: Instant) -> Bool {
    guard case .repetition = duty, let trueSince else { return false }
    return now - trueSince >= throttle.wait(at: now)
  }

  private func need(toReport state: AlertState, isSender: Bool) -> AlertThrottle.Need {
    let needsRetry: Bool = failure != nil && delivery == nil
    let hasNews: Bool = isSender && state != duty.sent
    guard needsRetry || hasNews else { return .nothing }
    return switch (duty.sent?.level ?? .ok, state.level) {
    case (.ok, .warning), (.ok, .critical), (.warning, .critical): .escalation
    default: .change
    }
  }
}
