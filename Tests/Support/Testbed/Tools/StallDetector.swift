// Detects stalls of this machine, which affect every program on it. One real-time thread per processor does nothing but measure
// how late it wakes up. Virtual machines stall like this if their host has no CPU time for them. Only failures at other times are
// the daemon's.

import CTestTools
import Glibc
import HostTools
import NetworkTypes
import Synchronization

public final class StallDetector: Sendable {
  private static let step = Duration.milliseconds(1)

  private let stopping = Atomic<Bool>(false)
  private let longest = Mutex<Duration>(.zero)
  private let count = Atomic<Int>(0)
  private let threads = Mutex<[HostThread]>([])

  /// Starts the detector.
  ///
  /// - Parameter limit: a processor must stall for longer than this to be counted.
  public init(longerThan limit: Duration) throws(TestbedError) {
    for processor in 0..<max(1, CInt(sysconf(CInt(_SC_NPROCESSORS_ONLN)))) {
      let thread = try startThread(named: "vipd-standstill") { [self] in
        // Without the privilege for real-time scheduling, a mere lack of CPU time also counts as a stall.
        HostThread.becomeRealTime(priority: 90)
        _ = vipd_pin_thread(processor)
        watch(limit)
      }
      threads.withLock { $0.append(thread) }
    }
  }

  /// Stops the detector.
  ///
  /// - Returns: the number of stalls that were longer than the limit, and the longest one.
  public func stop() -> (count: Int, longest: Duration) {
    stopping.store(true, ordering: .releasing)
    for thread in threads.withLock({ $0 }) { thread.join() }
    return (count.load(ordering: .relaxed), longest.withLock { $0 })
  }

  private func watch(_ limit: Duration) {
    var last = Instant.now()
    while !stopping.load(ordering: .acquiring) {
      usleep(UInt32(Self.step / .microseconds(1)))
      let now = Instant.now()
      let late = now - last - Self.step
      last = now
      if late > limit { count.add(1, ordering: .relaxed) }
      longest.withLock { $0 = max($0, late) }
    }
  }
}
