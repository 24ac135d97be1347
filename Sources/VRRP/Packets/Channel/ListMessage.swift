// The message in which one node tells another which connections it serves: a record about the stream, and one for each entry. It fills
// one envelope in the lane for connections.

import NetworkTypes

public struct ListMessage: Sendable, Hashable {
  /// A stream is a whole list and then its changes. The receiver chooses its number, so old messages cannot be repeated.
  public var stream: UInt64
  /// The stream that the sender wants from the receiver.
  public var wantedStream: UInt64
  /// Counted from 0 in each stream.
  public var sequence: UInt64
  /// The connections are lost if the next message is this late.
  public var validity: Duration
  public var entries: [Entry]

  public enum Entry: Sendable, Hashable {
    case serves(IPAddress, Standing)
    /// The connections to this address that have not ended are lost.
    case abandoned(IPAddress)
    /// The sender has reset the connections that the receiver had to this address.
    case reset(IPAddress)
    case began(ClientConnection)
    case ended(ClientConnection)
    /// The end of the whole list.
    case complete
  }

  /// A node's part in one address.
  public struct Standing: Sendable, Hashable {
    /// False if it only keeps old connections.
    public var isHolder: Bool
    /// Its own address in that network; nil if it can neither keep nor forward connections.
    public var nextHop: IPAddress?

    public init(isHolder: Bool, nextHop: IPAddress?) { (self.isHolder, self.nextHop) = (isHolder, nextHop) }
  }

  /// This many fit into an envelope.
  public static let mostEntries = 26

  public init(stream: UInt64, wantedStream: UInt64, sequence: UInt64, validity: Duration, entries: [Entry]) {
    (self.stream, self.wantedStream, self.sequence) = (stream, wantedStream, sequence)
    (self.validity, self.entries) = (validity, entries)
  }
}

// MARK: - On the wire

extension ListMessage {
  public var records: [Record] {
    let first = Record(.stream) { fields in
      for number in [stream, wantedStream, sequence] { fields.number(number) }
      fields.milliseconds(validity)
    }
    return [first] + entries.map(\.record)
  }

  /// Nil if the records of an envelope name no stream. Entries that are not valid are skipped.
  public init?(_ records: [Record]) {
    let messages = records.all(.stream) { fields in
      try ListMessage(
        stream: fields.number(), wantedStream: fields.number(), sequence: fields.number(),
        validity: fields.milliseconds(), entries: [])
    }
    guard let message = messages.first else { return nil }
    self = message
    entries = records.compactMap { record in record.read { fields in try Entry(record.kind, &fields) } }
  }
}

extension ListMessage.Entry {
  /// The IP protocol of all listed connections.
  private static let tcp: UInt8 = 6

  fileprivate var record: Record {
    switch self {
    case .serves(let address, let standing):
      Record(.serves) { fields in
        fields.address(address)
        fields.address(standing.nextHop)
        fields.flags(standing.isHolder)
      }
    case .abandoned(let address): Record(.abandoned) { fields in fields.address(address) }
    case .reset(let address): Record(.reset) { fields in fields.address(address) }
    case .began(let connection): Self.record(.began, connection)
    case .ended(let connection): Self.record(.ended, connection)
    case .complete: Record(.complete)
    }
  }

  private static func record(_ kind: Record.Kind, _ connection: ClientConnection) -> Record {
    Record(kind) { fields in
      fields.address(connection.address)
      fields.address(connection.client)
      fields.number(connection.port)
      fields.number(connection.clientPort)
      fields.number(tcp)
    }
  }

  fileprivate init(_ kind: Record.Kind, _ fields: inout FieldReader) throws {
    switch kind {
    case .serves:
      let address = try fields.address()
      let hop = try fields.address()
      let isUsable = hop.isUnicast && hop.family == address.family
      self = try .serves(address, ListMessage.Standing(isHolder: fields.flags()[0], nextHop: isUsable ? hop : nil))
    case .abandoned: self = try .abandoned(fields.address())
    case .reset: self = try .reset(fields.address())
    case .began: self = try .began(Self.connection(&fields))
    case .ended: self = try .ended(Self.connection(&fields))
    case .complete: self = .complete
    default: throw FieldReader.InvalidField()
    }
  }

  private static func connection(_ fields: inout FieldReader) throws -> ClientConnection {
    let (address, client) = try (fields.address(), fields.address())
    let (port, clientPort): (UInt16, UInt16) = try (fields.number(), fields.number())
    guard client.family == address.family, try fields.number() == tcp else { throw FieldReader.InvalidField() }
    return ClientConnection(from: (client, clientPort), to: (address, port))
  }
}
