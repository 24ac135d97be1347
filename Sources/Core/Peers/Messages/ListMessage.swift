// The message in which one node tells another which connections it serves. Each message is sent in its own envelope.

import NetworkTypes

/// A part of a node's list of connections, or of the changes to that list.
public struct ListMessage: Sendable, Hashable {
  /// The number of this message's stream. A stream is a whole list followed by its changes. The receiver chooses the
  /// number, so that messages of old streams cannot be replayed.
  public var stream: UInt64
  /// The stream that the sender wants from the receiver.
  public var wantedStream: UInt64
  /// The number of this message, counted from 0 in each stream.
  public var sequence: UInt64
  /// How late the next message may be before the connections count as lost.
  public var validity: Duration
  public var entries: [Entry]

  public enum Entry: Sendable, Hashable {
    case serves(IPAddress, AddressRole)
    /// The sender has stopped serving this address. Any connections to it that are still listed are lost.
    case abandoned(IPAddress)
    /// The sender has reset the connections that the receiver had to this address.
    case reset(IPAddress)
    case began(ClientConnection)
    case ended(ClientConnection)
    /// The whole list has been sent. All further entries in the stream are changes.
    case complete
  }

  /// A node's role for one address: it is either the holder, or keeps old connections.
  public struct AddressRole: Sendable, Hashable {
    /// Whether the node holds the address; false if it only keeps old connections.
    public var isHolder: Bool
    /// The node's own address, to which peers forward packets; nil if it can neither keep nor forward connections.
    public var nextHop: IPAddress?

    public init(isHolder: Bool, nextHop: IPAddress?) {
      self.isHolder = isHolder
      self.nextHop = nextHop
    }
  }

  /// The number of entries that fit into an envelope.
  public static let maxEntries = 23

  public init(stream: UInt64, wantedStream: UInt64, sequence: UInt64, validity: Duration, entries: [Entry]) {
    self.stream = stream
    self.wantedStream = wantedStream
    self.sequence = sequence
    self.validity = validity
    self.entries = entries
  }
}

// MARK: - On the wire

extension ListMessage {
  /// Decodes a message; nil if the bytes are not a list. Entries that are not valid are skipped.
  public init?(decoding bytes: [UInt8]) {
    guard let wire = try? WireList(serializedBytes: bytes) else { return nil }
    self.init(
      stream: wire.stream, wantedStream: wire.wantedStream, sequence: wire.sequence,
      validity: .milliseconds(wire.validityMilliseconds), entries: wire.entries.compactMap(Entry.init))
  }

  public var encoded: [UInt8] {
    var wire = WireList()
    wire.stream = stream
    wire.wantedStream = wantedStream
    wire.sequence = sequence
    wire.validityMilliseconds = validity.wireMilliseconds
    wire.entries = entries.map(\.wire)
    return wire.encoded
  }
}

extension ListMessage.Entry {
  fileprivate init?(_ wire: WireList.Entry) {
    let entry: Self? =
      switch wire.kind {
      case .serves(let service)?: Self(service: service)
      case .abandoned(let address)?: IPAddress(wire: address).map(Self.abandoned)
      case .reset(let address)?: IPAddress(wire: address).map(Self.reset)
      case .began(let connection)?: ClientConnection(connection).map(Self.began)
      case .ended(let connection)?: ClientConnection(connection).map(Self.ended)
      case .complete?: .complete
      case nil: nil
      }
    guard let entry else { return nil }
    self = entry
  }

  private init?(service: WireList.Service) {
    guard let address = IPAddress(wire: service.address) else { return nil }
    let hop = IPAddress(wire: service.nextHop)
    let isUsable = hop?.isUnicast == true && hop?.family == address.family
    self = .serves(address, ListMessage.AddressRole(isHolder: service.isHolder, nextHop: isUsable ? hop : nil))
  }

  fileprivate var wire: WireList.Entry {
    var wire = WireList.Entry()
    switch self {
    case .serves(let address, let role):
      wire.serves.address = address.wire
      wire.serves.isHolder = role.isHolder
      if let hop = role.nextHop { wire.serves.nextHop = hop.wire }
    case .abandoned(let address): wire.abandoned = address.wire
    case .reset(let address): wire.reset = address.wire
    case .began(let connection): wire.began = connection.wire
    case .ended(let connection): wire.ended = connection.wire
    case .complete: wire.complete = true
    }
    return wire
  }
}

extension ClientConnection {
  fileprivate init?(_ wire: WireList.Connection) {
    guard let address = IPAddress(wire: wire.address), let port = UInt16(exactly: wire.port),
      let client = IPAddress(wire: wire.client), let clientPort = UInt16(exactly: wire.clientPort),
      client.family == address.family
    else { return nil }
    self.init(from: (client, clientPort), to: (address, port))
  }

  fileprivate var wire: WireList.Connection {
    var wire = WireList.Connection()
    wire.address = address.wire
    wire.port = UInt32(port)
    wire.client = client.wire
    wire.clientPort = UInt32(clientPort)
    return wire
  }
}
