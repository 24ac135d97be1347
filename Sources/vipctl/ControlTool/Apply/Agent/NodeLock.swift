import Glibc
import HostTools
import SystemPackage
import TextOutput

/// Lets one `vipctl apply` at a time change this node, for as long as it exists. Its file says whose run that is.
final class NodeLock {
  /// Only root can create or open this file, so no other user can hold the lock.
  private static let path: String = "/run/vipctl-apply.lock"

  private let descriptor: CInt

  /// - Throws: If another run has the lock.
  init(for author: Author?) throws {
    let descriptor: CInt = open(Self.path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0o600)
    guard descriptor >= 0 else { throw CommandFailure("\(Self.path): \(systemError(errno))") }
    var status = stat()
    // A run that has just ended has removed the file that this one has opened.
    guard flock(descriptor, LOCK_EX | LOCK_NB) == 0, fstat(descriptor, &status) == 0, status.st_nlink > 0 else {
      let owner: String = SmallFile.head(of: descriptor).flatMap(lastLine).map { ": \($0)" } ?? ""
      close(descriptor)
      throw CommandFailure("another `vipctl apply` is changing this node\(owner) (try again when it has ended)")
    }
    self.descriptor = descriptor
    // The lock works without this text, as on a full disk.
    guard ftruncate(descriptor, 0) == 0, let author else { return }
    let owner: String = "\(author.login) has run it on \(author.host) since \(Duration.wallClock.clockTime)"
    _ = try? FileDescriptor(rawValue: descriptor).writeAll(owner.utf8)
  }

  deinit {
    unlink(Self.path)
    close(descriptor)
  }
}
