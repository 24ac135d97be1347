import NetworkTypes
import Peers
import RouterTypes
import VRRP

/// Decides whether an unknown host has one of a virtual router's new addresses on one interface, as after a typo.
///
/// A host that answers for such an address does not count if it is a peer, with vipd or keepalived, or if it also
/// answers for an address that no host has. A reload makes an exception for the standbys.
public struct AddressSearch: Sendable {
  /// A new virtual address that an unknown host has.
  public struct Conflict: Sendable, Hashable {
    public let virtualRouter: String
    public let address: InterfaceAddress
    public let host: MACAddress
    public let interface: String
    /// The host's name if it is a standby.
    public var standby: String?

    /// The finding, if the host is unknown.
    public var sentence: String { "\(virtualRouter): another host (\(host) on \(interface)) already has \(address.ip)" }
  }

  /// 192.0.0.8, which no host may have. RFC 7600
  private static let dummyAddress: IPAddress = .v4(IPv4Address(rawValue: 0xc000_0008))

  public let router: VirtualRouterConfiguration
  public let placement: Placement
  public let interface: NetworkInterface
  public let addresses: [InterfaceAddress]
  /// The peers whose answers count too, each with the addresses that its own file has.
  private var standbys: [Peer: Set<AddressDigest>] = [:]

  /// Returns the searches for all addresses that are neither `known` nor on this host.
  public static func all(
    for routers: [VirtualRouterConfiguration], except known: Set<IPAddress>, on interfaces: [NetworkInterface]
  ) -> [AddressSearch] {
    let old = known.union(interfaces.flatMap(\.addresses).map(\.ip))
    func isNew(_ address: VirtualAddress) -> Bool { !address.ip.isLinkLocal && !old.contains(address.ip) }
    guard routers.flatMap(\.addresses).contains(where: isNew) else { return [] }
    return HostInterfaces.place(routers, on: interfaces).flatMap { router, placement -> [AddressSearch] in
      guard let placement else { return [] }
      let byInterface = Dictionary(grouping: router.addresses.filter(isNew)) { placement.addressInterfaces[$0] }
      return byInterface.compactMap { interface, new in
        guard let interface else { return nil }
        return AddressSearch(router: router, placement: placement, interface: interface, addresses: new.map(\.address))
      }
    }
  }

  /// Makes the answers of the live members count, except for the one that will hold the addresses.
  public mutating func suspectStandbys(of node: Node, at now: Instant) {
    let holder: String = ExpectedHolders(seenFrom: node, at: now).holder(of: router)
    for peer in router.families.flatMap(\.peers) where peer.node != holder {
      guard node.members.contains(where: { $0.node == peer.node && $0.isAlive(at: now) }) else { continue }
      standbys[peer] = Set(node.routers[router.vrid]?.members[peer.node]?.report.addresses ?? [])
    }
  }

  private var peers: [IPAddress] { router.families.flatMap(\.peers).map(\.address) }

  /// An address in each network that no host has. Only a proxy answers for it.
  private var unusedAddresses: [IPAddress] {
    addresses.map { address in
      if case .v6(let ip) = address.ip { return .v6(IPv6Address(rawValue: ip.rawValue ^ 0x5a5a_5a5a_0000)) }
      let subnet = interface.hostAddress(covering: address.ip) ?? address
      // In a /31 or /32, the network's own address can be a host's.
      return subnet.prefixLength < 31 ? subnet.network : Self.dummyAddress
    }
  }

  /// The probes to send on ``interface``; none if it is not Ethernet.
  public var probes: [AddressProbe] {
    guard let own = interface.hardwareAddress else { return [] }
    let sources = interface.addresses.filter(\.isUsable).map(\.address)
    let forOwners = Set(addresses.map(\.ip) + unusedAddresses).compactMap { address in
      AddressProbe(forOwnerOf: address, from: sources, hardwareAddress: own)
    }
    return forOwners + peers.compactMap { AddressProbe(for: $0, from: sources, hardwareAddress: own) }
  }

  /// - Parameters:
  ///   - replies: the other hosts that have answered the ``probes``, for each address.
  ///   - advertisements: those heard on VRRP's interfaces. On another network, a peer may not answer for its own
  ///     address, and then only its advertisements show that it holds the new one.
  public func conflicts(replies: [IPAddress: Set<MACAddress>], advertisements: [Advertisement] = []) -> [Conflict] {
    let peersAndProxies = Set((peers + unusedAddresses).flatMap { replies[$0] ?? [] })
    let advertised = Set(advertisements.filter { $0.vrid == router.advertisedVRID }.flatMap(\.addresses))
    return addresses.filter { !advertised.contains($0.ip) }.compactMap { address in
      let host = replies[address.ip]?.first { !peersAndProxies.contains($0) && !isVirtualMAC($0) }
      guard let host else { return conflict(withStandbyFor: address, replies: replies) }
      return Conflict(virtualRouter: router.name, address: address, host: host, interface: interface.name)
    }
  }

  private func conflict(withStandbyFor address: InterfaceAddress, replies: [IPAddress: Set<MACAddress>]) -> Conflict? {
    let owners: Set<MACAddress> = replies[address.ip, default: []].subtracting(
      unusedAddresses.flatMap { replies[$0] ?? [] })
    for (peer, known) in standbys where !known.contains(AddressDigest(address.ip)) {
      guard let host = replies[peer.address]?.first(where: owners.contains) else { continue }
      return Conflict(
        virtualRouter: router.name, address: address, host: host, interface: interface.name, standby: peer.node)
    }
    return nil
  }

  /// Whether this is the virtual router's own MAC address, as with keepalived's `use_vmac`. RFC 9568 §7.3
  private func isVirtualMAC(_ host: MACAddress) -> Bool {
    host.bytes.starts(with: [0, 0, 0x5e, 0]) && host.bytes.last == router.advertisedVRID.rawValue
  }
}
