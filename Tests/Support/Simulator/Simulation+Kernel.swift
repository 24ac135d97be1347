// The simulated kernels and network: addresses with a lease, datagrams, and frames.

import Failover
import NetworkTypes
import Peers
import RouterTypes
import VRRP

// MARK: - Addresses

extension Simulation {
  /// The hosts that have a virtual address, whoever has added it, and whether clients can reach it or not.
  public func kernels(with address: IPAddress) -> [String] { hosts.filter { $0.holds(address) }.map(\.name) }

  /// The thread for addresses reads the kernel's links and addresses.
  mutating func look(on node: Int) {
    guard !hosts[node].isReconcilerHanging, hosts[node].vipd != nil else { return }
    let interfaces = hosts[node].interfaces
    hosts[node].reconciler.updateInterfaces(interfaces)
    handle(.interfaces(interfaces), on: node)
  }

  /// The thread for addresses does what the node has asked for, with the daemon's own reconciler.
  mutating func reconcile(on node: Int) -> (KernelReport?, hasChanged: Bool) {
    guard !hosts[node].isReconcilerHanging, hosts[node].wanted != nil || !hosts[node].announcements.isEmpty else {
      return (nil, false)
    }
    var kernel = RecordingKernel(now: now)
    let wanted = hosts[node].wanted.take()
    let confirmation = wanted.map { hosts[node].reconciler.reconcile($0, on: &kernel) }
    for (vrid, holding) in hosts[node].held.sorted(by: { $0.key < $1.key }) {
      release(holding.places.filter(kernel.removed.contains), of: vrid, on: node)
    }
    for holding in wanted?.holdings ?? [] {
      for (places, lease) in kernel.leased {
        let own = holding.places.filter(places.contains)
        if !own.isEmpty { hold(own, of: holding.vrid, lease, on: node) }
      }
    }
    let announcements = hosts[node].announcements
    hosts[node].announcements = []
    for (vrid, all) in announcements {
      kernel.announced = []
      hosts[node].reconciler.announce(all, on: &kernel)
      for announcement in kernel.announced { announce(announcement, of: vrid, from: node) }
    }
    return (confirmation, kernel.hasChanged)
  }

  /// Installs addresses or renews their lease. Addresses whose lease has ended are installed again.
  mutating func hold(_ places: [AddressPlacement], of vrid: VRID, _ lease: Duration?, on node: Int) {
    let known = hosts[node].held[vrid]
    let new = places.filter { known?.places.contains($0) != true }
    var holding = known ?? Host.Holding()
    holding.places += new
    let installed = new.map { place in address(at: place, vrid, on: node) }
    holding.addresses += installed
    holding.end = lease.map { now + $0 }
    hosts[node].held[vrid] = holding
    if known?.end == nil, let lease { queue.add(.leaseEnd(vrid, node: node), at: now + lease) }
    if !installed.isEmpty { trace.append(.installed(hosts[node].name, vrid, installed)) }
  }

  /// The address as the daemon's file defines it.
  private func address(at place: AddressPlacement, _ vrid: VRID, on node: Int) -> VirtualAddress {
    let configuration = hosts[node].vipd?.routers[vrid]?.configuration ?? hosts[node].plainPeer?.configuration
    return configuration?.addresses.first { $0.address.ip == place.address.ip } ?? VirtualAddress(place.address)
  }

  mutating func release(_ places: [AddressPlacement], of vrid: VRID, on node: Int) {
    guard var holding = hosts[node].held[vrid] else { return }
    let left = holding.places.indices.filter { !places.contains(holding.places[$0]) }
    let removed = holding.places.indices.filter { !left.contains($0) }.map { holding.addresses[$0] }
    holding.addresses = left.map { holding.addresses[$0] }
    holding.places = left.map { holding.places[$0] }
    hosts[node].held[vrid] = holding.places.isEmpty ? nil : holding
    if !removed.isEmpty { trace.append(.removed(hosts[node].name, vrid, removed)) }
  }

  /// Another program removes what vipd has installed.
  mutating func flush(_ node: Int) {
    let held = hosts[node].held.sorted { $0.key < $1.key }
    hosts[node].held = [:]
    for (vrid, holding) in held { trace.append(.taken(hosts[node].name, vrid, holding.addresses)) }
    deliver(.addresses, to: node)
  }

  mutating func checkLease(_ vrid: VRID, on node: Int) {
    guard let holding = hosts[node].held[vrid], let end = holding.end else { return }
    guard end <= now else { return queue.add(.leaseEnd(vrid, node: node), at: end) }
    let expiryDelay = holding.expiryDelay ?? random.duration(upTo: .seconds(1))
    hosts[node].held[vrid]?.expiryDelay = expiryDelay
    guard end + expiryDelay <= now else { return queue.add(.leaseEnd(vrid, node: node), at: end + expiryDelay) }
    hosts[node].held[vrid] = nil
    trace.append(.expired(hosts[node].name, vrid, holding.addresses))
    deliver(.addresses, to: node)
  }
}

/// Accepts all that the reconciler asks for, and records it for the simulation.
private struct RecordingKernel: AddressKernel {
  struct Frame {
    var address: IPAddress
    var hardwareAddress: MACAddress
    var interfaceIndex: Int
  }

  let now: Instant
  var removed: [AddressPlacement] = []
  var leased: [(places: [AddressPlacement], lease: Duration?)] = []
  var announced: [Frame] = []
  var hasChanged = false

  mutating func prepare(removing: [AddressPlacement], installing: [AddressPlacement]) { hasChanged = true }

  mutating func install(_ places: [AddressPlacement], lease: Duration?) -> Results { renew(places, lease: lease) }

  mutating func renew(_ places: [AddressPlacement], lease: Duration?) -> Results {
    leased.append((places, lease))
    return places.map { _ in .success(()) }
  }

  mutating func remove(_ places: [AddressPlacement]) -> Results {
    removed += places
    return places.map { _ in .success(()) }
  }

  /// The simulation has no routes.
  func changeRoutes(removing: [Route], installing: [Route], lease: Duration?) -> [HostNetworkFailure] { [] }

  mutating func announce(_ address: IPAddress, at hardwareAddress: MACAddress, on interface: NetworkInterface) {
    announced.append(Frame(address: address, hardwareAddress: hardwareAddress, interfaceIndex: interface.index))
  }
}

// MARK: - The network

extension Simulation {
  /// Whether an interface can send and receive frames. Not a method of the host, which Swift would copy for each
  /// packet.
  func hasLink(_ node: Int, on interface: Int) -> Bool {
    hosts[node].hasPower && !hosts[node].downLinks.contains(interface)
  }

  /// A node sends one frame. See ``Segment/carry(from:to:_:isVRRP:at:_:)``.
  private mutating func transmit(
    from node: Int, to receiver: Int, on interface: Int, _ family: IPFamily, isVRRP: Bool = false
  ) -> (Passage, arrivals: [Instant]) {
    guard hasLink(node, on: interface) else { return (.cut, []) }
    return networks.segments[interface - 1].carry(from: node, to: receiver, family, isVRRP: isVRRP, at: now, &random)
  }

  mutating func send(_ transmission: Transmission, from node: Int, isRoutine: Bool) {
    for sent in transmission.datagrams {
      let datagram = ReceivedDatagram(
        payload: sent.payload, source: transmission.source, destination: sent.destination, hopLimit: 255,
        interfaceIndex: transmission.interfaceIndex)
      send(transmission.advertisement, as: datagram, from: node, isRoutine: isRoutine)
    }
  }

  /// - Parameter sent: the encoded advertisement, with the sender's interface.
  mutating func send(_ advertisement: Advertisement, as sent: ReceivedDatagram, from node: Int, isRoutine: Bool) {
    let family = sent.source.family
    for receiver in receivers(of: sent.destination, except: node) {
      var received = sent
      received.interfaceIndex = hosts[receiver].interface(of: sent.destination)
      let (passage, arrivals) = transmit(from: node, to: receiver, on: sent.interfaceIndex, family, isVRRP: true)
      for arrival in arrivals { queue.add(.datagram(received, node: receiver), at: arrival) }
      trace.append(
        .sent(
          Sending(
            sender: hosts[node].name, receiver: hosts[receiver].name, advertisement: advertisement, family: family,
            passage: passage, isRoutine: isRoutine)))
    }
  }

  mutating func send(_ envelopes: [OutgoingEnvelope], from node: Int) {
    // Opening each envelope would be slow.
    let namesSuccessor = hosts[node].vipd?.routers.contains { $0.election.phase.handover != nil } == true
    var last: [UInt8] = []
    for envelope in envelopes {
      send(envelope, from: node)
      if namesSuccessor, envelope.bytes != last { note(envelope.bytes, from: node) }
      last = envelope.bytes
    }
  }

  /// Sends one copy: to the host with an address, or to all.
  private mutating func send(_ envelope: OutgoingEnvelope, from node: Int) {
    let interface = envelope.interfaceIndex
    let origin: ReceivedEnvelope.Origin
    let receivers: [Int]
    switch envelope.path {
    case .udp(_, let destination):
      guard !hosts[node].hasFirewall else { return }
      origin = .udp
      receivers = self.receivers(of: destination, except: node)
    case .ethernet(let source, let destination):
      origin = .ethernet(source)
      receivers = hosts.indices.filter { host in
        host != node && (destination == .broadcast || destination == hosts[host].hardwareAddresses[interface - 1])
      }
      if destination == .broadcast { attacker?.see(envelope.bytes, on: interface) }
    }
    guard transports.contains(origin.transport) else { return }
    let received = ReceivedEnvelope(envelope.bytes, from: origin, interfaceIndex: interface)
    for receiver in receivers {
      for arrival in transmit(from: node, to: receiver, on: interface, .ipv4).arrivals {
        queue.add(.envelope(received, node: receiver), at: arrival)
      }
    }
  }

  /// Requests to take over are part of the run's transcript; other hellos are not.
  private mutating func note(_ bytes: [UInt8], from node: Int) {
    guard let envelope = Envelope(bytes), let receiver = owners[envelope.receiver],
      let content = envelope.open(with: EnvelopeKey(.simulated, trafficClass: .hellos, to: envelope.receiver))
    else { return }
    for router in PeerMessage(decoding: content)?.hello.routers ?? [] where router.request == .takeOver {
      trace.append(.named(hosts[node].name, successor: hosts[receiver].name, router.vrid))
    }
  }

  private func receivers(of destination: IPAddress, except node: Int) -> [Int] {
    destination == destination.family.vrrpGroup
      ? hosts.indices.filter { $0 != node } : owners[destination].map { [$0] } ?? []
  }

  /// Announces an address at the host's own hardware address.
  mutating func announce(_ place: AddressPlacement, of vrid: VRID, from node: Int) {
    let frame = RecordingKernel.Frame(
      address: place.address.ip, hardwareAddress: hosts[node].hardwareAddresses[place.interfaceIndex - 1],
      interfaceIndex: place.interfaceIndex)
    announce(frame, of: vrid, from: node)
  }

  private mutating func announce(_ announcement: RecordingKernel.Frame, of vrid: VRID, from node: Int) {
    let frame = claim(of: announcement.address, at: announcement.hardwareAddress)
    var passages: [Passage] = []
    for client in clients.indices {
      let (passage, arrivals) = transmit(
        from: node, to: hosts.count + client, on: announcement.interfaceIndex, announcement.address.family)
      for arrival in arrivals { queue.add(.frame(frame, client: client), at: arrival) }
      passages.append(passage)
    }
    for other in hosts.indices where other != node && hosts[other].watched.contains(announcement.address) {
      carry(frame, announcement.address.family, from: node, to: other, on: announcement.interfaceIndex)
    }
    let owner = announcement.hardwareAddress.host
    let holder = hosts.indices.contains(owner) ? hosts[owner].name : "an unknown host"
    trace.append(
      .announced(
        Announcement(
          node: hosts[node].name, holder: holder, vrid: vrid, address: announcement.address,
          passages: passages)))
  }

  /// Asks which other host has an address. The kernel of that host responds.
  mutating func send(_ outgoing: OutgoingProbe, from node: Int) {
    let (address, interface) = (outgoing.probe.address, outgoing.interfaceIndex)
    if unknownHosts.contains(interface), !hosts.contains(where: { $0.owns(address) }) {
      reply(claim(of: address, at: .unknownHost), to: node, on: interface)
    }
    for other in hosts.indices where other != node && hasLink(other, on: interface) {
      guard hosts[other].holds(address) || hosts[other].owns(address),
        hosts[node].watched.contains(address)
      else { continue }
      let (_, arrivals) = networks.segments[interface - 1].carry(
        from: node, to: other, address.family, at: now, &random)
      guard !arrivals.isEmpty else { continue }
      let answer = claim(of: address, at: hosts[other].hardwareAddresses[interface - 1])
      carry(answer, address.family, from: other, to: node, on: interface)
    }
  }

  private mutating func carry(_ frame: [UInt8], _ family: IPFamily, from node: Int, to other: Int, on interface: Int) {
    for arrival in transmit(from: node, to: other, on: interface, family).arrivals {
      queue.add(.claim(ReceivedFrame(bytes: frame, interfaceIndex: interface), node: other), at: arrival)
    }
  }

  /// A host that is not a member sends a frame to a node.
  public mutating func reply(_ frame: [UInt8], to node: Int, on interface: Int) {
    guard hasLink(node, on: interface), !networks.isAlone(node, on: interface) else { return }
    queue.add(
      .claim(ReceivedFrame(bytes: frame, interfaceIndex: interface), node: node), at: now + .microseconds(300))
  }

  /// A host that is not a member sends an envelope to a node.
  public mutating func reply(_ envelope: ReceivedEnvelope, to node: Int) {
    guard !networks.isAlone(node, on: envelope.interfaceIndex) else { return }
    queue.add(.envelope(envelope, node: node), at: now + .microseconds(300))
  }

  /// A host that is not a member sends a datagram to a node.
  public mutating func reply(_ datagram: ReceivedDatagram, to node: Int) {
    queue.add(.datagram(datagram, node: node), at: now + .microseconds(300))
  }

  /// The number of frames that each interface has received. Clients send something all the time.
  func traffic(of node: Int) -> [Int: UInt64] {
    var counts = hosts[node].traffic
    for index in 1...networks.names.count
    where hasLink(node, on: index) && networks.hearsClient(node, on: index, of: hosts.count) {
      counts[index, default: 0] += UInt64(now.sinceBoot / .milliseconds(700))
    }
    return counts
  }

  public func claim(of address: IPAddress, at hardware: MACAddress) -> [UInt8] {
    switch address {
    case .v4(let address): GratuitousARP(address: address, hardwareAddress: hardware).frame
    case .v6(let address):
      UnsolicitedNeighborAdvertisement(address: address, hardwareAddress: hardware, isRouter: false).frame
    }
  }
}

extension IPAddress {
  /// fe80::a:1 for the first host, and so on.
  public static func linkLocal(ofHost number: Int) -> IPAddress {
    .v6(IPv6Address(rawValue: 0xfe80 << 112 | 0xa_0000 | UInt128(number + 1)))
  }
}

extension MACAddress {
  /// A locally administered address for each interface of each host.
  static func simulated(_ host: Int, interface: Int, generation: UInt8 = 0) -> MACAddress {
    let bytes = [0x02, 0, 0, generation, UInt8(truncatingIfNeeded: interface - 1), UInt8(truncatingIfNeeded: host)]
    guard let address = MACAddress(bytes: bytes) else { preconditionFailure("six bytes are a MAC address") }
    return address
  }

  /// The number of the host that has this address, or has had it.
  var host: Int { Int(bytes[5]) }

  /// Another address for the same interface.
  var next: MACAddress { .simulated(host, interface: Int(bytes[4]) + 1, generation: bytes[3] &+ 1) }

  /// Belongs to hosts that are not members.
  public static let unknownHost = MACAddress.simulated(255, interface: 256)
}
