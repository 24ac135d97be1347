// Bounds the time that other hosts can make the VRRP thread spend on envelopes.
//
// The kernel's filter drops an envelope without a known mark. But a host that has seen a member's frame can copy its mark, and the first
// contact needs none. So an interface on which too many useless envelopes arrive gets a stricter filter for a while.

import NetworkTypes

struct FloodGuard: Sendable {
  /// Legitimate ones are rare: the first contact, and envelopes that have overtaken each other.
  private static let mostPerSecond = 100

  private var limits: [Int: RateLimit] = [:]
  /// When the stricter filter ends, for each flooded interface.
  private var ends: [Int: Instant] = [:]

  var flooded: [Int] { ends.keys.sorted() }

  /// - Returns: Whether the interface counts as flooded from now on.
  mutating func countUseless(on interface: Int, at now: Instant) -> Bool {
    guard ends[interface] == nil,
      !limits[interface, default: RateLimit(perSecond: Self.mostPerSecond)].takesOne(at: now)
    else { return false }
    ends[interface] = now + Timing.floodPause
    return true
  }

  /// - Returns: Whether a pause has ended.
  mutating func review(at now: Instant) -> Bool {
    limits = limits.filter { _, limit in limit.isCounting(at: now) }
    guard ends.values.contains(where: { end in end <= now }) else { return false }
    ends = ends.filter { _, end in now < end }
    return true
  }
}
