import NetworkTypes

/// Decides how long a due alert waits, so that brief faults send nothing, and endless ones do not flood the receiver.
///
/// A counter runs up while a message is due, and down to zero otherwise. At 15 s, the node sends its present status.
/// Waiting for a stable status instead would be silent throughout a crash loop.
struct AlertThrottle: Sendable {
  static let usualWait = Duration.seconds(15)
  /// The most that one step adds, so that a node that wakes from a stall does not send its outdated view at once.
  static let maxStep = Duration.seconds(2)
  /// The wait after ``maxPromptMessages`` messages within ``ratePeriod``, unless the level has become worse.
  private static let throttledWait = Duration.seconds(300)
  private static let maxPromptMessages = 10
  private static let ratePeriod = Duration.seconds(3600)

  /// What there is to report. An escalation is a change to a worse level than the one that was sent.
  enum Need { case nothing, change, escalation }

  private(set) var need = Need.nothing
  private var dueTime = Duration.zero
  /// Counted apart from ``dueTime``: while that runs toward five minutes, the briefest fault would be sent otherwise.
  private var escalationTime = Duration.zero
  private var isRetrying = false
  /// When the latest messages were delivered, the oldest first.
  private var deliveryTimes: [Instant] = []

  func wait(at now: Instant) -> Duration {
    let isThrottled = deliveryTimes.count { now - $0 < Self.ratePeriod } >= Self.maxPromptMessages
    return isThrottled && !isRetrying ? Self.throttledWait : Self.usualWait
  }

  func hasWaited(at now: Instant) -> Bool {
    if need == .escalation, escalationTime >= Self.usualWait { return true }
    return need != .nothing && dueTime >= wait(at: now)
  }

  /// Counts the elapsed time toward the previous need, and records the present one.
  mutating func advance(by elapsed: Duration, to present: Need, at now: Instant) {
    func advanced(_ time: Duration, isRising: Bool, upTo limit: Duration) -> Duration {
      min(isRising ? time + min(elapsed, Self.maxStep) : max(time - elapsed, .zero), limit)
    }
    dueTime = advanced(dueTime, isRising: need != .nothing, upTo: wait(at: now))
    escalationTime = advanced(escalationTime, isRising: need == .escalation, upTo: Self.usualWait)
    need = present
  }

  mutating func deliveryBegan() {
    need = .nothing
    dueTime = .zero
    escalationTime = .zero
  }

  mutating func deliverySucceeded(at now: Instant) {
    isRetrying = false
    deliveryTimes = (deliveryTimes + [now]).suffix(Self.maxPromptMessages)
  }

  /// The attempt's duration counts toward the next wait, so that a hung receiver does not slow the retries.
  mutating func deliveryFailed(after duration: Duration) {
    isRetrying = true
    dueTime = duration
    if need == .nothing { need = .change }
  }
}
