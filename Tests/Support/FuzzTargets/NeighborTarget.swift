import NetworkTypes
import VRRP

/// ARP and Neighbor Discovery frames.
///
/// The first byte of an input controls the harness, and the rest is the frame. If bit 0 is set, the ICMPv6 checksum is
/// corrected; random bytes almost never have a valid one.
enum NeighborTarget: FuzzTarget {
  static let name = "neighbors"
  static let words: [String] = []

  static var seeds: [[UInt8]] {
    guard let hardwareAddress = MACAddress(bytes: [2, 0, 0, 0, 0, 9]) else { return [] }
    let arp = GratuitousARP(address: IPv4Address(rawValue: 0x0a00_0a27), hardwareAddress: hardwareAddress).frame
    let advertisement = UnsolicitedNeighborAdvertisement(
      address: IPv6Address(rawValue: 0xfd00 << 112 | 0x39), hardwareAddress: hardwareAddress, isRouter: true
    ).frame
    var reply = arp
    (reply[21], reply[41]) = (2, 1)
    var probe = arp
    probe.replaceSubrange(28..<32, with: [0, 0, 0, 0])
    var solicited = advertisement
    solicited.replaceSubrange(38..<54, with: solicited[22..<38])
    solicited[58] |= 0x40
    var withMoreOptions = advertisement + [14, 2] + Array(repeating: 0, count: 14)
    withMoreOptions[19] += 16
    return [arp, reply, probe, advertisement, solicited, withMoreOptions].flatMap { [[1] + $0, [0] + $0] }
  }

  static func check(_ input: [UInt8]) throws(Violation) {
    guard let mode = input.first else { return }
    let frame = mode & 1 == 0 ? Array(input.dropFirst()) : withChecksum(Array(input.dropFirst()))
    let outcome = Result { () throws(FrameFlaw) in try NeighborClaim.decode(frame) }
    switch outcome {
    case .success(let claim?): try check(claim, of: frame)
    case .success(nil): break
    case .failure(let flaw): try check(flaw, of: frame)
    }
  }

  /// The parsed claim matches the frame, and an announcement of it is parsed as the same claim.
  private static func check(_ claim: NeighborClaim, of frame: [UInt8]) throws(Violation) {
    try require(claim.address.isUnicast, "\(claim.address) is not a valid host address")
    let announcement: [UInt8]
    switch claim.address {
    case .v4(let address):
      try require(Array(frame[28..<32]) == claim.address.bytes, "the frame has another sender address")
      try require(Array(frame[22..<28]) == claim.hardwareAddress.bytes, "the frame has another sender hardware address")
      announcement = GratuitousARP(address: address, hardwareAddress: claim.hardwareAddress).frame
    case .v6(let address):
      try require(Array(frame[62..<78]) == claim.address.bytes, "the frame has another target")
      try require(frame[21] == 255, "the frame came through a router")
      let options = frame[78...]
      try require(
        options.indices.contains {
          options[$0...].starts(with: [2, 1] + claim.hardwareAddress.bytes)
        }, "no option holds \(claim.hardwareAddress)")
      announcement =
        UnsolicitedNeighborAdvertisement(
          address: address, hardwareAddress: claim.hardwareAddress, isRouter: false
        ).frame
    }
    let again = try? NeighborClaim.decode(announcement)
    try require(again == claim, "\(claim), announced, is parsed as \(String(describing: again))")
  }

  private static func check(_ flaw: FrameFlaw, of frame: [UInt8]) throws(Violation) {
    if frame.count < 14 { return try require(flaw == .length, "\(flaw) of \(frame.count) bytes") }
    let isARP = frame[12] == 0x08 && frame[13] == 0x06
    switch flaw {
    case .arpFormat, .arpOperation: try require(isARP, "\(flaw) of a frame that is not ARP")
    case .hopLimit, .checksum, .code, .solicitedByGroup, .option:
      try require(
        frame[12] == 0x86 && frame[13] == 0xdd && frame[54] == 136,
        "\(flaw) of a frame that is not a neighbor advertisement")
    case .length, .address: break
    }
  }

  private static func withChecksum(_ frame: [UInt8]) -> [UInt8] {
    guard frame.count >= 58, frame[12] == 0x86, frame[13] == 0xdd else { return frame }
    let length = Int(frame[18]) << 8 | Int(frame[19])
    guard length >= 4, frame.count >= 54 + length else { return frame }
    var frame = frame
    (frame[56], frame[57]) = (0, 0)
    let covered = frame[22..<54] + [frame[18], frame[19], 0, 58] + frame[54..<54 + length]
    let field = ~onesComplementSum(Array(covered))
    (frame[56], frame[57]) = (UInt8(truncatingIfNeeded: field >> 8), UInt8(truncatingIfNeeded: field))
    return frame
  }
}
