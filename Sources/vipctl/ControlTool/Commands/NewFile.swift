import Glibc
import HostTools
import Peers
import SystemPackage

/// Writes a file that must not exist yet, whole or not at all.
struct NewFile {
  var contents: [UInt8]
  var permissions: FilePermissions = [.ownerReadWrite, .groupRead, .otherRead]
  /// Nil for the user who runs vipctl.
  var owner: Account?
  /// The group of a file without an `owner`; nil for that of the user who runs vipctl.
  var group: gid_t?

  /// A cluster file that only its owner and vipd's processes can read, because secrets may be added to it.
  static func clusterFile(_ contents: [UInt8]) -> NewFile {
    // Without its own users, vipd and its helpers run as nobody.
    guard geteuid() == 0, let daemon = Account(named: "vipd") ?? Account(named: "nobody") else {
      return NewFile(contents: contents, permissions: .ownerReadWrite)
    }
    return NewFile(contents: contents, permissions: [.ownerReadWrite, .groupRead], group: daemon.group)
  }

  /// A new cluster key that only vipd can read. Without the user vipd, the daemon reads the key as root.
  static func clusterKey() -> NewFile {
    var random = SystemRandomNumberGenerator()
    return clusterKey(Array((ClusterKey(using: &random).hexadecimal + "\n").utf8))
  }

  static func clusterKey(_ contents: [UInt8]) -> NewFile {
    NewFile(contents: contents, permissions: .ownerReadWrite, owner: geteuid() == 0 ? Account(named: "vipd") : nil)
  }

  /// Creates vipd's directory if it is missing, as without the package. vipd can enter it, whatever the umask is.
  static func makeDirectory(_ path: String) {
    if mkdir(path, 0o755) == 0 { chmod(path, 0o755) }
  }

  /// - Throws: `Errno`, which is `fileExists` if there is such a file.
  func write(to path: String) throws {
    // At a limit on the size of files, this signal would end vipctl before it removes the incomplete file.
    signal(SIGXFSZ, SIG_IGN)
    // A `FilePath` would drop a slash at the end, and so create a file where the path asks for a directory.
    let file = try path.withCString { path in
      try FileDescriptor.open(
        path, .writeOnly, options: [.create, .exclusiveCreate, .closeOnExec], permissions: permissions)
    }
    do {
      try file.closeAfter {
        try require(fchmod(file.rawValue, permissions.rawValue))
        if let owner { try require(fchown(file.rawValue, owner.id, owner.group)) }
        // In a user namespace that lacks the group, vipd cannot switch to it either.
        if let group, fchown(file.rawValue, geteuid(), group) != 0, errno != EINVAL { throw Errno(rawValue: errno) }
        try file.writeAll(contents)
        try require(fsync(file.rawValue))
      }
    } catch {
      unlink(path)
      throw error
    }
  }

  private func require(_ result: CInt) throws {
    guard result == 0 else { throw Errno(rawValue: errno) }
  }
}
