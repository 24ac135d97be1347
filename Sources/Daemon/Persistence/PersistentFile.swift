import ControlAPI
import Glibc
import HostTools
import Synchronization
import SystemPackage

/// A file that outlives vipd, and with systemd also the host's next boot: the state, or the history.
///
/// vipd opens it before it drops its privileges, because its user may not create files in that directory.
final class PersistentFile: Sendable {
  let path: String
  private let file: FileDescriptor
  /// The error of the last write; nil if that has succeeded.
  private let lastError = Mutex<Errno?>(nil)
  /// What the file lacks because writes have failed; nil if it is up to date.
  private let unwritten = Mutex<Change?>(nil)
  /// Whether a write has failed since the last retry was queued. So retries do not pile up while a disk hangs.
  private let needsRetry = Atomic(false)

  struct OpenFailure: Error, CustomStringConvertible {
    let description: String
    let code: CInt
  }

  private enum Change {
    case replacement([UInt8])
    case addition([UInt8])
  }

  /// - Parameters:
  ///   - socket: the control socket, in whose directory the file is if systemd names no other.
  ///   - owner: nil if vipd does not change its user.
  init(_ name: String, beside socket: String, owner: (user: uid_t, group: gid_t)?) throws(OpenFailure) {
    let directory =
      Terminal.variable("STATE_DIRECTORY").map { FilePath($0) } ?? FilePath(socket).removingLastComponent()
    path = directory.appending(name).string
    do throws(Errno) {
      let parent = try SafeDirectory.handle(of: directory)
      defer { close(parent) }
      let descriptor = openat(parent, name, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0o600)
      guard descriptor >= 0 else { throw Errno(rawValue: errno) }
      file = FileDescriptor(rawValue: descriptor)
    } catch {
      throw OpenFailure(description: "\(path): cannot open: \(error)", code: error.rawValue)
    }
    guard let owner else { return }
    // The directory's owner could have put a hard link to a file of root there.
    var status = stat()
    guard fstat(file.rawValue, &status) == 0, status.st_nlink == 1 || status.st_uid == owner.user else {
      throw OpenFailure(description: "\(path): it is a hard link to another user's file (remove it)", code: EMLINK)
    }
    fchown(file.rawValue, owner.user, owner.group)
  }

  deinit { try? file.close() }

  /// The whole content. Only for the start: an append on another thread would move the file's offset.
  func read() throws(ControlFailure) -> [UInt8] {
    do {
      try file.seek(offset: 0, from: .start)
      return try file.readToEnd()
    } catch {
      throw ControlFailure("\(path): cannot read: \(error)")
    }
  }

  /// - Returns: Why it could not be written; nil if it was.
  func replace(with bytes: [UInt8]) -> ControlFailure? { attempt(.replacement(bytes)) }

  /// Appends `bytes`, after those of earlier writes that have failed. A write that fails halfway is repeated in full.
  ///
  /// - Returns: Why it could not be written; nil if it was.
  func append(_ bytes: [UInt8]) -> ControlFailure? {
    switch unwritten.withLock({ $0 }) {
    case nil: attempt(.addition(bytes))
    case .addition(let earlier): attempt(.addition(earlier + bytes))
    case .replacement(let earlier): attempt(.replacement(earlier + bytes))
    }
  }

  /// Repeats the last write on the writer's thread, if it has failed. Returns at once.
  func retryFailedWrite() {
    guard needsRetry.exchange(false, ordering: .relaxed) else { return }
    WorkerThread.writer.submit { [self] in
      // The first attempt has reported the error.
      if let change = unwritten.withLock({ $0 }) { _ = attempt(change) }
    }
  }

  /// Why the next write would fail; nil if nothing is known against it.
  var obstacle: String? {
    var disk = statvfs()
    guard fstatvfs(file.rawValue, &disk) == 0 else { return nil }
    let isReadOnly = disk.f_flag & UInt(ST_RDONLY) != 0
    // After an error, ext4 may refuse writes without setting the flag.
    let hasRefused = lastError.withLock { $0 == .readOnlyFileSystem || $0 == .ioError }
    if isReadOnly || hasRefused { return "\(path): its disk is read-only or broken" }
    let isFull = disk.f_blocks > 0 && disk.f_bavail == 0
    return isFull ? "\(path): its disk is full" : nil
  }

  private func attempt(_ change: Change) -> ControlFailure? {
    do {
      try write(change)
      lastError.withLock { $0 = nil }
      unwritten.withLock { $0 = nil }
      return nil
    } catch {
      lastError.withLock { $0 = error as? Errno }
      unwritten.withLock { $0 = change }
      needsRetry.store(true, ordering: .relaxed)
      return ControlFailure("\(path): cannot write: \(error)")
    }
  }

  private func write(_ change: Change) throws {
    switch change {
    case .replacement(let bytes):
      try file.writeAll(toAbsoluteOffset: 0, bytes)
      // Shortened last: after a power failure in between, the rest of the old text follows the new one.
      try file.resize(to: Int64(bytes.count))
      // A broken disk often shows only here.
      guard fsync(file.rawValue) == 0 else { throw Errno(rawValue: errno) }
    case .addition(let bytes):
      let end = try file.seek(offset: 0, from: .end)
      try file.writeAll(toAbsoluteOffset: end, bytes)
    }
  }
}
