// Sockets that are closed with their objects, and the socket options that this module needs.

import CLinux
import Glibc
import NetworkTypes

/// Owns one non-blocking, close-on-exec socket.
class SocketDescriptor {
  /// The file descriptor.
  let number: CInt
  /// What the socket is for, in error messages.
  private let subject: String

  init(
    _ domain: CInt, _ kind: __socket_type, _ protocolNumber: CInt, for attempt: KernelOperation, subject: String
  ) throws(HostNetworkFailure) {
    let flags = SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue
    number = socket(domain, CInt(kind.rawValue | flags), protocolNumber)
    self.subject = subject
    try check(number, attempt)
  }

  deinit { close(number) }

  /// Sends a whole Ethernet frame on a packet socket. Returns the number of bytes sent, or -1 with `errno`.
  final func send(frame: [UInt8], interfaceIndex: Int) -> Int {
    withPacketAddress(EtherType.of(frame), interfaceIndex) { address, length in
      sendto(number, frame, frame.count, 0, address, length)
    }
  }

  /// Throws the error in `errno` if `status`, the result of a system call, is negative.
  final func check(_ status: CInt, _ attempt: KernelOperation) throws(HostNetworkFailure) {
    guard status >= 0 else { throw HostNetworkFailure(attempt, on: subject, code: errno) }
  }

  /// Replaces the packet filter in one step. Queued packets stay, so that no advertisement is lost.
  func attach(_ program: FilterProgram) throws(HostNetworkFailure) {
    try check(program.attach(to: number), .setReceptionFilter)
  }

  /// The number of bytes that `receive` has read; nil if no packet is queued. Skips errors that the kernel has queued
  /// for the socket, such as an interface that went down.
  final func nextPacket(_ receive: () -> Int) -> Int? {
    // Each failed call removes one queued error. The limit is for errors that do not go away.
    let maxErrors = 16
    for _ in 0..<maxErrors {
      let count = receive()
      if count >= 0 { return count }
      if errno == EAGAIN { return nil }
    }
    return nil
  }
}

/// The protocols in Ethernet frames.
enum EtherType {
  static let ipv4: UInt16 = 0x0800
  static let arp: UInt16 = 0x0806
  static let ipv6: UInt16 = 0x86dd
  /// ETH_P_ALL: every protocol, and outgoing frames too.
  static let all: UInt16 = 3

  /// The protocol that a whole Ethernet frame names.
  static func of(_ frame: [UInt8]) -> UInt16 {
    UInt16(bigEndianBytes: frame.dropFirst(EthernetHeader.etherTypeOffset).prefix(2))
  }
}

/// Receives packets of one Ethernet protocol, but nothing before there is a filter that passes any.
final class PacketSocket: SocketDescriptor {
  let family: IPFamily
  let etherType: UInt16
  private let interfaceIndex: Int
  private var isBound = false
  private var buffer = [UInt8](repeating: 0, count: 8192)

  /// - Parameter interfaceIndex: 0 for all interfaces.
  init(
    _ family: IPFamily, _ kind: __socket_type, etherType: UInt16, interfaceIndex: Int = 0, queueBytes: CInt,
    subject: String
  ) throws(HostNetworkFailure) {
    self.interfaceIndex = interfaceIndex
    self.family = family
    self.etherType = etherType
    // Protocol 0 receives nothing before the socket is bound.
    try super.init(AF_PACKET, kind, 0, for: .openPacketSocket, subject: subject)
    enlargeReceiveQueue(of: number, to: queueBytes)
  }

  /// Replaces the filter, and binds the socket with the first one that passes packets. A socket that was bound stays
  /// so: to bind it again would wait for all processors, and delay the VRRP thread by tens of milliseconds.
  override func attach(_ program: FilterProgram) throws(HostNetworkFailure) {
    try super.attach(program)
    guard !isBound, program != .dropAll else { return }
    let status = withPacketAddress(etherType, interfaceIndex) { bind(number, $0, $1) }
    try check(status, .openPacketSocket)
    isBound = true
  }

  /// The next queued packet and its sender; nil if there is none.
  func receive() -> (packet: ArraySlice<UInt8>, sender: sockaddr_ll)? {
    var sender = sockaddr_ll()
    let count = nextPacket {
      var length = socklen_t(MemoryLayout<sockaddr_ll>.size)
      return withUnsafeMutablePointer(to: &sender) { pointer in
        pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { address in
          recvfrom(number, &buffer, buffer.count, 0, address, &length)
        }
      }
    }
    guard let count else { return nil }
    return (buffer[..<count], sender)
  }
}

/// Calls `body` with the address of a packet socket and its length, as bind(2) and sendto(2) take them.
///
/// - Parameter interfaceIndex: 0 for all interfaces.
func withPacketAddress<Result>(
  _ etherType: UInt16, _ interfaceIndex: Int = 0, _ body: (UnsafePointer<sockaddr>, socklen_t) -> Result
) -> Result {
  var address = sockaddr_ll()
  address.sll_family = sa_family_t(AF_PACKET)
  address.sll_protocol = etherType.bigEndian
  address.sll_ifindex = CInt(clamping: interfaceIndex)
  let length = socklen_t(MemoryLayout<sockaddr_ll>.size)
  return withUnsafePointer(to: address) { pointer in
    pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { body($0, length) }
  }
}

extension FilterProgram {
  /// Attaches the program to a socket. Returns 0, or -1 with `errno`.
  func attach(to socket: CInt, as option: CInt = SO_ATTACH_FILTER) -> CInt {
    var instructions = instructions
    // The kernel rejects longer programs anyway, with EINVAL.
    let count = UInt16(clamping: instructions.count)
    return instructions.withUnsafeMutableBufferPointer { storage in
      var program = sock_fprog(len: count, filter: storage.baseAddress)
      return setsockopt(socket, SOL_SOCKET, option, &program, socklen_t(MemoryLayout<sock_fprog>.size))
    }
  }
}

/// How many packets the kernel has dropped since the socket was opened: its queue was full, or the filter of a UDP
/// socket rejected them.
func droppedPackets(of socket: CInt) -> UInt32 {
  var counters = [UInt32](repeating: 0, count: Int(SK_MEMINFO_VARS))
  var length = socklen_t(counters.count * MemoryLayout<UInt32>.size)
  guard getsockopt(socket, SOL_SOCKET, SO_MEMINFO, &counters, &length) == 0 else { return 0 }
  return counters[Int(SK_MEMINFO_DROPS)]
}

/// setsockopt(2) for an option whose value is an integer. Returns 0, or -1 with `errno`.
func setIntegerOption(_ descriptor: CInt, _ level: CInt, _ option: CInt, _ value: CInt) -> CInt {
  var value = value
  return setsockopt(descriptor, level, option, &value, socklen_t(MemoryLayout<CInt>.size))
}

/// Requests a receive queue of this size. Without CAP_NET_ADMIN, net.core.rmem_max limits it. That is not an error: a
/// smaller queue only loses packets earlier in a burst.
func enlargeReceiveQueue(of descriptor: CInt, to bytes: CInt) {
  if setIntegerOption(descriptor, SOL_SOCKET, SO_RCVBUFFORCE, bytes) != 0 {
    _ = setIntegerOption(descriptor, SOL_SOCKET, SO_RCVBUF, bytes)
  }
}

/// Keeps dead peers from using up the send buffer of an IP socket, which would block the packets to live peers.
///
/// A packet counts against its socket while it waits for ARP or Neighbor Discovery. The kernel keeps up to
/// `unres_qlen_bytes` for each neighbor, which by default is as much as the whole buffer. arp(7)
///
/// The size is only a limit, and reserves no memory. In a user namespace, net.core.wmem_max caps it.
func makeRoomForDeadPeers(on descriptor: CInt) {
  // Enough for thousands of neighbors. The kernel calculates with four times this value, which must fit into an int.
  let bytes: CInt = 256 << 20
  if setIntegerOption(descriptor, SOL_SOCKET, SO_SNDBUFFORCE, bytes) != 0 {
    _ = setIntegerOption(descriptor, SOL_SOCKET, SO_SNDBUF, bytes)
  }
}
