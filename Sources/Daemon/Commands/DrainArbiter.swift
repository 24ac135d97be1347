import ControlAPI
import HostTools
import NetworkTypes

/// Orders the commands of several admins on one node: the later one counts.
///
/// `vipctl resume` and `vipctl drain --force` cancel each drain that has begun earlier, and still waits for its successor.
/// vipctl may repeat such a drain, so a drain is known by the time of its first request.
final class DrainArbiter {
  /// Whether a drain is handing the addresses over. A failure restores the state from before it, so no other may begin.
  var isHandingOver: Bool = false
  private var lastOverride: (command: String, time: Instant)?

  func cancelWaitingDrains(for command: String) { lastOverride = (command, .now()) }

  func requireNoOverride(since begin: Instant) throws(ControlFailure) {
    guard let lastOverride, lastOverride.time >= begin else { return }
    throw ControlFailure("this drain was canceled by `\(lastOverride.command)` while it waited")
  }
}
