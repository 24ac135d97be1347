import NetworkTypes

/// Decides when a helper is started, when it is replaced, and when its jobs have failed. It is a value without a clock
/// or I/O, which `HelperLink` runs.
///
/// It adds up the intervals that it has waited, instead of comparing times: if the whole host is paused, the helper is
/// not to blame.
///
/// A silent helper is replaced at once, unless it has recently been slow to start or to answer: on a busy host, a new
/// one would take even longer. Its checks fail after the same silence in both cases.
struct HelperWatch {
  /// A helper sends a heartbeat this often. A helper that keeps exiting is started this often too.
  static let heartbeatInterval = Duration.seconds(1)
  /// After this time without a working helper, its jobs count as failed.
  static let maxOutage = Duration.seconds(10)
  /// The silence after which the last result of a tracker without a timeout no longer counts.
  static let maxResultAge: Duration = maxOutage + heartbeatInterval * 2
  /// A helper is replaced after this time without a heartbeat, unless a job needs that sooner.
  private static let maxSilence = Duration.seconds(5)
  /// A health check never fails for a shorter silence of its helper.
  private static let minCheckTimeout = Duration.seconds(3)
  /// How long a helper that is starting or slow may be silent. `WatchdogSec` in the helpers' units must not be less.
  private static let maxDelay: Duration = .seconds(30)
  /// A heartbeat that took this long shows that the helper is slow.
  private static let slowHeartbeat: Duration = .seconds(2)
  /// How long a helper counts as slow after the last sign of that.
  private static let slowPeriod: Duration = .seconds(60)
  /// A helper that always exits sooner than this does not work.
  private static let minWorkingTime = Duration.seconds(2)

  enum Phase: Equatable {
    case absent
    /// The helper has sent no heartbeat yet, for this long.
    case starting(Duration)
    case running
  }

  private(set) var phase = Phase.absent
  /// For how long no helper has sent a heartbeat.
  private(set) var silence = Duration.zero
  /// For how long no helper has worked.
  private(set) var outage = Duration.zero
  /// When ``timerFired(at:)`` is due.
  private(set) var deadline: Instant
  private var lastStart: Instant
  /// For how much longer the helper counts as slow.
  private var remainingSlowPeriod: Duration = .zero

  init(at now: Instant) {
    deadline = now
    lastStart = now - Self.heartbeatInterval
  }

  func mustStart(at now: Instant) -> Bool { phase == .absent && now >= lastStart + Self.heartbeatInterval }

  /// - Parameter hasResult: whether the present helper has reported a result of the job.
  func hasJobFailed(timeout: Duration?, hasResult: Bool) -> Bool {
    if let timeout, silence >= max(timeout, Self.minCheckTimeout) { return true }
    // The outage's first interval may have been shorter.
    return !hasResult && outage > Self.maxOutage + Self.heartbeatInterval
  }

  /// A helper is replaced one interval before a health check would fail, so that the service can still pass.
  func mustReplace(shortestTimeout: Duration?) -> Bool {
    let limit = shortestTimeout.map { max($0, Self.minCheckTimeout) - Self.heartbeatInterval } ?? Self.maxSilence
    return switch phase {
    case .absent: false
    case .starting(let time): time >= Self.maxDelay
    case .running where remainingSlowPeriod > .zero: silence >= Self.maxDelay
    case .running: silence >= min(limit, Self.maxSilence)
    }
  }

  mutating func started(at now: Instant) {
    phase = .starting(.zero)
    lastStart = now
    deadline = now + Self.heartbeatInterval
  }

  mutating func ended() {
    phase = .absent
    deadline = lastStart + Self.heartbeatInterval
  }

  mutating func heartbeatArrived(at now: Instant) {
    let delay: Duration = if case .starting(let time) = phase { time } else { silence }
    let isLate: Bool = delay >= Self.slowHeartbeat
    remainingSlowPeriod = isLate ? Self.slowPeriod : max(.zero, remainingSlowPeriod - Self.heartbeatInterval)
    phase = .running
    silence = .zero
    if now - lastStart >= Self.minWorkingTime { outage = .zero }
    deadline = now + Self.heartbeatInterval
  }

  mutating func timerFired(at now: Instant) {
    silence += Self.heartbeatInterval
    outage += Self.heartbeatInterval
    if case .starting(let time) = phase { phase = .starting(time + Self.heartbeatInterval) }
    deadline = now + Self.heartbeatInterval
  }
}
