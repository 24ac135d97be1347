// The message in which one node tells another which connections it serves. Like a hello, it is a signed Ethernet frame, which
// firewalls do not see.
//
//     Ethernet header (14 bytes), mark (4), signature (16), stream (8), wanted stream (8), sequence (8), validity (1), count (1), entries

import NetworkTypes

public struct ListMessage: Sendable, Hashable {
  /// A stream is a whole list and then its changes. The receiver chooses its number, so old messages cannot be repeated.
  public var stream: UInt64
  /// The stream that the sender wants from the receiver.
  public var wantedStream: UInt64
  /// Counted from 0 in each stream.
  public var sequence: UInt64
  /// The connections are lost if the next message is this late. Whole seconds.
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

  /// This many fit into a frame of 1,400 bytes.
  public static let mostEntries = 35

  public init(stream: UInt64, wantedStream: UInt64, sequence: UInt64, validity: Duration, entries: [Entry]) {
    (self.stream, self.wantedStream, self.sequence) = (stream, wantedStream, sequence)
    (self.validity, self.entries) = (validity, entries)
  }
}

/// Signs lists in one direction between two nodes. It differs from the keys of hellos and reports, so that none passes for another.
public struct ListKey: Sendable, Hashable {
  private let secret: Secret
  /// How its messages start. The kernel drops those that start with anything else.
  public let mark: UInt32

  /// Local Experimental EtherType 2. IEEE 802-2014 §9.2.3
  public static let etherType: UInt16 = 0x88b6

  public init(_ shared: Secret) {
    secret = Secret(bytes: shared.code(for: Array("lists 1".utf8))) ?? shared
    mark = secret.reportMark
  }

  public func frame(_ message: ListMessage, from source: MACAddress, to destination: MACAddress) -> [UInt8] {
    var text: [UInt8] = []
    for number in [message.stream, message.wantedStream, message.sequence] { text.append(bigEndian: number) }
    // The count also fills the shortest frame, which a network card would otherwise pad.
    text += [UInt8(clamping: message.validity.components.seconds), UInt8(message.entries.count)]
    for entry in message.entries { entry.write(to: &text) }
    var frame = destination.bytes + source.bytes
    frame.append(bigEndian: Self.etherType)
    frame.append(bigEndian: mark)
    return frame + secret.code(for: text) + text
  }

  /// - Returns: Nil unless the frame has a message that was signed with this key.
  public func open(_ frame: [UInt8]) -> ListMessage? {
    var rest = Reader(bytes: frame, position: 14)
    guard rest.takeNumber(4) == UInt64(mark), let code = rest.take(16),
      secret.isRight(code, for: Array(frame[rest.position...])),
      let stream = rest.takeNumber(8), let wanted = rest.takeNumber(8), let sequence = rest.takeNumber(8),
      let validity = rest.takeNumber(1), let count = rest.takeNumber(1)
    else { return nil }
    let entries = (0..<count).compactMap { _ in ListMessage.Entry(&rest) }
    guard entries.count == count else { return nil }
    return ListMessage(
      stream: stream, wantedStream: wanted, sequence: sequence, validity: .seconds(validity), entries: entries)
  }
}

extension ListMessage.Entry {
  private enum Kind: UInt8 { case holds, keeps, abandoned, began, ended, complete, reset }

  private var kind: Kind {
    switch self {
    case .serves(_, let standing): standing.isHolder ? .holds : .keeps
    case .abandoned: .abandoned
    case .reset: .reset
    case .began: .began
    case .ended: .ended
    case .complete: .complete
    }
  }

  fileprivate func write(to bytes: inout [UInt8]) {
    bytes.append(kind.rawValue)
    switch self {
    case .serves(let address, let standing):
      bytes.append(bigEndian: address.mapped)
      bytes.append(bigEndian: standing.nextHop?.mapped ?? 0)
    case .abandoned(let address), .reset(let address): bytes.append(bigEndian: address.mapped)
    case .began(let connection), .ended(let connection):
      bytes.append(bigEndian: connection.address.mapped)
      bytes.append(bigEndian: connection.client.mapped)
      bytes.append(bigEndian: connection.port)
      bytes.append(bigEndian: connection.clientPort)
      bytes.append(6)  // TCP
    case .complete: break
    }
  }

  fileprivate init?(_ rest: inout Reader) {
    guard let kind = rest.takeNumber(1).flatMap({ Kind(rawValue: UInt8($0)) }) else { return nil }
    switch kind {
    case .holds, .keeps:
      guard let address = rest.takeAddress(), let hop = rest.takeAddress() else { return nil }
      let isUsable = hop.isUnicast && hop.family == address.family
      self = .serves(address, ListMessage.Standing(isHolder: kind == .holds, nextHop: isUsable ? hop : nil))
    case .abandoned, .reset:
      guard let address = rest.takeAddress() else { return nil }
      self = kind == .reset ? .reset(address) : .abandoned(address)
    case .began, .ended:
      guard let address = rest.takeAddress(), let client = rest.takeAddress(), client.family == address.family,
        let port = rest.takeNumber(2), let clientPort = rest.takeNumber(2), rest.takeNumber(1) != nil
      else { return nil }
      let connection = ClientConnection(from: (client, UInt16(clientPort)), to: (address, UInt16(port)))
      self = kind == .began ? .began(connection) : .ended(connection)
    case .complete: self = .complete
    }
  }
}
