// The clock of everything that runs on a host: trackers, the daemon, and measurements.

import Glibc
import NetworkTypes

extension Instant {
  /// The time of CLOCK_BOOTTIME, which is the same in all namespaces of a host. It includes the time that the host was
  /// suspended, so deadlines that passed are due when it wakes up.
  public static func now() -> Instant {
    var time = timespec()
    clock_gettime(CLOCK_BOOTTIME, &time)
    return Instant(sinceBoot: .seconds(time.tv_sec) + .nanoseconds(time.tv_nsec))
  }
}

/// Returns at `deadline`, or as soon as the task is cancelled.
public func sleep(until deadline: Instant) async {
  let remaining = Instant.now().duration(to: deadline)
  guard remaining > .zero else { return }
  try? await Task.sleep(for: remaining, clock: .continuous)
}
