// The control server's interface to the daemon.

import ControlAPI
import Failover
import Status
import VRRP

/// What the control server needs of the daemon: its status, its events, and the execution of commands.
public protocol ControlSource: Sendable {
  /// The node's current status. Each listener calls this at most every 20 ms, and again after a command.
  ///
  /// - Parameter watch: has the other nodes' reports.
  nonisolated(nonsending) func status(with watch: ClusterWatch) async -> NodeStatus

  /// The node's report, and what its election knows. That is much cheaper than the whole status.
  nonisolated(nonsending) func localState() async -> LocalState

  /// Sets what other nodes show about this one. Returns at once.
  func publishReport(_ message: ReportMessage)

  /// Carries out what ``ClusterWatch`` has concluded from the state of the cluster. Returns at once.
  func perform(_ action: WatchAction)

  /// Sends the alerts that are due, without waiting for their delivery.
  ///
  /// - Returns: Whether the caller must call again in about a second, even if the status does not change.
  func updateAlerts(with view: ClusterView) -> Bool

  /// Executes an admin's command, and returns when it is complete.
  nonisolated(nonsending) func execute(_ command: ControlCommand, with watch: ClusterWatch) async throws(ControlFailure)
    -> ControlConfirmation

  /// The last transitions of this node.
  var history: History { get }

  /// The events of this node.
  var events: EventBroadcaster { get }
}

/// What ``ClusterWatch`` asks of the rest of the daemon.
public enum WatchAction: Sendable {
  /// Demote this node in a virtual router, or end its demotion (nil).
  case setDemotion(Demotion?, in: VRID)
  /// Connect to the standbys of these virtual routers, and of no others.
  case surveyOutages(Set<VRID>)
}
