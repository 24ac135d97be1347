import CLinux
import Glibc
import HostTools
import Logging
import TextOutput

/// Limits the files that the process that reads packets can open, with Landlock. It can execute none. It works the same
/// with systemd, without it, and in a container.
///
/// The rules name directories: a rule for a file would not apply to the one that replaces it.
enum Confinement {
  /// The paths for users and groups, kernel settings, and the number of processors.
  private static let systemPaths = ["/etc", "/proc", "/sys", "/var/lib/sss/mc", "/dev/urandom"]

  /// Restricts the calling thread, and the threads that it starts later. Landlock requires that no_new_privs is set,
  /// and does not restrict threads that exist already.
  ///
  /// - Parameters:
  ///   - read: files that vipd reads again later.
  ///   - written: files that it changes.
  static func apply(reading read: [String], writing written: [String], _ logger: Logger) {
    let rules = file_rules_create()
    guard rules >= 0 else {
      // The kernel lacks Landlock or has it turned off, or an older systemd or Docker filters its system calls.
      return logger.notice("Landlock is not available, so vipd does not limit its own access to files")
    }
    defer { close(rules) }
    let credentials = Credentials.directory.map { [$0] } ?? []
    let files = read + read.map(resolved) + mappedFiles
    let readable = systemPaths + credentials + files.map(directory)
    for path in Set(readable) { file_rules_allow(rules, path, false) }
    for path in written.map(directory) { file_rules_allow(rules, path, true) }
    if file_rules_enforce(rules) != 0 { logger.warning("access to files is not limited: \(systemError(errno))") }
  }

  /// This program and its libraries. libnftables, which is loaded later, is beside them.
  private static var mappedFiles: [String] {
    guard let mappings = SmallFile.text("/proc/self/maps") else { return [] }
    return mappings.split(separator: "\n").compactMap { line in
      let isExecutable = line.contains(" r-xp ")
      guard isExecutable, let pathStart = line.firstIndex(of: "/") else { return nil }
      return String(line[pathStart...])
    }
  }

  private static func resolved(_ path: String) -> String {
    guard let real = realpath(path, nil) else { return path }
    defer { free(real) }
    return String(cString: real)
  }

  private static func directory(of path: String) -> String {
    guard let lastSlash = path.lastIndex(of: "/") else { return "." }
    return String(path[...lastSlash])
  }
}
