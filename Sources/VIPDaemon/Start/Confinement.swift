// Limits the files that the process that reads packets can open and execute, with Landlock. It works the same with systemd, without it, and
// in a container.
//
// The rules name directories: a rule for a file would not apply to the one that replaces it.

import CLinux
import Glibc
import HostTools
import Logging
import TextOutput

enum Confinement {
  /// The rules stay after an upgrade, and the kernel takes only 16 sets of them.
  private static let variable = "VIPD_CONFINED"
  /// Users and groups, kernel settings, and the number of processors.
  private static let system = ["/etc", "/proc", "/sys", "/var/lib/sss/mc", "/dev/urandom"]

  /// Call this after no_new_privs is set, and before any thread exists.
  ///
  /// - Parameters:
  ///   - read: files that vipd reads again later.
  ///   - written: files that it changes.
  static func apply(reading read: [String], writing written: [String], _ logger: Logger) {
    guard getenv(variable) == nil else { return }
    setenv(variable, "1", 1)
    let rules = file_rules_create()
    guard rules >= 0 else {
      // The kernel lacks it, has it turned off, or an older systemd or Docker filters its system calls.
      return logger.notice("Landlock is not available, so vipd does not limit its own access to files")
    }
    defer { close(rules) }
    let credentials = getenv("CREDENTIALS_DIRECTORY").map { [String(cString: $0)] } ?? []
    for path in system + credentials + (read + read.map(resolved)).map(directory) {
      file_rules_allow(rules, path, false, false)
    }
    for path in written.map(directory) { file_rules_allow(rules, path, true, false) }
    for path in Set(mappedFiles.map(directory)) { file_rules_allow(rules, path, false, true) }
    if file_rules_enforce(rules) != 0 { logger.warning("access to files is not limited: \(systemError(errno))") }
  }

  /// This program, its libraries, and their loader.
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
