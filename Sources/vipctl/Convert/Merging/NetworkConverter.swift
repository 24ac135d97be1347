import Configuration
import NetworkTypes
import RouterTypes
import VRRP

/// Converts how a virtual router uses the network: its transport, its minimum TTL, and the interfaces of its addresses.
/// vipd advertises on the interface that has the node's address. Other interfaces are named with the virtual address.
struct NetworkConverter {
  typealias Entry = ClusterConfiguration.VirtualRouterEntry

  let router: MatchedRouter
  /// The cluster, for the addresses of its nodes.
  let cluster: ClusterConfiguration
  let log: FindingLog

  /// The `minimum_ttl` for hosts that send with 255 from different subnets.
  private static let minRoutedTTL: UInt8 = 240

  /// The addresses from which the members advertise with vipd.
  private struct Sources {
    let addresses: [IPAddress]
    /// Whether keepalived uses the same address on each host.
    let matchKeepalived: Bool
  }

  func setNetwork(of entry: inout Entry) {
    let sources = sources(of: entry)
    setTransport(of: &entry, sources: sources)
    let occurrences = router.members.map { Dictionary(grouping: $0.instance.allAddresses, by: \.ip) }
    // A link-local address may occur several times, each time on another interface.
    var earlierOccurrences: [InterfaceAddress: Int] = [:]
    for (index, address) in entry.addresses.map(\.address).enumerated() {
      let earlier = earlierOccurrences[address, default: 0]
      earlierOccurrences[address] = earlier + 1
      let names = zip(router.members, occurrences).map { member, byIP in
        member.instance.realInterface(byIP[address.ip]?.dropFirst(earlier).first?.interface)
      }
      setInterface(ofAddressAt: index, in: &entry, names: names, sources: sources)
    }
  }

  private func sources(of entry: Entry) -> Sources {
    let addresses = router.members.map { member -> IPAddress? in
      guard let node = cluster.node(named: member.host.name) else { return nil }
      return cluster.address(of: node, in: entry, entry.families[0])
    }
    let matchKeepalived = zip(router.members, addresses).allSatisfy { member, address in
      guard let address else { return false }
      return member.advertises(from: address)
    }
    if !matchKeepalived { warnOfNewSource(addresses[0]) }
    return Sources(addresses: addresses.compactMap(\.self), matchKeepalived: matchKeepalived)
  }

  private func warnOfNewSource(_ source: IPAddress?) {
    if let interface = router.best.interface, cluster.nodes.contains(where: { $0.addresses.count == 1 }) {
      log.note(
        "to migrate one host at a time, add each host's address on this interface with --address", about: interface,
        at: router.place)
    }
    log.cannotShareElection(
      of: router, because: "vipd advertises from \(source?.description ?? ""), which may not be keepalived's address")
  }

  private func setTransport(of entry: inout Entry, sources: Sources) {
    let isMulticast = router.commonValue(of: "unicast_peer", log: log, \.instance.peers.isEmpty)
    if !isMulticast {
      setMinimumTTL(of: &entry, sources: sources)
    } else if router.members.contains(where: \.hasOwnGroup) {
      log.cannotShareElection(of: router, because: "unicast replaces the multicast group")
    } else if sources.matchKeepalived, entry.families.count == 1 {
      entry.transport = .multicast
    }
  }

  /// Lets vipd accept advertisements that arrive with a TTL below 255. In unicast, keepalived does not check the TTL.
  private func setMinimumTTL(of entry: inout Entry, sources: Sources) {
    guard !sources.addresses.isEmpty else { return }
    if router.members.contains(where: \.sendsLowTTL) {
      entry.minimumHopLimit = 1
      log.note("minimum_ttl is set, because keepalived sends with less than 255", at: router.place)
    } else if seemToSpanSubnets(sources.addresses) {
      entry.minimumHopLimit = Self.minRoutedTTL
      log.note("minimum_ttl is set, because the hosts seem to be in different subnets", at: router.place)
    }
  }

  private func seemToSpanSubnets(_ addresses: [IPAddress]) -> Bool {
    let knownSubnet = router.best.networks.first { addresses.contains(where: $0.network) }
    let usualSubnet = InterfaceAddress(address: addresses[0], prefixLength: addresses[0].family == .ipv4 ? 24 : 64)
    guard let subnet = knownSubnet ?? usualSubnet else { return false }
    return !addresses.allSatisfy(subnet.network)
  }

  /// Names the interface of a virtual address, unless vipd would choose that interface anyway.
  /// - Parameter names: its interface on each member.
  private func setInterface(ofAddressAt index: Int, in entry: inout Entry, names: [String?], sources: Sources) {
    let address = entry.addresses[index].address
    let vrrpInterfaces = router.members.map(\.instance.interface)
    let isOnVRRPInterface = sources.matchKeepalived && address.family == entry.families[0] && names == vrrpInterfaces
    // Unless the file names the interface, vipd takes an address in another subnet for a typing error.
    let isInOtherSubnet = address.showsNetwork && !sources.addresses.allSatisfy(address.network(contains:))
    if isOnVRRPInterface, !isInOtherSubnet { return }
    if Set(names).count == 1 {
      entry.addresses[index].interface = names[0]
    } else {
      let hasPrefix = address.prefixLength < address.family.addressBits
      log.add(
        hasPrefix ? .warning : .error,
        "its interface has different names, so vipd finds it by the prefix length (each host needs an address in that network)",
        about: "\(address)", at: router.place)
    }
  }
}
