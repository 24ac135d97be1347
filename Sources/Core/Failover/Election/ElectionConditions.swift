import NetworkTypes
import RouterTypes

/// The inputs that an election needs from the rest of the node. `RouterHealth` computes them for each event, so the
/// election does not have to know about trackers or links.
public struct ElectionConditions: Sendable {
  public var fitness = Fitness.absent
  /// Why the priority is 0, or why this node is the last resort.
  public var blocker: ParticipationBlocker?
  /// The highest priority that this node may advertise. See ``PortProbation``.
  public var maxAdvertisedPriority = UInt8.max
  /// Whether `vipctl move` has pinned the addresses to this node. This affects only the reason reported for a takeover.
  public var isPinned = false
  /// Whether this node has failed more than once lately.
  public var isFlapping = false

  /// The latest state of each peer that has sent a hello about this virtual router.
  public var members: [MemberState] = []
  /// The members to which this holder must not hand over yet: they may share its failed check (see ``CheckComparison``),
  /// or they are unhealthy while this holder is only drained.
  public var withheld: [IPAddress] = []
  /// The highest configured priority among the plain peers (keepalived, or a vipd without the key); 0 if there are
  /// none.
  public var bestPlainPeer: UInt8 = 0
  /// Whether a peer's vipd has fallen silent, so that another VRRP implementation may have replaced it. This node
  /// cannot know for sure, because a VRRP Backup sends no packets.
  public var hasSilentPeer = false

  /// How long a holder may go without advertising before it must assume that another node took over (stall rule).
  public var maxAbsence = Duration.seconds(3)

  public init() {}

  var hasPlainPeer: Bool { bestPlainPeer > 0 }

  /// Whether this node can still serve clients, and so should keep the addresses until a successor has them.
  var canServe: Bool { fitness.participates || blocker?.allowsHandover != false }

  /// The members that this holder can ask to take over. Members that were removed from the configuration are included
  /// only if this node has priority 0, because the addresses might otherwise have no holder.
  func candidates(at now: Instant) -> [Candidate] {
    var candidates: [Candidate] = []
    candidates.reserveCapacity(members.count)
    for member in members where member.isStandby(at: now) && member.receivesThisNode {
      if member.isConfigured || !fitness.participates { candidates.append(member.candidate) }
    }
    return candidates
  }

  /// The successor's state; nil for plain VRRP, and for a member that has fallen silent.
  func state(of successor: Successor, at now: Instant) -> MemberState? {
    guard case .member(let address) = successor else { return nil }
    return members.current(address, at: now)
  }
}
