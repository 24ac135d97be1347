import Glibc
import HookScheduling
import Hooks
import HostTools
import NetworkTypes

/// The hooks that a helper runs, and what becomes of them when vipd has exited.
struct HookRunners {
  private static let pollMicroseconds: UInt32 = 50_000

  /// Where a vipd that was started again responds; nil before the first order.
  var controlSocket: String?
  /// By the IDs of their jobs.
  private var runners: [String: HookRunner] = [:]

  private var schedules: [HookSchedule] { runners.values.map(\.schedule) }

  /// When ``HookSchedule/Event/timer`` is due.
  var deadline: Instant? { schedules.compactMap(\.deadline).min() }

  mutating func runner(for id: String) -> HookRunner {
    let runner = runners[id] ?? HookRunner()
    runners[id] = runner
    return runner
  }

  mutating func remove(_ id: String) { runners.removeValue(forKey: id)?.handle(.cancel) }

  func broadcast(_ event: HookSchedule.Event) {
    for runner in runners.values { runner.handle(event) }
  }

  /// Blocks until the hooks need this helper no longer, after vipd has exited. If vipd is started again within the
  /// lease, its new helper continues, and the role does not change.
  func finish() {
    broadcast(.daemonExited)
    while schedules.contains(where: \.hasWork), !hasDaemonRestarted {
      broadcast(.timer)
      waitBriefly()
    }
    broadcast(.cancel)
    while schedules.contains(where: \.isRunningHook) { waitBriefly() }
  }

  private func waitBriefly() {
    ServiceManager.notify("WATCHDOG=1")
    usleep(Self.pollMicroseconds)
  }

  private var hasDaemonRestarted: Bool {
    guard let controlSocket else { return false }
    return RawSocketAddress(path: controlSocket)?.respondsToHTTP() == true
  }
}
