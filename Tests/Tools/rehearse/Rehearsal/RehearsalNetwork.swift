// The test bed's networks for a cluster file: the interfaces of each node, and the addresses of the nodes and the client.

import Configuration
import NetworkTypes
import Testbed
import TextOutput

extension ClusterConfiguration {
  /// The test bed on which this cluster can run.
  var testbedLayout: TestbedLayout {
    TestbedLayout(
      nodes: nodes.map { node in
        TestbedLayout.HostLayout(
          node.name.rawValue,
          interfaces.map { interface in
            let own = interface == nodeInterface ? node.addresses.compactMap(withPrefixLength) : []
            return TestbedLayout.Interface(interface, network: interface, addresses: own.map(\.description))
          })
      },
      client: TestbedLayout.HostLayout(
        "client",
        interfaces.map {
          TestbedLayout.Interface($0, network: $0, addresses: clientAddresses(on: $0).map(\.description))
        }))
  }

  /// Virtual addresses outside the client's networks, such as those with full prefix length. The client needs routes to them.
  var routesForClient: [(address: IPAddress, interface: String)] {
    interfaces.flatMap { interface in
      let networks = clientAddresses(on: interface)
      return virtualAddresses(on: interface).map(\.ip).filter { address in
        !address.isLinkLocal && !networks.contains { $0.network(contains: address) }
      }.map { ($0, interface) }
    }
  }

  /// The interface that has the nodes' own addresses, and that VRRP uses.
  private var nodeInterface: String { virtualRouters.lazy.compactMap(\.interface).first ?? "eth0" }

  /// All interfaces in the file, the nodes' own first.
  private var interfaces: [String] {
    let mentioned = virtualRouters.flatMap { router in [router.interface] + router.addresses.map(\.interface) }
    return ([nodeInterface] + mentioned.compactMap(\.self)).uniqued
  }

  private func virtualAddresses(on interface: String) -> [InterfaceAddress] {
    virtualRouters.flatMap { router in
      router.addresses.filter { ($0.interface ?? router.interface ?? nodeInterface) == interface }.map(\.address)
    }
  }

  /// A node's address in its network. The file does not give the prefix length: it is that of a virtual address in the same
  /// network. If there is none, it is the longest that includes all nodes, but not longer than usual.
  private func withPrefixLength(_ address: IPAddress) -> InterfaceAddress? {
    let virtual = virtualAddresses(on: nodeInterface).first {
      $0.prefixLength < address.family.addressBits && $0.network(contains: address)
    }
    if let virtual { return InterfaceAddress(address: address, prefixLength: virtual.prefixLength) }
    let peers = nodes.flatMap(\.addresses).filter { $0.family == address.family }
    return (0...(address.family == .ipv4 ? 24 : 64)).compactMap { InterfaceAddress(address: address, prefixLength: $0) }
      .last { peers.allSatisfy($0.network) }
  }

  /// A free address in each network on an interface.
  private func clientAddresses(on interface: String) -> [InterfaceAddress] {
    let own = interface == nodeInterface ? nodes.flatMap(\.addresses).compactMap(withPrefixLength) : []
    let held = own + virtualAddresses(on: interface)
    return held.reduce(into: []) { chosen, network in
      guard network.showsNetwork,
        !chosen.contains(where: { $0.network(contains: network.ip) }),
        let free = network.highestFree(besides: (held + chosen).map(\.ip))
      else { return }
      chosen.append(free)
    }
  }
}

extension InterfaceAddress {
  /// The highest free address of the network, of 250 that are tried. The last address is not used: it is for broadcast in
  /// IPv4, and reserved in IPv6.
  fileprivate func highestFree(besides taken: [IPAddress]) -> InterfaceAddress? {
    let number = ip.bytes.reduce(UInt128(0)) { $0 << 8 | UInt128($1) }
    let last = number | UInt128.max >> (128 - (family.addressBits - prefixLength))
    return (1...250).lazy.compactMap { offset in
      IPAddress(bytes: bigEndianBytes(of: last &- UInt128(offset)).suffix(family.addressBytes))
    }.first { network(contains: $0) && !taken.contains($0) }
      .flatMap { InterfaceAddress(address: $0, prefixLength: prefixLength) }
  }
}
