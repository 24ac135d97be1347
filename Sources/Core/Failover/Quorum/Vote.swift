// Who has voted for whom, as far as one node knows. For the status.

import NetworkTypes
import RouterTypes

/// What this node knows about one voter.
public struct Vote: Sendable, Hashable {
  public var voter: Voter
  public var state: State
  /// The name of the node to which the voter has promised the addresses, or that node's address if its name is not
  /// known.
  public var promisedTo: String?
  /// Whether the voter has not confirmed this node's list of voters yet.
  public var isAwaited: Bool
  /// Whether the voters that currently respond would fall short of a quorum without this one.
  public var isNeeded: Bool

  public enum State: String, Codable, Sendable, Hashable {
    case silent
    /// The voter has just started, and cannot vote yet, because a promise from before its restart may still be valid.
    case starting
    case voting
  }
}

extension Voting {
  /// All voters: this node, and the nodes with which it exchanges ballots.
  public var voters: [Voter] { seats.map(\.voter) }

  /// When a voter's latest ballot arrived. If none has, returns when this node started.
  public func lastBallot(of voter: IPAddress) -> Instant {
    seats.first { $0.voter.address == voter }?.latest?.time ?? start
  }

  /// The vote of each voter that is in one of the lists.
  public func votes(at now: Instant) -> [Vote] {
    let replying = [own] + seats.indices.filter { isReplying($0, at: now) }.map { seats[$0].voter.address }
    return seats.indices.filter { lists.contains(seats[$0].voter.address) }.map { index in
      let isNeeded = !lists.isQuorum { $0 != seats[index].voter.address && replying.contains($0) }
      let isOwn = seats[index].voter.address == own
      let ballot = seats[index].latest?.ballot
      var vote = Vote(voter: seats[index].voter, state: .silent, isAwaited: isAwaited(seats[index]), isNeeded: isNeeded)
      guard isOwn || isReplying(index, at: now) else { return vote }
      let isVoterStarting = isOwn ? isStarting(at: now) : ballot?.flags.contains(.starting) == true
      vote.state = isVoterStarting ? .starting : .voting
      let promisedAddress = isOwn ? promisee(at: now) : ballot?.promisedTo
      vote.promisedTo = promisedAddress.map { address in
        voters.first { $0.address == address }?.node ?? "\(address)"
      }
      return vote
    }
  }
}
