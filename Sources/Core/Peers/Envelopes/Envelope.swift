// The encrypted wrapper of all messages between vipd nodes. Channel.md is its reference.
//
//     key ID (4 bytes), traffic class (1), reserved (1), length (2), ticket (4), sender (16), receiver (16)
//     tag (16)
//     encrypted: a message of peers.proto
//
// The cipher is AES-SIV (RFC 5297), which needs no nonce. A counter would repeat itself in a virtual machine that is
// restored from a snapshot.
//
// - The *key ID* identifies the key, so that the kernel's filter can drop envelopes with other keys.
// - The *traffic class* is the kind of traffic: states (hellos), or lists of connections.
// - The *ticket* changes every second. The kernel's filter checks it only during a flood; see ``FloodGuard``.
// - The *tag* authenticates the header and the content.

import CLibssl
import NetworkTypes

/// A received envelope with a parsed header. Its fields are not authenticated until ``open(with:)`` succeeds.
public struct Envelope: Sendable {
  /// The ID of the key with which the envelope claims to be sealed.
  public let keyID: UInt32
  /// The sender and the receiver are each identified by their first address in the configuration.
  public let sender: IPAddress
  public let receiver: IPAddress
  private let bytes: [UInt8]

  private static let lengthField = 6..<8
  private static let senderField = 12..<28
  private static let receiverField = 28..<44
  private static let headerSize = 44
  private static let tagSize = 16
  private static let overhead = headerSize + tagSize
  /// The maximum size of the content, in bytes. The envelope then fits a UDP datagram on every IPv6 link. RFC 8200 §5
  static let capacity = minIPv6MTU - ipv6HeaderSize - udpHeaderSize - overhead
  private static let minIPv6MTU = 1280
  private static let ipv6HeaderSize = 40
  private static let udpHeaderSize = 8

  /// Encrypts and authenticates `content` for the key's receiver, and returns the encoded envelope.
  ///
  /// - Parameter content: must not be empty.
  public static func seal(_ content: [UInt8], from sender: IPAddress, with key: EnvelopeKey, ticket: UInt32 = 0)
    -> [UInt8]
  {
    var bytes = bigEndianBytes(of: key.keyID)
    bytes += [key.trafficClass.rawValue, 0]
    bytes += bigEndianBytes(of: UInt16(overhead + content.count))
    bytes += bigEndianBytes(of: ticket)
    bytes += sender.mappedBytes
    bytes += key.receiver.mappedBytes
    bytes += [UInt8](repeating: 0, count: tagSize)
    bytes += content
    let isSealed = vipd_aes_siv(true, key.cipherKey, &bytes, CInt(headerSize), CInt(overhead + content.count))
    precondition(isSealed, "vipd takes no key unless AES-SIV is available")
    return bytes
  }

  /// Parses the header; nil if the envelope is truncated or empty. Trailing bytes are ignored, because a network card
  /// may add padding.
  public init?(_ received: [UInt8]) {
    guard received.count > Self.overhead else { return nil }
    let length = Int(UInt16(bigEndianBytes: received[Self.lengthField]))
    guard length > Self.overhead, length <= received.count else { return nil }
    keyID = UInt32(bigEndianBytes: received.prefix(4))
    sender = IPAddress(mappedBytes: received[Self.senderField])
    receiver = IPAddress(mappedBytes: received[Self.receiverField])
    bytes = Array(received[..<length])
  }

  /// The content; nil unless the envelope was sealed with this key, and has not been changed since.
  public func open(with key: EnvelopeKey) -> [UInt8]? {
    guard keyID == key.keyID, receiver == key.receiver else { return nil }
    var opened = bytes
    guard vipd_aes_siv(false, key.cipherKey, &opened, CInt(Self.headerSize), CInt(bytes.count)) else { return nil }
    return Array(opened[Self.overhead...])
  }
}

extension IPAddress {
  /// The address in 16 bytes, with IPv4 mapped into IPv6. RFC 4291 §2.5.5.2
  var mappedBytes: [UInt8] { family == .ipv4 ? Self.mappedPrefix + bytes : bytes }

  fileprivate init(mappedBytes bytes: ArraySlice<UInt8>) {
    if bytes.starts(with: Self.mappedPrefix) {
      self = .v4(IPv4Address(rawValue: UInt32(bigEndianBytes: bytes.suffix(4))))
    } else {
      self = .v6(IPv6Address(rawValue: UInt128(bigEndianBytes: bytes)))
    }
  }

  private static let mappedPrefix: [UInt8] = [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff]
}
