// Allows one measurement at a time on this machine, because simultaneous measurements influence each other.

import Glibc

public enum ExclusiveMeasurement {
  /// Runs `body` while no other process or task on this machine is in this function. Waits for its turn without a time limit.
  /// Calls must not be nested.
  @discardableResult
  public static func run<Result>(_ body: () async throws -> Result) async throws -> Result {
    let path = "\(try TestbedDirectory.base())/measuring.lock"
    let descriptor = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
    guard descriptor >= 0 else { throw TestbedError("cannot use \(path)", errno: errno) }
    // The kernel releases the lock when the descriptor is closed, even if this process dies.
    defer { close(descriptor) }
    while flock(descriptor, LOCK_EX | LOCK_NB) != 0 { try await Task.sleep(for: .milliseconds(5)) }
    return try await body()
  }
}
