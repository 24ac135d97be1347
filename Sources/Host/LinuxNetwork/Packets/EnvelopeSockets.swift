// Sends and receives the envelopes between nodes, by both transports. The kernel's filter drops those of other hosts,
// so that they neither cost vipd anything nor fill a queue.
//
// Both traffic classes share the UDP port, so that a firewall needs one rule. Their sockets form a SO_REUSEPORT group,
// in which the kernel chooses by the envelope's traffic class. socket(7)
//
// An envelope is an encrypted message. Its transport is UDP or a raw Ethernet frame, and its traffic class says what it
// carries: the nodes' states, or lists of connections. EnvelopeTransport.swift explains key IDs and tickets.

import CLinux
import Glibc
import HostTools
import NetworkTypes
import Synchronization

/// The sockets of one traffic class. One thread receives and sets the filter; any thread may send.
public final class EnvelopeSockets: @unchecked Sendable {
  private let trafficClass: TrafficClass
  private let frames: PacketSocket
  /// The UDP sockets, one for each family that this host supports.
  fileprivate let datagrams: [UDPSocket]
  /// The socket that was read last (0 is `frames`, and then come `datagrams`), so that a flood on one does not starve
  /// the others.
  private var turn = 0

  /// Enough for a whole list of connections, or for the status of hundreds of virtual routers.
  private static let queueBytes: CInt = 4 << 20
  private static let udpHeaderSize = 8

  /// Opens the sockets. Nothing is received before ``setFilter(_:)``.
  init(for trafficClass: TrafficClass, families: [IPFamily]) throws(HostNetworkFailure) {
    self.trafficClass = trafficClass
    frames = try PacketSocket(
      .ipv4, SOCK_RAW, etherType: EnvelopeTransport.etherType, queueBytes: Self.queueBytes,
      subject: "frames between nodes")
    datagrams = try families.map { family throws(HostNetworkFailure) in
      try UDPSocket(family, queueBytes: Self.queueBytes)
    }
    _ = setIntegerOption(frames.number, SOL_SOCKET, SO_SNDBUFFORCE, Self.queueBytes)
  }

  /// The descriptors that are readable when an envelope has arrived.
  public var descriptors: [CInt] { [frames.number] + datagrams.map(\.number) }

  /// The number of datagrams that the kernel has dropped. It does not count frames.
  public var dropped: Int { datagrams.reduce(0) { sum, socket in sum + Int(droppedPackets(of: socket.number)) } }

  /// Sets which envelopes the kernel passes, on both transports.
  ///
  /// - Throws: If the kernel rejects a filter program.
  public func setFilter(_ filter: EnvelopeFilter) throws(HostNetworkFailure) {
    var program = FilterProgram(instructions: [])
    program.requireIncomingUntagged()
    program.decide(by: filter, in: trafficClass, of: .ethernet, at: EthernetHeader.size)
    try frames.attach(program)
    for socket in datagrams {
      var program = FilterProgram(instructions: [])
      program.decide(
        by: filter, in: trafficClass, of: .udp, at: Self.udpHeaderSize, boundInterface: socket.vrfInterface)
      try socket.attach(program)
    }
  }

  /// The next queued envelope; nil if there is none.
  ///
  /// - Parameter descriptor: one of ``descriptors`` that is readable. Default: all are read.
  public func receive(from descriptor: CInt? = nil) -> ReceivedEnvelope? {
    if descriptor == frames.number { return receiveFrame() }
    if let socket = datagrams.first(where: { $0.number == descriptor }) { return socket.receive() }
    for _ in 0...datagrams.count {
      turn = (turn + 1) % (datagrams.count + 1)
      let envelope = turn == 0 ? receiveFrame() : datagrams[turn - 1].receive()
      if let envelope { return envelope }
    }
    return nil
  }

  /// Sends an envelope by its transport. Errors are ignored: states are repeated, and a gap in a list is noticed.
  ///
  /// - Returns: False if this host's firewall has refused it.
  @discardableResult
  public func send(_ envelope: OutgoingEnvelope) -> Bool {
    switch envelope.path {
    case .udp(let source, let destination):
      guard let socket = datagrams.first(where: { $0.family == source.family }) else { return true }
      return socket.send(envelope.bytes, from: source, to: destination, on: envelope.interfaceIndex)
    case .ethernet(let source, let destination):
      let frame = destination.bytes + source.bytes + bigEndianBytes(of: EnvelopeTransport.etherType) + envelope.bytes
      _ = frames.send(frame: frame, interfaceIndex: envelope.interfaceIndex)
      return true
    }
  }

  private func receiveFrame() -> ReceivedEnvelope? {
    guard let (frame, sender) = frames.receive() else { return nil }
    let sourceBytes = frame.dropFirst(EthernetHeader.sourceOffset).prefix(EthernetHeader.addressSize)
    guard let source = MACAddress(bytes: Array(sourceBytes)) else { return nil }
    return ReceivedEnvelope(
      Array(frame.dropFirst(EthernetHeader.size)), from: .ethernet(source), interfaceIndex: Int(sender.sll_ifindex))
  }

  /// Binds the port for this traffic class, and then for the other one: a socket's place in the group is the number of
  /// its traffic class. Does nothing if they have it already.
  ///
  /// - Throws: If another program has the port.
  func open(_ port: EnvelopePort, before other: EnvelopeSockets) throws(HostNetworkFailure) {
    for socket in datagrams + other.datagrams where socket.family == port.family {
      try socket.open(in: port.vrfInterface)
    }
  }
}

/// A UDP socket that neither sends nor receives until it has the port.
private final class UDPSocket: SocketDescriptor {
  let family: IPFamily
  private let isOpen = Atomic(false)
  /// Whether the kernel has accepted the program that chooses among the sockets of the port.
  private var hasGroupFilter = false
  /// The index of the interface that the socket is bound to; 0 if there is none.
  private let boundInterface = Atomic(0)
  private var buffer = [UInt8](repeating: 0, count: 2048)

  var vrfInterface: Int? {
    let index = boundInterface.load(ordering: .relaxed)
    return index == 0 ? nil : index
  }

  init(_ family: IPFamily, queueBytes: CInt) throws(HostNetworkFailure) {
    self.family = family
    try super.init(
      family.addressFamily, SOCK_DGRAM, 0, for: .openUDPPort,
      subject: "UDP port \(EnvelopeTransport.udpPort)")
    try attach(.dropAll)
    enlargeReceiveQueue(of: number, to: queueBytes)
    makeRoomForDeadPeers(on: number)
    let level = CInt(family == .ipv4 ? IPPROTO_IP : IPPROTO_IPV6)
    // In a tunnel with a small MTU, the datagram is fragmented.
    let options: [(name: String, option: CInt, value: CInt)] =
      switch family {
      case .ipv4:
        [
          ("IP_PKTINFO", IP_PKTINFO, 1),
          ("IP_MTU_DISCOVER", IP_MTU_DISCOVER, IP_PMTUDISC_DONT),
        ]
      case .ipv6:
        [
          ("IPV6_V6ONLY", IPV6_V6ONLY, 1), ("IPV6_RECVPKTINFO", IPV6_RECVPKTINFO, 1),
        ]
      }
    for (name, option, value) in options {
      try check(setIntegerOption(number, level, option, value), .setSocketOption(name))
    }
    try check(setIntegerOption(number, SOL_SOCKET, SO_REUSEPORT, 1), .setSocketOption("SO_REUSEPORT"))
  }

  /// Binds the socket to the port, unless it is bound already.
  ///
  /// - Parameter vrfInterface: the index of the interface to bind to; nil outside of a VRF.
  func open(in vrfInterface: Int?) throws(HostNetworkFailure) {
    if vrfInterface != self.vrfInterface {
      try check(setIntegerOption(number, SOL_SOCKET, SO_BINDTOIFINDEX, CInt(clamping: vrfInterface ?? 0)), .openUDPPort)
      boundInterface.store(vrfInterface ?? 0, ordering: .relaxed)
    }
    guard !hasGroupFilter,
      let any = RawSocketAddress(family == .ipv4 ? "0.0.0.0" : "::", port: EnvelopeTransport.udpPort)
    else { return }
    if !isOpen.load(ordering: .acquiring) {
      try check(any.withPointer { address, length in bind(number, address, length) }, .openUDPPort)
      isOpen.store(true, ordering: .releasing)
    }
    try check(FilterProgram.socketByTrafficClass.attach(to: number, as: SO_ATTACH_REUSEPORT_CBPF), .setReceptionFilter)
    hasGroupFilter = true
  }

  func receive() -> ReceivedEnvelope? {
    var info = clinux_packet_info()
    guard let count = nextPacket({ clinux_receive_packet(number, &buffer, buffer.count, &info) }) else { return nil }
    return ReceivedEnvelope(Array(buffer[..<count]), from: .udp, interfaceIndex: Int(info.interface_index))
  }

  /// Sends a datagram. Does nothing before the socket has the port, because the kernel would bind it to another port
  /// for good.
  ///
  /// - Returns: False if this host's firewall has refused the datagram.
  func send(_ payload: [UInt8], from source: IPAddress, to destination: IPAddress, on interfaceIndex: Int) -> Bool {
    guard isOpen.load(ordering: .acquiring) else { return true }
    var info = clinux_packet_info(from: source, to: destination)
    info.interface_index = UInt32(clamping: interfaceIndex)
    info.port = EnvelopeTransport.udpPort
    let sent = clinux_send_packet(number, payload, payload.count, &info)
    let isRefused = sent < 0 && errno == EPERM
    return !isRefused
  }
}

extension FilterProgram {
  /// Chooses a socket of a SO_REUSEPORT group. Such a program sees the datagram without its UDP header.
  fileprivate static var socketByTrafficClass: FilterProgram {
    var program = FilterProgram(instructions: [])
    program.append(BPF_LD | BPF_B | BPF_ABS, UInt32(EnvelopeOffset.trafficClass))
    program.append(BPF_RET | BPF_A, 0)
    return program
  }

  /// Ends the program with the decision of ``EnvelopeFilter/passes(_:)``.
  ///
  /// - Parameters:
  ///   - start: where the envelope begins in the packet.
  ///   - boundInterface: the only one on which the socket receives. In a VRF, the program would see the VRF's device in
  ///     its place.
  fileprivate mutating func decide(
    by filter: EnvelopeFilter, in trafficClass: TrafficClass, of transport: EnvelopeTransport, at start: Int,
    boundInterface: Int? = nil
  ) {
    append(BPF_LD | BPF_B | BPF_ABS, UInt32(start + EnvelopeOffset.trafficClass))
    append(BPF_JMP | BPF_JEQ | BPF_K, UInt32(trafficClass.rawValue), ifTrue: 1)
    append(.drop)
    // No member sends through lo. A local user's datagram would be reported with another interface than this program
    // sees.
    loadInterface()
    append(.drop, ifOneOf: [UInt32(RouteRequest.loopback)])

    append(BPF_LD | BPF_W | BPF_ABS, UInt32(start + EnvelopeOffset.keyID))
    let jumpsForKnownKeyIDs = filter.keyIDs.map { keyID in
      append(BPF_JMP | BPF_JEQ | BPF_K, keyID, ifFalse: 1)
      return appendJump()
    }
    let openPaths = filter.openPaths.filter { $0.transport == transport }
    loadInterface(known: boundInterface)
    append(.pass, ifOneOf: openPaths.map { UInt32(clamping: $0.interfaceIndex) })
    append(.drop)

    land(jumpsForKnownKeyIDs)
    loadInterface(known: boundInterface)
    for (path, tickets) in filter.requiredTickets where path.transport == transport {
      append(BPF_JMP | BPF_JEQ | BPF_K, UInt32(clamping: path.interfaceIndex), ifTrue: 1)
      let otherInterface = appendJump()
      append(BPF_LD | BPF_W | BPF_ABS, UInt32(start + EnvelopeOffset.ticket))
      append(.pass, ifOneOf: Array(tickets))
      append(.drop)
      land([otherInterface])
    }
    append(.pass)
  }

  /// Loads an interface's index into the accumulator: `known`, or if that is nil, the one on which the packet arrived.
  private mutating func loadInterface(known: Int? = nil) {
    if let known {
      append(BPF_LD | BPF_W | BPF_IMM, UInt32(clamping: known))
    } else {
      append(BPF_LD | BPF_W | BPF_ABS, UInt32(bitPattern: SKF_AD_OFF + SKF_AD_IFINDEX))
    }
  }
}
