// How many file descriptors this process may still open, and who gets the last ones.

import Glibc
import Synchronization

public enum Descriptors {
  /// Those that programs will need that are being started.
  fileprivate static let claimed = Mutex(0)

  /// Nil if it is unknown.
  public static var free: Int? {
    guard let limit else { return nil }
    guard let directory = opendir("/proc/self/fd") else { return [EMFILE, ENFILE].contains(errno) ? 0 : nil }
    defer { closedir(directory) }
    var count = 0
    while readdir(directory) != nil { count += 1 }
    // Without `.`, `..`, and the descriptor of the directory.
    return Int(clamping: limit.rlim_cur) - (count - 3)
  }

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

/// Descriptors for a program that is being started. Ends with ``end()`` or with the last reference to it.
public final class DescriptorClaim: Sendable {
  private let count: Int
  private let hasEnded = Atomic(false)

  /// Waits up to a second, because other trackers may use the descriptors for a moment.
  ///
  /// - Returns: Nil if there are still too few.
  public static func wait(for number: () -> Int) async -> DescriptorClaim? {
    for _ in 0..<100 {
      let count = number()
      let isPossible = Descriptors.claimed.withLock { claimed in
        guard Descriptors.free.map({ $0 > claimed + count }) ?? true else { return false }
        claimed += count
        return true
      }
      if isPossible { return DescriptorClaim(count) }
      try? await Task.sleep(for: .milliseconds(10))
    }
    return nil
  }

  private init(_ count: Int) { self.count = count }

  deinit { end() }

  public func end() {
    if !hasEnded.exchange(true, ordering: .relaxed) { Descriptors.claimed.withLock { $0 -= count } }
  }
}
