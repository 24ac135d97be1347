import NetworkTypes
import RouterTypes

/// The state of a handover in progress: the successor, and the current step. The logic is in `Election`.
public struct Handover: Sendable {
  public enum Step: Sendable, Equatable {
    /// The prepare step: the holder waits for the successor to respond that it is ready.
    case preparing(since: Instant, until: Instant)
    /// The transfer step: the holder waits for the successor to report that its kernel has the addresses.
    case transferring(since: Instant, until: Instant)
  }

  /// The successor and the step together. `Election` compares two of these to see whether a handover has advanced.
  struct Progress: Equatable {
    var successor: Successor
    var step: Step
  }

  public var successor: Successor
  public var step: Step
  /// The candidates that have failed in this handover.
  var passedOver: Set<Successor> = []
  /// Whether any candidate was told to take over, which may have disturbed clients.
  var hasBegunTransfer = false
  /// Whether the holder keeps the addresses during the handover. False once it cannot serve, as after losing its link.
  var keepsAddresses = true

  var progress: Progress { Progress(successor: successor, step: step) }

  /// When the present step times out.
  var deadline: Instant {
    switch step {
    case .preparing(_, let end), .transferring(_, let end): end
    }
  }

  public var isTransferring: Bool {
    if case .transferring = step { true } else { false }
  }
}

public enum Successor: Sendable, Hashable {
  /// A peer that runs vipd and sends hellos, identified by its primary address.
  case member(IPAddress)
  /// Whichever router takes over when the holder advertises a lower priority.
  case plainVRRP
}

/// Delays the retry of an aborted handover, because each attempt may disturb clients.
struct HandoverBackoff: Sendable {
  /// The facts that led to the handover. If any of them changes, the backoff is canceled.
  struct Motive: Sendable, Equatable {
    var ownPriority: UInt8
    var successor: Successor
    var successorsPriority: UInt8?
  }

  var motive: Motive?
  var failed: Successor
  var obstacle: HandoverObstacle
  var length: Duration
  /// When the backoff ends; nil once it is over. The other fields are kept, so that the next backoff can be longer.
  var end: Instant?
}
