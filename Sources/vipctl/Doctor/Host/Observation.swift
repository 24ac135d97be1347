import NetworkTypes
import VRRP

/// A VRRP packet that `vipctl doctor` has seen on the network. It may be for any host, and may be malformed.
struct Observation: Sendable, Hashable {
  /// The time since the doctor began to listen.
  let time: Duration
  let packet: ReceivedDatagram
  /// The decoded packet. Nil if the packet is malformed.
  private(set) var advertisement: Advertisement?
  /// Whether the checksum includes a pseudo-header. Only VRRPv3 over IPv4 has both forms, so this is nil for other
  /// packets, and if the checksum is wrong.
  private(set) var checksum: ChecksumForm?
  /// Why the packet is malformed.
  private(set) var discarded: DiscardReason?

  /// The VRID, which is the second byte even of a malformed packet. Nil if the packet is too short.
  var rawVRID: UInt8? { packet.payload.dropFirst().first }

  init(_ packet: ReceivedDatagram, at time: Duration) {
    self.time = time
    self.packet = packet
    do throws(DiscardedMessage) {
      let decoded = try Advertisement.decode(packet.payload, source: packet.source, destination: packet.destination)
      advertisement = decoded.advertisement
      let hasTwoForms = decoded.advertisement.version == .v3 && packet.source.family == .ipv4
      checksum = hasTwoForms ? decoded.checksumForm : nil
    } catch {
      discarded = error.reason
    }
  }
}
