// Keeps the vote safe while the set of voters changes. A new configuration reaches the nodes one after another, and
// quorums of the old and the new list may have no node in common. So a node needs a quorum of every list that another
// node may still use.

import NetworkTypes
import Peers
import RouterTypes

/// The lists of voters that may still be in use. They are saved on disk.
public struct VoterLists: Codable, Sendable, Hashable {
  /// The lists, oldest first. The last one is that of the current configuration. Empty if this node was removed from
  /// that configuration.
  public private(set) var lists: [[Voter]] = []
  /// Whether all voters have confirmed a list once. Until then, there may be older lists that this node does not know.
  public private(set) var isConfirmed = false
  /// The hash of the newest list. FNV-1a, because it must be the same in every process.
  private(set) var digest: UInt64 = 0

  private static let fnvOffsetBasis: UInt64 = 0xcbf2_9ce4_8422_2325
  private static let fnvPrime: UInt64 = 0x100_0000_01b3

  /// Whether the cluster file no longer has this node in the virtual router.
  var isNodeRemoved: Bool { lists.isEmpty }
  var hasOlderLists: Bool { lists.count > 1 }
  /// Whether no change of the voters is under way.
  var isSettled: Bool { isConfirmed && lists.count == 1 }

  /// Makes `voters` the newest list. An empty list removes all lists.
  ///
  /// - Returns: Whether the voters differ from those of the previous newest list.
  mutating func add(_ voters: [Voter]) -> Bool {
    let addresses = voters.map(\.address).sorted()
    let old = digest
    digest = addresses.flatMap(\.bytes).reduce(Self.fnvOffsetBasis) { hash, byte in
      (hash ^ UInt64(byte)) &* Self.fnvPrime
    }
    lists = lists.filter { $0.map(\.address).sorted() != addresses } + [voters]
    if voters.isEmpty {
      lists = []
      isConfirmed = false
    }
    return digest != old
  }

  /// Whether a voter's ballot allows the next ``advance()``.
  ///
  /// A new list is confirmed in two stages. When all voters have it, this node drops its older lists. When all voters
  /// have dropped theirs too, this node sets ``isConfirmed``.
  func isConfirmation(_ ballot: Ballot, from voter: IPAddress) -> Bool {
    // A voter that was removed from that configurations own configuration has no list to compare. Its release counts as
    // the confirmation, provided that this node's configuration has removed it too.
    if ballot.flags.contains([.removed, .release]) { return !isConfigured(voter) }
    let voterDigest = ballot.list
    guard voterDigest == digest else { return false }
    // The second stage waits until the voter has dropped its older lists, because this node may not know them.
    return hasOlderLists || !ballot.flags.contains(.olderLists)
  }

  /// Records that the voters of all lists have confirmed the newest one: drops the older lists or, if there are none,
  /// sets ``isConfirmed``.
  mutating func advance() {
    if hasOlderLists {
      lists.removeFirst(lists.count - 1)
    } else {
      isConfirmed = true
    }
  }

  /// Whether more than half of the voters of each list agree. Always false before ``isConfirmed``.
  func isQuorum(_ agrees: (IPAddress) -> Bool) -> Bool {
    isConfirmed && lists.allSatisfy { list in list.count { agrees($0.address) } * 2 > list.count }
  }

  func contains(_ voter: IPAddress) -> Bool { lists.joined().contains { $0.address == voter } }

  /// Whether the present cluster file has this voter.
  public func isConfigured(_ voter: IPAddress) -> Bool {
    guard let newest = lists.last else { return false }
    return newest.contains { $0.address == voter }
  }
}
