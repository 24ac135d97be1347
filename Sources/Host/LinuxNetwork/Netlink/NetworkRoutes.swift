import NetworkTypes

/// The routes to the networks of IPv6 virtual addresses, where the host has no address of its own.
///
/// The kernel must not manage them. When it changes or removes an address, it takes the interface's first route to that
/// network for the address's own, even if it is the host's. `cleanup_prefix_route` in net/ipv6/addrconf.c
///
/// The addresses of one network share a route, which has the longest of their leases.
struct NetworkRoutes {
  /// The last lease of each of vipd's IPv6 addresses.
  private var leases: [AddressPlacement: Duration] = [:]
  /// The host's own addresses, by the index of their interface.
  private var hostAddresses: [Int: [InterfaceAddress]] = [:]
  /// The routing tables of the interfaces that are in a VRF, by their index.
  private var tables: [Int: Int] = [:]

  private static let endless: Duration = .seconds(RouteRequest.endlessLifetime)
  /// Stands for the lease of an address that an earlier vipd has installed, until the address is renewed.
  private static let inherited: Duration = .zero

  /// Replaces what is known about the host, and forgets the addresses that the kernel has removed.
  mutating func update(_ links: [HostLink]) {
    let previous = leases
    self = NetworkRoutes()
    for link in links {
      let index = link.interface.index
      tables[index] = link.vrfTable
      hostAddresses[index] = link.interface.addresses.filter { !$0.isOurs }.map(\.address)
      for held in link.interface.addresses where held.isOurs && held.address.family == .ipv6 {
        let place = AddressPlacement(address: held.address, interfaceIndex: index)
        leases[place] = previous[place] ?? (held.isLeased ? Self.inherited : Self.endless)
      }
    }
  }

  /// Records addresses that were installed or renewed, and returns the requests for their routes.
  mutating func hold(_ places: [AddressPlacement], lease: Duration?) -> [[UInt8]] {
    setLease(of: places, to: lease ?? Self.endless)
  }

  /// Records addresses that were removed, and returns the requests for their routes.
  mutating func release(_ places: [AddressPlacement]) -> [[UInt8]] { setLease(of: places, to: nil) }

  private mutating func setLease(of places: [AddressPlacement], to lease: Duration?) -> [[UInt8]] {
    let places = places.filter { $0.address.family == .ipv6 }
    guard !places.isEmpty else { return [] }
    let before = routeLeases
    for place in places { leases[place] = lease }
    let after = routeLeases
    return Set(places.map(\.network)).flatMap { network in requests(for: network, before[network], after[network]) }
  }

  /// The requests that change the lease of a network's route. Nil stands for no route.
  private func requests(for network: AddressPlacement, _ old: Duration?, _ new: Duration?) -> [[UInt8]] {
    var route = Route(to: network.address)
    route.metric = Int(AddressMark.held.rawValue)
    route.table = tables[network.interfaceIndex] ?? Route.mainTable
    let removal = RouteRequest.remove(route, on: network.interfaceIndex)
    guard let new else { return [removal] }
    let lifetime = new == Self.endless ? nil : new
    let addition = RouteRequest.add(route, on: network.interfaceIndex, lifetime: lifetime)
    // The kernel gives no lifetime to an existing route that has none.
    return old == Self.endless && lifetime != nil ? [removal, addition] : [addition]
  }

  /// The networks that need a route, with its lease.
  private var routeLeases: [AddressPlacement: Duration] {
    let unreachable = leases.filter { place, _ in !hostHasRoute(to: place) }
    return Dictionary(unreachable.map { place, lease in (place.network, lease) }, uniquingKeysWith: max)
  }

  private func hostHasRoute(to place: AddressPlacement) -> Bool {
    let virtual = place.address
    return hostAddresses[place.interfaceIndex, default: []].contains { own in
      guard own.ip != virtual.ip else { return false }
      let covers = own.prefixLength <= virtual.prefixLength && own.network(contains: virtual.ip)
      // DHCPv6 gives an address without a network, and the router's advertisements give the route.
      let isFromDHCP = own.prefixLength == own.family.addressBits && virtual.network(contains: own.ip)
      return covers || isFromDHCP
    }
  }
}

extension AddressPlacement {
  /// The address's network, on the same interface.
  fileprivate var network: AddressPlacement {
    let prefix = InterfaceAddress(address: address.network, prefixLength: address.prefixLength) ?? address
    return AddressPlacement(address: prefix, interfaceIndex: interfaceIndex)
  }
}
