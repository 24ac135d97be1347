import Configuration
import ConfigurationFiles
import Glibc
import TextOutput

/// Why the cluster file, or a secret that it needs, cannot be loaded.
struct LoadFailure: Error, CustomStringConvertible {
  /// The errors of open(2) that mean a wrong path, file type, or permission.
  private static let mistakes = [ENOENT, ENOTDIR, ELOOP, ENAMETOOLONG, EISDIR, EINVAL, ENXIO, EACCES, EPERM]

  private(set) var description: String
  /// Whether an admin must correct the configuration. Otherwise the host has failed, and another attempt may succeed.
  let isMistake: Bool
  /// Whether vipd lacks the permission to read a file.
  let isDenied: Bool

  /// - Parameter code: the `errno` of the system call that has failed, if any.
  init(_ description: String, code: CInt? = nil) {
    self.description = description
    isDenied = code == EACCES
    isMistake = if let code { Self.mistakes.contains(code) } else { true }
  }

  /// A file that cannot be read. The `fix` is shown only for a mistake.
  init(reading subject: String, code: CInt, fix: String) {
    self.init("\(subject): \(systemError(code))", code: code)
    if isMistake { description += " (\(fix))" }
  }

  /// A cluster file that cannot be read. The advice is not about the caller, who may run `vipctl reload` as root.
  init(clusterFile file: UnreadableFile) {
    if file.code == EACCES {
      let fix = "vipd and its helpers must be able to read it: \(ClusterFile.repair(file.path))"
      self.init(reading: "\(file.path): cannot open", code: EACCES, fix: fix)
    } else {
      self.init(file.description, code: file.code)
    }
  }
}
