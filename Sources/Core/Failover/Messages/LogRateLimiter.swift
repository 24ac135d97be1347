// Limits messages that could otherwise be logged for every packet.

import NetworkTypes

/// Decides whether to log a message: the first time, and then at most once a minute, with the number of suppressed
/// ones.
public struct LogRateLimiter<Key: Hashable & Sendable>: Sendable {
  private var quiet: [Key: (until: Instant, suppressed: Int)] = [:]
  /// The maximum number of keys, because packets may cause any number. Messages with further keys are suppressed.
  private let capacity: Int

  private static var quietTime: Duration { .seconds(60) }

  public init(capacity: Int = 256) { self.capacity = capacity }

  /// - Returns: The number of messages with this key that were suppressed since the last one; nil if this one must
  ///   be suppressed too.
  public mutating func suppressed(_ key: Key, at now: Instant) -> Int? {
    if let entry = quiet[key], now < entry.until {
      quiet[key]?.suppressed += 1
      return nil
    }
    if quiet[key] == nil, quiet.count >= capacity {
      quiet = quiet.filter { now < $0.value.until }
      guard quiet.count < capacity else { return nil }
    }
    defer { quiet[key] = (now + Self.quietTime, 0) }
    return quiet[key]?.suppressed ?? 0
  }
}

extension LogRateLimiter<String> {
  /// The message with the number of suppressed ones; nil if it must be suppressed too.
  public mutating func message(_ text: String, at now: Instant) -> String? {
    guard let count = suppressed(text, at: now) else { return nil }
    return count > 0 ? "\(text) (\(count) more times since last logged)" : text
  }
}
