import CLibnl
import CLinux
import Glibc
import NetworkTypes

/// Reads the TCP connections to virtual addresses from the kernel's connection tracking. Unlike the list of sockets, it
/// also has those that NAT passes to a container, and it reports changes.
public final class ConnectionTracking {
  private let requests: NetlinkSocket
  private let reports: NetlinkSocket

  /// The connections that are reported and listed.
  var scope = ConnectionScope() {
    didSet {
      updateSubscription()
      updateReportFilter()
    }
  }

  /// The positions in a report of the last four bytes of the source and of the destination, for IPv4 and for IPv6.
  private static let addressEndOffsets: [UInt32] = [32, 40, 44, 64]

  init() throws(HostNetworkFailure) {
    requests = try NetlinkSocket(NETLINK_NETFILTER, queueBytes: 1 << 20)
    reports = try NetlinkSocket(NETLINK_NETFILTER, queueBytes: 8 << 20)
  }

  /// The descriptor that is readable when a report is queued.
  public var descriptor: CInt { reports.descriptor }

  /// Subscribes to reports unless the scope is empty. A subscriber makes the kernel load connection tracking, and
  /// report each change.
  private func updateSubscription() {
    let membership = scope.addresses.isEmpty ? NETLINK_DROP_MEMBERSHIP : NETLINK_ADD_MEMBERSHIP
    // The group for new entries is left out, because a connection counts from its first reply.
    for group in [clibnl_group_conntrack_update, clibnl_group_conntrack_destroy] {
      _ = setIntegerOption(reports.descriptor, SOL_NETLINK, membership, CInt(group))
    }
  }

  /// Lets the kernel drop reports about other addresses. With too many addresses for a filter, all reports pass.
  private func updateReportFilter() {
    let addressEnds = scope.addresses.map { UInt32(bigEndianBytes: $0.bytes.suffix(4)) }
    let byState = FilterProgram.droppingIntermediateStates
    let byAddress = FilterProgram(passing: addressEnds, at: Self.addressEndOffsets)
    let program = FilterProgram(instructions: byState.instructions + byAddress.instructions)
    if program.attach(to: reports.descriptor) != 0 {
      _ = setIntegerOption(reports.descriptor, SOL_SOCKET, SO_DETACH_FILTER, 0)
    }
  }

  /// Passes the queued reports about connections that end on this host to `body`.
  ///
  /// - Returns: The number of reports, and whether none were lost.
  public func readChanges(_ body: (ClientConnection, _ isOpen: Bool) -> Void) -> (count: Int, isComplete: Bool) {
    var isComplete = true
    let maxReads = 32_768
    for count in 0..<maxReads {
      let reading = reports.read { message in
        if let entry = TrackedConnection(message, in: scope), entry.endsHere { body(entry.connection, entry.isOpen) }
      }
      switch reading {
      case .messages: continue
      case .overrun: isComplete = false
      case .drained, .failed: return (count, isComplete)
      }
    }
    return (maxReads, isComplete)
  }

  /// The open connections to the scope's addresses that end on this host.
  public func openConnections() throws(HostNetworkFailure) -> Set<ClientConnection> {
    Set(try Self.list(scope, on: requests).lazy.filter(\.endsHere).map(\.connection))
  }

  /// All open connections to the scope's addresses, also those that NAT passes to other hosts.
  static func list(_ scope: ConnectionScope, on socket: NetlinkSocket) throws(HostNetworkFailure) -> [TrackedConnection]
  {
    let request = RouteRequest.message(messageType(IPCTNL_MSG_CT_GET), NLM_F_DUMP, nfgenmsg()) { _ in }
    return try socket.dump(request, for: .readConnections) { message in
      guard let entry = TrackedConnection(message, in: scope), entry.isOpen else { return nil }
      return entry
    }
  }

  /// Deletes the entries of these connections. Errors are ignored.
  public func forget(_ connections: [ClientConnection]) { _ = requests.exchange(connections.map(Self.deletion)) }

  /// The type of a netlink message: the subsystem in the high byte, and the kind of message in the low one.
  fileprivate static func messageType(_ kind: cntl_msg_types) -> Int {
    Int(NFNL_SUBSYS_CTNETLINK) << 8 | Int(kind.rawValue)
  }

  private static func deletion(of connection: ClientConnection) -> [UInt8] {
    let isIPv4 = connection.address.family == .ipv4
    let header = nfgenmsg(nfgen_family: UInt8(isIPv4 ? AF_INET : AF_INET6), version: 0, res_id: 0)
    return RouteRequest.message(messageType(IPCTNL_MSG_CT_DELETE), 0, header) { message in
      func nest(_ type: UInt32, _ content: () -> Void) {
        let start = nla_nest_start(message, CInt(type))
        content()
        nla_nest_end(message, start)
      }
      func addAttribute(_ type: UInt32, _ bytes: [UInt8]) { nla_put(message, CInt(type), CInt(bytes.count), bytes) }
      nest(CTA_TUPLE_ORIG.rawValue) {
        nest(CTA_TUPLE_IP.rawValue) {
          addAttribute((isIPv4 ? CTA_IP_V4_SRC : CTA_IP_V6_SRC).rawValue, connection.client.bytes)
          addAttribute((isIPv4 ? CTA_IP_V4_DST : CTA_IP_V6_DST).rawValue, connection.address.bytes)
        }
        nest(CTA_TUPLE_PROTO.rawValue) {
          addAttribute(CTA_PROTO_NUM.rawValue, [UInt8(IPPROTO_TCP)])
          addAttribute(CTA_PROTO_SRC_PORT.rawValue, bigEndianBytes(of: connection.clientPort))
          addAttribute(CTA_PROTO_DST_PORT.rawValue, bigEndianBytes(of: connection.port))
        }
      }
    }
  }
}

extension FilterProgram {
  /// Drops reports of TCP states in which a connection neither begins nor ends, which are more than half of all. For
  /// other reports, the program continues after these instructions.
  fileprivate static var droppingIntermediateStates: FilterProgram {
    var program = FilterProgram(instructions: [])
    let messageTypeOffset: UInt32 = 4
    let firstAttributeOffset = UInt32(MemoryLayout<nlmsghdr>.size + MemoryLayout<nfgenmsg>.size)
    let attributeValueOffset = UInt32(MemoryLayout<nlattr>.size)
    let updateType = UInt16(ConnectionTracking.messageType(IPCTNL_MSG_CT_NEW))
    program.append(BPF_LD | BPF_H | BPF_ABS, messageTypeOffset)
    program.append(BPF_JMP | BPF_JEQ | BPF_K, UInt32(updateType.bigEndian), ifTrue: 1)
    var exits = [program.appendJump()]
    program.append(BPF_LD | BPF_IMM, firstAttributeOffset)
    let pathToState = [CTA_PROTOINFO.rawValue, CTA_PROTOINFO_TCP.rawValue, CTA_PROTOINFO_TCP_STATE.rawValue]
    for (depth, type) in pathToState.enumerated() {
      // The kernel finds the attribute of the type in register X from the offset in A, and returns its offset, or 0.
      let search = depth == 0 ? SKF_AD_NLATTR : SKF_AD_NLATTR_NEST
      program.append(BPF_LDX | BPF_IMM, type)
      program.append(BPF_LD | BPF_B | BPF_ABS, UInt32(bitPattern: SKF_AD_OFF + search))
      program.append(BPF_JMP | BPF_JEQ | BPF_K, 0, ifFalse: 1)
      exits.append(program.appendJump())
    }
    program.append(BPF_MISC | BPF_TAX, 0)
    program.append(BPF_LD | BPF_B | BPF_IND, attributeValueOffset)
    for state in [TCP_CONNTRACK_SYN_RECV, TCP_CONNTRACK_FIN_WAIT, TCP_CONNTRACK_CLOSE_WAIT, TCP_CONNTRACK_LAST_ACK] {
      program.append(BPF_JMP | BPF_JEQ | BPF_K, state.rawValue, ifFalse: 1)
      program.append(.drop)
    }
    program.land(exits)
    return program
  }
}

/// An entry of the kernel's connection tracking.
struct TrackedConnection {
  let connection: ClientConnection
  let isOpen: Bool
  /// Whether the server is on this host. False if NAT passes the connection to another host.
  let endsHere: Bool

  /// Parses a report, or an entry of a dump; nil unless it is a TCP connection to one of the scope's addresses.
  init?(_ message: NetlinkSocket.Message, in scope: ConnectionScope) {
    func attribute(_ type: ctattr_type) -> NetlinkAttribute? {
      NetlinkAttribute(type.rawValue, in: message, after: nfgenmsg.self)
    }
    let status = attribute(CTA_STATUS)?.bigEndian(UInt32.self) ?? 0
    let hasDestinationNAT = status & IPS_DST_NAT.rawValue != 0
    let hasSourceNAT = status & IPS_SRC_NAT.rawValue != 0
    let leavesThisHost = hasSourceNAT && !hasDestinationNAT
    guard !leavesThisHost, let original = attribute(CTA_TUPLE_ORIG)?.connection else { return nil }
    let reply = attribute(CTA_TUPLE_REPLY)?.connection
    // The first packet that the kernel has seen may have been the server's.
    let connection = scope.addresses.contains(original.address) ? original : reply
    guard let connection, scope.addresses.contains(connection.address) else { return nil }
    self.connection = connection
    if hasDestinationNAT, connection == original {
      // Replies come from the target of NAT.
      endsHere = if let target = reply?.client { scope.isLocal(target) } else { false }
    } else {
      endsHere = true
    }
    let isDeleted = Int(message.pointee.nlmsg_type) == ConnectionTracking.messageType(IPCTNL_MSG_CT_DELETE)
    let hasSeenReply = status & IPS_SEEN_REPLY.rawValue != 0
    let hasOpenState = Self.hasOpenState(attribute(CTA_PROTOINFO))
    isOpen = !isDeleted && hasSeenReply && hasOpenState
  }

  /// Whether an entry's TCP state is that of an open connection. True if the message has no state.
  private static func hasOpenState(_ protocolInfo: NetlinkAttribute?) -> Bool {
    let tcpInfo = protocolInfo?[CTA_PROTOINFO_TCP.rawValue]
    guard let state = tcpInfo?[CTA_PROTOINFO_TCP_STATE.rawValue]?.bigEndian(UInt8.self) else { return true }
    let openStates = TCP_CONNTRACK_ESTABLISHED.rawValue...TCP_CONNTRACK_LAST_ACK.rawValue
    return openStates.contains(UInt32(state))
  }
}

extension NetlinkAttribute {
  /// A TCP tuple, with its source as the client.
  fileprivate var connection: ClientConnection? {
    guard let hosts = self[CTA_TUPLE_IP.rawValue], let ports = self[CTA_TUPLE_PROTO.rawValue],
      ports[CTA_PROTO_NUM.rawValue]?.bigEndian(UInt8.self) == UInt8(IPPROTO_TCP),
      let source = hosts.address(CTA_IP_V4_SRC, CTA_IP_V6_SRC),
      let target = hosts.address(CTA_IP_V4_DST, CTA_IP_V6_DST),
      let sourcePort = ports[CTA_PROTO_SRC_PORT.rawValue]?.bigEndian(UInt16.self),
      let targetPort = ports[CTA_PROTO_DST_PORT.rawValue]?.bigEndian(UInt16.self)
    else { return nil }
    return ClientConnection(from: (source, sourcePort), to: (target, targetPort))
  }

  private func address(_ ipv4: ctattr_ip, _ ipv6: ctattr_ip) -> IPAddress? {
    if let number = self[ipv4.rawValue]?.bigEndian(UInt32.self) { return .v4(IPv4Address(rawValue: number)) }
    guard let number = self[ipv6.rawValue]?.bigEndian(UInt128.self) else { return nil }
    // An IPv4-mapped address is not valid in a packet, and other nodes would read it as IPv4.
    let isIPv4Mapped = number >> 32 == 0xffff
    return isIPv4Mapped ? nil : .v6(IPv6Address(rawValue: number))
  }
}

extension FilterProgram {
  /// Passes packets that have one of these numbers at one of these offsets.
  init(passing numbers: [UInt32], at offsets: [UInt32]) {
    self.init(instructions: [])
    for offset in offsets {
      append(BPF_LD | BPF_W | BPF_ABS, offset)
      append(.pass, ifOneOf: numbers)
    }
    append(.drop)
  }
}
