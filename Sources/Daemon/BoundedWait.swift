import Dispatch
import HostTools

/// Waits for asynchronous work in synchronous code, with a time limit. Used before the VRRP loop starts, and after it
/// has ended.
enum BoundedWait {
  /// Returns when `work` is over, or when the time is up. `work` must not block.
  static func run(atMost limit: DispatchTimeInterval, for work: @escaping @Sendable () async -> Void) {
    let done = DispatchSemaphore(value: 0)
    Task.detached {
      await work()
      done.signal()
    }
    _ = done.wait(timeout: .now() + limit)
  }

  /// Runs `work` on a thread of its own, and returns when it is over or the time is up. `work` may block, as a write to
  /// a disk does.
  ///
  /// - Returns: Whether `work` has finished.
  static func run(atMost limit: DispatchTimeInterval, blocking work: @escaping @Sendable () -> Void) -> Bool {
    let done = DispatchSemaphore(value: 0)
    HostThread.run {
      work()
      done.signal()
    }
    return done.wait(timeout: .now() + limit) == .success
  }
}
