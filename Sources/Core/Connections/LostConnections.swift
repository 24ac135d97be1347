import NetworkTypes

/// Connections that no node serves any longer. Their clients would wait for hours, so the next holder of the address
/// resets them. It sends each client a ``Tickle``, an empty TCP segment, and answers the client's reply with a reset.
struct LostConnections: Sendable {
  /// The lost connections of each address. They are reset as soon as this node holds the address.
  private var waiting: [IPAddress: (connections: Set<ClientConnection>, since: Instant)] = [:]
  /// The rounds of tickles that are still to be sent, the earliest first.
  private var rounds: [(due: Instant, flags: Tickle.Flags, connections: ArraySlice<ClientConnection>)] = []
  /// The number of connections that this node has reset.
  private(set) var resets = 0

  /// The delay and the TCP flags of each round of tickles. The second round waits 600 ms, because Linux replies to only
  /// one tickle per connection in 500 ms. The last round covers packet loss and neighbors that are slow to notice the
  /// move.
  private static let schedule: [(Duration, Tickle.Flags)] = [
    (.zero, .ack), (.milliseconds(600), .synAck), (.seconds(3), .synAck),
  ]
  /// The maximum number of tickles in one batch, so that sending them cannot delay the renewal of lists and leases.
  private static let maxBatchSize = 2048

  var nextDeadline: Instant? { rounds.first?.due }

  mutating func add(_ connections: [ClientConnection], at now: Instant) {
    guard !connections.isEmpty else { return }
    let room = Connections.capacity - waiting.values.reduce(0) { $0 + $1.connections.count }
    for (address, new) in Dictionary(grouping: connections.prefix(room), by: \.address) {
      waiting[address] = (Set(new).union(waiting[address]?.connections ?? []), now)
    }
  }

  /// Forgets the connections that were lost before `time` if another node holds their address, because that node has
  /// reset them.
  mutating func forget(before time: Instant, isHeldElsewhere: (IPAddress) -> Bool) {
    waiting = waiting.filter { address, lost in lost.since > time || !isHeldElsewhere(address) }
  }

  /// Returns the tickles that are due, and removes them from the schedule.
  ///
  /// - Parameter isAlive: whether some node currently serves a connection, which must then not be reset. Its node may
  ///   have returned, or the client may have reconnected from the same port.
  mutating func tickles(
    isHeld: (IPAddress) -> Bool, isAlive: (ClientConnection) -> Bool, at now: Instant
  ) -> [Tickle] {
    // To limit the packet rate, schedule more tickles only while the backlog is smaller than one full list.
    for (address, lost) in waiting where isHeld(address) && backlog < Connections.capacity {
      waiting[address] = nil
      let connections = Array(lost.connections).filter { !isAlive($0) }
      resets += connections.count
      rounds += Self.schedule.map { delay, flags in (now + delay, flags, connections[...]) }
      rounds.sort { $0.due < $1.due }
    }
    guard let round = rounds.first, round.due <= now else { return [] }
    rounds[0].connections = round.connections.dropFirst(Self.maxBatchSize)
    if rounds[0].connections.isEmpty { rounds.removeFirst() }
    return round.connections.prefix(Self.maxBatchSize).filter { isHeld($0.address) && !isAlive($0) }
      .map { Tickle(connection: $0, flags: round.flags) }
  }

  /// The number of connections whose tickles are still to be sent, averaged over the rounds.
  private var backlog: Int { rounds.reduce(0) { $0 + $1.connections.count } / Self.schedule.count }
}
