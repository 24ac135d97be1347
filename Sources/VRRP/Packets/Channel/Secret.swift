// The key with which one node signs its hellos and reports to another. Where it comes from is not decided here.

import CLibssl
import NetworkTypes

/// 128 bits that only two nodes know.
public struct Secret: Sendable, Hashable {
  public let bytes: [UInt8]

  /// Nil unless there are 16 bytes that are not all zero.
  public init?(bytes: [UInt8]) {
    guard bytes.count == 16, bytes != Self.none else { return nil }
    self.bytes = bytes
  }

  /// Stands for a missing secret, or for a missing signature.
  static let none = [UInt8](repeating: 0, count: 16)

  /// The secret for one direction between two nodes that have a key in their cluster file.
  public init(of key: Signing.Key, from sender: IPAddress, to receiver: IPAddress) {
    // What is signed for an advertisement starts with another byte.
    bytes = shortHMAC(of: Array("vipd".utf8) + sender.bytes + receiver.bytes, key: key.bytes)
  }

  func code(for message: [UInt8]) -> [UInt8] { shortHMAC(of: message, key: bytes) }

  func isRight(_ code: ArraySlice<UInt8>, for message: [UInt8]) -> Bool { isSameCode(self.code(for: message), code) }

  /// The secret for one of many partners, who cannot find out the others.
  public func derived(for address: IPAddress) -> Secret {
    Secret(bytes: code(for: address.bytes)) ?? self
  }
}

extension Secret: Codable {
  public init(from decoder: any Decoder) throws {
    let container = try decoder.singleValueContainer()
    guard let secret = Secret(bytes: try container.decode([UInt8].self)) else {
      throw DecodingError.dataCorruptedError(in: container, debugDescription: "not a secret")
    }
    self = secret
  }

  public func encode(to encoder: any Encoder) throws {
    var container = encoder.singleValueContainer()
    try container.encode(bytes)
  }
}

/// HMAC-SHA256, cut to 128 bits. RFC 2104 §5
func shortHMAC(of message: [UInt8], key: [UInt8]) -> [UInt8] {
  var code = [UInt8](repeating: 0, count: 32)
  let isDone = vipd_hmac_sha256(key, key.count, message, message.count, &code)
  precondition(isDone, "HMAC-SHA256 is always available")
  code.removeLast(16)
  return code
}

/// Compares all bytes, so that the time does not tell how many of them were right.
func isSameCode(_ one: [UInt8], _ other: ArraySlice<UInt8>) -> Bool {
  zip(one, other).reduce(0) { $0 | ($1.0 ^ $1.1) } == 0
}
