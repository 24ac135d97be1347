// Detects when the host's clock is set. Elections do not depend on that clock, because they use the time since boot.
// But an admin who compares the logs of several nodes must know that one of the clocks was wrong.

import HostTools
import NetworkTypes
import Status

/// Steps of the clock that were detected.
struct ClockSteps: Sendable {
  private(set) var count = 0
  /// The last step, which is negative if the clock was set back, and when it was detected.
  private(set) var last: (step: Duration, at: Instant)?
  /// The host's clock minus the boot clock, at the last comparison. A step is a jump of this difference.
  private var offset: Duration?

  /// Smaller differences are not steps: a synchronized clock gains or loses up to 0.5 ms per second. adjtimex(2)
  static let minStep = Duration.milliseconds(500)

  /// Steps are normal for this long after the host has booted, and are not counted.
  static let settlingTime = Duration.seconds(120)

  /// Reads both clocks. That takes only nanoseconds, so it is done whenever the thread is awake.
  ///
  /// - Returns: The step since the last call; nil if there was none.
  mutating func detect() -> Duration? {
    let before = Instant.now()
    let wall = Duration.wallClock
    let now = Instant.now()
    // If this thread was interrupted between the readings, the two clocks cannot be compared.
    guard now - before < Self.minStep / 10 else { return nil }
    return compare(wall: wall, with: now)
  }

  /// - Parameter wall: the host's clock, since 1970.
  /// - Returns: The step since the last call; nil if there was none.
  mutating func compare(wall: Duration, with now: Instant) -> Duration? {
    let offset = wall - now.sinceBoot
    defer { self.offset = offset }
    guard let before = self.offset else { return nil }
    let step = offset - before
    guard step > Self.minStep || step < .zero - Self.minStep else { return nil }
    if now.sinceBoot > Self.settlingTime {
      count += 1
      last = (step, now)
    }
    return step
  }

  func status(at now: Instant) -> ClockStatus {
    ClockStatus(count, last: last?.step, since: last.map { now - $0.at })
  }
}
