import NetworkTypes
import Peers
import RouterTypes
import VRRP

/// Tracks which networks of the virtual addresses this host is attached to, and whether it receives any traffic on
/// them. Hellos report both, so that members can recognize a network that they lack, and a holder that receives
/// nothing.
///
/// Interfaces are identified by the kernel's index, and networks by a digest (a short hash) of their address.
struct NetworkWatch: Sendable {
  /// The interfaces that carry virtual addresses.
  private(set) var served: [Int] = []
  /// When the link of VRRP's network came up; nil while it is down.
  private(set) var linkedSince: Instant?
  /// The networks that this node reports to the members.
  private(set) var reported: [AddressDigest] = []
  /// When something was last received on each interface.
  private var traffic: [Int: Instant] = [:]
  /// The interfaces on which vipd itself has received a packet since ``linkedSince``. Unlike ``traffic``, this ignores
  /// the kernel's counters.
  private var contacts: Set<Int> = []
  private var counters: [Int: UInt64] = [:]
  /// The interfaces that can carry virtual addresses now. Unlike ``served``, this never includes one without link.
  private var usable: Set<Int> = []
  /// The interfaces on which vipd has received no packet since they became usable, so their switch ports may block.
  private var unconfirmedPorts: Set<Int> = []

  /// How long an interface is assumed to have been silent if nothing was ever received on it.
  private static let silenceWithoutTraffic = Duration.seconds(600)

  /// Watches the interfaces to which these virtual routers are bound.
  ///
  /// - Returns: Whether the link of VRRP's network has just come up.
  mutating func update(_ routers: [RouterSetup], at now: Instant) -> Bool {
    var interfaces: Set<Int> = []
    reported = []
    for router in routers where !router.isRemoved {
      for address in router.configuration.addresses {
        guard let interface = router.binding.placement?.addressInterfaces[address] else { continue }
        let digest = AddressDigest(address.address.network)
        interfaces.insert(interface.index)
        guard interface.isHome(of: address), !interface.isSecondNetwork(address, for: router.configuration) else {
          continue
        }
        if !reported.contains(digest), reported.count < Hello.maxNetworks { reported.append(digest) }
      }
    }
    reported.sort { $0.rawValue < $1.rawValue }
    served = interfaces.sorted()
    updatePorts(usable: Set(routers.flatMap(\.binding.places).map(\.interfaceIndex)))
    let hasLink = routers.contains { router in
      router.binding.placementFailure == nil && router.binding.placement?.vrrpInterfaces.isEmpty == false
    }
    if linkedSince == nil { contacts = [] }
    defer { linkedSince = hasLink ? linkedSince ?? now : nil }
    return hasLink && linkedSince == nil
  }

  private mutating func updatePorts(usable new: Set<Int>) {
    let confirmed = usable.subtracting(unconfirmedPorts)
    unconfirmedPorts = new.subtracting(confirmed)
    usable = new
  }

  // MARK: What arrives

  /// Records that a packet has passed an interface's switch port. Returns true once for each return of that interface.
  mutating func confirmPort(of interface: Int) -> Bool { unconfirmedPorts.remove(interface) != nil }

  /// Records a received packet. Returns whether it is the first one on this interface since VRRP's link came up.
  mutating func recordTraffic(on interface: Int, at now: Instant) -> Bool {
    traffic[interface] = now
    return contacts.insert(interface).inserted
  }

  /// Records the kernel's counters of received packets. A counter that has changed shows traffic.
  mutating func count(_ new: [Int: UInt64], at now: Instant) {
    traffic = traffic.filter { interface, _ in new[interface] != nil }
    contacts.formIntersection(new.keys)
    for (interface, count) in new where count != counters[interface, default: count] { traffic[interface] = now }
    counters = new
  }

  /// Whether no other host has been heard on the interfaces that VRRP uses since they have had link.
  func hasHeardNobody(on placement: Placement?) -> Bool {
    guard let vrrpInterfaces = placement?.vrrpInterfaces.values, !vrrpInterfaces.isEmpty else { return false }
    return !vrrpInterfaces.contains { contacts.contains($0.index) }
  }

  /// Whether this node receives members, only other traffic, or nothing at all. Its hellos report the result.
  ///
  /// - Parameter unansweredSince: when this node began to send requests to which no member has responded.
  func hearing(unansweredSince: Instant?, at now: Instant) -> Hello.Hearing {
    guard let unansweredSince, now - unansweredSince >= Timing.maxResponseTime else { return .members }
    return served.allSatisfy { silence(on: $0, at: now) >= PeerTiming.peerTimeout } ? .nothing : .noMember
  }

  /// Whether the kernel's packet counters should be read. That is needed when an interface has been silent for a hello
  /// interval, because only the counters show traffic that is not addressed to vipd.
  func needsCounters(at now: Instant) -> Bool {
    served.contains { silence(on: $0, at: now) >= PeerTiming.helloInterval }
  }

  private func silence(on interface: Int, at now: Instant) -> Duration {
    guard let lastTraffic = traffic[interface] else { return Self.silenceWithoutTraffic }
    return now - lastTraffic
  }
}

extension Placement {
  /// Finds the interfaces of a virtual router, taking into account the networks that the members report.
  ///
  /// An address that matches no network of this host normally goes on VRRP's interface. But if a member is attached to
  /// that network, this host should be too, so the address is marked as missing.
  init(of configuration: VirtualRouterConfiguration, on host: HostInterfaces, virtual: Set<IPAddress>, members: Members)
    throws(ParticipationBlocker)
  {
    try self.init(of: configuration, on: host.interfaces, virtual: virtual)
    for address in configuration.addresses
    where !address.ip.isLinkLocal && addressInterfaces[address]?.isHome(of: address) == false {
      let digest = AddressDigest(address.address.network)
      if members.contains(where: { $0.networks.contains(digest) }) {
        try remove(address, of: configuration)
      }
    }
  }
}

extension NetworkInterface {
  /// Whether an address that is placed on this interface is known to belong here: it names its interface, or the host
  /// has an address in the same network here.
  fileprivate func isHome(of address: VirtualAddress) -> Bool {
    guard !address.ip.isLinkLocal else { return false }
    return address.interface != nil || hostAddress(covering: address.ip) != nil
  }

  /// Whether VRRP uses this interface, but from a different subnet than that of `address`. Such a subnet is not
  /// reported to the members, because they can serve the address on the same link without an address of their own in
  /// it.
  fileprivate func isSecondNetwork(_ address: VirtualAddress, for configuration: VirtualRouterConfiguration) -> Bool {
    let sources = configuration.families.map(\.localAddress)
    return sources.contains { source in holds(source) }
      && !sources.contains { source in address.address.network(contains: source) }
  }
}
