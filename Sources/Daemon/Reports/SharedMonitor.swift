import Status
import Synchronization

/// The latest value of this node's `ClusterMonitor`. Only the status thread changes it, and no reader waits for that.
final class SharedMonitor: Sendable {
  private let value: Mutex<ClusterMonitor> = Mutex(ClusterMonitor())

  var latest: ClusterMonitor { value.withLock { $0 } }

  /// Returns at once. Both closures run on the status thread.
  func change<Result>(
    _ change: @escaping @Sendable (inout ClusterMonitor) -> Result,
    then completion: @escaping @Sendable (Result) -> Void = { _ in }
  ) {
    WorkerThread.status.submit { [self] in
      var monitor = latest
      let result = change(&monitor)
      value.withLock { $0 = monitor }
      completion(result)
    }
  }
}
