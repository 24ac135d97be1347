// Ends a lost connection without knowing its sequence numbers. A client answers a segment that is outside its window
// with the right numbers (RFC 9293 §3.10.7.4, RFC 5961 §4.2), and the holder answers that with a reset.

import NetworkTypes
import VRRP

/// An empty TCP segment to a client, with sequence number 0.
public struct Tickle: Sendable, Hashable {
  public var connection: ClientConnection
  public var flags: Flags

  /// The TCP flags of the segment.
  public enum Flags: UInt8, Sendable {
    /// A plain ACK. NAT routers drop three out of four of these tickles.
    case ack = 0x10
    /// A SYN-ACK. It passes NAT routers, but older clients reply to only 100 or 1,000 of them per second.
    case synAck = 0x12
    /// A RST. Receivers never reply to it, so it serves as a harmless firewall probe.
    case reset = 0x04
  }

  private static let tcpProtocol: UInt8 = 6
  private static let hopLimit: UInt8 = 64
  private static let checksumOffset = 16

  /// The segment with its IP header. The kernel fills in IPv4's checksum. RFC 791 §3.1, RFC 8200 §3
  public var packet: [UInt8] {
    let header: [UInt8] =
      switch connection.address.family {
      case .ipv4:
        [
          0x45, 0, 0, 40,  // version 4, five words of header; type of service; total length
          0, 0, 0x40, 0,  // identification; Don't Fragment
          Self.hopLimit, Self.tcpProtocol, 0, 0,  // the last two bytes are the checksum
        ]
      case .ipv6:
        [
          0x60, 0, 0, 0,  // version 6, no traffic class, no flow label
          0, 20,  // payload length
          Self.tcpProtocol, Self.hopLimit,
        ]
      }
    return header + connection.address.bytes + connection.client.bytes + segment
  }

  /// The TCP header. RFC 9293 §3.1
  private var segment: [UInt8] {
    var bytes = bigEndianBytes(of: UInt32(connection.port) << 16 | UInt32(connection.clientPort))
    bytes += [
      0, 0, 0, 0,  // sequence number
      0, 0, 0, 0,  // acknowledgment number
      5 << 4, flags.rawValue, 4, 0,  // five words of header; flags; a window of 1,024 bytes
      0, 0, 0, 0,  // checksum; urgent pointer
    ]
    let checksum = InternetChecksum(
      of: bytes, protocolNumber: Self.tcpProtocol, from: connection.address, to: connection.client)
    checksum.write(to: &bytes, at: Self.checksumOffset)
    return bytes
  }
}
