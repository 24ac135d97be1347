// The checksum of RFC 1071, shared by VRRP and ICMPv6.

import NetworkTypes

/// The one's complement sum of a message's 16-bit words.
public struct InternetChecksum {
  /// The sum, folded to 16 bits.
  private var sum: UInt64 = 0

  /// Sums bytes. An odd last byte is padded with zero.
  public init(of bytes: [UInt8]) {
    for index in stride(from: 0, to: bytes.count - 1, by: 2) {
      sum += UInt64(bytes[index]) << 8 | UInt64(bytes[index + 1])
    }
    if !bytes.count.isMultiple(of: 2), let last = bytes.last { sum += UInt64(last) << 8 }
    fold()
  }

  /// Sums a message with the pseudo-header of RFC 8200 §8.1 (IPv6) or RFC 9293 §3.1 (IPv4).
  public init(of message: [UInt8], protocolNumber: UInt8, from source: IPAddress, to destination: IPAddress) {
    self.init(of: message)
    add(source)
    add(destination)
    sum += UInt64(message.count) + UInt64(protocolNumber)
    fold()
  }

  /// Adds an address in pieces of 32 bits. They need not be split into words, because folding adds their halves.
  private mutating func add(_ address: IPAddress) {
    switch address {
    case .v4(let address): sum += UInt64(address.rawValue)
    case .v6(let address):
      for shift in [0, 32, 64, 96] { sum += UInt64(UInt32(truncatingIfNeeded: address.rawValue >> shift)) }
    }
  }

  private mutating func fold() {
    while sum > 0xffff { sum = (sum & 0xffff) + (sum >> 16) }
  }

  /// Fills in the checksum field, which must have been 0 in the sum.
  public func write(to message: inout [UInt8], at offset: Int) {
    message[offset] = ~UInt8(sum >> 8)
    message[offset + 1] = ~UInt8(sum & 0xff)
  }

  /// Whether the checksum is correct, if the message was summed as received.
  public var verifies: Bool { sum == 0xffff }
}
