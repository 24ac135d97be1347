// Reports a split brain: another router advertises the same virtual router while this node stays Active, and clients
// may reach either one. The protocol resolves it (FSM-12).

import NetworkTypes
import VRRP

/// Another Active Router beside this node.
public struct SplitBrain: Sendable {
  /// Number of split brains since vipd started.
  public private(set) var count = 0
  /// The current split brain.
  private(set) var present: Episode?

  struct Episode: Sendable {
    var other: IPAddress
    /// The other router's name in the file; nil if the file does not have its address.
    var node: String?
    var priority: Priority
    /// When it ends if no further advertisement arrives.
    var end: Instant
  }

  /// Records a sign of another Active Router. The split brain ends if no further sign follows within `memory`.
  ///
  /// - Returns: Whether this is a new split brain.
  mutating func record(
    _ other: IPAddress, _ node: String?, _ priority: Priority, at now: Instant, memory: Duration
  ) -> Bool {
    // With two address families, one router has two addresses. Over multicast IPv6, the file does not have its address.
    if let known = present, now < known.end, known.node == node || known.node == nil || node == nil {
      present?.priority = priority
      present?.end = now + memory
      return false
    }
    present = Episode(other: other, node: node, priority: priority, end: now + memory)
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
