// Why a virtual router changed its state. `MessageFormatter` turns these values into text, with the names of nodes.

import NetworkTypes
import VRRP

/// A change of a virtual router's state, with its cause.
public struct Transition: Sendable, Hashable {
  public var from: StateName
  public var to: StateName
  public var reason: Reason

  public init(from: StateName, to: StateName, reason: Reason) {
    self.from = from
    self.to = to
    self.reason = reason
  }

  public enum Reason: Sendable, Hashable {
    /// The node started participating.
    case startup
    /// Priority 255: the virtual addresses are this node's own.
    case addressOwner
    /// Active_Down_Timer expired, and no advertisement ever arrived.
    case noAdvertisement
    /// Active_Down_Timer expired after this Active Router's last advertisement.
    case silence(ActiveRouter)
    /// This Active Router sent priority 0.
    case released(ActiveRouter)
    /// This Active Router had a lower priority.
    case preemption(ActiveRouter)
    /// An admin has moved the addresses here from this Active Router.
    case moved(ActiveRouter)
    /// This Active Router won the election.
    case superseded(ActiveRouter)
    /// This node yielded to an Active Router that should have lost, but would never yield: it does not receive this
    /// node's messages, or does not have this node in its configuration (one-way-link rule).
    case unheard(ActiveRouter)
    /// This node can no longer participate.
    case blocker(ParticipationBlocker)
    /// This node was Active, but did not run for this time (frozen, paused, or short of CPU time). Another node may
    /// have taken over.
    case absence(Duration)
    /// This node was Active until vipd restarted, a moment ago. No other node can have taken over.
    case resumption
  }
}

extension Transition.Reason {
  /// The other router that was involved; nil if there was none.
  public var otherRouter: ActiveRouter? {
    switch self {
    case .silence(let router), .released(let router), .preemption(let router), .moved(let router),
      .superseded(let router), .unheard(let router):
      router
    case .startup, .addressOwner, .noAdvertisement, .blocker, .absence, .resumption: nil
    }
  }
}

/// Another router, as its last advertisement describes it.
public struct ActiveRouter: Sendable, Hashable {
  /// Its primary address.
  public var address: IPAddress
  public var priority: AdvertisedPriority
  /// When that advertisement arrived.
  public var lastHeardAt: Instant

  public init(address: IPAddress, priority: AdvertisedPriority, lastHeardAt: Instant) {
    self.address = address
    self.priority = priority
    self.lastHeardAt = lastHeardAt
  }
}

/// The RFC's names of the states.
public enum StateName: String, Sendable, Hashable, Codable, CaseIterable {
  case initialize
  case backup
  case active
}

extension VirtualRouter.State {
  public var name: StateName {
    switch self {
    case .initialize: .initialize
    case .backup: .backup
    case .active: .active
    }
  }
}

/// Why a node does not participate in a virtual router's election, or participates only as the last resort.
public enum ParticipationBlocker: Sendable, Hashable {
  /// vipd is starting or stopping.
  case stopped
  /// This node is drained. Unless the drain is forced, a holder keeps the addresses until another node takes
  /// over.
  case drained(isForced: Bool)
  /// A reload changed this node's own address, its interface, or address ownership, so the virtual router restarts.
  case reconfigured
  /// The virtual router, or this node's part in it, was removed from the configuration.
  case removed
  case interfaceMissing(String)
  case interfaceDown(String)
  /// The interface was deleted and created again, or the address moved to another one. The value is the new interface's
  /// name.
  case interfaceReplaced(String)
  /// No interface has the node's own address.
  case addressNotHeld(String)
  /// The configured interface does not have the node's own address.
  case addressNotOn(interface: String, String)
  /// This node's own address is on a loopback or dummy interface, from which advertisements cannot reach other hosts.
  case addressOnLoopback(interface: String, String)
  /// No peer is in the same subnet as this node's address, and routers do not forward advertisements (RFC 9568
  /// §5.1.1.3).
  case peersElsewhere(String)
  /// The interface has no usable link-local address, which multicast over IPv6 needs as its source (TX-3).
  case linkLocalMissing(String)
  /// The multicast group could not be joined. The value is the kernel's error.
  case groupJoinFailed(String)
  /// No interface is in the network of this virtual address, although other nodes have one there.
  case networkMissing(String)
  /// Some of the addresses are in networks that do not work on this host. The value says which and why.
  case networkFailed(String)
  /// The kernel did not accept a virtual address. The value is its error.
  case addressesRefused(String)
  /// The thread that installs and renews addresses does not answer.
  case leaseNotRenewed
  /// This host's firewall refuses all of vipd's IP packets, and another node's does not.
  case firewall
  /// A tracker of weight 0 is down.
  case trackerDown(String)
  /// A tracker is down, and the configuration makes unhealthy nodes release the addresses even if no node is healthy.
  case unhealthy(String)
  /// The tracker that passes only on a database's primary is down. That is a replica's normal state.
  case notPrimary(String)
  /// A tracker of weight 0 was not checked yet.
  case trackerUnchecked(String)
}

extension ParticipationBlocker {
  /// Whether this host has lost its network.
  public var isCutOff: Bool {
    switch self {
    case .interfaceMissing, .interfaceDown, .addressNotHeld, .addressNotOn: true
    case .stopped, .drained, .reconfigured, .removed, .interfaceReplaced, .addressOnLoopback, .peersElsewhere,
      .linkLocalMissing, .groupJoinFailed, .networkMissing, .networkFailed, .addressesRefused, .firewall,
      .trackerDown, .unhealthy, .trackerUnchecked, .notPrimary, .leaseNotRenewed:
      false
    }
  }

  /// Whether any of the networks that the virtual router needs does not work on this host.
  public var isNetworkFault: Bool {
    switch self {
    case .firewall, .networkFailed, .networkMissing: true
    default: isCutOff
    }
  }

  /// Whether a holder can serve until a successor has taken over.
  public var allowsHandover: Bool {
    switch self {
    case .stopped, .drained, .unhealthy, .trackerDown, .removed: true
    case .reconfigured, .interfaceMissing, .interfaceDown, .interfaceReplaced, .addressNotHeld, .addressNotOn,
      .addressOnLoopback, .peersElsewhere, .linkLocalMissing, .groupJoinFailed, .networkMissing, .networkFailed,
      .addressesRefused, .leaseNotRenewed, .trackerUnchecked, .notPrimary, .firewall:
      false
    }
  }

  /// Whether the node still participates, with priority 1: it holds the addresses only while no other node can.
  public var isLastResort: Bool {
    switch self {
    case .drained(isForced: false), .networkFailed: true
    case .drained(isForced: true), .stopped, .reconfigured, .removed, .interfaceMissing, .interfaceDown,
      .interfaceReplaced, .addressNotHeld, .addressNotOn, .addressOnLoopback, .peersElsewhere, .linkLocalMissing,
      .groupJoinFailed, .networkMissing, .addressesRefused, .trackerDown, .unhealthy, .trackerUnchecked,
      .notPrimary, .firewall, .leaseNotRenewed:
      false
    }
  }
}
