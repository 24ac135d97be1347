import Glibc
import Synchronization
import TestTraits
import Testing

@testable import Daemon

/// Only the VRRP thread may send keep-alives to the service manager's watchdog.
@Suite("Watchdog", .usesRealTime)
struct WatchdogTests {
  @Test("It gets keep-alives while the VRRP thread runs, and none while the thread is blocked")
  func feeding() async throws {
    final class Count: Sendable {
      let fed = Atomic(0)
    }
    let count = Count()
    // Without interfaces, only the watchdog's own timer wakes up the thread.
    let harness = try Harness(
      interfaces: [], watchdog: Watchdog(timeout: .milliseconds(40)) { count.fed.add(1, ordering: .relaxed) })
    try await eventually("several keep-alives") { count.fed.load(ordering: .relaxed) >= 5 }
    // While the thread is blocked, no other thread may send keep-alives.
    final class Stall: Sendable {
      let fed = Atomic(-1)
    }
    let stall = Stall()
    harness.loop.execute {
      let before = count.fed.load(ordering: .relaxed)
      usleep(200_000)
      stall.fed.store(count.fed.load(ordering: .relaxed) - before, ordering: .relaxed)
    }
    try await eventually("the thread continues") { stall.fed.load(ordering: .relaxed) >= 0 }
    #expect(stall.fed.load(ordering: .relaxed) == 0)
    await harness.end()
  }
}
