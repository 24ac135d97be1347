// Waits for asynchronous work in synchronous code, with a time limit. Used before the VRRP loop starts, and after it has ended.

import Dispatch
import HostTools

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

  /// The same for work that blocks, such as writing to a disk.
  ///
  /// - Returns: Whether it is over.
  static func run(atMost limit: DispatchTimeInterval, blocking work: @escaping @Sendable () -> Void) -> Bool {
    let done = DispatchSemaphore(value: 0)
    HostThread.run {
      work()
      done.signal()
    }
    return done.wait(timeout: .now() + limit) == .success
  }
}
