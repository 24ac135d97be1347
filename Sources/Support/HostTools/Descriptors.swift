import Glibc

/// How many file descriptors this process may still open.
public enum Descriptors {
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
