// Receives VRRP packets at the link layer, before this host's firewall can drop them, and whatever address they were sent to.
// Used only while a node needs it, because the kernel then filters every IP packet of the host.

import CLinux
import Glibc
import NetworkTypes

extension PacketSocket {
  /// Receives nothing yet.
  static func forVRRP(_ family: IPFamily) throws(HostNetworkFailure) -> PacketSocket {
    // SOCK_DGRAM: packets begin with the IP header.
    try PacketSocket(
      family, SOCK_DGRAM, etherType: family == .ipv4 ? EtherType.ipv4 : EtherType.ipv6, queueBytes: 1 << 18,
      subject: "VRRP at the link layer")
  }

  /// The next queued VRRP packet; nil if there is none.
  func receiveDatagram() -> ReceivedDatagram? {
    while let (packet, sender) = receive() {
      if let datagram = datagram(packet, sender) { return datagram }
    }
    return nil
  }

  /// Nil if it is not a complete VRRP packet. Bytes after the packet are the frame's padding.
  private func datagram(_ packet: ArraySlice<UInt8>, _ sender: sockaddr_ll) -> ReceivedDatagram? {
    let header: Int
    let end: Int
    let addresses: Int
    let family: IPFamily = UInt16(bigEndian: sender.sll_protocol) == EtherType.ipv4 ? .ipv4 : .ipv6
    switch family {
    case .ipv4:
      // RFC 791 §3.1. A fragment is not complete.
      guard packet.count >= 20, packet[6] & 0x3f == 0, packet[7] == 0 else { return nil }
      header = Int(packet[0] & 0x0f) * 4
      end = Int(packet[2]) << 8 | Int(packet[3])
      addresses = 12
    case .ipv6:
      guard packet.count >= 40 else { return nil }
      header = 40
      end = 40 + (Int(packet[4]) << 8 | Int(packet[5]))
      addresses = 8
    }
    let length = family.addressBytes
    guard header >= 20, header <= end, end <= packet.count,
      let source = IPAddress(bytes: packet[addresses..<addresses + length]),
      let destination = IPAddress(bytes: packet[addresses + length..<addresses + 2 * length])
    else { return nil }
    let hardware = withUnsafeBytes(of: sender.sll_addr) { bytes in MACAddress(bytes: Array(bytes.prefix(6))) }
    return ReceivedDatagram(
      payload: Array(packet[header..<end]), source: source, destination: destination,
      hopLimit: packet[family == .ipv4 ? 8 : 7], interfaceIndex: Int(sender.sll_ifindex),
      hardwareSource: hardware)
  }
}

extension FilterProgram {
  /// Passes VRRP packets that were sent to this host. Offsets start at the IP header.
  init(vrrpOver family: IPFamily) {
    self.init(instructions: [])
    append(BPF_LD | BPF_B | BPF_ABS, family == .ipv4 ? 9 : 6)
    append(BPF_JMP | BPF_JEQ | BPF_K, UInt32(VRRPSocket.protocolNumber), ifTrue: 1)
    append(.drop)
    append(BPF_LD | BPF_W | BPF_ABS, UInt32(bitPattern: SKF_AD_OFF + SKF_AD_PKTTYPE))
    append(BPF_JMP | BPF_JGE | BPF_K, UInt32(PACKET_OTHERHOST), ifFalse: 1)
    append(.drop)
    append(.pass)
  }
}
