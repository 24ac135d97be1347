// The settings of quorum mode (`when_cut_off: release`), and the durations that prevent two holders. Voting.md explains
// why they are safe.
//
// A voter *promises* the addresses to one candidate at a time. The *term* is how long a promise lasts: a duration,
// unlike Raft's term. The holder's *lease*, after which its kernel removes the addresses, must end before the term
// does.

import NetworkTypes

/// Who votes on the holder of a virtual router, and how long a vote lasts.
public struct QuorumRule: Sendable, Hashable {
  /// All nodes of the cluster file, including this one.
  public var voters: [Voter]
  /// Whether this node only votes.
  public var isWitness: Bool
  /// How long a voter's promise to a candidate lasts.
  public var term: Duration

  public init(voters: [Voter], isWitness: Bool = false, term: Duration = Self.term(stopTime: nil)) {
    self.voters = voters
    self.isWitness = isWitness
    self.term = term
  }

  /// How long the holder's lease may last, counted from the oldest vote request among those that make up its quorum.
  public static let lease = Duration.milliseconds(2300)
  /// How long a vipd that finds the addresses at its start keeps them without a quorum. It does not renew them.
  public static let resumption = Duration.seconds(1)

  /// How long a promise must last to outlive the holder's addresses. The base of 4.25 s adds up as follows:
  /// - The lease is 2.3 s, and the kernel may remove the addresses a second late: 3.3 s.
  /// - The holder's clock may be slow by 1/12: 3.6 s.
  /// - The holder's machine may pause for 0.3 s: 3.9 s.
  /// - The voter's clock may be fast by 1/12: 4.225 s.
  ///
  /// - Parameter stopTime: how long the hooks may take to leave the Active role; nil if there are none.
  public static func term(stopTime: Duration?) -> Duration {
    let baseTerm = Duration.milliseconds(4250)
    guard let stopTime else { return baseTerm }
    // The factor 6/5 covers the same two clock errors, which together make 13/11.
    return baseTerm + (stopTime + resumption) * 6 / 5
  }

  /// The longest lease that expires no later than `end`. The kernel counts whole seconds, so this is nil if less than a
  /// second remains.
  public static func lease(until end: Instant, at now: Instant) -> Duration? {
    let remaining = end - now
    guard remaining >= .seconds(1) else { return nil }
    return .seconds(remaining.components.seconds)
  }
}

/// A node that votes in quorum mode. It is identified by its address; the name is for messages and commands.
public struct Voter: Codable, Sendable, Hashable {
  public var node: String
  public var address: IPAddress

  public init(node: String, address: IPAddress) {
    self.node = node
    self.address = address
  }
}
