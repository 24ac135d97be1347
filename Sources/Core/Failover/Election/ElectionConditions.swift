// All that an election needs to know from the rest of the node. It gets a new value with each event, and never asks
// why.

import NetworkTypes
import RouterTypes
import VRRP

public struct ElectionConditions: Sendable {
  public var fitness = Fitness.absent
  /// Why the priority is 0, or why this node is the last resort.
  public var blocker: Blocker?
  /// The most that this node advertises. See ``PortProbation``.
  public var maxAdvertisedPriority = UInt8.max
  /// Whether `vipctl move` has pinned the addresses here. Only for the reason of a transition.
  public var isPinned = false
  /// Whether this node has failed more than once lately.
  public var isFlapping = false

  /// The other nodes that run vipd, and have said something on the channel.
  public var members: [MemberState] = []
  /// The members to which this holder does not hand over for now. See ``CheckComparison``.
  public var withheld: [IPAddress] = []
  /// The highest priority that the file gives to a peer that sends no hellos (keepalived, or a vipd without the key); 0
  /// if there is no such peer.
  public var bestPlainPeer: UInt8 = 0
  /// Whether a host that once ran vipd may run another VRRP implementation now. A Backup sends nothing that shows it.
  public var hasSilentPeer = false

  /// False if the file requires a quorum, and this node has none.
  public var hasQuorum = true
  /// The members that can get a quorum as soon as this node has released its own.
  public var electable: [IPAddress] = []
  /// After this time without an advertisement, the lease has ended, and another node may have taken over.
  public var maxAbsence = Duration.seconds(3)

  public init() {}

  /// Whether the addresses are of any use here until a successor has them.
  var canServe: Bool { fitness.priority > 0 || blocker?.allowsHandover != false }

  /// The members that a holder can ask to take over. A node that the file no longer names is better than no holder.
  func candidates(at now: Instant) -> [Candidate] {
    var candidates: [Candidate] = []
    candidates.reserveCapacity(members.count)
    for member in members where member.isStandby(at: now) && member.receivesThisNode {
      if member.isConfigured || fitness.priority == 0 { candidates.append(member.candidate) }
    }
    return candidates
  }

  /// The successor's state; nil for plain VRRP, and for a member that has fallen silent.
  func state(of successor: Successor, at now: Instant) -> MemberState? {
    guard case .member(let address) = successor else { return nil }
    return members.current(address, at: now)
  }
}
