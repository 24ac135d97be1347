// Finds the interfaces of a virtual router on this host: the one that VRRP uses, and the one for each virtual address.
// Repeated whenever links or addresses change. Has no side effects, so that tests can cover unusual hosts in a table.

import NetworkTypes
import RouterTypes
import VRRP

/// A virtual router's interfaces on this host.
public struct Placement: Sendable, Hashable {
  /// The interface that VRRP uses in each family. A family is missing if VRRP cannot use it now.
  public var vrrpInterfaces: [IPFamily: NetworkInterface]
  /// The source address of advertisements in each family. TX-3
  var primaryAddresses: [IPFamily: IPAddress]
  /// The interface that carries each virtual address. Those that this host cannot serve now are in ``missing``.
  public var addressInterfaces: [VirtualAddress: NetworkInterface]
  /// Why this host cannot serve each of the remaining virtual addresses.
  var missing: [VirtualAddress: ParticipationBlocker] = [:]
  /// Why VRRP can be neither sent nor received. Set only if the addresses are on other interfaces that still work.
  public var vrrpFailure: ParticipationBlocker?
  /// Why this host serves only one of the two families. The other family's addresses are not in ``addressInterfaces``.
  public var familyFailure: ParticipationBlocker?

  /// Finds the interfaces of one virtual router.
  ///
  /// - Parameter virtual: the link-local virtual addresses of all virtual routers.
  /// - Throws: The first problem, in configuration order, that keeps the node from holding any of the addresses.
  public init(
    of configuration: VirtualRouterConfiguration, on interfaces: [NetworkInterface], virtual: Set<IPAddress> = []
  ) throws(ParticipationBlocker) {
    let virtual = virtual.union(configuration.addresses.map(\.ip))
    vrrpInterfaces = [:]
    primaryAddresses = [:]
    addressInterfaces = [:]
    var firstFailure: ParticipationBlocker?
    for family in configuration.families {
      do throws(ParticipationBlocker) {
        let interface = try Self.vrrpInterface(of: family, interfaces)
        try Self.requireNeighbors(in: family, of: configuration, on: interface)
        let usesLinkLocal = configuration.transport == .multicast && family.family == .ipv6
        primaryAddresses[family.family] =
          usesLinkLocal ? try Self.linkLocalAddress(of: interface, except: virtual) : family.localAddress
        vrrpInterfaces[family.family] = interface
      } catch {
        firstFailure = firstFailure ?? error
      }
      placeAddresses(of: family, on: interfaces)
    }
    if let firstFailure { try continueDespite(firstFailure, configuration) }
    try requireAny(of: configuration)
  }

  /// Handles a family in which VRRP cannot run. If the node can still hold addresses, records the effect in
  /// ``vrrpFailure`` or ``familyFailure``.
  ///
  /// - Throws: `failure`, if VRRP can run in no family and the addresses depend on VRRP's interface.
  private mutating func continueDespite(_ failure: ParticipationBlocker, _ configuration: VirtualRouterConfiguration)
    throws(ParticipationBlocker)
  {
    // Link-local addresses do not count: every IPv6 list has one, and it is not needed on other networks.
    let needed = configuration.addresses.filter { $0.interface != nil || !$0.ip.isLinkLocal }
    guard !vrrpInterfaces.isEmpty else {
      guard !needed.isEmpty, needed.allSatisfy({ $0.interface != nil }) else { throw failure }
      vrrpFailure = failure
      return
    }
    // Leave out IPv6 addresses on interfaces where IPv6 is disabled, because the kernel would reject them. Such an
    // interface is recognized by having no IPv6 address at all, not even a link-local one.
    for (address, interface) in addressInterfaces where address.ip.family == .ipv6 && vrrpInterfaces[.ipv6] == nil {
      if !interface.addresses.contains(where: { $0.ip.family == .ipv6 }) { addressInterfaces[address] = nil }
    }
    if needed.contains(where: { addressInterfaces[$0] == nil && missing[$0] == nil }) { familyFailure = failure }
  }

  /// Assigns each address to the interface that it names, or else to the one that VRRP uses.
  private mutating func placeAddresses(of family: FamilyConfiguration, on interfaces: [NetworkInterface]) {
    for address in family.addresses {
      guard let name = address.interface else {
        addressInterfaces[address] = vrrpInterfaces[family.family]
        continue
      }
      do throws(ParticipationBlocker) {
        addressInterfaces[address] = try Self.usable(name, interfaces)
      } catch {
        missing[address] = error
      }
    }
  }

  /// Throws the first missing address's blocker if only link-local addresses, or none, are left to serve.
  private func requireAny(of configuration: VirtualRouterConfiguration) throws(ParticipationBlocker) {
    guard let first = configuration.addresses.lazy.compactMap({ missing[$0] }).first else { return }
    if !addressInterfaces.contains(where: { !$0.key.ip.isLinkLocal }) { throw first }
  }

  /// Marks an address as missing, because it belongs to a network that this host does not have.
  mutating func remove(_ address: VirtualAddress, of configuration: VirtualRouterConfiguration)
    throws(ParticipationBlocker)
  {
    addressInterfaces[address] = nil
    missing[address] = .networkMissing(address.address.description)
    try requireAny(of: configuration)
  }

  private static func vrrpInterface(
    of family: FamilyConfiguration, _ interfaces: [NetworkInterface]
  ) throws(ParticipationBlocker) -> NetworkInterface {
    let holders = interfaces.filter { $0.holds(family.localAddress) }
    let candidates = family.interface.map { name in holders.filter { $0.name == name } } ?? holders
    // Prefer an interface that reaches other hosts: with an unnumbered link, the same address is also on lo.
    let up = candidates.filter(\.isUp)
    if let best = up.first(where: { !$0.isLocalOnly }) ?? up.first { return best }
    if let named = family.interface {
      _ = try usable(named, interfaces)
      throw .addressNotOn(interface: named, family.localAddress.description)
    }
    if let down = candidates.first { throw .interfaceDown(down.name) }
    throw .addressNotHeld(family.localAddress.description)
  }

  /// Throws if advertisements from this interface would reach no peer.
  ///
  /// That is the case on a loopback interface, and if all peers are behind routers, which advertisements cross only if
  /// the configuration allows it (RFC 9568 §5.1.1.3). Without this check, each node would hear no peer, and take over.
  private static func requireNeighbors(
    in family: FamilyConfiguration, of configuration: VirtualRouterConfiguration, on interface: NetworkInterface
  ) throws(ParticipationBlocker) {
    guard !interface.isLocalOnly else {
      throw .addressOnLoopback(interface: interface.name, family.localAddress.description)
    }
    let mayPassRouters = configuration.minimumHopLimit != .max
    guard configuration.transport == .unicast, !mayPassRouters, !family.peers.isEmpty else { return }
    let own = interface.addresses.map(\.address).first { $0.ip == family.localAddress }
    // Skip the check for a /32 or /128 address, whose prefix does not show which peers are on the link.
    guard let own, own.prefixLength < own.family.addressBits else { return }
    let hasNeighbor = family.peers.contains { own.network(contains: $0.address) }
    if !hasNeighbor { throw .peersElsewhere(own.description) }
  }

  /// The interface's own link-local IPv6 address. Virtual addresses are excluded, because they can move to another
  /// node.
  private static func linkLocalAddress(
    of interface: NetworkInterface, except virtual: Set<IPAddress>
  ) throws(ParticipationBlocker) -> IPAddress {
    let own = interface.addresses.filter { held in
      // `isOurs` is false for a virtual address that an admin added, so `virtual` is checked too.
      held.ip.isLinkLocal && held.isUsable && !held.isOurs
        && !virtual.contains(held.ip)
    }
    // Choose the lowest address, so that the result does not depend on the order in which the kernel lists them.
    guard let address = own.map(\.ip).filter({ $0.family == .ipv6 }).min() else {
      throw .linkLocalMissing(interface.name)
    }
    return address
  }

  private static func usable(_ name: String, _ interfaces: [NetworkInterface]) throws(ParticipationBlocker)
    -> NetworkInterface
  {
    guard let interface = interfaces.first(where: { $0.name == name }) else { throw .interfaceMissing(name) }
    guard interface.isUp else { throw .interfaceDown(name) }
    return interface
  }
}

extension Placement {
  /// The first address whose network this host lacks, with the reason; nil if it has all.
  func missingNetwork(of configuration: VirtualRouterConfiguration) -> String? {
    guard !missing.isEmpty else { return nil }
    for address in configuration.addresses {
      if let blocker = missing[address] { return "\(address.address): \(blocker.sentence)" }
    }
    return nil
  }

  /// The name of an interface whose index differs from that in `old`; nil if all are the same.
  func replacedInterface(since old: Placement) -> String? {
    let forVRRP = vrrpInterfaces.first { family, interface in
      guard let oldInterface = old.vrrpInterfaces[family] else { return false }
      return oldInterface.index != interface.index
    }
    let forAddress = addressInterfaces.first { address, interface in
      guard let oldInterface = old.addressInterfaces[address] else { return false }
      return oldInterface.index != interface.index
    }
    return forVRRP?.value.name ?? forAddress?.value.name
  }
}

extension ParticipationBlocker: Error {}

extension VirtualRouterConfiguration {
  /// Sets the source addresses for advertisements, which only the host knows.
  func advertising(from primaryAddresses: [IPFamily: IPAddress]) -> VirtualRouterConfiguration {
    var here = self
    for index in families.indices {
      here.families[index].primaryAddress =
        primaryAddresses[families[index].family] ?? families[index].primaryAddress
    }
    return here
  }

  /// Assigns an interface to each virtual address whose network is not on VRRP's interface, as when a Docker Swarm has
  /// a separate network. An address keeps its earlier assignment unless that interface has lost the network and another
  /// one has it.
  ///
  /// - Parameter named: the addresses whose interface is configured. They are left unchanged.
  func locatingAddresses(
    except named: Set<IPAddress>, on interfaces: [NetworkInterface]
  ) -> VirtualRouterConfiguration {
    var here = self
    for family in families.indices {
      let own = families[family].localAddress
      let candidates = interfaces.lazy.filter { $0.mayReachClients || $0.name == families[family].interface }
      for (index, virtual) in families[family].addresses.enumerated() where !named.contains(virtual.ip) {
        guard !virtual.ip.isLinkLocal, !virtual.address.network(contains: own) else { continue }
        let homes = candidates.filter { virtual.address.sharesNetwork(with: $0.configuredAddresses) }
        guard let first = homes.first, !homes.contains(where: { $0.name == virtual.interface }) else { continue }
        here.families[family].addresses[index].interface = homes.contains { $0.holds(own) } ? nil : first.name
      }
    }
    return here
  }
}

extension VirtualAddress {
  /// This address as it is installed on `interface`.
  ///
  /// An IPv4 address gets the prefix length of the host's own address on that network, whatever the configuration says.
  /// Only then does the kernel treat it as secondary, and avoid it as the source of the host's own connections. Such
  /// connections would break when the address moves, and Docker Swarm would announce the virtual address to other nodes
  /// as the host's own.
  func placed(on interface: NetworkInterface) -> AddressPlacement {
    let host = address.family == .ipv4 ? interface.hostAddress(covering: address.ip) : nil
    let placed = host.flatMap { InterfaceAddress(address: address.ip, prefixLength: $0.prefixLength) }
    return AddressPlacement(address: placed ?? address, interfaceIndex: interface.index, label: label)
  }
}

extension NetworkInterface {
  /// The host's own address whose network contains `address`. If there are several, the one with the smallest network.
  public func hostAddress(covering address: IPAddress) -> InterfaceAddress? {
    let covering = addresses.filter { held in
      !held.isOurs && held.ip != address && held.address.network(contains: address)
    }
    return covering.map(\.address).max { $0.prefixLength < $1.prefixLength }
  }
}
