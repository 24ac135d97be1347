import NetworkTypes
import Peers

/// The connections that this node serves, and the changes of that list that the members do not know yet.
struct OwnList: Sendable {
  /// When a connection ends, this many of the latest unsent changes are searched for its beginning.
  private static let maxChangesSearched = 16

  private(set) var firstSeen: [ClientConnection: Instant] = [:]
  private var unsent: [ListMessage.Entry] = []

  var connections: some Collection<ClientConnection> { firstSeen.keys }

  func contains(_ connection: ClientConnection) -> Bool { firstSeen[connection] != nil }

  mutating func add(_ connection: ClientConnection, isLocal: Bool, at now: Instant) {
    firstSeen[connection] = now
    if !isLocal { publish(.began(connection)) }
  }

  mutating func remove(_ connection: ClientConnection) {
    guard firstSeen.removeValue(forKey: connection) != nil else { return }
    // If the members have not been told yet that the connection began, they need not learn of it at all.
    if let begin = unsent.suffix(Self.maxChangesSearched).lastIndex(of: .began(connection)) {
      unsent.remove(at: begin)
    } else {
      publish(.ended(connection))
    }
  }

  /// Removes an address, and returns its connections. A holder's are published as ended, so that no member resets them.
  mutating func abandon(_ address: IPAddress, asHolder: Bool) -> [ClientConnection] {
    let removed = connections.filter { $0.address == address }
    for connection in removed { firstSeen[connection] = nil }
    if asHolder { unsent += removed.map(ListMessage.Entry.ended) }
    publish(.abandoned(address))
    return removed
  }

  mutating func publish(_ change: ListMessage.Entry) { unsent.append(change) }

  mutating func takeChanges() -> [ListMessage.Entry] { exchange(&unsent, with: []) }
}
