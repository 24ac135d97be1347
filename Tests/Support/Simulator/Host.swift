import Failover
import NetworkTypes
import Peers
import RouterTypes
import Status
import VRRP

/// One simulated host: its kernel's state, its files, and vipd.
public struct Host: Sendable {
  let name: String
  /// The content of the cluster file on its disk.
  public var configurations: [VirtualRouterConfiguration] { didSet { learnAddresses() } }
  /// Whether the check of each tracker succeeds. Default: true.
  var trackers: [String: Bool] = [:]
  var checks: [String: PolledCheck]
  var hasPower = false
  /// The interfaces without link.
  var downLinks: Set<Int> = []
  /// Nil if vipd does not run.
  public var vipd: Node? { didSet { due = vipd?.nextDeadline } }
  private(set) var due: Instant?
  /// Nil unless the host runs another VRRP implementation in place of vipd.
  var plainPeer: PlainPeer?
  /// vipd's thread for addresses, and what it has still to do.
  var reconciler = Reconciler()
  var wanted: DesiredState?
  var announcements: [(vrid: VRID, all: [Failover.Announcement])] = []
  var isReconcilerHanging = false
  /// What vipd last said about itself.
  var dampedUntil: [VRID: Instant] = [:]
  var handovers: [VRID: Handover.Step] = [:]
  var unrepaired: Set<VRID> = []
  var unrouted: Set<VRID> = []
  var hasOwnTrouble = false
  /// Whether a firewall on the host drops all IP packets, and whether vipd was told of that.
  var hasFirewall = false
  var isUDPRefused = false
  /// Whether other hosts can connect to the service's port.
  var isPortOpen = true
  var hasSpoofingFilter = false
  var hasDefaultRoutes = false
  /// Whether a vipd has looked up the default routes since the boot, and found them.
  var hasShownDefaultRoutes: Bool = false
  var routeOwnership = RouteOwnership()
  var monitoring = Monitoring()
  /// The virtual routers in which vipd is demoted, as the trace has it.
  var demotions: Set<VRID> = []
  /// vipd got SIGTERM, and waits for successors.
  var isStopping = false
  /// Saved to files, so that they outlive vipd.
  var drain: Drain?
  var persistedState = PersistedState()
  var history = HistoryLog()
  /// The virtual addresses that `verify` has ever reached.
  var reachedTargets: Set<[IPAddress]> = []
  /// How often vipd was started.
  private var starts: UInt64 = 0
  /// vipd was started again before it had ended.
  var startsAgain = false
  var helpers: [VRID: SimulatedHelper] = [:]

  private let number: Int
  /// The index of an interface is its position in this array, counted from 1. VRRP uses the first one.
  private(set) var interfaceNames: [String] = []
  /// In the same order.
  private(set) var hardwareAddresses: [MACAddress] = []
  /// This host's own addresses, each with its interface.
  private(set) var ownAddresses: [(address: InterfaceAddress, interface: Int)] = []
  /// vipd's addresses on this host, whether vipd runs or not.
  var held: [VRID: Holding] = [:] {
    didSet {
      // Installing an address replaces an admin's copy.
      guard !manual.isEmpty else { return }
      let installed = held.values.flatMap(\.places).map(\.address)
      manual.removeAll(where: installed.contains)
    }
  }
  /// The virtual addresses that an admin added by hand, without those that vipd held at the time.
  private(set) var manual: [InterfaceAddress] = []
  /// The addresses for which vipd receives other hosts' claims.
  public var watched: Set<IPAddress> = []
  /// The envelopes that vipd receives; nil for none.
  var envelopeFilter: EnvelopeFilter?
  /// The number of frames that each interface has received.
  var traffic: [Int: UInt64] = [:]

  var isFrozen = false
  var stalledUntil = Instant(sinceBoot: .zero)
  var isSpinning = false
  /// What arrived while the node was frozen.
  var inbox: [Input] = []
  /// The number of inputs that vipd has not processed since it was resumed.
  var backlog = 0

  struct Holding: Sendable {
    var places: [AddressPlacement] = []
    /// The same addresses, as the file defines them.
    var addresses: [VirtualAddress] = []
    /// When their lease ends; nil for never.
    var end: Instant?
    /// How much later the kernel removes them: up to a second.
    var expiryDelay: Duration?
  }

  enum Input: Sendable {
    case datagram(ReceivedDatagram)
    case frame(ReceivedFrame)
    case envelope(ReceivedEnvelope)
    case tracker(String, isUp: Bool)
    case run(check: String)
    /// Of the interface that VRRP uses.
    case link(isUp: Bool)
    /// The kernel's addresses or other interfaces changed, but vipd did not change them.
    case addresses
    case reload
    case drain(Drain?)
    case overrule
    /// The monitor's update may be due.
    case monitor
    case move(to: String)
    case terminate
    /// The helper reports on a script.
    case hookProgress(VRID)
  }

  /// - Parameters:
  ///   - number: index of this host, from 0.
  ///   - networks: the names of the interfaces.
  init(_ node: SimulatedCluster.NodeSetup, number: Int, networks: [String]) {
    name = node.name
    checks = node.checks
    self.number = number
    configurations = node.virtualRouters
    addInterfaces(networks)
    learn(.linkLocal(ofHost: number), on: 1)
    for home in node.homes { learn(home.address, on: index(of: home.network)) }
    learnAddresses()
  }

  mutating func addInterfaces(_ networks: [String]) {
    for name in networks.dropFirst(interfaceNames.count) {
      interfaceNames.append(name)
      hardwareAddresses.append(.simulated(number, interface: interfaceNames.count))
    }
  }

  mutating func changeHardwareAddress(of interface: Int) {
    hardwareAddresses[interface - 1] = hardwareAddresses[interface - 1].next
  }

  mutating func losePower() {
    hasPower = false
    plainPeer = nil
    held = [:]
    manual = []
    drain = nil
    persistedState.demotions = nil
    persistedState.uplinks = nil
    hasShownDefaultRoutes = false
    routeOwnership = RouteOwnership()
    demotions = []
    replaceHelpers()
    loseProcess()
  }

  mutating func loseProcess() {
    vipd = nil
    (reconciler, wanted, announcements, isReconcilerHanging) = (Reconciler(), nil, [], false)
    monitoring = Monitoring()
    unrepaired = []
    unrouted = []
    hasOwnTrouble = false
    isStopping = false
    isUDPRefused = false
    startsAgain = false
    isFrozen = false
    inbox = []
    watched = []
    envelopeFilter = nil
  }

  private mutating func replaceHelpers() { helpers = helpers.mapValues { SimulatedHelper($0.times) } }

  /// vipd, before it starts.
  mutating func makeNode() -> Node {
    starts += 1
    routeOwnership.hasNewsOfHooks = true
    replaceHelpers()
    var random = SplitMix64(seed: UInt64(number) << 32 + starts)
    return Node(
      name: name, configurations: configurations, keys: ClusterKeys(.simulated), persistedState: persistedState,
      seed: random.next())
  }
}

// MARK: - The kernel

extension Host {
  /// The interfaces and their addresses, as the kernel reports them.
  var interfaces: [NetworkInterface] {
    interfaceNames.indices.map { position in
      let index = position + 1
      let own = ownAddresses.filter { $0.interface == index }.map { HeldAddress(address: $0.address, isOurs: false) }
      let virtual = held.sorted { $0.key < $1.key }.flatMap { _, holding in
        holding.places.filter { $0.interfaceIndex == index }.map {
          HeldAddress(
            address: $0.address, isOurs: true, isSecondary: $0.address.family == .ipv4, isLeased: holding.end != nil)
        }
      }
      let byHand =
        index == interfaceNames.count ? manual.map { HeldAddress(address: $0, isOurs: false, isSecondary: true) } : []
      return NetworkInterface(
        index: index, name: interfaceNames[position], hardwareAddress: hardwareAddresses[position],
        isUp: !downLinks.contains(index),
        addresses: own + virtual + byHand)
    }
  }

  /// The interface that receives VRRP for one of the host's own addresses.
  func interface(of address: IPAddress) -> Int { ownAddresses.first { $0.address.ip == address }?.interface ?? 1 }

  /// Adds or removes addresses on the last interface, which is the one for virtual addresses.
  mutating func setManual(_ isThere: Bool) {
    let known = held.values.flatMap(\.places).map(\.address.ip) + ownAddresses.map(\.address.ip)
    manual =
      isThere
      ? configurations.flatMap(\.addresses).map(\.address).filter { !known.contains($0.ip) } : []
  }

  func answer(_ queries: [RouteQuery]) -> [Uplink: DefaultRoute] {
    Dictionary(
      uniqueKeysWithValues: queries.map(\.uplink).map {
        ($0, hasDefaultRoutes ? .via(NextHop(interfaceIndex: index(of: $0.interface))) : .missing)
      })
  }

  func owns(_ address: IPAddress) -> Bool { ownAddresses.contains { $0.address.ip == address } }

  /// Whether the host has a virtual address.
  func holds(_ address: IPAddress) -> Bool {
    manual.contains { $0.ip == address }
      || held.values.contains { $0.places.contains { $0.address.ip == address } }
  }

  /// Gives the host every own address that one of its files has named.
  private mutating func learnAddresses() {
    for family in configurations.flatMap(\.families) {
      let interface = family.interface.map { index(of: $0) } ?? 1
      for address in [family.localAddress, family.primaryAddress] { learn(address, on: interface) }
    }
    for address in configurations.flatMap({ $0.firstAddresses[name] ?? [] }) { learn(address, on: 1) }
  }

  private mutating func learn(_ address: IPAddress, on interface: Int) {
    guard !owns(address),
      let held = InterfaceAddress(address: address, prefixLength: address.family == .ipv4 ? 24 : 64)
    else { return }
    ownAddresses.append((held, interface))
  }

  private func index(of name: String) -> Int { (interfaceNames.firstIndex(of: name) ?? 0) + 1 }
}

/// A host that uses the virtual addresses: its neighbor table follows the last announcement that it saw.
struct Client: Sendable {
  let name: String
  var neighbors: [IPAddress: MACAddress] = [:]

  /// - Returns: the claim in the frame, if it changed anything.
  mutating func see(_ frame: [UInt8]) -> (IPAddress, MACAddress)? {
    guard let claim = try? NeighborClaim.decode(frame), neighbors[claim.address] != claim.hardwareAddress else {
      return nil
    }
    neighbors[claim.address] = claim.hardwareAddress
    return (claim.address, claim.hardwareAddress)
  }
}

extension ClusterKey {
  /// That of all simulated hosts.
  static let simulated = {
    var random = SplitMix64(seed: 0)
    return ClusterKey(using: &random)
  }()
}
