import NetworkTypes

/// Recognizes a crash loop of a member's vipd, which cannot report that itself.
///
/// Only the status and the alerts read this. No address moves: if all nodes have the same bug, the lease that each start
/// renews keeps clients served.
public struct Restarts: Sendable {
  private static let minCount = 10
  private static let period = Duration.seconds(60)

  /// When the latest incarnations appeared, the oldest first.
  private var times: [Instant] = []
  private var loopEnd: Instant?

  /// True from the tenth restart within a minute, until a minute has passed without one.
  public func isCrashLoop(at now: Instant) -> Bool {
    guard let loopEnd else { return false }
    return now < loopEnd
  }

  /// Whether the last minute had more than one restart.
  public func areRepeated(at now: Instant) -> Bool { times.count { now - $0 < Self.period } > 1 }

  /// Records a new incarnation, which must be proven. Otherwise replayed messages could raise the warning.
  mutating func record(at now: Instant) {
    times = (times.filter { now - $0 < Self.period } + [now]).suffix(Self.minCount)
    if times.count == Self.minCount || isCrashLoop(at: now) { loopEnd = now + Self.period }
  }
}
