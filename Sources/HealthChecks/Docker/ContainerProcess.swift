// Notices the end of a container before Docker reports it. Docker first takes down the container's network, and lists it as running
// until then: 0.2 s on an idle host, and longer on a busy one.
//
// A container's processes are found by their control group, whose path has the container's ID. If vipd runs in a container itself, it
// sees none of them, and Docker's report decides alone.

import Synchronization

/// The first process of the container that was last found healthy.
final class ContainerProcess: Sendable {
  private struct Known {
    var container: String
    /// Nil if it is not visible.
    var process: WatchedProcess?
  }

  private let table = ProcessTable()
  private let known = Mutex<Known?>(nil)

  /// Nil if it is not visible.
  var watched: WatchedProcess? { known.withLock { $0?.process } }

  /// Whether a container had processes, and has none now. Otherwise this container is watched from now on.
  func hasEnded(_ container: String) -> Bool {
    let last = known.withLock { $0?.container == container ? $0 : nil }
    if let last, last.process?.hasEnded != true { return false }
    // Docker may have started it again.
    let first = container.isEmpty ? nil : table.oldestProcess(inControlGroup: container)
    if last != nil, first == nil { return true }
    let process = first.map { WatchedProcess($0, watchable: table.hasOurNumbers) }
    known.withLock { $0 = Known(container: container, process: process) }
    return false
  }
}
