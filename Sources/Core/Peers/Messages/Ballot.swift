// What voters tell each other. Each ballot has the sender's whole state, so only the latest one matters.
//
// A *promise* is a vote: for the duration `term`, the voter supports one candidate as the holder, and no other. A
// *list* is the set of voters in one version of the cluster file. Voting.md has the rules.

import NetworkTypes
import VRRP

/// One voter's message to another in quorum mode: a request or a reply.
public struct Ballot: Sendable, Hashable {
  public var stamp: Stamp
  /// In a reply, the stamp of the request. In a request, the latest stamp that the sender has from the receiver.
  public var echo: Stamp
  public var flags: Flags
  /// The priority that orders candidates; nil unless the sender is a candidate that can get a quorum.
  public var priority: Priority?
  /// The node to which the sender has promised the addresses.
  public var promisedTo: IPAddress?
  /// How long a promise to the sender must last.
  public var term: Duration
  /// The digest of the sender's newest list of voters. It is 0 as long as the sender might hold the addresses without a
  /// quorum of those voters.
  public var list: UInt64

  public init(
    stamp: Stamp, echo: Stamp, flags: Flags, priority: Priority?, promisedTo: IPAddress?, term: Duration, list: UInt64
  ) {
    self.stamp = stamp
    self.echo = echo
    self.flags = flags
    self.priority = priority
    self.promisedTo = promisedTo
    self.term = term
    self.list = list
  }

  /// When a ballot was made, by its sender's clock. Clocks of different nodes are never compared.
  public struct Stamp: Sendable, Hashable {
    /// The sender's incarnation: random, and new at each start of vipd.
    public var incarnation: UInt64
    /// The time since boot. Each ballot of an incarnation has a higher number.
    public var microseconds: UInt64

    public init(incarnation: UInt64, microseconds: UInt64) {
      self.incarnation = incarnation
      self.microseconds = microseconds
    }

    public var time: Instant { Instant(sinceBoot: .microseconds(Int64(clamping: microseconds))) }
  }

  public struct Flags: OptionSet, Sendable, Hashable {
    public var rawValue: UInt8

    public init(rawValue: UInt8) { self.rawValue = rawValue }

    /// The ballot is a request: the receiver must reply.
    public static let requestsReply = Flags(rawValue: 1)
    /// The request asks for a promise.
    public static let requestsPromise = Flags(rawValue: 2)
    /// The reply gives the promise.
    public static let yes = Flags(rawValue: 4)
    /// The sender has given up the addresses, and will not use the promises that it has got so far.
    public static let release = Flags(rawValue: 8)
    public static let holder = Flags(rawValue: 16)
    /// The sender has just started, and cannot promise anything yet.
    public static let starting = Flags(rawValue: 32)
    /// The set of voters has changed, and the sender still needs a quorum of an earlier set as well.
    public static let olderLists = Flags(rawValue: 64)
    /// The sender was removed from this virtual router in its own configuration.
    public static let removed = Flags(rawValue: 128)
  }
}
