// A node on a simulated host with two interfaces.

import Failover
import NetworkTypes
import Peers
import ProtocolFixtures
import RouterTypes
import VRRP

/// Passes events to a node as the driver does, and keeps the host's addresses up to date.
struct TestNode {
  private(set) var node: Node
  private(set) var interfaces: [NetworkInterface]
  private var isStarted = false
  private var reconciler = Reconciler()
  /// Whether the kernel confirms nothing.
  var isHanging = false

  static let hardwareAddress = MACAddress(bytes: [2, 0, 0, 0, 0, 1])
  static let key = ClusterKey(hexadecimal: String(repeating: "5a", count: 32))!
  static let own = [InterfaceAddress("10.0.0.2/24"), InterfaceAddress("fd00::2/64"), InterfaceAddress("fe80::2/64")]

  /// The node's own addresses are on both interfaces. A virtual router without an interface uses eth0.
  init(_ configurations: [VirtualRouterConfiguration], persistedState: PersistedState = PersistedState()) {
    node = Node(
      name: we, configurations: configurations, keys: ClusterKeys(Self.key), persistedState: persistedState,
      seed: 1 << 60)
    interfaces = [(1, "eth0"), (2, "eth1")].map { index, name in
      NetworkInterface(
        index: index, name: name, hardwareAddress: Self.hardwareAddress, isUp: true,
        addresses: Self.own.compactMap { $0.map { HeldAddress(address: $0, isOurs: false) } })
    }
  }

  static func started(_ configurations: [VirtualRouterConfiguration], at now: Instant = at(.zero)) -> TestNode {
    var node = TestNode(configurations)
    _ = node.start(at: now)
    return node
  }

  mutating func start(at now: Instant) -> [Directive] {
    isStarted = true
    reconciler.updateInterfaces(interfaces)
    return handle(.start(interfaces), at: now)
  }

  /// Before a deadline, serves the earlier ones.
  mutating func handle(_ event: NodeEvent, at now: Instant) -> [Directive] {
    guard case .deadline = event else { return pass(event, at: now) }
    var directives: [Directive] = []
    while let due = node.nextDeadline, due < now { directives += pass(.deadline, at: due) }
    return directives + pass(.deadline, at: now)
  }

  /// Handles an event, even if a deadline was missed.
  mutating func pass(_ event: NodeEvent, at now: Instant) -> [Directive] {
    let directives = node.handle(event, at: now)
    var more: [Directive] = []
    for directive in directives {
      switch directive {
      case .kernel(.want(let wanted)) where !isHanging:
        var kernel = TestKernel(interfaces, at: now)
        let confirmation = reconciler.reconcile(wanted, on: &kernel)
        let hasChanged = kernel.interfaces != interfaces
        interfaces = kernel.interfaces
        more += pass(.confirmed(confirmation), at: now)
        if hasChanged { more += look(at: now) }
      case .kernel(.join): more += pass(.notJoined([:]), at: now)
      default: break
      }
    }
    return directives + more
  }

  private mutating func look(at now: Instant) -> [Directive] {
    reconciler.updateInterfaces(interfaces)
    return pass(.interfaces(interfaces), at: now)
  }

  /// Changes the host's interfaces, as another program would.
  mutating func change(at now: Instant, _ edit: (inout [NetworkInterface]) -> Void) -> [Directive] {
    edit(&interfaces)
    return isStarted ? look(at: now) : []
  }

  mutating func setLink(_ name: String, isUp: Bool, at now: Instant) -> [Directive] {
    change(at: now) { interfaces in
      for index in interfaces.indices where interfaces[index].name == name { interfaces[index].isUp = isUp }
    }
  }

  mutating func hear(_ received: ReceivedAdvertisement, at now: Instant) -> [Directive] {
    handle(.datagram(Self.datagram(received)), at: now)
  }

  static func datagram(_ received: ReceivedAdvertisement) -> ReceivedDatagram {
    ReceivedDatagram(
      payload: received.advertisement.encode(
        from: received.source, to: received.destination, checksum: .pseudoHeader),
      source: received.source, destination: received.destination, hopLimit: received.hopLimit, interfaceIndex: 1)
  }

  var states: [StateName] { node.routers.map(\.role) }
}

extension [Directive] {
  /// Without what a node does for hellos and leases, once a second.
  var withoutHellos: [Directive] {
    filter { directive in
      switch directive {
      case .sockets(.sendEnvelopes), .kernel(.want), .sockets(.listen), .sockets(.probe), .daemon(.remember),
        .kernel(.countTraffic), .kernel(.lookUpRoutes), .connections:
        false
      default: true
      }
    }
  }
}

/// `12 backup → active` for each transition.
func transitions(_ directives: [Directive]) -> [String] {
  directives.compactMap { directive in
    guard case .daemon(.transition(let transition, let configuration, _)) = directive else { return nil }
    return "\(configuration.vrid) \(transition.from.rawValue) → \(transition.to.rawValue)"
  }
}

/// The priority fields of the advertisements that are sent.
func sent(_ directives: [Directive]) -> [UInt8] {
  directives.compactMap { directive in
    guard case .sockets(.send(let transmission)) = directive else { return nil }
    return transmission.advertisement.priority.fieldValue
  }
}

extension VirtualRouterConfiguration {
  /// A copy that uses another interface for VRRP.
  func on(_ interface: String) -> Self {
    var here = self
    for index in here.families.indices { here.families[index].interface = interface }
    return here
  }
}

extension NodeEvent {
  static func tracker(_ name: String, isUp: Bool, weight: Int? = nil) -> NodeEvent {
    .tracker(name, TrackerResult(isUp: isUp, weight: weight))
  }
}

/// The virtual routers in the last wanted value; nil if there is none.
func wanted(_ directives: [Directive]) -> [VRID]? {
  directives.compactMap { if case .kernel(.want(let wanted)) = $0 { wanted.holdings.map(\.vrid) } else { nil } }.last
}

/// A gratuitous ARP of a host that sends no hellos.
func claim(_ address: String) -> ReceivedFrame {
  guard case .v4(let address) = ip(address), let hardware = MACAddress(bytes: [2, 0, 0, 0, 0, 9]) else {
    preconditionFailure("fixture: \(address) is not an IPv4 address")
  }
  return ReceivedFrame(bytes: GratuitousARP(address: address, hardwareAddress: hardware).frame, interfaceIndex: 1)
}
