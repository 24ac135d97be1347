// Notices the end of a process at once, through a pidfd. pidfd_open(2)
//
// A pidfd is a file descriptor that stands for one process.

import CLinux
import Glibc
import TextOutput

/// A process and its pidfd, which reports the end of the process.
public final class WatchedProcess: Sendable {
  /// The status of the process when the watch began.
  public let status: ProcessStatus
  /// The pidfd, which is readable when the process has ended. Negative if `blocker` is set.
  public let descriptor: CInt
  /// Why the end of the process cannot be watched; nil if it is watched.
  public let blocker: String?

  /// - Parameter watchable: whether the pid belongs to this process's PID namespace.
  public init(_ status: ProcessStatus, watchable: Bool) {
    self.status = status
    descriptor = watchable ? clinux_open_process(status.pid) : -1
    let reason = watchable ? systemError(errno) : "/proc belongs to another PID namespace"
    blocker = descriptor < 0 ? reason : nil
  }

  deinit { close(descriptor) }

  /// Whether the process has ended. Always false if `blocker` is set.
  public var hasEnded: Bool {
    var state = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
    return poll(&state, 1, 0) > 0
  }
}
