// The vote on a virtual router with `when_cut_off: release`, as this node sees it.

import Failover
import NetworkTypes
import VRRP

/// The votes on one virtual router, and what they mean for its quorum.
public struct QuorumStatus: Codable, Sendable, Hashable {
  public var votes: [NodeVote]
  /// Why none of the nodes that this one reaches can hold the addresses; nil while there is a holder.
  public var obstacle: String?
  /// The nodes whose failure would leave the remaining live nodes without a quorum.
  public var needed: [String]

  /// How long a node that has failed may still be shown as voting.
  public static let delay = Voting.responseValidity

  public struct NodeVote: Codable, Sendable, Hashable {
    public var node: String
    public var state: Vote.State
    /// The node to which this voter has promised the addresses; nil (null in JSON) if there is none, or it is not
    /// known.
    @ExplicitNull public var `for`: String?
  }

  init(_ voting: Voting, at now: Instant) {
    let all = voting.votes(at: now)
    votes = all.map { vote in NodeVote(node: vote.voter.node, state: vote.state, for: vote.promisedTo) }
    needed = all.filter(\.isNeeded).map(\.voter.node)
    obstacle = voting.hasHolder(at: now) ? nil : voting.obstacle(at: now)
  }

  /// The votes for display: `db1 for db1, db2 for db1, pi does not answer`
  public var inWords: String {
    votes.map { vote in
      switch vote.state {
      case .silent: "\(vote.node) does not answer"
      case .starting: "\(vote.node) has just started"
      case .voting: "\(vote.node) for \(vote.for ?? "no node")"
      }
    }.joined(separator: ", ")
  }
}
