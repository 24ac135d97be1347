import NetworkTypes
import Peers
import RouterTypes

/// How this node came to its present role in one virtual router. Failbacks, hellos, and the detection of split brains
/// depend on it.
public struct RoleHistory: Sendable {
  /// When this node entered its present role.
  public private(set) var since: Instant
  public private(set) var lastTransition: Transition?
  /// Why this node last became the holder.
  public private(set) var takeoverReason: Transition.Reason?
  /// When this node last left the addresses to another router; nil while it is the holder.
  public private(set) var yieldedAt: Instant?
  /// When this node last ceased to be the holder, with or without a successor.
  private(set) var releasedAt: Instant?

  /// - Parameter hasSuccessor: whether this node knows of another holder after the transition.
  mutating func record(_ transition: Transition, hasSuccessor: Bool, at now: Instant) {
    since = now
    lastTransition = transition
    if transition.to == .active {
      takeoverReason = transition.reason
      yieldedAt = nil
    } else if transition.from == .active {
      releasedAt = now
      if hasSuccessor { yieldedAt = now }
    }
  }

  /// The name of a member that receives other nodes, but not this one; nil if there is none. After a failback to this
  /// node, that member would hear no holder, and take over again.
  func memberThatMissesThisNode(among members: RouterMembers, at now: Instant) -> String? {
    for member in members.states where member.isAlive(at: now) && member.report.fitness.participates {
      if member.hearing == .members, isUnheard(by: member) { return member.node }
    }
    return nil
  }

  /// Whether a member does not receive this node's hellos. If this node has yielded to the member for that reason, this
  /// stays true until the member confirms a later hello.
  func isUnheard(by member: MemberState) -> Bool {
    guard member.receivesThisNode else { return true }
    guard case .unheard(let winner)? = lastTransition?.reason else { return false }
    return winner.address == member.address && !member.hasConfirmed(since)
  }
}
