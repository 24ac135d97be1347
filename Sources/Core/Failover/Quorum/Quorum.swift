// Connects `Voting` with one virtual router's election and with the members. Only for `when_cut_off: release`.

import NetworkTypes
import Peers
import RouterTypes
import VRRP

/// One virtual router's vote, with the mapping between members and voters.
public struct Quorum: Sendable {
  public private(set) var voting: Voting
  /// The voters of the latest configuration that contained this virtual router.
  private var voters: [Voter]
  /// Whether this node could get a quorum, as of the last ``startRoundIfDue(at:)``.
  public private(set) var isElectable = false

  /// How long a node that was removed from the configuration keeps waiting for requests, so that the other voters can
  /// learn from its responses that it has left.
  static let lingerAfterRemoval = Duration.seconds(3)

  /// - Parameter saved: the lists of voters that an earlier vipd has persisted.
  init(_ rule: QuorumRule, own: IPAddress, saved: VoterLists?, hasAddresses: Bool, seed: UInt64, at now: Instant) {
    // Discard the persisted lists if the address family has changed, because their addresses no longer match any
    // member.
    let isSameFamily = saved?.lists.last?.first?.address.family == own.family
    let incarnation = seed &+ now.stampMicroseconds
    voting = Voting(
      rule, own: own, saved: isSameFamily ? saved : nil, hasAddresses: hasAddresses, incarnation: incarnation, at: now)
    voters = rule.voters
  }

  /// When this node's right to the addresses ends; nil if it has none.
  var end: Instant? {
    guard case .holder(let end) = voting.stance else { return nil }
    return end
  }

  /// The deadline for stopping the hooks if vipd dies or hangs; nil unless this node is the holder. It is the latest
  /// time at which the kernel may still have the addresses: until then, a restarted vipd can continue as the holder.
  public var hookEnd: Instant? {
    guard let end else { return nil }
    guard let leaseEnd = voting.leaseEnd else { return end }
    return leaseEnd + Timing.addressExpirySlack
  }

  var deadline: Instant? { earliest(voting.nextRound, end) }

  /// - Parameter rule: nil if this node was removed from the virtual router's configuration.
  mutating func apply(_ rule: QuorumRule?, at now: Instant) {
    voters = rule?.voters ?? voters
    voting.apply(rule, at: now)
  }

  /// The address that identifies a member in the lists of voters; nil if it does not vote. A member that was removed
  /// from the configuration keeps voting as long as an older list contains it.
  public func voter(_ member: Member) -> IPAddress? {
    guard member.isConfigured || member.removedAt != nil else { return nil }
    let known = member.isConfigured ? voters : voting.voters.filter { !voting.lists.isConfigured($0.address) }
    return known.first { $0.node == member.node }?.address
  }

  /// The primary addresses of the members that want the addresses, and can get a quorum.
  func electable(among members: RouterMembers, at now: Instant) -> [IPAddress] {
    voting.voters.filter { voting.priority(of: $0.address, at: now) != nil }.map { voter in
      members[voter.node]?.address ?? voter.address
    }
  }

  /// Sets whether a node that is not Active seeks the addresses or only votes. See ``Voting/stand(with:isVacant:)``.
  mutating func stand(with priority: Priority?, isVacant: Bool) { voting.stand(with: priority, isVacant: isVacant) }

  /// The ballots to send now. Also updates ``isElectable``.
  mutating func startRoundIfDue(at now: Instant) -> [(ballot: Ballot, voter: IPAddress)] {
    defer { isElectable = voting.isElectable(at: now) }
    return voting.startRoundIfDue(at: now)
  }

  /// Handles a member's ballot, and returns the reply; nil if none is due, or the member does not vote.
  mutating func receive(_ ballot: Ballot, from member: Member, at now: Instant) -> Ballot? {
    voter(member).flatMap { voting.receive(ballot, from: $0, at: now) }
  }

  mutating func forget(_ node: String, at now: Instant) {
    for vote in voting.votes(at: now) where vote.voter.node == node && vote.state == .silent {
      voting.forget(vote.voter.address, at: now)
    }
  }
}
