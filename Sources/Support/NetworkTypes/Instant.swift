// A point in time, as the time since the host booted. The pure modules never read a clock: the caller passes in the
// time, so that the simulator and the daemon run the same code.
//
// The operators are inlinable, and calculate in attoseconds. Those of `Duration` are calls that the optimizer cannot
// see into, so it would copy a whole element out of an array just to compare one of its times.

/// Time since boot, including time in suspension (CLOCK_BOOTTIME), so that vipd notices how long its host was
/// suspended.
public struct Instant: Sendable, Hashable, Codable, InstantProtocol {
  public var sinceBoot: Duration

  /// The key in the state file and in the helpers' messages, which never changes.
  private enum CodingKeys: String, CodingKey { case sinceBoot }

  @inlinable public init(sinceBoot: Duration) { self.sinceBoot = sinceBoot }

  @inlinable public func advanced(by duration: Duration) -> Instant {
    Instant(sinceBoot: Duration(attoseconds: sinceBoot.attoseconds + duration.attoseconds))
  }

  /// The time from this instant to `other`: positive if `other` is later.
  @inlinable public func duration(to other: Instant) -> Duration {
    Duration(attoseconds: other.sinceBoot.attoseconds - sinceBoot.attoseconds)
  }

  @inlinable public static func < (lhs: Instant, rhs: Instant) -> Bool {
    lhs.sinceBoot.attoseconds < rhs.sinceBoot.attoseconds
  }

  @inlinable public static func + (instant: Instant, duration: Duration) -> Instant { instant.advanced(by: duration) }

  @inlinable public static func - (instant: Instant, duration: Duration) -> Instant {
    instant.advanced(by: Duration(attoseconds: -duration.attoseconds))
  }

  /// The time that passed from `earlier` to `later`.
  @inlinable public static func - (later: Instant, earlier: Instant) -> Duration { earlier.duration(to: later) }
}

/// The first of several deadlines; nil if none is set.
public func earliest(_ deadlines: Instant?...) -> Instant? {
  deadlines.reduce(nil) { first, next in earliest(first, next) }
}

/// The first of two deadlines; nil if neither is set. Each packet needs this many times, and it needs no array.
@inlinable public func earliest(_ one: Instant?, _ other: Instant?) -> Instant? {
  guard let one, let other else { return one ?? other }
  return min(one, other)
}

extension Instant: CustomStringConvertible {
  public var description: String { "boot+\(sinceBoot)" }
}

extension Duration {
  // Each advertisement needs several multiplications and divisions. The standard library's operators are generic, and
  // ten times slower.
  public static func * (duration: Duration, factor: Int) -> Duration {
    Duration(attoseconds: duration.attoseconds * Int128(factor))
  }

  public static func / (duration: Duration, divisor: Int) -> Duration {
    Duration(attoseconds: duration.attoseconds / Int128(divisor))
  }
}

extension Instant? {
  /// Whether there is a deadline, and it has been reached.
  @inlinable public func isDue(at now: Instant) -> Bool {
    guard let deadline = self else { return false }
    return deadline <= now
  }

  /// Clears this deadline if it is due, and returns whether it was.
  public mutating func takeIfDue(at now: Instant) -> Bool {
    guard isDue(at: now) else { return false }
    self = nil
    return true
  }
}
