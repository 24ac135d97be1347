// Threads for code that must not run on shared ones: it may block for minutes, must be real-time, or changes its
// network namespace.

import CLinux
import Glibc
import Synchronization

/// A named POSIX thread.
public final class HostThread: Sendable {
  private let handle: pthread_t
  /// Whether the thread was joined or detached.
  private let isReleased = Atomic<Bool>(false)

  /// The thread's name and code, as an object that can pass through a C pointer.
  private final class Body: Sendable {
    let name: String
    let run: @Sendable () -> Void

    init(_ name: String, _ run: @escaping @Sendable () -> Void) {
      self.name = name
      self.run = run
    }
  }

  /// Starts a thread. It continues when this object is released.
  ///
  /// - Parameter name: at most 15 bytes, as `ps -L` shows it.
  /// - Returns: Nil, with `errno`, if the host cannot create another thread.
  public init?(named name: String, _ run: @escaping @Sendable () -> Void) {
    let body = Unmanaged.passRetained(Body(name, run))
    var handle = pthread_t()
    let code = pthread_create(
      &handle, nil,
      { argument in
        guard let argument else { return nil }
        let body = Unmanaged<Body>.fromOpaque(argument).takeRetainedValue()
        _ = body.name.withCString { prctl_int(PR_SET_NAME, UInt(bitPattern: $0)) }
        body.run()
        return nil
      }, body.toOpaque())
    guard code == 0 else {
      body.release()
      errno = code
      return nil
    }
    self.handle = handle
  }

  /// Waits until the thread ends. May be called again.
  public func join() {
    let wasReleased = isReleased.exchange(true, ordering: .acquiringAndReleasing)
    if !wasReleased { pthread_join(handle, nil) }
  }

  deinit {
    if !isReleased.load(ordering: .acquiring) { pthread_detach(handle) }
  }

  /// Gives the calling thread real-time scheduling, but not the threads and processes that it starts. Without the
  /// privilege for it, nothing changes, and the times that the thread measures are less precise.
  public static func becomeRealTime(priority: CInt = 1) {
    if become_real_time(priority) == 0 { keep_real_time_to_this_thread() }
  }

  /// Runs a system call that can block for minutes, such as reading from a mount whose server is down, or looking up a
  /// name. Each gets its own thread, because tasks share only a few. If no thread can be created, `body` runs on the
  /// caller's.
  public static func run(blocking body: @escaping @Sendable () -> Void) {
    if HostThread(named: "vipd-blocking", body) == nil { body() }
  }
}
