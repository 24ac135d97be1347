// Packets as hexadecimal text with comments, and an independent implementation of checksums.

import NetworkTypes
import ProtocolFixtures
import Testing
import VRRP

/// Parses hexadecimal digits. Ignores spaces, line breaks, and everything after `#`.
func bytes(_ annotated: String) -> [UInt8] {
  let digits = annotated.split(separator: "\n").map { $0.prefix { $0 != "#" } }.joined().filter { $0 != " " }
  return stride(from: 0, to: digits.count, by: 2).map { offset in
    let start = digits.index(digits.startIndex, offsetBy: offset)
    guard let byte = UInt8(digits[start...].prefix(2), radix: 16) else { fatalError("fixture: not hexadecimal") }
    return byte
  }
}

func advertisement(
  vrid: UInt8 = 12, priority: UInt8 = 200, every centiseconds: Int = 100, _ addresses: String...
) -> Advertisement {
  guard let vrid = VRID(rawValue: vrid), let interval = AdvertisementInterval(centiseconds: centiseconds) else {
    fatalError("fixture: invalid VRID or interval")
  }
  return Advertisement(
    vrid: vrid, priority: AdvertisedPriority(fieldValue: priority), interval: interval, addresses: addresses.map(ip))
}

func wholeSeconds(_ count: Int) -> AdvertisementInterval {
  guard let interval = AdvertisementInterval(centiseconds: 100 * count) else { fatalError("fixture: invalid interval") }
  return interval
}

/// The sum of RFC 1071 over 16-bit words, implemented independently of the code under test. 0xffff if the checksum of a message
/// is correct.
func onesComplementSum(_ bytes: [UInt8], after earlier: UInt64 = 0) -> UInt64 {
  var sum = earlier
  var index = 0
  while index < bytes.count {
    sum += UInt64(bytes[index]) << (index & 1 == 0 ? 8 : 0)
    index += 1
  }
  while sum > 0xffff { sum = (sum & 0xffff) + (sum >> 16) }
  return sum
}

/// RFC 8200 §8.1, and RFC 9293 §3.1 for IPv4.
func pseudoHeader(_ source: IPAddress, _ destination: IPAddress, length: Int, protocolNumber: UInt8) -> [UInt8] {
  let length = [UInt8(length >> 8), UInt8(length & 0xff)]
  return source.bytes + destination.bytes
    + (source.family == .ipv4 ? [0, protocolNumber] + length : [0, 0] + length + [0, 0, 0, protocolNumber])
}
