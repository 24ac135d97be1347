// vipd's access to the kernel's network functions: sends and receives VRRP packets, installs and removes addresses,
// announces them, and reports changes. It makes no decisions.
//
// A claim is another host's ARP packet or neighbor advertisement for an address. An envelope is an encrypted message
// between nodes. Envelopes travel in two traffic classes, each with its own sockets: one for the nodes' states, and one
// for lists of connections.

import CLibnl
import CLinux
import Glibc
import HostTools
import NetworkTypes
import Synchronization

/// The network of the namespace in which this object was created.
///
/// Two threads may use it. One reads packets and neighbors' frames and sets their filters, which never waits. The other
/// one makes all calls for which the kernel takes its network lock: interfaces, addresses, and groups. Both may send. A
/// lock protects what both use.
public final class LinuxHost: @unchecked Sendable {
  /// The socket for requests about links, addresses, and routes.
  private let route: NetlinkSocket
  /// The socket for notifications about links, addresses, and default routes.
  private let changes: NetlinkSocket
  private let frameSender: SocketDescriptor
  /// The sockets that receive other hosts' ARP and neighbor advertisements, one for each address family.
  private let neighbors: [PacketSocket]
  private let envelopes: EnvelopeSockets
  /// The sockets for lists of connections. The thread that keeps connections reads them.
  public let connectionSockets: EnvelopeSockets
  /// The sockets that receive VRRP packets, one for each address family that this host supports.
  private let receivers: [VRRPSocket]
  /// The sockets that sample the packets that `receivers` drop, up to the size of a small queue. Packets here do not
  /// wake vipd, and the sample does not make a flood more expensive: measured on a veth, a packet from an unknown
  /// sender costs the kernel 1.3 µs from send to drop, with and without it.
  private let samplers: [VRRPSocket]
  /// The sockets that send VRRP packets. They receive nothing.
  private let senders: [VRRPSocket]
  /// The indexes of the sockets that were read last, so that a flood in one family does not starve the other.
  private var turn = 0
  private var neighborTurn = 0
  /// The last result of `interfaces()`, with which notifications are compared.
  private let interfaceCache = Mutex<[Int: NetworkInterface]?>(nil)
  private var knownInterfaces: [Int: NetworkInterface]? {
    get { interfaceCache.withLock { $0 } }
    set { interfaceCache.withLock { $0 = newValue } }
  }
  /// The addresses of `knownInterfaces`, indexed because each renewal of a lease causes a notification.
  private var knownAddresses: [AddressPlacement: [HeldAddress]] = [:]
  private var receptionFilter: ReceptionFilter?
  /// The indexes of the interfaces on which vipd has turned on `promote_secondaries`.
  private var promotingInterfaces: Set<Int> = []
  private var networkRoutes = NetworkRoutes()
  private var memberships: Set<GroupMembership> = []
  private var sampledMemberships: Set<GroupMembership> = []

  /// Opens all sockets. No VRRP packet is received before `setReceptionFilter`.
  ///
  /// On a host without IPv6 (`ipv6.disable=1`), only IPv4 is used.
  /// - Throws: If a socket cannot be opened, usually because CAP_NET_RAW or CAP_NET_ADMIN is missing.
  public init() throws(HostNetworkFailure) {
    var receivers: [VRRPSocket] = []
    var samplers: [VRRPSocket] = []
    var senders: [VRRPSocket] = []
    for family in IPFamily.allCases {
      do {
        receivers.append(try VRRPSocket(family, queueBytes: Self.receptionQueueBytes))
        samplers.append(try VRRPSocket(family, queueBytes: Self.sampleQueueBytes))
        senders.append(try VRRPSocket(family, queueBytes: 0))
      } catch {
        guard family == .ipv6, error.code == EAFNOSUPPORT else { throw error }
      }
    }
    self.receivers = receivers
    self.samplers = samplers
    self.senders = senders
    // Protocol 0: it only sends.
    frameSender = try SocketDescriptor(AF_PACKET, SOCK_RAW, 0, for: .openPacketSocket, subject: "ARP and ND")
    neighbors = [try .forClaims(.ipv4), try .forClaims(.ipv6)]
    envelopes = try EnvelopeSockets(for: .hellos, families: receivers.map(\.family))
    connectionSockets = try EnvelopeSockets(for: .connections, families: receivers.map(\.family))
    route = try NetlinkSocket(queueBytes: Self.requestQueueBytes)
    changes = try NetlinkSocket(
      groups: NetlinkSocket.linksAndAddresses + NetlinkSocket.routesAndRules, queueBytes: Self.changeQueueBytes)
    guard FilterProgram.withoutSpecificRoutes.attach(to: changes.descriptor) == 0 else {
      throw HostNetworkFailure(.setSocketOption("SO_ATTACH_FILTER"), on: NetlinkSocket.subject, code: errno)
    }
    try requirePermissionToChangeAddresses()
  }

  /// Fails at the start, and not when the first address has to move.
  private func requirePermissionToChangeAddresses() throws(HostNetworkFailure) {
    // The kernel checks the capability before the request, which would fail anyway: no interface has index 0.
    if let reply = route.exchange([RouteRequest.promoteSecondaries(interfaceIndex: 0)]).first, reply.code == EPERM {
      throw HostNetworkFailure(.changeAddresses, on: NetlinkSocket.subject, code: reply.code)
    }
  }

  /// Enough for about a thousand advertisements while the daemon is delayed.
  private static let receptionQueueBytes: CInt = 1 << 20
  /// Enough for tens of packets.
  private static let sampleQueueBytes: CInt = 1 << 15
  private static let requestQueueBytes: CInt = 1 << 20
  /// A host that starts hundreds of containers at the same time causes thousands of notifications.
  private static let changeQueueBytes: CInt = 4 << 20
  private static let maxChangeReads = 4096
}

// MARK: - VRRP packets

extension LinuxHost {
  /// The descriptors that are readable when there are VRRP packets to read: a raw socket for IP protocol 112 in each
  /// family.
  public var receptionDescriptors: [CInt] { receivers.map(\.number) }

  /// The next queued packet; nil if there is none.
  ///
  /// - Parameter descriptor: one of `receptionDescriptors` that is readable. Default: all are read.
  public func nextDatagram(from descriptor: CInt? = nil) -> ReceivedDatagram? {
    if let socket = receivers.first(where: { $0.number == descriptor }) { return socket.receive() }
    return next(of: receivers, &turn) { $0.receive() }
  }

  /// The next packet from a sample of those that the filter dropped (from an unknown sender, with another VRID, or with
  /// a TTL that is too low); nil if there is none. Used to count such packets and to name their senders.
  ///
  /// The kernel queues tens of them, and `unsampledRejections` counts the rest. Read them on a timer, not in a loop:
  /// then a flood costs as little time as a single sender.
  public func nextRejectedDatagram() -> ReceivedDatagram? { next(of: samplers, &turn) { $0.receive() } }

  /// Packets lost since the start because a queue was full. Newer kernels may also count packets that the other queue
  /// returned.
  public var unsampledRejections: UInt64 {
    (receivers + samplers).reduce(0) { sum, socket in sum + UInt64(droppedPackets(of: socket.number)) }
  }

  /// Sets which packets the kernel passes. Queued packets stay.
  ///
  /// - Throws: If the kernel rejects the filter. Then the previous one stays in force, for both families.
  public func setReceptionFilter(_ filter: ReceptionFilter) throws(HostNetworkFailure) {
    do throws(HostNetworkFailure) {
      try attach(filter)
      receptionFilter = filter
    } catch {
      if let receptionFilter { try? attach(receptionFilter) }
      throw error
    }
  }

  private func attach(_ filter: ReceptionFilter) throws(HostNetworkFailure) {
    for socket in receivers {
      try socket.attach(FilterProgram(filter, family: socket.family, verdict: .pass))
    }
    for socket in samplers {
      try socket.attach(FilterProgram(filter, family: socket.family, verdict: .drop))
    }
  }

  /// Joins these groups on these interfaces, and leaves all others.
  ///
  /// A membership belongs to an interface's index. An interface that was deleted and created again has a new index, and
  /// needs a new membership.
  /// - Parameter sampled: groups whose packets only `nextRejectedDatagram` returns. The required groups are always
  ///   sampled.
  /// - Returns: the required groups that could not be joined, and why. The next call tries them again.
  public func setMemberships(
    _ required: Set<GroupMembership>, sampled: Set<GroupMembership>
  ) -> [GroupMembership: HostNetworkFailure] {
    let sampled = sampled.union(required)
    let samplerErrors = changeMemberships(from: sampledMemberships, to: sampled, on: samplers)
    sampledMemberships = sampled.subtracting(samplerErrors.keys)
    let errors = changeMemberships(from: memberships, to: required, on: receivers)
    memberships = required.subtracting(errors.keys)
    var failures: [GroupMembership: HostNetworkFailure] = [:]
    for (membership, code) in errors {
      let name = name(of: membership.interfaceIndex)
      failures[membership] = HostNetworkFailure(.joinGroup(membership.group), on: name, code: code)
    }
    return failures
  }

  /// Returns the error numbers of groups that could not be joined.
  private func changeMemberships(
    from old: Set<GroupMembership>, to new: Set<GroupMembership>, on sockets: [VRRPSocket]
  ) -> [GroupMembership: CInt] {
    func socket(_ membership: GroupMembership) -> VRRPSocket? {
      sockets.first { $0.family == membership.group.family }
    }
    for membership in old.subtracting(new) { socket(membership)?.leave(membership) }
    var errors: [GroupMembership: CInt] = [:]
    for membership in new.subtracting(old) {
      let code = socket(membership)?.join(membership) ?? EAFNOSUPPORT
      if code != 0 { errors[membership] = code }
    }
    return errors
  }

  /// Sends one VRRP message to one peer or to a group, with TTL or hop limit 255.
  /// - Parameters:
  ///   - source: the packet's source address, which this host must have.
  ///   - interfaceIndex: the outgoing interface, regardless of the routing table.
  public func send(
    _ payload: [UInt8], from source: IPAddress, to destination: IPAddress, interfaceIndex: Int
  ) throws(HostNetworkFailure) {
    precondition(source.family == destination.family, "a packet has one family")
    let socket = senders.first { $0.family == source.family }
    let code = socket?.send(payload, from: source, to: destination, interfaceIndex: interfaceIndex) ?? EAFNOSUPPORT
    guard code == 0 else {
      let interfaces = knownInterfaces ?? [:]
      let sourceIsOurs = interfaces.values.contains { $0.holds(source) }
      let attempt = KernelOperation.sendAdvertisement(
        source: source, destination: destination, sourceIsOurs: sourceIsOurs)
      throw HostNetworkFailure(attempt, on: name(of: interfaceIndex), code: code)
    }
  }

  /// The next packet from sockets that are read round robin; nil if none has one.
  private func next<Socket, Packet>(
    of sockets: [Socket], _ turn: inout Int, _ receive: (Socket) -> Packet?
  ) -> Packet? {
    for _ in sockets.indices {
      turn = (turn + 1) % sockets.count
      if let packet = receive(sockets[turn]) { return packet }
    }
    return nil
  }
}

// MARK: - Interfaces and what changes on them

extension LinuxHost {
  /// Reads all interfaces with their addresses, sorted by index.
  public func interfaces() throws(HostNetworkFailure) -> [NetworkInterface] {
    let links = try HostLink.all(asking: route)
    networkRoutes.update(links)
    let found = links.map(\.interface)
    knownInterfaces = Dictionary(uniqueKeysWithValues: found.map { ($0.index, $0) })
    knownAddresses = [:]
    for interface in found {
      for held in interface.addresses {
        let place = AddressPlacement(address: held.address, interfaceIndex: interface.index)
        knownAddresses[place, default: []].append(held)
      }
    }
    return found
  }

  /// The descriptor that is readable when links, addresses, or default routes have changed.
  public var changeDescriptor: CInt { changes.descriptor }

  /// What the kernel's notifications have made out of date. A change of the interfaces may change the routes too.
  public enum Change: Sendable { case routes, interfaces }

  /// Reads the queued notifications.
  /// - Returns: nil if none matters, as with renewed leases and new statistics. Lost notifications do matter.
  public func drainChanges() -> Change? {
    let known = knownInterfaces
    var change: Change? = known == nil ? .interfaces : nil
    // Limited, so that constant changes do not keep the caller here. The descriptor stays readable.
    for _ in 0..<Self.maxChangeReads {
      let reading = changes.read { message in
        guard let known, change != .interfaces else { return }
        switch Int(message.pointee.nlmsg_type) {
        case RTM_NEWROUTE, RTM_DELROUTE, RTM_NEWRULE, RTM_DELRULE: change = .routes
        default: if contradicts(known, message) { change = .interfaces }
        }
      }
      switch reading {
      case .messages: continue
      case .overrun: change = .interfaces
      case .drained: return change
      case .failed: return .interfaces
      }
    }
    return .interfaces
  }

  /// Whether a notification reports something that differs from the known interfaces.
  private func contradicts(_ known: [Int: NetworkInterface], _ message: NetlinkSocket.Message) -> Bool {
    let type = Int(message.pointee.nlmsg_type)
    switch type {
    case RTM_NEWLINK, RTM_DELLINK:
      guard var link = NetworkInterface(message) else { return false }
      guard let before = known[link.index] else { return type == RTM_NEWLINK }
      link.addresses = before.addresses
      return type == RTM_DELLINK || link != before
    case RTM_NEWADDR, RTM_DELADDR:
      guard let address = ReportedAddress(message), !address.isOnlyForOldConnections else { return false }
      let place = AddressPlacement(address: address.entry.address, interfaceIndex: address.interfaceIndex)
      let before = knownAddresses[place] ?? []
      return type == RTM_NEWADDR ? !before.contains(address.entry) : !before.isEmpty
    default: return false
    }
  }

  /// Asks for the route to a reserved address, which only a default route should cover. RFC 7600 §4.8, RFC 9637
  public func nextHopToDistantHosts(_ family: IPFamily, from source: IPAddress?) throws(HostNetworkFailure) -> NextHop?
  {
    guard let distant = IPAddress(family == .ipv4 ? "192.0.0.8" : "3fff:fff::8") else { return nil }
    return try route.nextHop(to: distant, from: source)
  }

  /// Asks for the route to the gateway itself. It has no gateway, or it is the default route with the flag `onlink`.
  public func isOnLink(defaultGateway gateway: IPAddress, from source: IPAddress?) -> Bool {
    let request: [UInt8] = RouteRequest.lookUp(gateway, from: source, flags: UInt32(RTM_F_FIB_MATCH))
    let matches: [Bool]? = try? route.dump(request) { message in
      guard let header = nlmsg_data(message)?.loadUnaligned(as: rtmsg.self) else { return nil }
      let hasGateway: Bool = NetlinkAttribute(RTA_GATEWAY.rawValue, in: message, after: rtmsg.self) != nil
      let isLinkRoute: Bool = header.rtm_dst_len > 0 && !hasGateway
      let isForcedOnLink: Bool = header.rtm_flags & UInt32(RTNH_F_ONLINK) != 0
      return isLinkRoute || isForcedOnLink
    }
    return matches?.first ?? false
  }

  /// The number of packets, except multicast, that each interface has ever received, by the interface's index.
  public func receivedPackets() -> [Int: UInt64] {
    let counters = (try? route.dump(RouteRequest.listLinkStatistics, parse: { ReceivedPackets($0) })) ?? []
    return Dictionary(counters.map { ($0.interfaceIndex, $0.count) }, uniquingKeysWith: max)
  }

  /// Removes the neighbors that have not answered yet on these interfaces. Errors are ignored: the kernel asks again
  /// within a second.
  public func forgetUnresolvedNeighbors(on interfaces: Set<Int>) {
    let all = (try? route.dump(RouteRequest.listNeighbors, parse: { UnresolvedNeighbor($0) })) ?? []
    let affected = all.filter { neighbor in interfaces.contains(Int(neighbor.header.ndm_ifindex)) }
    _ = route.exchange(affected.map(RouteRequest.remove))
  }

  /// An interface's name, for messages. Both threads call this, so it does not use the `route` socket.
  private func name(of interfaceIndex: Int) -> String {
    knownInterfaces?[interfaceIndex]?.name ?? "interface \(interfaceIndex)"
  }
}

// MARK: - Virtual addresses

extension LinuxHost {
  /// Installs addresses, marked as vipd's (`HeldAddress.isOurs`), in one exchange with the kernel.
  ///
  /// An address that the interface already has becomes vipd's. An IPv6 address that is blocked by duplicate address
  /// detection becomes usable.
  /// - Parameter lease: the kernel removes the addresses if they are not renewed for this time; nil for no limit.
  ///   Rounded down to whole seconds, but at least one.
  /// - Returns: one result per placement, in order.
  public func install(_ placements: [AddressPlacement], lease: Duration? = nil) -> [Result<Void, HostNetworkFailure>] {
    enablePromoteSecondaries(for: placements)
    var replies = route.exchange(additions(of: placements, lease: lease))
    for (index, blocker) in stuckInDetection(among: placements) {
      // Replacing an address neither ends its duplicate address detection nor clears a failed one. Removing it does
      // both.
      let removalAndAddition = [RouteRequest.remove(blocker)] + additions(of: [placements[index]], lease: lease)
      replies[index] = route.exchange(removalAndAddition)[1]
    }
    let results = results(of: replies, for: placements, accepting: [0, EEXIST], KernelOperation.addAddress)
    changeNetworkRoutes(networkRoutes.hold(successes(among: placements, results), lease: lease))
    return results
  }

  /// Restarts the lease of installed addresses, and of the routes to their networks. Neighbors are not affected.
  /// An address that was removed is installed again.
  /// - Returns: one result per placement, in order.
  public func renew(_ placements: [AddressPlacement], lease: Duration?) -> [Result<Void, HostNetworkFailure>] {
    let replies = route.exchange(additions(of: placements, lease: lease))
    let results = results(of: replies, for: placements, accepting: [0], KernelOperation.addAddress)
    changeNetworkRoutes(networkRoutes.hold(successes(among: placements, results), lease: lease))
    return results
  }

  /// Removes addresses in one exchange with the kernel, the last one first. Succeeds if the address or its interface
  /// does not exist.
  /// - Returns: one result per placement, in order.
  public func remove(_ placements: [AddressPlacement]) -> [Result<Void, HostNetworkFailure>] {
    enablePromoteSecondaries(for: placements)
    // In reverse order, because the first address is the network's primary one. Each time that the primary address is
    // removed, the kernel sets up all remaining ones again.
    let replies = route.exchange(placements.reversed().map { RouteRequest.remove($0) }).reversed()
    let results = results(
      of: Array(replies), for: placements, accepting: [0, EADDRNOTAVAIL, ENODEV], KernelOperation.removeAddress)
    changeNetworkRoutes(networkRoutes.release(successes(among: placements, results)))
    return results
  }

  /// Changes routes in one exchange with the kernel.
  /// - Returns: an error for each route that could not be removed or installed. A missing route counts as removed.
  public func changeRoutes(removing old: [Route], installing new: [Route], lease: Duration?) -> [HostNetworkFailure] {
    let removals = old.reversed().map { RouteRequest.remove($0, on: interfaceIndex(of: $0)) }
    let additions = new.map { RouteRequest.add($0, on: interfaceIndex(of: $0), lifetime: lease) }
    let replies = route.exchange(removals + additions)
    var failures: [HostNetworkFailure] = []
    func record(_ attempt: KernelOperation, _ route: Route, _ reply: Acknowledgement) {
      failures.append(.init(attempt, on: "route \(route)", code: reply.code, explanation: reply.explanation))
    }
    for (route, reply) in zip(old.reversed(), replies) where !Self.absentRouteCodes.contains(reply.code) {
      record(.removeRoute, route, reply)
    }
    for (route, reply) in zip(new, replies.dropFirst(old.count)) where !reply.confirmsAddition {
      record(.addRoute, route, reply)
    }
    return failures
  }

  /// The replies to a removal that show that the route does not exist. With the last three, it cannot exist: its
  /// interface is missing, it is invalid, or the host has no IPv6.
  private static let absentRouteCodes = [0, ESRCH, ENOENT, ENODEV, EINVAL, EOPNOTSUPP]

  /// Nil if the route names no interface. For an unknown name, this is an index that the kernel rejects.
  private func interfaceIndex(of route: Route) -> Int? {
    guard let name = route.interface else { return nil }
    return knownInterfaces?.values.first { $0.name == name }?.index ?? Int(Int32.max)
  }

  /// The requests that add these addresses, or renew their lease.
  private func additions(of placements: [AddressPlacement], lease: Duration?) -> [[UInt8]] {
    placements.map { RouteRequest.add($0, lifetime: lease) }
  }

  /// Sends the requests of ``NetworkRoutes``. Errors are ignored, as the kernel ignores them for its own routes to an
  /// address's network. Each renewal repeats the requests.
  private func changeNetworkRoutes(_ requests: [[UInt8]]) { _ = route.exchange(requests) }

  private func successes(
    among placements: [AddressPlacement], _ results: [Result<Void, HostNetworkFailure>]
  ) -> [AddressPlacement] {
    zip(placements, results).compactMap { placement, result in
      if case .success = result { placement } else { nil }
    }
  }

  /// Keeps the other addresses of a network when one is removed. Errors are ignored, because addresses can be changed
  /// without this setting.
  private func enablePromoteSecondaries(for placements: [AddressPlacement]) {
    let interfaces = Set(placements.filter { $0.address.family == .ipv4 }.map(\.interfaceIndex))
      .subtracting(promotingInterfaces)
    guard !interfaces.isEmpty else { return }
    _ = route.exchange(interfaces.map { RouteRequest.promoteSecondaries(interfaceIndex: $0) })
    promotingInterfaces.formUnion(interfaces)
  }

  /// The placements that duplicate address detection blocks: their indexes, and the addresses as the kernel has them.
  private func stuckInDetection(among placements: [AddressPlacement]) -> [(Int, AddressPlacement)] {
    guard placements.contains(where: { $0.address.family == .ipv6 }),
      let reported = try? route.dump(RouteRequest.listAddresses, parse: { ReportedAddress($0) })
    else { return [] }
    return reported.filter(\.awaitsDetection).compactMap { stuck in
      let blocker = AddressPlacement(address: stuck.entry.address, interfaceIndex: stuck.interfaceIndex)
      let index = placements.firstIndex { placement in
        placement.interfaceIndex == blocker.interfaceIndex && placement.ip == blocker.ip
      }
      return index.map { ($0, blocker) }
    }
  }

  private func results(
    of replies: [Acknowledgement], for placements: [AddressPlacement], accepting codes: [CInt],
    _ attempt: (InterfaceAddress) -> KernelOperation
  ) -> [Result<Void, HostNetworkFailure>] {
    zip(placements, replies).map { placement, reply in
      if codes.contains(reply.code) { return .success(()) }
      let name = name(of: placement.interfaceIndex)
      return .failure(
        HostNetworkFailure(attempt(placement.address), on: name, code: reply.code, explanation: reply.explanation))
    }
  }
}

// MARK: - Announcements

extension LinuxHost {
  /// Sends a complete Ethernet frame (gratuitous ARP or an unsolicited neighbor advertisement) on an interface.
  public func sendFrame(_ frame: [UInt8], interfaceIndex: Int) throws(HostNetworkFailure) {
    while frameSender.send(frame: frame, interfaceIndex: interfaceIndex) < 0 {
      let code = errno
      guard code == EINTR else { throw HostNetworkFailure(.sendFrame, on: name(of: interfaceIndex), code: code) }
    }
  }

  /// Whether the kernel calls itself a router in its own neighbor advertisements: if forwarding is on (ndisc_send_na).
  public func isIPv6Router(interface: String) -> Bool {
    let digit = SmallFile.kernelHead("/proc/sys/net/ipv6/conf/\(interface)/forwarding")?.first
    guard let digit else { return false }
    return digit != UInt8(ascii: "0")
  }
}

// MARK: - Neighbors

extension LinuxHost {
  /// The descriptors that are readable when another host has claimed a watched address.
  public var frameDescriptors: [CInt] { neighbors.map(\.number) }

  /// Replaces the addresses for which other hosts' claims are received. Claims that are already queued stay. To stop
  /// being woken by more of them, watch no address for a while. If the kernel has no room for that many addresses,
  /// claims to others arrive too.
  public func watchNeighbors(for addresses: [WatchedAddress]) throws(HostNetworkFailure) {
    for socket in neighbors {
      let exact = FilterProgram(watching: addresses, family: socket.family)
      do {
        try socket.attach(exact)
      } catch {
        // Before Linux 6.9, the exact filter is too large from about eight IPv6 networks on. With hundreds of networks
        // or interfaces, it is too long for any kernel.
        guard error.code == ENOMEM || exact.instructions.count > BPF_MAXINSNS else { throw error }
        try socket.attach(.allClaims(of: socket.family))
      }
    }
  }

  /// The next frame from a sample of those in which other hosts claim a watched address; nil if there is none.
  public func nextFrame() -> ReceivedFrame? {
    let frame = next(of: neighbors, &neighborTurn) { $0.receive() }
    guard let frame else { return nil }
    return ReceivedFrame(bytes: Array(frame.packet), interfaceIndex: Int(frame.sender.sll_ifindex))
  }
}

// MARK: - Envelopes between nodes

extension LinuxHost {
  /// The descriptors that are readable when an envelope has arrived in the traffic class for hellos.
  public var envelopeDescriptors: [CInt] { envelopes.descriptors }

  /// The number of UDP datagrams that the kernel's filter has dropped.
  public var droppedEnvelopes: Int { envelopes.dropped + connectionSockets.dropped }

  /// The next queued envelope; nil if there is none.
  ///
  /// - Parameter descriptor: one of `envelopeDescriptors` that is readable; nil for all.
  public func nextEnvelope(from descriptor: CInt?) -> ReceivedEnvelope? { envelopes.receive(from: descriptor) }

  /// Sends an envelope in the traffic class for hellos. Errors are ignored, because hellos are repeated.
  ///
  /// - Returns: False if this host's firewall has refused it.
  @discardableResult
  public func send(_ envelope: OutgoingEnvelope) -> Bool { envelopes.send(envelope) }

  /// Binds the sockets of both traffic classes to the UDP port, unless they are bound already.
  ///
  /// - Throws: If another program has the port. Envelopes still travel as Ethernet frames then.
  public func openEnvelopePort(_ port: EnvelopePort) throws(HostNetworkFailure) {
    try envelopes.open(port, before: connectionSockets)
  }

  /// Sets which envelopes the kernel passes. Call this after ``openEnvelopePort(_:)``, on which it depends in a VRF.
  public func setEnvelopeFilter(_ filter: EnvelopeFilter) throws(HostNetworkFailure) { try envelopes.setFilter(filter) }
}
