import CLinux
import Configuration
import Glibc
import HostTools
import SystemPackage

/// A helper's copy of the cluster file that is in effect. It outlives the helper, so that the next one finds its jobs
/// although the file on disk was edited or refused. vipd cannot write to it, and so still cannot choose what runs.
struct KeptFile {
  /// The helpers' units set this to a path in their own runtime directory.
  private static let pathVariable: String = "VIPD_KEPT_FILE"
  /// The launcher sets this to the number of a file in memory.
  private static let descriptorVariable: String = "VIPD_KEPT_DESCRIPTOR"

  private let descriptor: CInt

  /// A file in memory, which lasts as long as this process; nil if the host is short of memory or descriptors.
  static func inMemory() -> KeptFile? { KeptFile(clinux_file_in_memory("", 0)) }

  /// The file that the launcher or the unit provides; nil if there is none.
  static func inherited() -> KeptFile? {
    if let number = Terminal.variable(descriptorVariable).flatMap({ CInt($0) }) {
      return fcntl(number, F_SETFD, FD_CLOEXEC) == 0 ? KeptFile(number) : nil
    }
    guard let path = Terminal.variable(pathVariable) else { return nil }
    return KeptFile(open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0o600))
  }

  private init?(_ descriptor: CInt) {
    guard descriptor >= 0 else { return nil }
    self.descriptor = descriptor
  }

  /// Passes the file to the program that this process executes next.
  func bequeath() {
    _ = fcntl(descriptor, F_SETFD, 0)
    setenv(Self.descriptorVariable, "\(descriptor)", 1)
  }

  var contents: [UInt8]? { SmallFile.head(of: descriptor, limit: ClusterFile.maxSize) }

  /// A failed write does no harm: jobs are found by their digests, so a damaged copy only lacks some.
  func replace(with contents: [UInt8]) {
    _ = try? FileDescriptor(rawValue: descriptor).writeAll(toAbsoluteOffset: 0, contents)
    ftruncate(descriptor, contents.count)
  }
}
