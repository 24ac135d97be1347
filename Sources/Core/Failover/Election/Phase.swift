// Where a node is in the election of one virtual router. Each case holds the data that exists only in that phase.
//
//   inactive ─▶ standby ─▶ (awaitingQuorum) ─▶ holding ◀─▶ handingOver ─▶ standby or inactive

import NetworkTypes
import RouterTypes
import VRRP

/// Each event reads the phase many times, and each read copies it. So the rare, large cases are `indirect`.
public enum Phase: Sendable {
  /// The node does not participate. `successor` is the router to which it has left the addresses.
  case inactive(Blocker, successor: ActiveRouter?)
  case standby(KnownHolder)
  /// A standby that takes over, for this reason, as soon as it has the votes.
  indirect case awaitingQuorum(Transition.Reason, KnownHolder)
  case holding(Tenure)
  indirect case handingOver(Tenure, Handover)

  /// The state as the kernel, the hooks, and people see it. It is Active exactly while the node wants the addresses.
  public var role: StateName {
    switch self {
    case .inactive: .initialize
    case .standby, .awaitingQuorum: .backup
    case .holding: .active
    case .handingOver(_, let handover): handover.keepsAddresses ? .active : .initialize
    }
  }

  /// What the node knows about the holder; nil unless it is a standby.
  var knownHolder: KnownHolder? {
    switch self {
    case .standby(let known), .awaitingQuorum(_, let known): known
    case .inactive, .holding, .handingOver: nil
    }
  }

  /// The present period as the holder; nil unless the node is the holder.
  var tenure: Tenure? {
    switch self {
    case .holding(let tenure), .handingOver(let tenure, _): tenure
    case .inactive, .standby, .awaitingQuorum: nil
    }
  }

  public var handover: Handover? {
    guard case .handingOver(_, let handover) = self else { return nil }
    return handover
  }

  /// Whether a handover was aborted, and is not tried again yet.
  public var isBackingOff: Bool { tenure?.backoff?.end != nil }

  public var awaitsQuorum: Bool {
    if case .awaitingQuorum = self { true } else { false }
  }

  /// Changes what a standby knows, and keeps its phase.
  mutating func learn(_ known: KnownHolder) {
    switch self {
    case .standby: self = .standby(known)
    case .awaitingQuorum(let reason, _): self = .awaitingQuorum(reason, known)
    case .inactive, .holding, .handingOver: break
    }
  }

  /// Changes a holder's data, and keeps its phase.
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

/// What a standby knows about the holder, and so why its Active_Down_Timer runs.
public enum KnownHolder: Sendable {
  /// No advertisement has arrived.
  case nobody
  /// Each advertisement of this router restarts the timer.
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

/// One period as the holder.
public struct Tenure: Sendable {
  let since: Instant
  /// What the other nodes are told. A handover holds back a lower priority until the successor is ready, because any
  /// VRRP router could take over when it sees that.
  var publishedFitness: Fitness
  var lastAdvertisement: Instant
  /// When this node last ran although an advertisement was due. It may send a hello first, and must then stand by that.
  var lastWakeUp: Instant?
  /// When this node last answered another Active Router.
  var lastReply: Instant?
  /// Set after a handover was aborted.
  var backoff: HandoverBackoff?
}
