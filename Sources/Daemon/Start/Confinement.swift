// Limits the files that the process that reads packets can open, with Landlock. It can execute none. It works the same with systemd, without it, and
// in a container.
//
// The rules name directories: a rule for a file would not apply to the one that replaces it.

import CLinux
import Glibc
import HostTools
import Logging
import TextOutput

enum Confinement {
  /// Users and groups, kernel settings, and the number of processors.
  private static let system = ["/etc", "/proc", "/sys", "/var/lib/sss/mc", "/dev/urandom"]

  /// Call this after no_new_privs is set, and before any thread exists.
  ///
  /// - Parameters:
  ///   - read: files that vipd reads again later.
  ///   - written: files that it changes.
  static func apply(reading read: [String], writing written: [String], _ logger: Logger) {
    let rules = file_rules_create()
    guard rules >= 0 else {
      // The kernel lacks it, has it turned off, or an older systemd or Docker filters its system calls.
      return logger.notice("Landlock is not available, so vipd does not limit its own access to files")
    }
    defer { close(rules) }
    let credentials = Credentials.directory.map { [$0] } ?? []
    let readable = system + credentials + (read + read.map(resolved) + mappedFiles).map(directory)
    for path in Set(readable) { file_rules_allow(rules, path, false) }
    for path in written.map(directory) { file_rules_allow(rules, path, true) }
    if file_rules_enforce(rules) != 0 { logger.warning("access to files is not limited: \(systemError(errno))") }
  }

  /// This program and its libraries. libnftables, which is loaded later, is beside them.
  private static var mappedFiles: [String] {
    (SmallFile.text("/proc/self/maps") ?? "").split(separator: "\n").filter { $0.contains(" r-xp ") }
      .compactMap { line in line.firstIndex(of: "/").map { String(line[$0...]) } }
  }

  private static func resolved(_ path: String) -> String {
    guard let real = realpath(path, nil) else { return path }
    defer { free(real) }
    return String(cString: real)
  }

  private static func directory(of path: String) -> String {
    path.lastIndex(of: "/").map { String(path[...$0]) } ?? "."
  }
}
