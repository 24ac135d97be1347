// The control server's interface to the daemon.

import ControlAPI
import FailoverNode

package protocol ControlSource: Sendable {
  /// The node's current status. Called at most every 20 ms, and never twice at the same time.
  nonisolated(nonsending) func status() async -> NodeStatus

  /// What reports to other nodes need.
  nonisolated(nonsending) func briefStatus() async -> BriefStatus

  /// Reads the cluster file again and applies it.
  ///
  /// - Returns: What changed, or why the file was rejected. A rejected file does not change anything.
  func reload() async -> Result<String, ControlFailure>

  /// Moves this node's addresses to other nodes and keeps it out of elections.
  ///
  /// - Returns: The virtual routers that were handed over, or those that no other node took over and that this node keeps.
  func drain(_ request: DrainRequest) async -> Result<String, ControlFailure>

  /// Moves addresses to a node, which keeps them until it fails.
  func move(_ request: MoveRequest) async -> Result<String, ControlFailure>

  /// Stops waiting for a voter that is gone.
  func forget(_ request: ForgetRequest) async -> Result<String, ControlFailure>

  /// Ends a drain, or a move to this node.
  func resume() async -> Result<String, ControlFailure>

  /// Switches to the installed version of vipd.
  func upgrade() async -> Result<String, ControlFailure>

  /// The last transitions of this node.
  var history: TransitionHistory { get }

  /// The events of this node.
  var events: EventBroadcaster { get }
}

/// The members have secrets, so only the status may leave this process.
package struct BriefStatus: Sendable {
  /// Without most texts and numbers.
  var status: NodeStatus
  /// The time by the clock of this node's hellos.
  var time: UInt64
  var members: [Member]

  package init(_ status: NodeStatus, time: UInt64 = 0, members: [Member] = []) {
    self.status = status
    self.time = time
    self.members = members
  }
}

/// The options of `vipctl drain`.
package struct DrainRequest: Sendable, Hashable {
  /// Nil for a drain that lasts until `vipctl resume`.
  var duration: Duration?
  /// Whether the node releases its addresses even if no other node takes over.
  var isForced: Bool

  init(duration: Duration? = nil, isForced: Bool = false) {
    self.duration = duration
    self.isForced = isForced
  }

  /// From a request's query: `for=1800&force=true`, both optional.
  init(query: Substring) throws(ControlFailure) {
    self.init()
    for pair in query.split(separator: "&") {
      let parts = pair.split(separator: "=", maxSplits: 1)
      switch (parts.first, parts.count == 2 ? parts[1] : nil) {
      case ("for", let value?):
        guard let seconds = Int(value), (1...Self.longest).contains(seconds) else {
          throw ControlFailure("for=\(value.prefix(40)): must be a whole number of seconds, 1 to \(Self.longest)")
        }
        duration = .seconds(seconds)
      case ("force", "true"?): isForced = true
      case ("force", "false"?): isForced = false
      default: throw ControlFailure("\(pair.prefix(40)): unknown option (use for=SECONDS or force=true)")
      }
    }
  }

  /// One year.
  private static let longest = 365 * 24 * 3600
}
