import ControlAPI
import Status

/// What the control server needs of the daemon: its status, its events, and the execution of commands.
public protocol ControlSource: Sendable {
  /// The node's current status, and the history at the same moment. Reading them changes nothing. Each listener calls
  /// this at most every 20 ms, and again after a command.
  nonisolated(nonsending) func readout() async -> Readout

  /// Executes an admin's command, and returns when it is complete.
  nonisolated(nonsending) func execute(_ command: ControlCommand) async throws(ControlFailure) -> ControlConfirmation

  /// Asks all nodes to repeat their health checks and probes, and this one to examine its files on disk.
  func requestRecheck() async

  /// The events of this node.
  var events: EventBroadcaster { get }
}

public typealias Readout = (status: NodeStatus, history: HistoryLog, publicDigest: PublicDigest)
