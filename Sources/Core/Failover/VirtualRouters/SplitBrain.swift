// Reports a split brain: another router advertises the same virtual router while this node stays Active, and clients
// may reach either one. The protocol resolves it (FSM-12).

import NetworkTypes
import VRRP

/// Tracks the periods in which another router is Active at the same time as this node.
public struct SplitBrain: Sendable {
  /// Number of split brains since vipd started.
  public private(set) var count = 0
  /// The current split brain.
  private(set) var present: Episode?

  struct Episode: Sendable {
    var other: IPAddress
    /// The other router's node name; nil if its address belongs to no known node.
    var node: String?
    var priority: Priority
    /// When the split brain counts as over, unless the other router is heard again as a holder.
    var end: Instant
  }

  /// Records an advertisement or a hello of another Active Router. The split brain ends if no other follows within
  /// `holderTimeout`.
  ///
  /// - Returns: Whether this is a new split brain.
  mutating func record(
    _ other: IPAddress, _ node: String?, _ priority: Priority, at now: Instant, holderTimeout: Duration
  ) -> Bool {
    // Compare names rather than addresses, because a router has one address in each family. An unknown name matches any
    // router, because the link-local source of IPv6 multicast is not in the configuration.
    if let known = present, now < known.end, known.node == node || known.node == nil || node == nil {
      present?.priority = priority
      present?.end = now + holderTimeout
      return false
    }
    present = Episode(other: other, node: node, priority: priority, end: now + holderTimeout)
    count += 1
    return true
  }

  /// Ends the current split brain if its time is over, and returns it.
  mutating func finish(at now: Instant) -> Episode? {
    guard let known = present, known.end <= now else { return nil }
    present = nil
    return known
  }
}
