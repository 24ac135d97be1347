import Dispatch

/// Waits for asynchronous work in synchronous code, with a time limit. Used before the VRRP loop starts, and after it
/// has ended.
enum BoundedWait {
  /// Returns when `work` is over, or when the time is up. `work` must not block.
  static func run(atMost limit: DispatchTimeInterval, for work: @escaping @Sendable () async -> Void) {
    let done = DispatchSemaphore(value: 0)
    // At the limit on threads, the shared pool would block the caller. See `WorkerThread`.
    Task.detached(executorPreference: WorkerThread.status) {
      await work()
      done.signal()
    }
    _ = done.wait(timeout: .now() + limit)
  }
}
