import CLinux
import ControlAPI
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
  /// - Throws: If the host is short of files or memory. A rule that is missing now would be missing for good.
  static func apply(reading read: [String], writing written: [String], _ logger: Logger) throws(ControlFailure) {
    let files = try read + read.map(\.resolvingLinks) + mappedFiles()
    let rules = file_rules_create()
    guard rules >= 0 else {
      try rejectShortage(errno)
      // The kernel lacks Landlock or has it turned off, or an older systemd or Docker filters its system calls.
      return logger.notice("Landlock is not available, so vipd does not limit its own access to files")
    }
    defer { close(rules) }
    let credentials = Credentials.directory.map { [$0] } ?? []
    let readable = systemPaths + credentials + files.map(directory)
    for path in Set(readable) { try rejectShortage(file_rules_allow(rules, path, false)) }
    for path in written.map(directory) { try rejectShortage(file_rules_allow(rules, path, true)) }
    guard file_rules_enforce(rules) != 0 else { return }
    try rejectShortage(errno)
    logger.warning("access to files is not limited: \(systemError(errno))")
  }

  private static func rejectShortage(_ code: CInt) throws(ControlFailure) {
    if isShortage(code) { throw ControlFailure("cannot limit access to files: \(systemError(code))") }
  }

  /// This program and its libraries. libnftables, which is loaded later, is beside them.
  private static func mappedFiles() throws(ControlFailure) -> [String] {
    guard let mappings = SmallFile.text("/proc/self/maps") else {
      try rejectShortage(errno)
      return []
    }
    return mappings.split(separator: "\n").compactMap { line in
      let isExecutable = line.contains(" r-xp ")
      guard isExecutable, let pathStart = line.firstIndex(of: "/") else { return nil }
      return String(line[pathStart...])
    }
  }

  private static func directory(of path: String) -> String { path.directoryPrefix ?? "." }
}
