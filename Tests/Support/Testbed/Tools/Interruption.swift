import CLinux
import Glibc

/// Turns Ctrl-C and SIGTERM into a cancelled task, so that the cluster is removed before the process ends.
public enum Interruption {
  /// Runs `body`, and cancels its task at the first SIGINT or SIGTERM. From now on, these signals do not end the process. Call
  /// this only once.
  public static func cancelling<Result: Sendable>(
    _ body: @escaping @Sendable () async throws -> Result
  ) async throws -> Result {
    let signals = clinux_signals_as_bytes([SIGINT, SIGTERM], 2)
    guard signals >= 0 else { throw TestbedError("cannot catch signals", errno: errno) }
    let task = Task { try await body() }
    let watcher = Task {
      var number: UInt8 = 0
      while read(signals, &number, 1) != 1 { try await Task.sleep(for: .milliseconds(20)) }
      task.cancel()
    }
    defer { watcher.cancel() }
    return try await task.value
  }
}
