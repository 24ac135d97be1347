import NetworkTypes
import VRRP

/// The advertisement parser.
///
/// The first byte of an input controls the harness, and the rest is the message. Bit 0: IPv6. Bits 1 and 2: the
/// checksum is left as it is, or corrected with or without the pseudo-header; random bytes almost never have a valid
/// one. Bit 3: sent to the multicast group.
enum AdvertisementTarget: FuzzTarget {
  static let name = "advertisement"
  static let words: [String] = []

  /// Advertisements of each version and family, to a peer and to the group, with each way to correct the checksum. One
  /// is CARP.
  static var seeds: [[UInt8]] {
    var seeds: [[UInt8]] = [[0], [2, 0x31], [0, 0x21, 1, 0, 7] + [UInt8](repeating: 0, count: 32)]
    for mode in UInt8(0)..<16 {
      for (priority, count) in [(UInt8(200), 1), (0, 1), (255, 3)] {
        seeds.append([mode] + message(.v3, priority, addresses: count, Datagram(mode: mode)))
        guard mode & 1 == 0 else { continue }
        seeds.append([mode] + message(.v2, priority, addresses: count, Datagram(mode: mode)))
      }
    }
    return seeds
  }

  private static func message(
    _ version: VRRPVersion, _ priority: UInt8, addresses count: Int, _ datagram: Datagram
  ) -> [UInt8] {
    guard let vrid = VRID(rawValue: 12) else { return [] }
    let password = SimplePassword("secret")
    let addresses = (0..<count).map { index -> IPAddress in
      datagram.source.family == .ipv4
        ? .v4(IPv4Address(rawValue: 0x0a00_0a27 + UInt32(index)))
        : .v6(IPv6Address(rawValue: UInt128(index == 0 ? 0xfe80 : 0xfd10) << 112 | 0x39))
    }
    return Advertisement(
      version: version, vrid: vrid, priority: AdvertisedPriority(fieldValue: priority), interval: .oneSecond,
      addresses: addresses, password: version == .v2 && count == 1 ? password : nil
    ).encode(from: datagram.source, to: datagram.destination, checksum: .rfc9568)
  }

  static func check(_ input: [UInt8]) throws(Violation) {
    guard let mode = input.first else { return }
    let datagram = Datagram(mode: mode)
    let message = datagram.withChecksum(Array(input.dropFirst()))
    switch decode(message, datagram) {
    case .success(let decoded): try check(decoded, of: message, datagram)
    case .failure(let discarded): try check(discarded, of: message, datagram)
    }
  }

  private static func decode(_ message: [UInt8], _ datagram: Datagram) -> Result<DecodedAdvertisement, DiscardedMessage>
  {
    Result { () throws(DiscardedMessage) in
      try Advertisement.decode(message, source: datagram.source, destination: datagram.destination)
    }
  }

  /// A parsed advertisement is valid, and encoding it gives the same message.
  private static func check(_ decoded: DecodedAdvertisement, of message: [UInt8], _ datagram: Datagram)
    throws(Violation)
  {
    let advertisement = decoded.advertisement
    let message = Array(message.dropLast(decoded.isSigned ? Signature.length : 0))
    try require((1...255).contains(advertisement.addresses.count), "\(advertisement.addresses.count) addresses")
    try require(advertisement.addresses.allSatisfy { $0.family == datagram.source.family }, "addresses of two families")
    try require(
      datagram.source.family == .ipv4 || advertisement.addresses[0].isLinkLocal, "the first address is not link-local")
    let again = advertisement.encode(from: datagram.source, to: datagram.destination, checksum: decoded.checksumForm)
    try require(again.count == message.count, "\(message.count) bytes became \(again.count)")
    var expected = message
    switch (advertisement.version, advertisement.password) {
    case (.v3, _): expected[4] &= 0x0f  // The reserved bits are ignored. RFC 9568 §5.2.6
    case (.v2, .none): expected.replaceSubrange((expected.count - 8)..., with: repeatElement(0, count: 8))
    case (.v2, .some): break
    }
    // Ignored bits can differ, and then the checksum differs too.
    (expected[6], expected[7]) = (again[6], again[7])
    try require(again == expected, "\(message) became \(again)")
    switch decode(again, datagram) {
    case .success(let third):
      try require(
        third.advertisement == advertisement, "\(advertisement), encoded again, reads as \(third.advertisement)")
    case .failure(let discarded):
      throw Violation(description: "\(advertisement), encoded again, is discarded: \(discarded)")
    }
  }

  /// Checks that the reason for the discard is correct.
  private static func check(_ discarded: DiscardedMessage, of message: [UInt8], _ datagram: Datagram) throws(Violation)
  {
    try require(
      discarded.vrid == (message.count > 1 ? VRID(rawValue: message[1]) : nil), "the VRID differs from the message")
    let isVersion2 = message.first.map { $0 >> 4 == 2 } ?? false
    let isTrue =
      switch discarded.reason {
      case .length:
        message.count < 8
          || message.count != 8 + Int(message[3]) * datagram.source.family.addressBytes + (isVersion2 ? 8 : 0)
      case .carp: message.count == 36 && message[0] == 0x21 && message[3] == 7
      case .version: message[0] >> 4 != 3 && (!isVersion2 || datagram.source.family == .ipv6)
      case .type: message[0] & 0x0f != 1
      case .checksum:
        !datagram.verifies(
          datagram.source.family == .ipv6 ? message : Array(message.prefix((isVersion2 ? 16 : 8) + Int(message[3]) * 4))
        )
      case .vrid: message[1] == 0
      case .addressCount: message[3] == 0
      case .interval: (isVersion2 || message[4] & 0x0f == 0) && message[5] == 0
      case .intervalMismatch: isVersion2 && message[5] > 40
      case .authentication: isVersion2 && message[4] > 1
      case .linkLocal: datagram.source.family == .ipv6 && (message[8] != 0xfe || message[9] & 0xc0 != 0x80)
      case .ttl, .peer, .destination, .unsigned, .unknownKey, .signature, .stale, .replay: false
      }
    try require(isTrue, "wrong reason \(discarded.reason): \(message)")
  }
}

/// The datagram that carries a message.
private struct Datagram {
  let mode: UInt8
  let source: IPAddress
  let destination: IPAddress

  init(mode: UInt8) {
    self.mode = mode
    let isToGroup = mode & 8 != 0
    if mode & 1 == 0 {
      source = .v4(IPv4Address(rawValue: 0x0a00_0001))
      destination = .v4(IPv4Address(rawValue: isToGroup ? 0xe000_0012 : 0x0a00_0002))
    } else {
      source = .v6(IPv6Address(rawValue: UInt128(isToGroup ? 0xfe80 : 0xfd00) << 112 | 1))
      destination = .v6(IPv6Address(rawValue: isToGroup ? 0xff02 << 112 | 0x12 : 0xfd00 << 112 | 2))
    }
  }

  func withChecksum(_ message: [UInt8]) -> [UInt8] {
    let repair = mode >> 1 & 3
    guard message.count >= 8, repair == 1 || repair == 2 else { return message }
    var message = message
    (message[6], message[7]) = (0, 0)
    let field = ~sum(of: message, withPseudoHeader: repair == 1 || source.family == .ipv6)
    (message[6], message[7]) = (UInt8(truncatingIfNeeded: field >> 8), UInt8(truncatingIfNeeded: field))
    return message
  }

  /// Version 2 does not use a pseudo-header. RFC 3768 §5.3.8
  func verifies(_ message: [UInt8]) -> Bool {
    message[0] >> 4 == 3 && sum(of: message, withPseudoHeader: true) == 0xffff
      || source.family == .ipv4 && sum(of: message, withPseudoHeader: false) == 0xffff
  }

  private func sum(of message: [UInt8], withPseudoHeader: Bool) -> UInt64 {
    let length = [UInt8(message.count >> 8 & 0xff), UInt8(message.count & 0xff)]
    let header = withPseudoHeader ? source.bytes + destination.bytes + [0, vrrpProtocolNumber] + length : []
    return onesComplementSum(header + message)
  }
}
