import Configuration
import ConfigurationFiles
import Glibc
import HealthChecks
import HostTools
import Peers
import SystemPackage
import TextOutput

/// A node's cluster file and key during `vipctl apply`. It holds the node's lock for as long as it exists.
///
/// The old file stays on disk under another name until the commit, so restoring it needs no free space.
final class NodeFiles {
  let path: String
  /// The contents when the lock was taken; nil if there was no file.
  private(set) var original: [UInt8]?
  /// The file itself, if ``path`` is a symbolic link.
  private let target: String
  private let lock: NodeLock
  private var isReplaced: Bool = false
  private var hasAddedKey: Bool = false

  private var savedPath: String { target + ".replaced" }
  private var newPath: String { target + ".applying" }

  /// - Throws: If another run has the lock, or if a user other than root could redirect what root writes here.
  init(path: String, author: Author?) throws {
    let target: String = path.resolvingLinks
    let trusted: [String] = [ClusterFile.stagedPath(for: path)] + (target == path ? [] : [path])
    if let problem = trusted.compactMap({ FileTrust().problem(with: $0) }).first { throw CommandFailure(problem) }
    lock = try NodeLock(for: author)
    self.path = path
    self.target = target
    original = try read()
  }

  /// Nil if there is no file.
  func read() throws -> [UInt8]? {
    do throws(UnreadableFile) {
      return try ClusterFile.bytes(ofFileAt: path)
    } catch {
      guard error.code == ENOENT else { throw error }
      return nil
    }
  }

  /// The time since the file was last modified; nil if there is none.
  var age: Duration? {
    var status = stat()
    guard stat(path, &status) == 0 else { return nil }
    return .wallClock - .seconds(status.st_mtim.tv_sec) - .nanoseconds(status.st_mtim.tv_nsec)
  }

  /// Writes the copy that vipd tries. It has the cluster file's owner, and only vipd's processes can read it besides.
  func stage(_ contents: [UInt8]) throws {
    let staged: String = ClusterFile.stagedPath(for: path)
    try write(.clusterFile(contents), to: staged)
    var status = stat()
    if stat(path, &status) == 0 { try require(lchown(staged, status.st_uid, gid_t.max), on: staged) }
  }

  func removeStaged() { unlink(ClusterFile.stagedPath(for: path)) }

  /// Replaces the file in one step. It keeps its owner, its mode, and its access list.
  func install(_ contents: [UInt8]) throws {
    defer { unlink(newPath) }
    if original == nil {
      try write(.clusterFile(contents), to: newPath)
    } else {
      try write(NewFile(contents: contents, permissions: .ownerReadWrite), to: newPath)
      try copyAttributes()
      unlink(savedPath)
      try require(link(target, savedPath), on: target)
    }
    try require(rename(newPath, target), on: target)
    isReplaced = true
    syncDirectory()
  }

  private func copyAttributes() throws {
    let words: [String] = [
      "cp", "--attributes-only", "--preserve=all", "--no-preserve=timestamps", "--", target, newPath,
    ]
    let ending: ChildProcess.Ending
    do {
      ending = try ChildProcess(words).wait()
    } catch {
      let advice: String = error == .permissionDenied ? " (exempt vipctl from sudo's noexec)" : ""
      throw CommandFailure("cannot start cp: \(systemError(error.rawValue))\(advice)")
    }
    guard ending == .exited(0) else {
      throw CommandFailure("cp cannot give \(newPath) the owner and mode of \(target)")
    }
  }

  /// Makes a rename survive a power failure.
  private func syncDirectory() {
    let directory: CInt = open(target.directoryPrefix ?? "/", O_RDONLY | O_CLOEXEC)
    fsync(directory)
    close(directory)
  }

  func restore() throws {
    if hasAddedKey { unlink(KeyLocation.standardPath) }
    if isReplaced { try require(original == nil ? unlink(target) : rename(savedPath, target), on: target) }
    unlink(savedPath)
    syncDirectory()
    isReplaced = false
    hasAddedKey = false
  }

  /// - Parameter keepingOriginal: whether the old file differs. It stays as `.previous`, which only root may read, because
  ///   the change may have moved a secret out of the file.
  func commit(keepingOriginal: Bool) {
    if keepingOriginal {
      lchown(savedPath, 0, 0)
      chmod(savedPath, 0o600)
      rename(savedPath, target + ".previous")
    } else {
      unlink(savedPath)
    }
    isReplaced = false
    hasAddedKey = false
  }

  // MARK: The cluster key

  static var keyFingerprint: String? {
    guard access(KeyLocation.standardPath, F_OK) == 0 else { return nil }
    return (try? Secret.clusterKeys(in: key()))?.sealing.fingerprint ?? ""
  }

  /// The key file, if it is one.
  static func key() throws -> [UInt8] {
    guard let bytes = SmallFile.head(KeyLocation.standardPath), (try? Secret.clusterKeys(in: bytes)) != nil else {
      throw CommandFailure("\(KeyLocation.standardPath): not a cluster key")
    }
    return bytes
  }

  /// Never replaces a key.
  func addKey(_ contents: [UInt8]) throws {
    guard (try? Secret.clusterKeys(in: contents)) != nil else { throw CommandFailure("not a cluster key") }
    do {
      try NewFile.clusterKey(contents).write(to: KeyLocation.standardPath)
    } catch let error as Errno {
      throw CommandFailure("\(KeyLocation.standardPath): \(systemError(error.rawValue))")
    }
    hasAddedKey = true
  }

  private func write(_ file: NewFile, to path: String) throws {
    unlink(path)
    do {
      try file.write(to: path)
    } catch let error as Errno {
      throw CommandFailure("\(path): \(systemError(error.rawValue))")
    }
  }

  private func require(_ result: CInt, on path: String) throws {
    guard result == 0 else { throw CommandFailure("\(path): \(systemError(errno))") }
  }
}
