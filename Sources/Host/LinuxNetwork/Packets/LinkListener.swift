// Listens on one interface as tcpdump does, for `vipctl doctor` and for reloads. It sees what this host sends, what its
// firewall drops, and what is sent to groups that it has not joined.

import CLinux
import Glibc
import NetworkTypes

/// A packet capture on one interface. A capture of advertisements makes the interface promiscuous. Frames of VLANs on
/// the interface are left out: they belong to other networks.
public final class LinkListener {
  public enum Traffic: Sendable {
    /// IP protocol 112 of both families. Read it with ``nextDatagram()``.
    case advertisements
    /// ARP and ICMPv6 on Ethernet. Read it with ``nextFrame()``.
    case neighbors
  }

  private let socket: PacketSocket
  private let interfaceIndex: Int

  /// Starts the capture.
  ///
  /// - Throws: If the interface does not exist, or CAP_NET_RAW is missing.
  public init(for traffic: Traffic, on interface: String) throws(HostNetworkFailure) {
    interfaceIndex = Int(if_nametoindex(interface))
    guard interfaceIndex != 0 else { throw HostNetworkFailure(.openPacketSocket, on: interface, code: ENODEV) }
    // With SOCK_DGRAM, packets begin with the IP header on any kind of link.
    socket = try PacketSocket(
      .ipv4, traffic == .advertisements ? SOCK_DGRAM : SOCK_RAW, etherType: EtherType.all,
      interfaceIndex: interfaceIndex, queueBytes: 1 << 20, subject: interface)
    try socket.attach(FilterProgram(traffic))
    // Replies to probes are addressed to this host.
    guard traffic == .advertisements else { return }
    var membership = packet_mreq()
    membership.mr_ifindex = CInt(interfaceIndex)
    membership.mr_type = UInt16(PACKET_MR_PROMISC)
    let size = socklen_t(MemoryLayout<packet_mreq>.size)
    try socket.check(setsockopt(socket.number, SOL_PACKET, PACKET_ADD_MEMBERSHIP, &membership, size), .openPacketSocket)
  }

  /// Blocks until one of the listeners may have something to read.
  ///
  /// - Returns: False from the deadline on, and if there are no listeners.
  public static func wait(for listeners: [LinkListener], until deadline: ContinuousClock.Instant) -> Bool {
    let milliseconds = CInt(clamping: Int((deadline - .now) / .milliseconds(1)))
    guard milliseconds > 0, !listeners.isEmpty else { return false }
    var descriptors = listeners.map { listener in
      pollfd(fd: listener.socket.number, events: Int16(POLLIN), revents: 0)
    }
    return poll(&descriptors, nfds_t(descriptors.count), milliseconds) != 0
  }

  /// The next VRRP packet; nil if none is queued.
  public func nextDatagram() -> ReceivedDatagram? { socket.receiveDatagram() }

  /// A whole Ethernet frame; nil if none is queued.
  public func nextFrame() -> [UInt8]? { socket.receive().map { Array($0.packet) } }

  /// Sends a whole Ethernet frame. Errors are ignored: the frame will have no answer.
  public func send(_ frame: [UInt8]) {
    _ = socket.send(frame: frame, interfaceIndex: interfaceIndex)
  }
}

extension FilterProgram {
  fileprivate init(_ traffic: LinkListener.Traffic) {
    self.init(instructions: [])
    requireUntagged()
    switch traffic {
    case .advertisements:
      pass(EtherType.ipv4, with: (offset: IPv4Header.protocolOffset, protocol: UInt32(VRRPSocket.protocolNumber)))
      pass(EtherType.ipv6, with: (offset: IPv6Header.nextHeaderOffset, protocol: UInt32(VRRPSocket.protocolNumber)))
    case .neighbors:
      pass(EtherType.arp)
      pass(EtherType.ipv6, with: (offset: IPv6Header.nextHeaderOffset, protocol: UInt32(IPPROTO_ICMPV6)))
    }
    append(.drop)
  }

  /// Passes the frames of one protocol. For all other frames, the program continues.
  ///
  /// - Parameter field: where the IP header names the payload's protocol, and the number that it must have.
  private mutating func pass(_ etherType: UInt16, with field: (offset: Int, protocol: UInt32)? = nil) {
    append(BPF_LD | BPF_W | BPF_ABS, UInt32(bitPattern: SKF_AD_OFF + SKF_AD_PROTOCOL))
    let remainingInstructions: UInt8 = field == nil ? 1 : 3
    append(BPF_JMP | BPF_JEQ | BPF_K, UInt32(etherType), ifFalse: remainingInstructions)
    if let field {
      append(BPF_LD | BPF_B | BPF_ABS, UInt32(bitPattern: SKF_NET_OFF + CInt(field.offset)))
      append(BPF_JMP | BPF_JEQ | BPF_K, field.protocol, ifFalse: 1)
    }
    append(.pass)
  }
}
