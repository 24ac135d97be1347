import NetworkTypes
import Peers
import VRRP

/// Exchanges connection lists with one member: maintains a copy of the member's list, and sends this node's list to it.
///
/// Each direction is a *stream*: a numbered series of messages that contains the whole list, followed by its changes.
/// There are no acknowledgments. A node that misses a message requests a new stream, and uses its existing copy until
/// that arrives.
struct ListExchange: Sendable {
  /// The member's role for each address that it holds or keeps.
  private(set) var addressRoles: [IPAddress: ListMessage.AddressRole] = [:]
  /// The connections in the member's list.
  private(set) var connections: Set<ClientConnection> = []
  /// When the member's list expires; nil if it has expired, or none has arrived.
  private(set) var end: Instant?

  /// The keys and the route for sending lists to the member; nil while it cannot be reached.
  private(set) var link: ListLink?

  private var incoming: Stream
  /// The entries of the previous copy that the new stream has not confirmed yet. Those that remain when the whole list
  /// has arrived are stale, and are removed. Nil after that, and also after a lost message, which might have confirmed
  /// them.
  private var unconfirmed: (addresses: Set<IPAddress>, connections: Set<ClientConnection>)?
  /// Whether a message of the incoming stream was lost.
  private var hasGap = false
  private var outgoing: Stream?
  /// The number of the stream that the member has requested, or ``noStream``.
  private var wantedStream = ListExchange.noStream
  /// Whether the member needs a message even if this node's list has not changed.
  private var mustReply = false
  /// The keys are the addresses that were in the member's list when it expired. A value is true if this node has since
  /// reset that address's connections, which it tells the member on its return.
  private var wasResetAfterExpiry: [IPAddress: Bool] = [:]
  /// The ``ListMessage/Entry/reset(_:)`` entries for the next message.
  private var resets: [ListMessage.Entry] = []

  /// The minimum age of an incoming stream before a gap makes this node request another one.
  private static let minRequestInterval = Duration.milliseconds(500)
  /// The maximum time until this node requests a list again after a message was lost. The request is triggered by the
  /// first message that arrives after ``minRequestInterval``.
  static let maxRepairTime = minRequestInterval + Renewals.interval
  /// The minimum time between sending two whole lists. They are expensive, and an attacker could replay a request.
  private static let minListInterval = Duration.milliseconds(100)

  /// The stream number that means that no stream has been requested yet.
  private static let noStream: UInt64 = 0

  private struct Stream {
    var number: UInt64
    var sequence: UInt64 = 0
    var beganAt: Instant
  }

  /// - Parameter number: a random number for the first incoming stream.
  init(number: UInt64, at now: Instant) { incoming = Stream(number: number, beganAt: now) }

  /// The number of the member's connections to addresses that it no longer holds.
  var oldConnectionCount: Int {
    if addressRoles.values.allSatisfy(\.isHolder) { return 0 }
    return connections.count { connection in addressRoles[connection.address]?.isHolder == false }
  }

  mutating func connect(to newLink: ListLink?) {
    guard newLink != link else { return }
    link = newLink
    // The member may have missed messages. Skipping a sequence number makes it ask for the whole list.
    outgoing?.sequence += 1
    mustReply = true
  }
}

// MARK: - Receiving

extension ListExchange {
  /// Applies a message to the copy of the member's list, and requests a new stream if messages were lost.
  ///
  /// - Returns: The connections that the member has abandoned; nil if the message is late, a duplicate, or from another
  ///   stream.
  mutating func receive(_ message: ListMessage, at now: Instant) -> [ClientConnection]? {
    let isFirst = incoming.sequence == 0
    guard message.stream == incoming.number, message.sequence >= incoming.sequence else {
      let beginsStreamAgain = message.stream == incoming.number && message.sequence == 0
      let hasRestarted = message.stream == Self.noStream || beginsStreamAgain
      // Ignore the message as late or repeated, unless the stream has yet to begin, or the member has restarted.
      guard isFirst || hasRestarted else { return nil }
      wantedStream = message.wantedStream
      requestList(at: now)
      return nil
    }
    if message.sequence > incoming.sequence {
      hasGap = true
      unconfirmed = nil
    }
    wantedStream = message.wantedStream
    incoming.sequence = message.sequence &+ 1
    // The list's validity counts from the time when the member's next message is due.
    end = now + Renewals.interval + min(message.validity, Renewals.restartValidity)
    resets += wasResetAfterExpiry.filter(\.value).map { .reset($0.key) }
    wasResetAfterExpiry = [:]
    let abandoned = message.entries.flatMap { apply($0) }
    let mayRequestList = isFirst || now - incoming.beganAt >= Self.minRequestInterval
    if hasGap, mayRequestList { requestList(at: now) }
    return abandoned
  }

  /// Takes the connections to these addresses out of the list. If the member is alive after all, it sends them again.
  private mutating func giveUp(_ addresses: Set<IPAddress>, at now: Instant) -> [ClientConnection] {
    for address in addresses { wasResetAfterExpiry[address] = false }
    let removed = remove(addresses)
    requestList(at: now)
    return removed
  }

  /// Records that this node holds these addresses, and therefore resets their connections from the member's expired
  /// list. The member is notified when it returns.
  mutating func recordResets(of held: some Sequence<IPAddress>) {
    for address in held where wasResetAfterExpiry[address] != nil { wasResetAfterExpiry[address] = true }
  }

  /// Clears the member's list if it has expired, and returns the connections that are lost as a result.
  mutating func expire(at now: Instant) -> [ClientConnection] {
    guard let end, end <= now else { return [] }
    self.end = nil
    // A member with an empty list sends no renewals, so its silence is normal.
    guard !addressRoles.isEmpty || !connections.isEmpty else { return [] }
    return giveUp(Set(addressRoles.keys).union(connections.map(\.address)), at: now)
  }

  /// Changes the copy of the member's list. Returns the connections that are lost through this entry.
  private mutating func apply(_ entry: ListMessage.Entry) -> [ClientConnection] {
    switch entry {
    case .serves(let address, let role):
      if addressRoles.count < Connections.capacity { addressRoles[address] = role }
      unconfirmed?.addresses.remove(address)
    case .abandoned(let address): return remove([address])
    case .reset: break
    case .began(let connection):
      if connections.count < Connections.capacity { connections.insert(connection) }
      unconfirmed?.connections.remove(connection)
    case .ended(let connection): connections.remove(connection)
    case .complete:
      guard let missing = unconfirmed.take() else { break }
      let removed = remove(missing.addresses)
      connections.subtract(missing.connections)
      return removed
    }
    return []
  }

  private mutating func remove(_ addresses: Set<IPAddress>) -> [ClientConnection] {
    for address in addresses { addressRoles[address] = nil }
    let removed = Array(connections.lazy.filter { addresses.contains($0.address) })
    if removed.count == connections.count {
      connections = []
    } else {
      connections.subtract(removed)
    }
    return removed
  }

  private mutating func requestList(at now: Instant) {
    mustReply = true
    // If no message of the requested stream has arrived yet, repeat that request instead of starting another stream.
    guard incoming.sequence > 0 else { return }
    incoming = Stream(number: incoming.number &+ 1, beganAt: now)
    unconfirmed = (Set(addressRoles.keys), connections)
    hasGap = false
  }
}

// MARK: - Sending

extension ListExchange {
  /// Whether the member waits for the whole list.
  var isListDue: Bool { link != nil && outgoing?.number != wantedStream }

  /// Whether the member waits for the whole list, and the rate limit allows sending it now.
  func maySendList(at now: Instant) -> Bool {
    guard isListDue else { return false }
    guard let outgoing else { return true }
    return outgoing.number == Self.noStream || now - outgoing.beganAt >= Self.minListInterval
  }

  /// The messages to send now.
  ///
  /// - Parameters:
  ///   - changes: the changes of this node's list since the last call.
  ///   - list: the whole list, if it is due.
  ///   - isRenewal: whether to send a message even if nothing has changed.
  mutating func messages(
    changes: [ListMessage.Entry], list: [ListMessage.Entry], isRenewal: Bool, validity: Duration, at now: Instant
  ) -> [ListMessage] {
    var entries = changes
    if isListDue {
      guard maySendList(at: now) else { return [] }
      outgoing = Stream(number: wantedStream, beganAt: now)
      entries = list + [.complete]
    }
    guard var stream = outgoing else { return [] }
    entries += resets
    resets = []
    // Send no entries until the member has requested a stream. The empty message still carries this node's request.
    if stream.number == Self.noStream { entries = [] }
    let isMessageDue = !entries.isEmpty || isRenewal || mustReply || stream.sequence == 0
    guard isMessageDue else { return [] }
    var messages: [ListMessage] = []
    for start in stride(from: 0, to: max(1, entries.count), by: ListMessage.maxEntries) {
      let message = ListMessage(
        stream: stream.number, wantedStream: incoming.number, sequence: stream.sequence, validity: validity,
        entries: Array(entries[start...].prefix(ListMessage.maxEntries)))
      messages.append(message)
      stream.sequence += 1
    }
    outgoing = stream
    mustReply = false
    return messages
  }
}
