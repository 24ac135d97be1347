// The control server's interface to the daemon.

import ControlAPI
import Failover

package protocol ControlSource: Sendable {
  /// The node's current status. Called at most every 20 ms, and never twice at the same time.
  nonisolated(nonsending) func status() async -> NodeStatus

  /// What reports to other nodes need.
  ///
  /// - Parameter isUnsteady: whether all nodes should report once a second, even if nothing changes.
  nonisolated(nonsending) func briefStatus(isUnsteady: Bool) async -> BriefStatus

  /// - Returns: A message for the admin.
  func execute(_ command: ControlCommand) async throws(ControlFailure) -> String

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
  /// Whether nothing changes on any node.
  var isSteady: Bool
  /// The interface of the address from which this node sends reports, if that interface is in a VRF.
  var vrfInterface: Int?

  package init(
    _ status: NodeStatus, time: UInt64 = 0, members: [Member] = [], isSteady: Bool = false, vrfInterface: Int? = nil
  ) {
    self.vrfInterface = vrfInterface
    self.status = status
    self.time = time
    self.members = members
    self.isSteady = isSteady
  }
}
