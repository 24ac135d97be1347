// Running out of file descriptors must not cost vipd its addresses. vipd opens its own descriptors at the start. But
// libdispatch, which runs Swift's tasks, opens a file in /proc up to once a second, and traps if it cannot
// (`_dispatch_workq_count_runnable_workers`). So some descriptors must always be free: vipd requires a minimum limit,
// and clients of the control interface may use only those that are left over.

import Dispatch
import HostTools

extension Descriptors {
  /// The lowest limit with which vipd starts: about 55 descriptors of its own, the margin, and some for clients.
  static let minLimit = 128

  /// A timer that exists only to make libdispatch open its descriptors. It is kept for as long as the process lives.
  private nonisolated(unsafe) static var timer: (any DispatchSourceTimer)?

  /// Makes libdispatch open its permanent descriptors now. This starts a thread, which would keep any privileges that
  /// the process has not dropped yet.
  static func reserve() {
    // libdispatch opens an epoll and a timer descriptor for the first timer on the shared thread pool.
    let timer = DispatchSource.makeTimerSource(queue: .global())
    let tenYears = DispatchTimeInterval.seconds(10 * 365 * 24 * 3600)
    timer.schedule(deadline: .now() + tenYears, leeway: .seconds(3600))
    // Without a handler, libdispatch logs a warning.
    timer.setEventHandler {}
    timer.activate()
    Self.timer = timer
  }

  /// Limits that leave enough descriptors for trackers, reloads, and libraries.
  static var clientLimits: ControlLimits {
    var limits = ControlLimits()
    guard let free else { return limits }
    let spare = max(0, free - margin)
    // The limit applies three times: to the Unix socket, to TCP, and to look-ups of clients' names.
    limits.connections = min(limits.connections, max(1, spare / 3))
    limits.eventStreams = min(limits.eventStreams, limits.connections / 2)
    return limits
  }

  /// The number of free descriptors that clients may not use.
  private static let margin = 32
}
