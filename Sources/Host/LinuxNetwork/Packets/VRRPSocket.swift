// Sends and receives IP protocol 112 in one address family, with a filter in the kernel.

import CLinux
import Glibc
import HostTools
import NetworkTypes

/// A raw socket for VRRP in one address family. Receives nothing until a filter is set.
final class VRRPSocket: SocketDescriptor {
  let family: IPFamily
  /// The receive buffer. It has room for more than the longest VRRP message (255 IPv6 addresses, 4088 bytes) with the
  /// longest IPv4 header. Longer packets are cut off, and are still too long to be valid.
  private var buffer = [UInt8](repeating: 0, count: 8192)
  /// The index of the interface that this socket is bound to; 0 before the first packet is sent.
  private var interfaceIndex = 0

  /// IP protocol number of VRRP. RFC 9568 §5.1.1.4
  static let protocolNumber: CInt = 112

  /// - Parameter queueBytes: the size of the kernel's receive queue. If it is full, packets are dropped.
  init(_ family: IPFamily, queueBytes: CInt) throws(HostNetworkFailure) {
    self.family = family
    try super.init(
      family.addressFamily, SOCK_RAW, Self.protocolNumber, for: .openRawSocket,
      subject: family == .ipv4 ? "VRRP over IPv4" : "VRRP over IPv6")
    // A raw socket receives as soon as it exists. Drop everything from now on, then discard what arrived before.
    try attach(.dropAll)
    while readPacket() != nil {}
    enlargeReceiveQueue(of: number, to: queueBytes)
    makeRoomForDeadPeers(on: number)
    try setOptions()
  }

  /// The next queued packet; nil if there is none.
  func receive() -> ReceivedDatagram? {
    while let (count, info) = readPacket() {
      if let datagram = datagram(buffer[..<count], info) { return datagram }
    }
    return nil
  }

  /// Sends one payload with TTL or hop limit 255. The socket then belongs to that interface: with IPV6_PKTINFO alone,
  /// the kernel would prefer a more specific route on another one, which any router advertisement there can add.
  /// - Returns: 0, or the kernel's error number.
  func send(_ payload: [UInt8], from source: IPAddress, to destination: IPAddress, interfaceIndex: Int) -> CInt {
    if interfaceIndex != self.interfaceIndex {
      guard setIntegerOption(number, SOL_SOCKET, SO_BINDTOIFINDEX, CInt(clamping: interfaceIndex)) == 0 else {
        return errno
      }
      self.interfaceIndex = interfaceIndex
    }
    var info = clinux_packet_info(from: source, to: destination)
    info.interface_index = UInt32(clamping: interfaceIndex)
    while true {
      if clinux_send_packet(number, payload, payload.count, &info) >= 0 { return 0 }
      if errno != EINTR { return errno }
    }
  }

  /// Joins a group on an interface. Succeeds if the socket is already a member. Returns 0, or the kernel's error
  /// number.
  func join(_ membership: GroupMembership) -> CInt {
    let code = change(membership, with: MCAST_JOIN_GROUP)
    return code == EADDRINUSE ? 0 : code
  }

  /// Leaves a group. Errors are ignored: if the interface is gone, the kernel has already left the group.
  func leave(_ membership: GroupMembership) { _ = change(membership, with: MCAST_LEAVE_GROUP) }
}

extension VRRPSocket {
  private func setOptions() throws(HostNetworkFailure) {
    var options: [(level: CInt, option: CInt, value: CInt, name: String)]
    switch family {
    case .ipv4:
      let level = CInt(IPPROTO_IP)
      options = [
        (level, IP_PKTINFO, 1, "IP_PKTINFO"),
        (level, IP_TTL, 255, "IP_TTL"),  // RFC 9568 §5.1.1.3
        (level, IP_MULTICAST_TTL, 255, "IP_MULTICAST_TTL"),
        // Do not send packets for a group to this host itself.
        (level, IP_MULTICAST_LOOP, 0, "IP_MULTICAST_LOOP"),
        (level, IP_TOS, Self.networkControl, "IP_TOS"),
        // Do not receive packets for groups that only other programs of this host have joined.
        (level, IP_MULTICAST_ALL, 0, "IP_MULTICAST_ALL"),
      ]
    case .ipv6:
      let level = CInt(IPPROTO_IPV6)
      options = [
        (level, IPV6_RECVPKTINFO, 1, "IPV6_RECVPKTINFO"),
        (level, IPV6_RECVHOPLIMIT, 1, "IPV6_RECVHOPLIMIT"),
        (level, IPV6_UNICAST_HOPS, 255, "IPV6_UNICAST_HOPS"),  // RFC 9568 §5.1.2.3
        (level, IPV6_MULTICAST_HOPS, 255, "IPV6_MULTICAST_HOPS"),
        (level, IPV6_MULTICAST_LOOP, 0, "IPV6_MULTICAST_LOOP"),
        (level, IPV6_TCLASS, Self.networkControl, "IPV6_TCLASS"),
        (level, IPV6_MULTICAST_ALL, 0, "IPV6_MULTICAST_ALL"),
      ]
    }
    // The priority is last, since setting the type of service resets it.
    options.append((SOL_SOCKET, SO_PRIORITY, Self.controlPriority, "SO_PRIORITY"))
    for (level, option, value, name) in options {
      try check(setIntegerOption(number, level, option, value), .setSocketOption(name))
    }
  }

  /// Differentiated services class CS6, for network control traffic. RFC 4594 §3.1
  private static let networkControl: CInt = 0xc0
  /// TC_PRIO_CONTROL: the band that a saturated interface sends first.
  private static let controlPriority: CInt = 7

  private func change(_ membership: GroupMembership, with option: CInt) -> CInt {
    guard let group = RawSocketAddress("\(membership.group)", port: 0) else { return EINVAL }
    var request = group_req()
    request.gr_interface = UInt32(clamping: membership.interfaceIndex)
    group.withPointer { address, length in
      withUnsafeMutableBytes(of: &request.gr_group) { $0.copyMemory(from: .init(start: address, count: Int(length))) }
    }
    let level = CInt(family == .ipv4 ? IPPROTO_IP : IPPROTO_IPV6)
    return setsockopt(number, level, option, &request, socklen_t(MemoryLayout<group_req>.size)) == 0 ? 0 : errno
  }

  /// The number of bytes in the buffer, and their source; nil if no packet is queued.
  private func readPacket() -> (Int, clinux_packet_info)? {
    var info = clinux_packet_info()
    let count = nextPacket { clinux_receive_packet(number, &buffer, buffer.count, &info) }
    guard let count else { return nil }
    return (count, info)
  }

  /// The payload and header fields of a packet; nil if the kernel's packet is malformed, which does not happen.
  private func datagram(_ packet: ArraySlice<UInt8>, _ info: clinux_packet_info) -> ReceivedDatagram? {
    let addressBytes = family.addressBytes
    let hopLimit: UInt8
    let payload: ArraySlice<UInt8>
    switch family {
    case .ipv4:
      guard packet.count >= IPv4Header.minSize else { return nil }
      let headerSize = IPv4Header.size(firstByte: packet[packet.startIndex])
      guard packet.count >= headerSize else { return nil }
      hopLimit = packet[packet.startIndex + IPv4Header.ttlOffset]
      payload = packet.dropFirst(headerSize)
    case .ipv6:
      hopLimit = UInt8(clamping: info.hop_limit)
      payload = packet
    }
    let source = withUnsafeBytes(of: info.source) { IPAddress(bytes: $0.prefix(addressBytes)) }
    let destination = withUnsafeBytes(of: info.destination) { IPAddress(bytes: $0.prefix(addressBytes)) }
    guard let source, let destination else { return nil }
    return ReceivedDatagram(
      payload: Array(payload), source: source, destination: destination, hopLimit: hopLimit,
      interfaceIndex: Int(info.interface_index))
  }
}

extension clinux_packet_info {
  init(from sender: IPAddress, to receiver: IPAddress) {
    self.init()
    family = sa_family_t(sender.family.addressFamily)
    withUnsafeMutableBytes(of: &source) { $0.copyBytes(from: sender.bytes) }
    withUnsafeMutableBytes(of: &destination) { $0.copyBytes(from: receiver.bytes) }
  }
}
