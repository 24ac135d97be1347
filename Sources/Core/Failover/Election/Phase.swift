// Where a node is in the election of one virtual router. Each case holds the data that exists only in that phase.
//
//   inactive ─▶ standby ─▶ holding ◀─▶ handingOver ─▶ standby or inactive

import NetworkTypes
import RouterTypes
import VRRP

/// This node's state in the election of one virtual router.
///
/// The rare, large cases are `indirect`, because each event reads the phase many times, and each read copies it.
public enum Phase: Sendable {
  /// The node does not participate. `successor` is the router to which it has left the addresses.
  case inactive(ParticipationBlocker, successor: ActiveRouter?)
  case standby(KnownHolder)
  case holding(Tenure)
  indirect case handingOver(Tenure, Handover)

  /// The role that hooks and the status see. It is Active for as long as the election wants the addresses on this node.
  public var role: StateName {
    switch self {
    case .inactive: .initialize
    case .standby: .backup
    case .holding: .active
    case .handingOver(_, let handover): handover.keepsAddresses ? .active : .initialize
    }
  }

  /// What the node knows about the holder; nil unless it is a standby.
  var knownHolder: KnownHolder? {
    guard case .standby(let known) = self else { return nil }
    return known
  }

  /// The present period as the holder; nil unless the node is the holder.
  var tenure: Tenure? {
    switch self {
    case .holding(let tenure), .handingOver(let tenure, _): tenure
    case .inactive, .standby: nil
    }
  }

  public var handover: Handover? {
    guard case .handingOver(_, let handover) = self else { return nil }
    return handover
  }

  /// Whether the holder is waiting before it retries an aborted handover.
  public var isBackingOff: Bool { tenure?.backoff?.end != nil }

  /// Modifies a holder's ``Tenure`` in place. Does nothing in other phases.
  mutating func updateTenure(_ change: (inout Tenure) -> Void) {
    guard var tenure else { return }
    change(&tenure)
    if let handover {
      self = .handingOver(tenure, handover)
    } else {
      self = .holding(tenure)
    }
  }

  /// Changes a handover, if there is one.
  mutating func updateHandover(_ change: (inout Handover) -> Void) {
    guard case .handingOver(let tenure, var handover) = self else { return }
    change(&handover)
    self = .handingOver(tenure, handover)
  }
}

/// What a standby knows about the holder. The case determines how advertisements affect its Active_Down_Timer.
public enum KnownHolder: Sendable {
  /// No advertisement has arrived.
  case nobody
  /// The standby accepts this router as the holder, and restarts the timer at each of its advertisements.
  case following(ActiveRouter)
  /// This router has a lower priority and cannot hand over, so its advertisements are ignored. RFC 9568 §6.4.2
  case preempting(ActiveRouter)
  /// This router has sent priority 0, so the timer runs for Skew_Time only.
  case releasing(ActiveRouter)
  /// This member has said that it is no longer the holder, and no other one has been heard since.
  case resigned(ActiveRouter)

  /// The router that has the addresses now.
  var router: ActiveRouter? {
    switch self {
    case .following(let router), .preempting(let router), .releasing(let router): router
    case .nobody, .resigned: nil
    }
  }
}

/// The state that a node keeps from its takeover until it steps down.
public struct Tenure: Sendable {
  let since: Instant
  /// The fitness that the holder reports to other nodes. A handover holds back a lower priority until the successor is
  /// ready, because any VRRP router could take over on seeing it.
  var publishedFitness: Fitness
  var lastAdvertisement: SentAdvertisement
  /// When this node last handled an event while an advertisement was due. It may have claimed the addresses in a hello
  /// at that moment, so the stall rule is suspended briefly afterward, to let the advertisement follow.
  var lastWakeUp: Instant?
  /// When this node last advertised in response to another Active Router. Used to rate-limit those responses.
  var lastReply: Instant?
  /// The delay before retrying an aborted handover; nil if there is none to retry.
  var backoff: HandoverBackoff?

  struct SentAdvertisement {
    let time: Instant
    /// The stall rule's limit at that time. A reload does not change it, because the standbys' timers still run on the
    /// interval that was advertised.
    let maxAbsence: Duration
  }
}
