import NetworkTypes
import Peers

/// The exchange of connection lists with all members, and its protection against forged or replayed envelopes.
struct MemberLists: Sendable {
  /// How long the kernel drops all lists after a flood. They are valid for longer, so they survive a single flood.
  private static let floodBackoff = Duration.seconds(2)
  /// The offset between the initial stream numbers of any two members, which keeps their numbers from colliding.
  private static let streamNumberSpacing: UInt64 = 1 << 32

  private(set) var byNode: [String: ListExchange] = [:]
  /// When the kernel's filter may accept connection lists again after a flood; nil if there is no flood.
  private(set) var floodEnd: Instant?
  private var streamNumber: UInt64
  private var uselessEnvelopes = RateLimit(perSecond: 500)

  init(seed: UInt64) { streamNumber = seed }

  func contains(_ connection: ClientConnection) -> Bool {
    byNode.values.contains { $0.connections.contains(connection) }
  }

  func holders(of address: IPAddress) -> [ListMessage.AddressRole] {
    byNode.values.compactMap { $0.addressRoles[address] }.filter(\.isHolder)
  }

  mutating func connect(to links: [ListLink], at now: Instant) {
    for link in links where byNode[link.node] == nil {
      streamNumber &+= Self.streamNumberSpacing
      byNode[link.node] = ListExchange(number: streamNumber, at: now)
    }
    for node in Array(byNode.keys) { byNode[node]?.connect(to: links.first { $0.node == node }) }
  }

  /// Applies an envelope to its sender's list. Returns nil unless it is authentic, and new in the sender's stream.
  mutating func receive(_ bytes: [UInt8], lost: inout LostConnections, at now: Instant) -> (String, ListMessage)? {
    if let envelope = Envelope(bytes) {
      for node in Array(byNode.keys) {
        guard let message = byNode[node]?.link?.open(envelope) else { continue }
        guard let abandoned = byNode[node]?.receive(message, at: now) else { continue }
        lost.add(abandoned, at: now)
        return (node, message)
      }
    }
    if !uselessEnvelopes.tryAcquire(at: now) { floodEnd = now + Self.floodBackoff }
    return nil
  }

  mutating func expireFlood(at now: Instant) { _ = floodEnd.takeIfDue(at: now) }

  /// Moves the connections of expired lists to `lost`. This node resets those to the `resettable` addresses.
  mutating func expire(into lost: inout LostConnections, resettable: Set<IPAddress>, at now: Instant) {
    for node in Array(byNode.keys) {
      lost.add(byNode[node]?.expire(at: now) ?? [], at: now)
      byNode[node]?.recordResets(of: resettable)
    }
    byNode = byNode.filter { _, member in member.link != nil || member.end != nil }
  }

  mutating func envelopes(
    changes: [ListMessage.Entry], list: [ListMessage.Entry], isRenewal: Bool, validity: Duration, at now: Instant
  ) -> [OutgoingEnvelope] {
    Array(byNode.keys).flatMap { node -> [OutgoingEnvelope] in
      guard let link = byNode[node]?.link else { return [] }
      let due = byNode[node]?.messages(changes: changes, list: list, isRenewal: isRenewal, validity: validity, at: now)
      return due?.map(link.seal) ?? []
    }
  }
}
