// The data of a handover: who takes over, and how far that is. `Election` has the steps and their rules.

import NetworkTypes
import RouterTypes
import VRRP

public struct Handover: Sendable {
  public enum Step: Sendable, Equatable {
    /// Step 1: the successor must answer that it is ready.
    case asking(since: Instant, until: Instant)
    /// Step 2: the successor's kernel must confirm the addresses.
    case transferring(since: Instant, until: Instant)
  }

  public var successor: Successor
  public var step: Step
  /// The candidates that have failed in this handover.
  var passedOver: Set<Successor> = []
  /// Whether any candidate was told to take over, which may have disturbed clients.
  var hasBegunTransfer = false
  /// False from the moment at which the holder cannot serve, for example without its link.
  var keepsAddresses = true

  /// When the present step has failed.
  var deadline: Instant {
    switch step {
    case .asking(_, let end), .transferring(_, let end): end
    }
  }

  public var isTransferring: Bool {
    if case .transferring = step { true } else { false }
  }
}

public enum Successor: Sendable, Hashable {
  /// A vipd that answers on the channel, by its primary address.
  case member(IPAddress)
  /// Whichever router takes over when the holder advertises a lower priority.
  case plainVRRP
}

/// Keeps a holder from repeating a handover that was aborted. Each attempt may disturb clients.
struct HandoverBackoff: Sendable {
  /// Why a holder would hand over. If any of it changes, that is another handover, which does not wait.
  struct Motive: Sendable, Equatable {
    var ownPriority: UInt8
    var successor: Successor
    var successorsPriority: UInt8?
  }

  var motive: Motive?
  var failed: Successor
  var obstacle: Obstacle
  var length: Duration
  /// When the backoff ends; nil once it is over. The next backoff is then twice as long.
  var end: Instant?
}
