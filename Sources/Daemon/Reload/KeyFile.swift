import ConfigurationFiles
import Glibc
import HostTools
import Peers
import ProblemTypes
import Synchronization
import SystemPackage

/// Reads the cluster key, at the start and at each reload.
final class KeyFile: Sendable {
  /// The places where the key may be. The first file that exists is used.
  private let paths: [String]
  private let startsAsRoot: Bool
  /// The file of the last reading. It stays open: if vipd was started as root, it may not be allowed to open that file
  /// again.
  private let openFile = Mutex<OpenFile?>(nil)

  private struct OpenFile {
    let path: String
    let descriptor: FileDescriptor
  }

  struct Reading: Sendable {
    /// The keys in the file; nil if there is no key file.
    var keys: ClusterKeys?
    /// The file that has the keys.
    var path: String?
    /// A warning for the log and the status: the key is missing, or other users can read it.
    var problem: Problem?

    /// This reading, with a warning if a key is needed but missing.
    func checked(needsKey: Bool) -> Reading {
      guard keys == nil else { return self }
      let text = "there is no cluster key, so this node uses plain VRRP, and cannot see the other nodes' health"
      let onHost =
        "copy it from a node that has one, or else \(KeyLocation.advice); once the key is there, run `vipctl reload`"
      // Docker restarts a service that gets a new secret.
      let advice = KeyLocation.isInImage ? KeyLocation.advice : onHost
      return Reading(problem: needsKey ? Problem(.noKey, text, advice: advice) : nil)
    }
  }

  init(paths: [String] = KeyLocation.paths, startsAsRoot: Bool) {
    self.paths = paths
    self.startsAsRoot = startsAsRoot
  }

  deinit {
    try? openFile.withLock { $0 }?.descriptor.close()
  }

  /// Reads the first key file that exists. May block.
  ///
  /// - Throws: If the file is not usable.
  func read() throws(LoadFailure) -> Reading {
    for path in paths {
      guard let (bytes, status) = try content(of: path) else { continue }
      let keys = try Self.keys(in: bytes, at: path)
      return Reading(keys: keys, path: path, problem: Self.exposure(of: status, at: path))
    }
    return Reading()
  }

  /// The bytes and the metadata of the file at `path`; nil if there is no such file.
  private func content(of path: String) throws(LoadFailure) -> (bytes: [UInt8], status: stat)? {
    try openFile.withLock { openFile throws(LoadFailure) in
      if let descriptor = SmallFile.openRegular(path) {
        try? openFile?.descriptor.close()
        openFile = OpenFile(path: path, descriptor: FileDescriptor(rawValue: descriptor))
      } else {
        let code = errno
        if Self.isAbsent(path, code) { return nil }
        let canUseOpenFile = startsAsRoot && openFile?.path == path && code == EACCES
        guard canUseOpenFile else { throw Self.unreadable(path, code) }
      }
      var status = stat()
      guard let file = openFile?.descriptor.rawValue, fstat(file, &status) == 0, let bytes = SmallFile.head(of: file)
      else {
        throw Self.unreadable(path, errno)
      }
      guard !Self.isReplaced(status, at: path) else { throw Self.unreadable(path, EACCES) }
      return (bytes, status)
    }
  }

  /// Whether the open file with the metadata `opened` was removed, or another file has taken its path.
  private static func isReplaced(_ opened: stat, at path: String) -> Bool {
    var current = stat()
    guard stat(path, &current) == 0 else { return opened.st_nlink == 0 }
    return current.st_ino != opened.st_ino
  }

  /// Whether the error `code` from opening `path` means that there is no key. A dangling symbolic link is a mistake,
  /// and not the absence of a key.
  private static func isAbsent(_ path: String, _ code: CInt) -> Bool {
    var link = stat()
    return code == ENOENT && lstat(path, &link) != 0
  }

  private static func unreadable(_ path: String, _ code: CInt) -> LoadFailure {
    let fix = code == EACCES ? KeyLocation.repair(path) : "it must be a regular file"
    return LoadFailure(reading: "\(path): cannot read the cluster key", code: code, fix: fix)
  }

  private static func keys(in bytes: [UInt8], at path: String) throws(LoadFailure) -> ClusterKeys {
    do throws(Secret.Flaw) {
      return try Secret.clusterKeys(in: bytes)
    } catch {
      let advice = error.adviceForHost ?? "copy it from another node; `openssl rand -hex 32` generates a new key"
      throw LoadFailure("\(path): \(error.text) (\(advice))")
    }
  }

  /// A warning if other users can read the key; nil otherwise.
  ///
  /// Only the standard path is examined, because a credential is protected by its directory. Access for the group vipd
  /// counts too: that group has the check scripts, and people who read the status.
  private static func exposure(of status: stat, at path: String) -> Problem? {
    let isOpenToGroup = status.st_mode & S_IRWXG != 0 && status.st_gid != 0
    let isOpenToAll = status.st_mode & S_IRWXO != 0
    guard path == KeyLocation.standardPath, isOpenToGroup || isOpenToAll else { return nil }
    return Problem(
      .exposedSecret, subject: path, "other users can read the cluster key, and so can impersonate any node",
      advice: KeyLocation.repair(path) + ", and `vipctl reload`")
  }
}
