// Reports a split brain: another router advertises the same virtual router while this node stays Active, and clients may reach
// either one. The protocol resolves it (FSM-12).

import NetworkTypes
import TextOutput
import VRRP

/// Another Active Router beside this node.
package struct SplitBrain: Sendable {
  /// Number of split brains since vipd started.
  package private(set) var count = 0
  /// The current split brain.
  private(set) var present: Episode?

  struct Episode: Sendable {
    var other: IPAddress
    /// The other router's name in the file; nil if the file does not have its address.
    var node: String?
    var priority: Priority
    var began: Instant
    var last: Instant
    /// When it ends if no further advertisement arrives.
    var end: Instant
  }

  /// - Returns: Whether this is a new split brain.
  fileprivate mutating func record(
    _ other: IPAddress, _ node: String?, _ priority: Priority, at now: Instant, memory: Duration
  ) -> Bool {
    // With two address families, one router has two addresses. Over multicast IPv6, the file does not have its address.
    if let known = present, now < known.end, known.node == node || known.node == nil || node == nil {
      present?.priority = priority
      present?.last = now
      present?.end = now + memory
      return false
    }
    present = Episode(other: other, node: node, priority: priority, began: now, last: now, end: now + memory)
    count += 1
    return true
  }

  /// Ends the current split brain if its time is over, and returns it.
  fileprivate mutating func finish(at now: Instant) -> Episode? {
    guard let known = present, known.end <= now else { return nil }
    present = nil
    return known
  }
}

extension Node {
  /// Another router says that it is Active, and this node stays Active: there are two holders.
  mutating func noteSplitBrain(with other: IPAddress, _ priority: Priority, of index: Int, at now: Instant) {
    // Shortly after a takeover it may be the previous holder's last advertisement.
    let interval = routers[index].core.configuration.interval.duration
    guard now - routers[index].statistics.since > max(interval, .milliseconds(100)) else { return }
    scheduleRepetitions(of: index, at: now)
    let node = routers[index].core.configuration.peer(at: other)?.node
    let memory = routers[index].memory
    guard routers[index].splitBrain.record(other, node, priority, at: now, memory: memory),
      let text = splitBrainProblem(of: index, at: now)
    else { return }
    if suppressed(text, from: other, to: index, at: now) != nil { log(.warning, text) }
    publish(.peer, text, about: index)
  }

  mutating func endSplitBrain(of index: Int, at now: Instant) {
    guard let over = routers[index].splitBrain.finish(at: now) else { return }
    let name = messages(about: index, at: now).name(of: over.other)
    let change =
      routers[index].isActive ? "\(name) is no longer Active too" : "this node is no longer Active beside \(name)"
    let text =
      "\(routers[index].core.configuration.name): \(change); the split brain lasted \((over.last - over.began).inWords)"
    log(.notice, text)
    publish(.peer, text, about: index)
  }

  /// A message about the current split brain; nil if there is none.
  func splitBrainProblem(of index: Int, at now: Instant) -> String? {
    guard routers[index].isActive, let present = routers[index].splitBrain.present else { return nil }
    let configuration = routers[index].core.configuration
    let name = messages(about: index, at: now).name(of: present.other)
    return "\(configuration.name): \(name) is Active too, with priority \(present.priority): two nodes answer for "
      + configuration.addresses.map(\.address.address.description).joined(separator: ", ")
  }
}
