// The Unix socket for vipctl. It is created with system calls instead of NIO: vipd must do that as root, and it
// drops root before it starts any thread.

import CLinux
import ControlAPI
import Glibc
import HostTools
import SystemPackage
import TextOutput

/// A listening Unix socket.
///
/// The descriptor stays open until ``ControlServer`` closes it.
public struct ControlSocket: Sendable, Hashable {
  /// How many connections may wait to be accepted. listen(2)
  static let backlog: CInt = 64
  private static let fileMode: mode_t = 0o660
  private static let maxLockAttempts = 20
  private static let lockBackoffMicroseconds: UInt32 = 5_000

  let descriptor: CInt
  let path: String
  /// Identifies the socket's file, so that another process's socket at the same path is never removed.
  private let device: dev_t
  private let inode: ino_t

  /// Creates the socket. Only its owner and group can connect (mode 0660).
  ///
  /// Creates the last directory of the path if it is missing (mode 0755), and replaces a stale socket.
  ///
  /// - Parameters:
  ///   - path: At most 107 bytes, which is the kernel's limit.
  ///   - owner: Owner and group of the file; nil for those of the process.
  ///   - afterBinding: Lets a test replace the new file, as the directory's owner could.
  public static func bind(path: String, owner: (user: uid_t, group: gid_t)? = nil, afterBinding: () -> Void = {})
    throws(ControlFailure) -> ControlSocket
  {
    guard !path.isEmpty, !path.contains("\0"), let address = RawSocketAddress(path: path) else {
      throw ControlFailure("\(path): not a path for a socket: it must have 1 to 107 bytes")
    }
    // Two daemons that start at the same time must not both remove the same stale socket.
    let directory = try lockDirectory(of: path)
    defer { try? directory.close() }
    try removeStaleSocket(at: path, address)

    let descriptor = socket(AF_UNIX, streamSocketType, 0)
    guard descriptor >= 0 else { throw ControlFailure(path, "cannot create a socket", errno) }
    do throws(ControlFailure) {
      // The file gets the mode of the descriptor, so other users can never connect.
      guard fchmod(descriptor, fileMode) == 0, address.withPointer({ Glibc.bind(descriptor, $0, $1) }) == 0 else {
        throw ControlFailure(path, "cannot bind", errno)
      }
      afterBinding()
      let file = try setPermissions(of: path, in: directory, owner: owner)
      guard Glibc.listen(descriptor, backlog) == 0 else { throw ControlFailure(path, "cannot listen", errno) }
      return ControlSocket(descriptor: descriptor, path: path, device: file.st_dev, inode: file.st_ino)
    } catch {
      close(descriptor)
      throw error
    }
  }

  /// Another descriptor for the same socket, which still works after the first one is closed; nil if no descriptors are
  /// left.
  func duplicated() -> ControlSocket? {
    let copy = fcntl(descriptor, F_DUPFD_CLOEXEC, STDERR_FILENO + 1)
    return copy < 0 ? nil : ControlSocket(descriptor: copy, path: path, device: device, inode: inode)
  }

  /// Removes the file if it still belongs to this socket. Does not close the descriptor.
  ///
  /// - Returns: False if the file was not removed: it belongs to another socket, or this process lacks permission. In
  ///   that case it is a stale socket, which the next start replaces.
  @discardableResult
  func removeFile() -> Bool {
    var file = stat()
    guard lstat(path, &file) == 0, file.st_dev == device, file.st_ino == inode else { return false }
    return unlink(path) == 0
  }

  fileprivate static func directory(of path: String) -> String {
    let prefix = path.directoryPrefix ?? "./"
    return prefix == "/" ? prefix : String(prefix.dropLast())
  }

  /// Opens the directory of `path`, which is created if it is missing, and locks it until the descriptor is closed.
  private static func lockDirectory(of path: String) throws(ControlFailure) -> FileDescriptor {
    let parent = directory(of: path)
    if mkdir(parent, 0o755) != 0, errno != EEXIST {
      throw ControlFailure(path, "cannot create its directory", errno)
    }
    let descriptor: FileDescriptor
    do {
      descriptor = try SafeDirectory.open(FilePath(parent))
    } catch {
      throw ControlFailure(path, "cannot open its directory", error.rawValue)
    }
    // Waits at most 100 ms. Another vipd needs the lock only for a moment, but any user who can read the directory
    // can hold it forever.
    for _ in 0..<maxLockAttempts {
      if flock(descriptor.rawValue, LOCK_EX | LOCK_NB) == 0 { break }
      usleep(lockBackoffMicroseconds)
    }
    return descriptor
  }

  /// Sets the new socket's owner, and its mode, from which the umask may have removed permissions. Returns its status.
  ///
  /// The directory's owner can replace the socket with a link at any time, so this examines and changes one handle.
  private static func setPermissions(of path: String, in directory: FileDescriptor, owner: (user: uid_t, group: gid_t)?)
    throws(ControlFailure) -> stat
  {
    let handle = clinux_open_entry(directory.rawValue, FilePath(path).lastComponent?.string ?? path, 0)
    guard handle >= 0 else { throw ControlFailure(path, "cannot open", errno) }
    defer { close(handle) }
    var file = stat()
    guard fstat(handle, &file) == 0 else { throw ControlFailure(path, "cannot read its status", errno) }
    guard file.st_mode & S_IFMT == S_IFSOCK, file.st_nlink == 1 else {
      throw ControlFailure("\(path): another process has replaced it (use a directory that only root can write to)")
    }
    // fchmod rejects such a handle, and fchmodat2 needs Linux 6.6.
    let handlePath = "/proc/self/fd/\(handle)"
    guard chmod(handlePath, fileMode) == 0 else { throw ControlFailure(path, "cannot set its mode in /proc", errno) }
    if let owner, chown(handlePath, owner.user, owner.group) != 0 {
      throw ControlFailure(path, "cannot change its owner to user \(owner.user), group \(owner.group)", errno)
    }
    return file
  }

  /// Removes a stale socket. Fails if another process listens on it.
  private static func removeStaleSocket(at path: String, _ address: RawSocketAddress) throws(ControlFailure) {
    var file = stat()
    guard lstat(path, &file) == 0 else { return }
    guard file.st_mode & S_IFMT == S_IFSOCK else {
      throw ControlFailure("\(path): not a socket (remove the file, or specify another path with --control)")
    }
    let probe = socket(AF_UNIX, streamSocketType, 0)
    guard probe >= 0 else { throw ControlFailure(path, "cannot create a socket", errno) }
    defer { close(probe) }
    // EAGAIN: another process listens, and its queue is full.
    if address.withPointer({ connect(probe, $0, $1) }) == 0 || errno == EAGAIN {
      let pid = clinux_peer_process(probe)
      let process = pid > 0 ? " (pid \(pid))" : ""
      throw ControlFailure(
        "\(path): another vipd is running\(process); stop it first, or specify another path with --control")
    }
    guard errno == ECONNREFUSED else {
      throw ControlFailure(path, "cannot check whether another vipd is running", errno)
    }
    guard unlink(path) == 0 else {
      throw ControlFailure(path, "cannot remove the socket of a vipd that no longer runs", errno)
    }
  }
}

extension ControlFailure {
  /// Why the control socket cannot be used: path, cause, and fix.
  fileprivate init(_ path: String, _ what: String, _ code: CInt) {
    let remedy =
      switch code {
      case EROFS: " (vipd needs to write in \(ControlSocket.directory(of: path)); in a container, mount a tmpfs there)"
      case EACCES, EPERM: " (start vipd as root, or specify a path with --control that this user may write to)"
      case ENOENT: " (its parent directory does not exist either; create it, or specify another path with --control)"
      case ELOOP: " (root follows no link that another user can change; specify a path without links with --control)"
      default: ""
      }
    self.init("\(path): \(what): \(systemError(code))\(remedy)")
  }
}

/// The type of the control server's sockets: scripts do not inherit them, and calls never block.
let streamSocketType = Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue)
