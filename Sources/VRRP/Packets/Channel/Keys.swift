// The keys of the channel. As in SSH, each node has a key pair, and no secret is ever sent: two nodes compute a shared secret from
// their own private key and the other one's public key. Which public key belongs to a member is decided in `Failover`.

import CLibssl
import NetworkTypes

/// An X25519 key. RFC 7748 §5
public struct PrivateKey: Sendable, Hashable {
  public let bytes: [UInt8]
  public let publicKey: PublicKey

  /// Nil unless there are 32 bytes. They must be random.
  public init?(bytes: [UInt8]) {
    guard bytes.count == 32 else { return nil }
    self.bytes = bytes
    // If the host's crypto policy forbids the curve, it stays zero. No node then accepts it without `signing`.
    var point = [UInt8](repeating: 0, count: 32)
    _ = vipd_x25519(bytes, nil, &point)
    publicKey = PublicKey(point)
  }

  /// A number that stands for this message, and that other hosts cannot predict.
  public func number(for message: [UInt8]) -> UInt64 { leadingNumber(of: hmac(of: message, key: bytes)) }
}

public struct PublicKey: Sendable, Hashable {
  public let bytes: [UInt8]

  /// Nil unless there are 32 bytes.
  public init?(bytes: [UInt8]) {
    guard bytes.count == 32 else { return nil }
    self.bytes = bytes
  }

  fileprivate init(_ point: [UInt8]) { bytes = point }

  /// Its first 8 bytes in hexadecimal, for people to compare.
  public var fingerprint: String {
    bytes.prefix(8).map { byte in (byte < 16 ? "0" : "") + String(byte, radix: 16) }.joined()
  }
}

/// What two nodes know, and no other host.
public struct SharedSecret: Sendable {
  /// The result of HKDF-Extract. RFC 5869 §2.2
  private let extracted: [UInt8]

  /// Nil if the public key is not usable. RFC 7748 §6.1
  public init?(_ own: PrivateKey, _ other: PublicKey) {
    var secret = [UInt8](repeating: 0, count: 32)
    guard vipd_x25519(own.bytes, other.bytes, &secret) else { return nil }
    self.init(material: secret)
  }

  /// From a key in the cluster file, which all nodes have.
  public init(_ key: Signing.Key) { self.init(material: key.bytes) }

  private init(material: [UInt8]) { extracted = hmac(of: material, key: Array("vipd channel".utf8)) }

  /// HKDF-Expand, with one block for the key, and one for the mark and the key for nonces. RFC 5869 §2.3
  public func key(from sender: IPAddress, to receiver: IPAddress, in lane: EnvelopeLane) -> EnvelopeKey {
    var info = FieldWriter()
    info.number(lane.rawValue)
    info.address(sender)
    info.address(receiver)
    let key = hmac(of: info.bytes + [1], key: extracted)
    let rest = hmac(of: key + info.bytes + [2], key: extracted)
    return EnvelopeKey(bytes: key, nonceKey: Array(rest.dropFirst(4)), mark: max(leadingNumber(of: rest), 1))
  }
}

/// Seals the envelopes of one lane, in one direction between two nodes.
public struct EnvelopeKey: Sendable, Hashable, CustomStringConvertible {
  let bytes: [UInt8]
  let nonceKey: [UInt8]
  /// How its envelopes start; never 0. Not a secret, but a host that has seen none of them cannot pass the kernel's filter.
  public let mark: UInt32

  /// Hides the bytes.
  public var description: String { "key with mark \(mark)" }
}

/// HMAC-SHA256. RFC 2104
func hmac(of message: [UInt8], key: [UInt8]) -> [UInt8] {
  var code = [UInt8](repeating: 0, count: 32)
  let isDone = vipd_hmac_sha256(key, key.count, message, message.count, &code)
  precondition(isDone, "HMAC-SHA256 is always available")
  return code
}

/// Stands for these bytes, and is the same in every process.
public func shortDigest<Number: FixedWidthInteger>(of bytes: [UInt8]) -> Number {
  leadingNumber(of: hmac(of: bytes, key: Array("vipd digest".utf8)))
}

private func leadingNumber<Number: FixedWidthInteger>(of bytes: [UInt8]) -> Number {
  bytes.prefix(Number.bitWidth / 8).reduce(0) { number, byte in number << 8 | Number(byte) }
}

// MARK: - In the state file

extension PrivateKey: Codable {
  public init(from decoder: any Decoder) throws { self = try decodeKey(from: decoder, Self.init(bytes:)) }
  public func encode(to encoder: any Encoder) throws { try bytes.encode(to: encoder) }
}

extension PublicKey: Codable {
  public init(from decoder: any Decoder) throws { self = try decodeKey(from: decoder, Self.init(bytes:)) }
  public func encode(to encoder: any Encoder) throws { try bytes.encode(to: encoder) }
}

private func decodeKey<Key>(from decoder: any Decoder, _ make: ([UInt8]) -> Key?) throws -> Key {
  guard let key = make(try [UInt8](from: decoder)) else {
    throw DecodingError.dataCorrupted(.init(codingPath: decoder.codingPath, debugDescription: "not 32 bytes"))
  }
  return key
}
