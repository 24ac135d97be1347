// Decides when a helper is started, when it is replaced, and when its jobs have failed. It is a value without a clock or
// I/O, which `HelperLink` runs.
//
// It adds up the intervals that it has waited, instead of comparing times: if the whole host is paused, the helper is
// not to blame.

import NetworkTypes

struct HelperWatch {
  /// After this time without a working helper, its jobs count as failed.
  static let maxOutage = Duration.seconds(10)
  /// A helper is replaced after this time without a heartbeat, unless a job needs that sooner.
  static let maxSilence = Duration.seconds(5)
  /// The same while the next holder waits for hooks to stop.
  static let maxUrgentSilence = Duration.seconds(1)
  private static let maxStartTime = Duration.seconds(9)
  /// A helper that keeps exiting is started this often.
  private static let restartBackoff = Duration.seconds(1)
  /// A helper that always exits sooner than this does not work.
  private static let minWorkingTime = Duration.seconds(2)

  /// In quorum mode, a helper that hangs must be replaced in time to end the Active role.
  static func heartbeatInterval(inQuorumMode: Bool) -> Duration { inQuorumMode ? .milliseconds(250) : .seconds(1) }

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
  /// When ``timerFired(interval:at:)`` is due.
  private(set) var deadline: Instant
  /// The length of the wait that ends at ``deadline``.
  private var wait = Duration.zero
  private var lastStart: Instant

  init(at now: Instant) {
    deadline = now
    lastStart = now - Self.restartBackoff
  }

  func mustStart(at now: Instant) -> Bool { phase == .absent && now >= lastStart + Self.restartBackoff }

  /// - Parameter limit: the longest silence that the jobs allow a helper that has started.
  func mustReplace(limit: Duration) -> Bool {
    switch phase {
    case .absent: false
    case .starting(let time): time >= Self.maxStartTime
    case .running: silence >= limit
    }
  }

  mutating func started(at now: Instant) {
    phase = .starting(.zero)
    lastStart = now
    beginWait(Self.restartBackoff, at: now)
  }

  mutating func ended() {
    phase = .absent
    beginWait(Self.restartBackoff, at: lastStart)
  }

  mutating func heartbeatArrived(interval: Duration, at now: Instant) {
    phase = .running
    silence = .zero
    if now - lastStart >= Self.minWorkingTime { outage = .zero }
    beginWait(interval, at: now)
  }

  mutating func timerFired(interval: Duration, at now: Instant) {
    silence += wait
    outage += wait
    if case .starting(let time) = phase { phase = .starting(time + wait) }
    beginWait(interval, at: now)
  }

  private mutating func beginWait(_ length: Duration, at start: Instant) {
    wait = length
    deadline = start + length
  }
}
