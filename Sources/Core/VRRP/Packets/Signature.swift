// The trailer of a signed advertisement, byte for byte as in keepalived 2.4.2 and later. draft-cassen-vrrp-auth-hmac
//
//   | Scheme: 1 | Key ID | Reserved: 0, 2 bytes | Sequence, 8 bytes | HMAC-SHA256, the first 16 bytes |
//
// Only the packet's length shows whether an advertisement has this trailer.

import CLibssl
import NetworkTypes

/// The key and the sequence number with which one advertisement is signed.
public struct Signature: Sendable, Hashable {
  /// The length of the trailer, in bytes.
  public static let length = 28
  private static let scheme: UInt8 = 1
  private static let sequenceField = 4..<12
  private static let hmacLength = 16
  /// The checksum's place in a VRRP message.
  private static let checksumField = 6..<8
  private static let vrrpHeaderLength = 8

  public var key: Signing.Key
  public var sequence: SignatureSequence

  public init(key: Signing.Key, sequence: SignatureSequence) {
    self.key = key
    self.sequence = sequence
  }

  /// Checks the trailer at the end of a payload, except whether it is a replay.
  ///
  /// - Parameter clock: the time since 1970.
  public init(verifying payload: [UInt8], from source: IPAddress, _ signing: Signing, clock: Duration)
    throws(DiscardReason)
  {
    let trailer = Array(payload.suffix(Self.length))
    guard payload.count >= Self.vrrpHeaderLength + Self.length else { throw .signature }
    let keyID = trailer[1]
    let isReservedZero = trailer[2] == 0 && trailer[3] == 0
    guard trailer[0] == Self.scheme, isReservedZero else { throw .signature }
    sequence = SignatureSequence(rawValue: UInt64(bigEndianBytes: trailer[Self.sequenceField]))
    guard sequence.isFresh(at: clock, window: signing.window) else { throw .stale }
    guard let key = signing.keys.first(where: { $0.id == keyID }) else { throw .unknownKey }
    self.key = key
    let expected = self.trailer(for: payload.dropLast(Self.length), from: source)
    // The time of this comparison does not tell how many bytes were right.
    guard CRYPTO_memcmp(expected, trailer, Self.length) == 0 else { throw .signature }
  }

  /// The trailer for a VRRP message. The checksum is not signed, so one signature serves all peers.
  func trailer(for message: [UInt8], from source: IPAddress) -> [UInt8] {
    let fieldsBeforeHMAC = [Self.scheme, key.id, 0, 0] + bigEndianBytes(of: sequence.rawValue)
    let ipVersion: UInt8 = source.family == .ipv4 ? 4 : 6
    let vrrpVersion = message[0] >> 4
    let vrid = message[1]
    var signed: [UInt8] = [ipVersion, vrrpVersion, vrid, 0]
    signed += source.bytes
    signed += repeatElement(0, count: IPFamily.ipv6.addressBytes - source.family.addressBytes)
    signed += message[..<Self.checksumField.lowerBound]
    signed += [0, 0]
    signed += message[Self.checksumField.upperBound...]
    signed += fieldsBeforeHMAC
    signed += repeatElement(0, count: Self.hmacLength)
    return fieldsBeforeHMAC + hmac(of: signed, key: key.bytes).prefix(Self.hmacLength)
  }
}

/// A signature's sequence number: seconds since 1970 in 32 bits, their fraction in 16, and a counter in 16. It wraps
/// around.
public struct SignatureSequence: Sendable, Hashable {
  private static let fractionBits = 16
  private static let counterBits = 16

  public private(set) var rawValue: UInt64

  public init(rawValue: UInt64) { self.rawValue = rawValue }

  /// A sender's next sequence number: its clock or, if that has not advanced, one more than the last.
  public init(at clock: Duration, after last: SignatureSequence?, window: Int?) {
    // The clock in units of 1/65,536 s fills the upper 48 bits. The counter below them starts at 0.
    let ticks = (clock.attoseconds << Self.fractionBits) / Duration.seconds(1).attoseconds
    rawValue = UInt64(truncatingIfNeeded: ticks) << Self.counterBits
    if let last, isReplay(after: last, at: clock, window: window) { rawValue = last.rawValue &+ 1 }
  }

  /// Whether this number is not newer than `last`. If `last` is outside the window (in seconds), a clock was corrected
  /// since, and `last` does not count.
  public func isReplay(after last: SignatureSequence, at clock: Duration, window: Int?) -> Bool {
    // The numbers wrap around, so the sign of their difference tells which one is newer.
    let isNewer = Int64(bitPattern: rawValue &- last.rawValue) > 0
    if isNewer { return false }
    return last.isFresh(at: clock, window: window)
  }

  /// Whether this number's time is at most `window` seconds away from `clock`. Without a window, any time is fresh.
  fileprivate func isFresh(at clock: Duration, window: Int?) -> Bool {
    guard let window else { return true }
    let distance = Int32(truncatingIfNeeded: rawValue >> 32) &- Int32(truncatingIfNeeded: clock.components.seconds)
    return distance.magnitude <= window
  }
}

/// HMAC-SHA256: 32 bytes. RFC 2104
public func hmac(of message: [UInt8], key: [UInt8]) -> [UInt8] {
  var code = [UInt8](repeating: 0, count: 32)
  let isDone = vipd_hmac_sha256(key, key.count, message, message.count, &code)
  precondition(isDone, "HMAC-SHA256 is always available")
  return code
}
