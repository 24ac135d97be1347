import NetworkTypes

/// Decides when a node sends its status to one entry of `alerts`. The goal is to send few messages, while the last
/// message always agrees with `vipctl status`.
///
/// A counter runs up while a message is due, and down to zero otherwise. At 15 s, the node sends its present status.
/// Waiting for a stable status instead would be silent throughout a crash loop.
///
/// Nothing is saved, and the nodes do not tell each other what they have sent: duplicates are better than silence.
public struct AlertRule: Sendable {
  /// The timeout for one delivery. It expires before the next attempt is due.
  public static let deliveryTimeout = Duration.seconds(10)
  private static let usualWait = Duration.seconds(15)
  /// The wait after ``maxPromptMessages`` messages within ``ratePeriod``, unless the level has become worse.
  private static let throttledWait = Duration.seconds(300)
  private static let maxPromptMessages = 10
  private static let ratePeriod = Duration.seconds(3600)
  /// The maximum that one evaluation adds to the counter, so that a node that wakes from a stall does not immediately
  /// send its outdated view.
  private static let maxStep = Duration.seconds(2)
  /// Once a state has lasted this long, the sender has reported it too, even if it saw that state a little later.
  private static let confirmationTime = usualWait + maxStep
  /// The shortest stall during which another node takes over as the sender, and sends.
  public static let minStall = usualWait

  /// Why the last delivery has failed; nil once one has succeeded.
  public private(set) var failure: String?
  private var duty = Duty.none
  /// Runs up while a message is due.
  private var due = Counter()
  /// Runs up while the level is worse than the one that was sent. ``due`` cannot serve for this: while it is counting
  /// toward five minutes, the briefest fault would be sent.
  private var escalation = Counter()
  private var lastEvaluation: Instant?
  /// Since when this node has seen, without a gap, that its last message is true; nil while that message is false.
  private var trueSince: Instant?
  /// When the delivery in progress began; nil if there is none.
  private var deliveryBeganAt: Instant?
  /// When the latest messages were delivered, the oldest first.
  private var deliveryTimes: [Instant] = []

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

  /// A time that runs up while a condition holds, and down to zero otherwise.
  private struct Counter {
    var value = Duration.zero
    var isRising = false

    mutating func advance(by elapsed: Duration, upTo limit: Duration) {
      value += isRising ? min(elapsed, AlertRule.maxStep) : .zero - elapsed
      value = min(max(value, .zero), limit)
    }

    func hasReached(_ limit: Duration) -> Bool { isRising && value >= limit }
  }

  public init() {}

  /// Whether the caller must evaluate again in about a second, even if the status does not change.
  public var isCounting: Bool {
    switch duty {
    case .repetition, .confirmation: true
    case .none, .everyChange, .oneChange: due.isRising || deliveryBeganAt != nil
    }
  }

  /// Compares the present state with the one that was last sent.
  ///
  /// - Returns: Whether the caller must send the present status now, and then call ``finishDelivery(failure:at:)``.
  public mutating func evaluate(_ state: AlertState, isSender: Bool, at now: Instant) -> Bool {
    if let begin = deliveryBeganAt, now - begin >= Self.usualWait {
      finishDelivery(failure: "its helper has reported no result", at: now)
    }
    let elapsed = now - (lastEvaluation ?? now)
    let wait = wait(at: now)
    lastEvaluation = now
    if state != duty.sent {
      trueSince = nil
    } else if trueSince == nil || elapsed > Self.maxStep {
      trueSince = now
    }
    updateDuty(isSender: isSender, at: now)
    due.advance(by: elapsed, upTo: wait)
    escalation.advance(by: elapsed, upTo: Self.usualWait)
    due.isRising = isMessageDue(about: state, isSender: isSender)
    escalation.isRising = due.isRising && state.level.isWorse(than: duty.sent?.level ?? .ok)

    let hasWaited = due.hasReached(wait) || escalation.hasReached(Self.usualWait) || isRepetitionDue(at: now)
    guard hasWaited, state.level != .starting, deliveryBeganAt == nil else { return false }

    duty = isSender ? .everyChange(from: state) : .confirmation(of: state)
    trueSince = now
    due = Counter()
    escalation = Counter()
    deliveryBeganAt = now
    return true
  }

  /// Records the result of the delivery in progress.
  ///
  /// - Parameter failure: why the delivery has failed; nil if it has succeeded.
  public mutating func finishDelivery(failure: String?, at now: Instant) {
    guard let begin = deliveryBeganAt.take() else { return }
    self.failure = failure
    if failure == nil {
      deliveryTimes = (deliveryTimes + [now]).suffix(Self.maxPromptMessages)
    } else {
      // Count the failed attempt's duration toward the next wait, so that a hung receiver does not slow the retries.
      due = Counter(value: now - begin, isRising: true)
      lastEvaluation = now
    }
  }

  /// Records that this node was stalled for at least ``minStall``. The rule cannot infer that, because a quiet node
  /// evaluates it less often.
  public mutating func recordStall() {
    if case .everyChange(let sent) = duty { duty = .repetition(of: sent) }
    trueSince = nil
  }

  private mutating func updateDuty(isSender: Bool, at now: Instant) {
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
    return now - trueSince >= wait(at: now)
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

  private func wait(at now: Instant) -> Duration {
    let isThrottled = deliveryTimes.count { now - $0 < Self.ratePeriod } >= Self.maxPromptMessages
    return isThrottled && failure == nil ? Self.throttledWait : Self.usualWait
  }
}

extension ClusterSummary.Level {
  fileprivate func isWorse(than sent: Self) -> Bool {
    switch self {
    case .ok, .starting: false
    case .warning: sent == .ok
    case .critical: sent != .critical
    }
  }
}
