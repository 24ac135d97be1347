// Names and judges the virtual addresses that a reload removes and adds, because a typing error in one removes the live
// address.

import NetworkTypes
import RouterTypes
import TextOutput

extension ClusterConfiguration {
  private static let maxListedAddresses = 4

  /// `removed 10.0.10.39/24` and `added 10.0.10.93/24`; empty if both files have the same virtual addresses.
  public func addressChanges(since old: ClusterConfiguration) -> [String] {
    let before = old.writtenAddresses
    let after = writtenAddresses
    let changes = [("removed", before.subtracting(after)), ("added", after.subtracting(before))]
    return changes.compactMap { verb, addresses in
      addresses.isEmpty ? nil : "\(verb) \(Self.shortList(of: addresses))"
    }
  }

  /// All virtual addresses, without their prefix lengths.
  public var virtualAddresses: Set<IPAddress> { Set(virtualRouters.flatMap(\.addresses).map(\.ip)) }

  /// What clients notice of the removed addresses; nil if this file keeps all that are `held`.
  public func lossOfAddresses(since old: ClusterConfiguration, held: Set<IPAddress>) -> String? {
    let lost: Set<InterfaceAddress> = old.addresses(missingIn: self).filter { held.contains($0.ip) }
    return lost.isEmpty ? nil : "\(Self.shortList(of: lost, \.ip.description)) will stop answering"
  }

  /// A refusal for each family in which this file removes a `held` address, and adds another one, as a typo does.
  public func replacementsOfAddresses(since old: ClusterConfiguration, held: Set<IPAddress>) -> [String] {
    let removed: Set<InterfaceAddress> = old.addresses(missingIn: self).filter { held.contains($0.ip) }
    let added: Set<InterfaceAddress> = addresses(missingIn: old)
    return IPFamily.allCases.compactMap { family in
      let lists: [String] = [removed, added].map { addresses in
        Self.shortList(of: addresses.filter { $0.family == family && !$0.ip.isLinkLocal }, \.ip.description)
      }
      guard !lists.contains("") else { return nil }
      return "\(lists[1]) would replace \(lists[0]), which clients may still use (correct the address; to renumber, "
        + "first add the new address, then move the clients to it, and then remove the old one)"
    }
  }

  /// A refusal for each new IPv4 address that belongs to none of a host's networks, and does not say where it belongs.
  /// The networks in which the old file gives the host addresses count too, as with a provider's routed block.
  ///
  /// An IPv6 host often has only a link-local address in the clients' network.
  public func addressesOutside(_ interfaces: [NetworkInterface], of node: NodeName, since old: ClusterConfiguration?)
    -> [String]
  {
    let known: Set<IPAddress> = old?.virtualAddresses ?? []
    let own: [InterfaceAddress] = interfaces.filter(\.mayReachClients).flatMap(\.configuredAddresses)
    let served: [InterfaceAddress] = old?.addressesOnUsualInterface(of: node, among: interfaces) ?? []
    return entries(of: node).flatMap { router -> [String] in
      let outside: [VirtualAddress] = router.addresses.filter { virtual in
        let address: InterfaceAddress = virtual.address
        guard address.family == .ipv4, address.showsNetwork, virtual.interface == nil, !known.contains(address.ip)
        else {
          return false
        }
        guard !served.contains(where: { $0.network(contains: address.ip) }) else { return false }
        return !own.contains { address.network(contains: $0.ip) || $0.network(contains: address.ip) }
      }
      return outside.map { virtual in
        "\(router.name): no interface of \(node) is in the network of \(virtual.address) (correct the address, or name "
          + "its interface: {address: \(virtual.address), interface: NAME})"
      }
    }
  }

  /// A node's virtual addresses, without those that name another interface than that of its own address.
  private func addressesOnUsualInterface(of name: NodeName, among interfaces: [NetworkInterface]) -> [InterfaceAddress]
  {
    let own: [IPAddress] = node(named: name)?.addresses ?? []
    let usual: String? = interfaces.first { $0.addresses.map(\.ip).contains(where: own.contains) }?.name
    return entries(of: name).flatMap(\.addresses).filter { $0.interface == nil || $0.interface == usual }.map(\.address)
  }

  private func entries(of node: NodeName) -> [VirtualRouterEntry] {
    virtualRouters.filter { $0.candidates.contains { $0.node == node } }
  }

  private func addresses(missingIn other: ClusterConfiguration) -> Set<InterfaceAddress> {
    let theirs: Set<IPAddress> = other.virtualAddresses
    return writtenAddresses.filter { !theirs.contains($0.ip) }
  }

  /// The virtual addresses, without the link-local ones that vipd derives from a VRID.
  private var writtenAddresses: Set<InterfaceAddress> {
    let written = virtualRouters.flatMap { router in
      router.addresses.map(\.address).filter { $0 != Self.linkLocalAddress(for: router.vrid) }
    }
    return Set(written)
  }

  private static func shortList(
    of addresses: Set<InterfaceAddress>, _ text: (InterfaceAddress) -> String = \.description
  ) -> String {
    var words = addresses.sorted { $0.ip < $1.ip }.prefix(maxListedAddresses).map(text)
    if words.count < addresses.count { words.append("\(addresses.count - words.count) more") }
    return words.inWords
  }
}
