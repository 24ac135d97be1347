import Glibc
import Synchronization

/// How many file descriptors this process may still open, and who gets the last ones.
public enum Descriptors {
  /// The number of descriptors that are reserved for programs that are being started.
  fileprivate static let claimed = Mutex(0)

  /// The number of descriptors that this process may still open; nil if that cannot be found out.
  public static var free: Int? {
    guard let limit else { return nil }
    guard let directory = opendir("/proc/self/fd") else {
      let isExhausted = [EMFILE, ENFILE].contains(errno)
      return isExhausted ? 0 : nil
    }
    defer { closedir(directory) }
    var count = 0
    while readdir(directory) != nil { count += 1 }
    // The list also has `.`, `..`, and the descriptor of the directory itself.
    let openCount = count - 3
    return Int(clamping: limit.rlim_cur) - openCount
  }

  /// The hard limit on open descriptors; nil if that cannot be found out.
  public static var hardLimit: Int? { limit.map { Int(clamping: $0.rlim_max) } }

  /// Raises the soft limit on open descriptors to the hard limit. Errors are ignored.
  public static func raiseLimit() {
    guard var limit else { return }
    limit.rlim_cur = limit.rlim_max
    setrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
  }

  private static var limit: rlimit? {
    var limit = rlimit()
    return getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 ? limit : nil
  }
}

/// A reservation of descriptors for a program that is being started. Ends with ``end()`` or with the last reference to
/// it.
public final class DescriptorClaim: Sendable {
  private let count: Int
  private let hasEnded = Atomic(false)

  private static let maxAttempts = 100
  private static let backoff = Duration.milliseconds(10)

  /// Reserves descriptors. Waits up to a second for them, because other trackers may use them for a moment.
  ///
  /// - Parameter neededCount: the number of descriptors. It is evaluated for each attempt.
  /// - Returns: Nil if too few descriptors are free after that second.
  public static func wait(for neededCount: () -> Int) async -> DescriptorClaim? {
    for _ in 0..<maxAttempts {
      let count = neededCount()
      let isReserved = Descriptors.claimed.withLock { claimed in
        if let free = Descriptors.free, free <= claimed + count { return false }
        claimed += count
        return true
      }
      if isReserved { return DescriptorClaim(count) }
      try? await Task.sleep(for: backoff)
    }
    return nil
  }

  private init(_ count: Int) { self.count = count }

  deinit { end() }

  /// Releases the reservation. Further calls do nothing.
  public func end() {
    let hadEnded = hasEnded.exchange(true, ordering: .relaxed)
    guard !hadEnded else { return }
    Descriptors.claimed.withLock { $0 -= count }
  }
}
