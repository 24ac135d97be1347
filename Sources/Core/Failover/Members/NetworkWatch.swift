// The networks of the virtual addresses: whether this host is in them, and whether anything arrives at all.
//
// Interfaces are identified by the kernel's index, and networks by a digest (a short hash) of their address.

import NetworkTypes
import Peers
import RouterTypes
import VRRP

struct NetworkWatch: Sendable {
  /// The interfaces that carry virtual addresses.
  private(set) var served: [Int] = []
  /// Since when VRRP's own network has had link.
  private(set) var linkedSince: Instant?
  /// The networks that this node reports to the members.
  private(set) var reported: [AddressDigest] = []
  /// When something was last received on each interface.
  private var traffic: [Int: Instant] = [:]
  /// The interfaces on which vipd itself has received a packet since VRRP's network has had link.
  private var contacts: Set<Int> = []
  private var counters: [Int: UInt64] = [:]

  /// The silence of an interface on which nothing has been received yet.
  private static let silenceWithoutTraffic = Duration.seconds(600)

  /// Watches the interfaces to which these virtual routers are bound.
  ///
  /// - Returns: Whether VRRP's network has just got its link.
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
    let hasLink = routers.contains { router in
      router.binding.placementFailure == nil && router.binding.placement?.vrrpInterfaces.isEmpty == false
    }
    if linkedSince == nil { contacts = [] }
    defer { linkedSince = hasLink ? linkedSince ?? now : nil }
    return hasLink && linkedSince == nil
  }

  // MARK: What arrives

  /// - Returns: Whether it is the first packet on this interface since VRRP's network has had link.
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

  /// What this node receives, as its hellos report it.
  ///
  /// - Parameter unansweredSince: since when no member has replied to this node's requests.
  func hearing(unansweredSince: Instant?, at now: Instant) -> Hello.Hearing {
    guard let unansweredSince, now - unansweredSince >= Timing.answerTime else { return .members }
    return served.allSatisfy { silence(on: $0, at: now) >= PeerTiming.peerTimeout } ? .nothing : .noMember
  }

  /// Whether no hello has arrived lately on some interface, so that only its counters show whether anything else has.
  func needsCounters(at now: Instant) -> Bool {
    served.contains { silence(on: $0, at: now) >= PeerTiming.helloInterval }
  }

  private func silence(on interface: Int, at now: Instant) -> Duration {
    guard let lastTraffic = traffic[interface] else { return Self.silenceWithoutTraffic }
    return now - lastTraffic
  }
}

extension Placement {
  /// Like the plain initializer, but without the addresses of networks that members have, and this host does not.
  /// Without a member that knows better, an address that fits no interface is on the one that VRRP uses.
  init(of configuration: VirtualRouterConfiguration, on host: HostInterfaces, virtual: Set<IPAddress>, members: Members)
    throws(Blocker)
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
  /// Whether an address belongs to this interface because of the host's own address there, or because of the file.
  fileprivate func isHome(of address: VirtualAddress) -> Bool {
    guard !address.ip.isLinkLocal else { return false }
    return address.interface != nil || hostAddress(covering: address.ip) != nil
  }

  /// Whether an address is in another network on VRRP's own link. Members can serve it there without an address of
  /// their own in it.
  fileprivate func isSecondNetwork(_ address: VirtualAddress, for configuration: VirtualRouterConfiguration) -> Bool {
    let sources = configuration.families.map(\.localAddress)
    return sources.contains { source in holds(source) }
      && !sources.contains { source in address.address.network(contains: source) }
  }
}
