// Limits the handling of packets that other hosts can send in any number.

import NetworkTypes

/// A counter that admits a fixed number of packets in each window of one second.
public struct RateLimit: Sendable {
  private let perSecond: Int
  private var windowStart = Instant(sinceBoot: .zero)
  private var count = 0

  public init(perSecond: Int) { self.perSecond = perSecond }

  /// Whether the current window is still open. Afterward, the limit can be dropped without any effect.
  func isCounting(at now: Instant) -> Bool { now < windowStart + .seconds(1) }

  /// Counts one packet, and returns whether it may be handled.
  public mutating func tryAcquire(at now: Instant) -> Bool {
    if !isCounting(at: now) {
      windowStart = now
      count = 0
    }
    guard count < perSecond else { return false }
    count += 1
    return true
  }
}
