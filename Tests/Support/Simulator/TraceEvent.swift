import Failover
import NetworkTypes
import RouterTypes
import VRRP

/// Everything that one event caused.
public struct Step: Sendable, Hashable {
  public var time: Instant
  public var trace: [TraceEvent]

  public init(time: Instant, trace: [TraceEvent]) {
    self.time = time
    self.trace = trace
  }
}

/// The events of a run, in order. Checkers and transcripts use only these, never the simulator's state.
public enum TraceEvent: Sendable, Hashable {
  case incident(ExternalEvent)
  /// vipd on this node received an input other than an advertisement.
  case noticed(String, Notice)
  /// A polled check has another result than in its previous run, whether or not that changes its tracker.
  case polled(String, check: String, hasPassed: Bool)
  case sent(Sending)
  /// A holder asks another node to take over.
  case named(String, successor: String, VRID)
  /// A node adds this to the history.
  case moved(String, Move)
  /// The VRID is nil if it could not be read.
  case discarded(String, DiscardReason, VRID?)
  case transition(String, VRID, Transition)
  /// The node's programs run for this role.
  case followed(String, VRID, StateName)
  /// The node's notify script starts.
  case script(String, VRID, role: String)
  /// The node's handover has begun, ended, or reached another step. It `isPreparing` until the successor is ready, and
  /// then `isTransferring` until it ends.
  case handover(String, VRID, isPreparing: Bool, isTransferring: Bool)
  case installed(String, VRID, [VirtualAddress])
  case removed(String, VRID, [VirtualAddress])
  /// The kernel removed addresses because their lease ended.
  case expired(String, VRID, [VirtualAddress])
  /// Another program removed them.
  case taken(String, VRID, [VirtualAddress])
  case announced(Announcement)
  /// A client's neighbor table changed: the address is at this node.
  case learned(client: String, IPAddress, at: String)
  /// The node repeatedly asked for a deadline in the past. It gets no more deadlines until it receives another input.
  case spinning(String)

  public enum Notice: Sendable, Hashable {
    /// With the current content of the file.
    case started([VirtualRouterConfiguration])
    case stopped
    case tracker(String, isUp: Bool)
    case link(isUp: Bool)
    case reloaded([VirtualRouterConfiguration])
    /// Nil for the end of a drain.
    case drained(isForced: Bool?)
    /// The virtual routers that an admin has moved here.
    case pinned(Set<VRID>)
    /// Until when the node leaves the addresses to a healthy holder, because it has failed repeatedly.
    case damped([VRID: Instant])
    /// The virtual routers in which the node does not fail back, because its demotion has expired without a repair.
    case unrepaired(Set<VRID>)
    /// The virtual routers in which the node says that it has lost its default route.
    case unrouted(Set<VRID>)
    /// Whether priorities do not tell what the node does: it is demoted, it ignores a failed check, its firewall
    /// refuses its packets, or it backs off after an aborted handover.
    case ownTrouble(Bool)
    /// A demotion of the node has begun, or has ended for another reason than a boot.
    case demoted(VRID, Bool)
  }
}

/// One copy of an advertisement, sent to one host.
public struct Sending: Sendable, Hashable {
  public var sender: String
  public var receiver: String
  public var advertisement: Advertisement
  public var family: IPFamily
  public var passage: Passage
  /// Sent because Adver_Timer fired, and not because anything changed.
  public var isRoutine: Bool
}

/// A gratuitous ARP or an unsolicited neighbor advertisement.
public struct Announcement: Sendable, Hashable {
  public var node: String
  /// The host whose hardware address the frame names: `node`, another node, or "an unknown host".
  public var holder: String
  public var vrid: VRID
  public var address: IPAddress
  /// What happened to the frame for each client, in the cluster's order.
  public var passages: [Passage]
}
