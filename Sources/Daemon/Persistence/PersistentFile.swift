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

  /// - Parameters:
  ///   - socket: the control socket, in whose directory the file is if systemd names no other.
  ///   - owner: nil if vipd does not change its user.
  init(_ name: String, beside socket: String, owner: (user: uid_t, group: gid_t)?) throws(ControlFailure) {
    let directory =
      Terminal.variable("STATE_DIRECTORY").map { FilePath($0) } ?? FilePath(socket).removingLastComponent()
    path = directory.appending(name).string
    do {
      file = try FileDescriptor.open(
        path, .readWrite, options: [.create, .closeOnExec, .noFollow], permissions: .ownerReadWrite)
    } catch {
      throw ControlFailure("\(path): cannot open: \(error)")
    }
    if let owner { fchown(file.rawValue, owner.user, owner.group) }
  }

  deinit { try? file.close() }

  /// The whole content.
  func read() throws(ControlFailure) -> [UInt8] {
    var bytes: [UInt8] = []
    var chunk = [UInt8](repeating: 0, count: 65_536)
    do {
      while true {
        let count = try chunk.withUnsafeMutableBytes { try file.read(fromAbsoluteOffset: Int64(bytes.count), into: $0) }
        guard count > 0 else { return bytes }
        bytes += chunk[..<count]
      }
    } catch {
      throw ControlFailure("\(path): cannot read: \(error)")
    }
  }

  /// - Returns: Why it could not be written; nil if it was.
  func replace(with bytes: [UInt8]) -> ControlFailure? {
    failure {
      try file.writeAll(toAbsoluteOffset: 0, bytes)
      // Shortened last: after a power failure in between, the rest of the old text follows the new one.
      try file.resize(to: Int64(bytes.count))
      // A broken disk often shows only here.
      guard fsync(file.rawValue) == 0 else { throw Errno(rawValue: errno) }
    }
  }

  /// - Returns: Why it could not be written; nil if it was.
  func append(_ bytes: [UInt8]) -> ControlFailure? {
    failure {
      let end = try file.seek(offset: 0, from: .end)
      try file.writeAll(toAbsoluteOffset: end, bytes)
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

  private func failure(of write: () throws -> Void) -> ControlFailure? {
    do {
      try write()
      lastError.withLock { $0 = nil }
      return nil
    } catch {
      lastError.withLock { $0 = error as? Errno }
      return ControlFailure("\(path): cannot write: \(error)")
    }
  }
}
