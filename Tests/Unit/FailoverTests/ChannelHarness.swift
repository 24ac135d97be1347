import NetworkTypes
import ProtocolFixtures
import RouterTypes
import VRRP

@testable import Failover
@testable import Peers

/// Real nodes that exchange envelopes, on two networks where every host sees every frame. The attackers are real
/// nodes too: they have a member's cluster file, and another key.
struct ChannelHarness {
  /// The network of the first addresses, and the one of the virtual address. They are also the indices of the
  /// interfaces.
  static let (inner, outer) = (1, 2)

  var hosts: [Host] = []
  private(set) var now = at(.zero)
  /// All envelopes that were sent.
  private(set) var sent: [(host: Int, envelope: OutgoingEnvelope)] = []
  /// Changes what a host sends.
  var rewrite: @Sendable (_ host: Int, [UInt8]) -> [UInt8] = { _, bytes in bytes }
  /// Whether advertisements arrive too.
  var deliversVRRP = false
  private var waitingAdvertisements: [Transmission] = []
  private var waiting: [(host: Int, envelope: ReceivedEnvelope)] = []
  private var starts: UInt64 = 0

  struct Host {
    var node: Node?
    var persistedState: PersistedState
    /// The network to which each interface is connected.
    var wiring: [Int: Int]
    var filter: EnvelopeFilter?
    var log: [String] = []
    var rechecks = 0
    var directives: [Directive] = []
  }

  /// Node `n1` has the highest priority.
  static func file(
    of number: Int, among numbers: [Int] = [1, 2], every centiseconds: Int = 30
  ) -> VirtualRouterConfiguration {
    var file = configuration(priority: UInt8(250 - 50 * number), every: centiseconds)
    file.families = [
      FamilyConfiguration(
        localAddress: ip("10.0.0.\(number)"),
        peers: numbers.filter { $0 != number }.map { Peer(node: "n\($0)", address: ip("10.0.0.\($0)")) },
        addresses: [VirtualAddress(InterfaceAddress("203.0.113.9/28")!, interface: "eth1")])
    ]
    return file
  }

  /// `n1` and `n2`, after they have met. `n1` is the holder.
  static func pair() -> ChannelHarness {
    var harness = ChannelHarness()
    for number in 1...2 { harness.start(file(of: number)) }
    harness.run(for: .seconds(6))
    return harness
  }

  /// Adds a host.
  ///
  /// - Parameter bootTime: by the host's own wall clock.
  mutating func start(
    _ file: VirtualRouterConfiguration, keys: ClusterKeys? = ClusterKeys(TestNode.key),
    persistedState: PersistedState = PersistedState(), bootTime: Duration = .zero,
    wiring: [Int: Int] = [inner: inner, outer: outer]
  ) {
    starts += 1
    let number = file.families[0].localAddress.bytes[3]
    let interfaces = [(Self.inner, "10.0.0.\(number)/24"), (Self.outer, "203.0.113.\(number)/28")].map {
      index, address in
      NetworkInterface(
        index: index, name: "eth\(index - 1)",
        hardwareAddress: MACAddress(bytes: [2, 0, 0, 0, UInt8(index), UInt8(starts)]),
        isUp: true, addresses: [HeldAddress(address: InterfaceAddress(address)!, isOurs: false)])
    }
    var node = Node(
      name: "n\(number)", configurations: [file], keys: keys, persistedState: persistedState, seed: starts)
    node.setBootTime(bootTime)
    hosts.append(Host(node: node, persistedState: persistedState, wiring: wiring))
    tell(hosts.count - 1, .start(interfaces))
  }

  /// Plugs in or pulls out both cables of a host.
  mutating func setLinks(of host: Int, up isUp: Bool) {
    hosts[host].wiring = isUp ? [Self.inner: Self.inner, Self.outer: Self.outer] : [:]
    var interfaces = hosts[host].node?.host.interfaces ?? []
    for index in interfaces.indices { interfaces[index].isUp = isUp }
    tell(host, .interfaces(interfaces))
  }

  private var nextDeadline: Instant? { hosts.compactMap { $0.node?.nextDeadline }.min() }

  mutating func run(for duration: Duration) {
    let end = now + duration
    while now < end {
      // Time passes in steps of 1 ms. Steps in which nothing is due are skipped, because asking the nodes is slow.
      now = now + .milliseconds(1)
      if waiting.isEmpty, waitingAdvertisements.isEmpty, now < end {
        let idleUntil = min(nextDeadline ?? end, end)
        while now < idleUntil { now = now + .milliseconds(1) }
      }
      for advertisement in exchange(&waitingAdvertisements, with: []) { deliver(advertisement) }
      for (host, envelope) in exchange(&waiting, with: []) { deliver(envelope, to: host) }
      for host in hosts.indices where hosts[host].node?.nextDeadline.map({ $0 <= now }) == true {
        tell(host, .deadline)
      }
    }
  }

  /// - Returns: Whether the kernel's filter has passed it.
  @discardableResult
  mutating func deliver(_ envelope: ReceivedEnvelope, to host: Int) -> Bool {
    guard hosts[host].filter?.passes(envelope) == true else { return false }
    tell(host, .envelope(envelope))
    return true
  }

  private mutating func deliver(_ advertisement: Transmission) {
    for datagram in advertisement.datagrams {
      let received = ReceivedDatagram(
        payload: datagram.payload, source: advertisement.source, destination: datagram.destination, hopLimit: 255,
        interfaceIndex: Self.inner)
      let receiver = hosts.firstIndex { $0.node?.host.interfaces[0].holds(datagram.destination) == true }
      if let receiver { tell(receiver, .datagram(received)) }
    }
  }

  mutating func tell(_ host: Int, _ event: NodeEvent) {
    for directive in hosts[host].node?.handle(event, at: now) ?? [] {
      hosts[host].directives.append(directive)
      switch directive {
      case .sockets(.send(let advertisement)) where deliversVRRP: waitingAdvertisements.append(advertisement)
      case .sockets(.sendEnvelopes(let envelopes)): for envelope in envelopes { send(envelope, from: host) }
      case .sockets(.listen(let filter, _)): hosts[host].filter = filter
      case .daemon(.remember(let persistedState)): hosts[host].persistedState = persistedState
      case .daemon(.recheck): hosts[host].rechecks += 1
      case .kernel(.want(let wanted)):
        var report = KernelReport(number: wanted.number)
        report.installed = Set(wanted.holdings.map(\.vrid))
        tell(host, .confirmed(report))
      case .daemon(.log(let message)): hosts[host].log.append(message.text)
      default: break
      }
    }
  }

  private mutating func send(_ envelope: OutgoingEnvelope, from host: Int) {
    sent.append((host, envelope))
    let origin: ReceivedEnvelope.Origin =
      switch envelope.path {
      case .udp: .udp
      case .ethernet(let source, _): .ethernet(source)
      }
    let bytes = rewrite(host, envelope.bytes)
    for other in hosts.indices where other != host {
      for (interface, network) in hosts[other].wiring.sorted(by: <)
      where network == hosts[host].wiring[envelope.interfaceIndex] {
        waiting.append((other, ReceivedEnvelope(bytes, from: origin, interfaceIndex: interface)))
      }
    }
  }

  func isActive(_ host: Int) -> Bool { hosts[host].node?.routers.isActive(vrid(12)) == true }

  /// What a host knows about its first member.
  func member(of host: Int) -> Member? { hosts[host].node?.members.first }

  /// Whether a host takes another one for its first member.
  func believes(_ host: Int, _ other: Int) -> Bool {
    guard let member = member(of: host) else { return false }
    // Each host's seed is its number, counted from 1.
    return member.isAlive(at: now) && member.clock.incarnation == UInt64(other + 1)
  }
}
