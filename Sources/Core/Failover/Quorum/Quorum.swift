// Connects `Voting` with one virtual router's election and with the members. Only for `when_cut_off: release`.

import NetworkTypes
import Peers
import RouterTypes
import VRRP

/// One virtual router's vote, with the mapping between members and voters.
public struct Quorum: Sendable {
  public private(set) var voting: Voting
  /// The voters of the last file that had the virtual router.
  private var voters: [Voter]
  /// Whether this node could get a quorum, as of the last ``startRoundIfDue(at:)``.
  public private(set) var isElectable = false

  /// How long a node that was removed from the file waits for another request. The others must learn that it has left.
  static let lingerAfterRemoval = Duration.seconds(3)

  /// - Parameter saved: the lists of an earlier vipd.
  init(_ rule: QuorumRule, own: IPAddress, saved: VoterLists?, hasAddresses: Bool, seed: UInt64, at now: Instant) {
    // Lists with addresses of another family name no member any longer.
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

  /// When the hooks must stop if vipd no longer runs; nil unless this node is the holder. A vipd that is started again
  /// continues as long as the kernel has the addresses.
  public var hookEnd: Instant? {
    guard let end else { return nil }
    guard let leaseEnd = voting.leaseEnd else { return end }
    return leaseEnd + Timing.kernelTardiness
  }

  var deadline: Instant? { earliest(voting.nextRound, end) }

  /// - Parameter rule: nil if the file no longer has this node in the virtual router.
  mutating func apply(_ rule: QuorumRule?, at now: Instant) {
    voters = rule?.voters ?? voters
    voting.apply(rule, at: now)
  }

  /// The address by which the lists know a member. One that was removed from the file votes as long as an older list
  /// has it.
  public func voter(_ member: Member) -> IPAddress? {
    guard member.isConfigured || member.removed != nil else { return nil }
    let known = member.isConfigured ? voters : voting.voters.filter { !voting.lists.isInFile($0.address) }
    return known.first { $0.node == member.node }?.address
  }

  /// The primary addresses of the members that want the addresses, and can get a quorum.
  func electable(among members: RouterMembers, at now: Instant) -> [IPAddress] {
    voting.voters.filter { voting.priority(of: $0.address, at: now) != nil }.map { voter in
      members[voter.node]?.address ?? voter.address
    }
  }

  /// Makes a node that is not Active a candidate or a mere voter. See ``Voting/stand(with:isVacant:)``.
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
