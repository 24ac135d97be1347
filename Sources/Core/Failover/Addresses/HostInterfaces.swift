// The host's links and addresses, as the kernel has last reported them. Each report is complete, so this view cannot
// drift from the kernel.

import NetworkTypes
import Peers
import ProblemTypes
import RouterTypes
import TextOutput

/// The node's view of the host's interfaces.
public struct HostInterfaces: Sendable {
  /// The interfaces, without the addresses that vipd has installed.
  public private(set) var interfaces: [NetworkInterface] = []
  /// All addresses of the host, including those that vipd has installed.
  private(set) var present = AddressTable([])
  /// The virtual addresses whose interface is configured. For the others, vipd finds the interface by its network.
  private var addressesWithInterface: Set<IPAddress> = []

  /// Replaces this view with the kernel's latest report.
  ///
  /// - Returns: Whether anything has changed except addresses that vipd installed.
  @discardableResult
  mutating func update(to new: [NetworkInterface]) -> Bool {
    present = AddressTable(new)
    let host = new.map { interface in
      var interface = interface
      interface.addresses.removeAll(where: \.isOurs)
      return interface
    }
    defer { interfaces = host }
    return host != interfaces
  }

  /// The interfaces that are up in this view, and not in the kernel's latest report.
  func cardsThatGoDown(in new: [NetworkInterface]) -> [NetworkInterface] {
    let up: Set<Int> = Set(new.filter(\.isUp).map(\.index))
    return interfaces.filter { $0.isUp && !up.contains($0.index) }
  }

  /// The name of another interface on which an admin has put this address.
  public func foreignCopy(of address: IPAddress, besides index: Int) -> String? {
    present.foreignCopy(of: address, besides: index)
  }

  func interface(_ index: Int) -> NetworkInterface? { interfaces.first { $0.index == index } }

  /// Resolves newly loaded configurations with ``resolve(_:virtual:)``. Also records which addresses have a configured
  /// interface, so that later calls do not move them to another one.
  mutating func resolveConfigurations(_ configurations: [VirtualRouterConfiguration], virtual: Set<IPAddress>)
    -> [VirtualRouterConfiguration]
  {
    addressesWithInterface = Set(
      configurations.flatMap(\.addresses).filter { $0.interface != nil }.map(\.ip))
    return resolve(configurations, virtual: virtual.union(configurations.linkLocals))
  }

  /// Adds what only the host knows: the source addresses for advertisements, and the interfaces of addresses that are
  /// not in the network of VRRP's interface.
  ///
  /// - Parameter virtual: the link-local addresses that move between nodes.
  func resolve(_ configurations: [VirtualRouterConfiguration], virtual: Set<IPAddress>) -> [VirtualRouterConfiguration]
  {
    configurations.map { configuration in
      let configuration = configuration.locatingAddresses(except: addressesWithInterface, on: interfaces)
      let placement = try? Placement(of: configuration, on: interfaces, virtual: virtual)
      return configuration.advertising(from: placement?.primaryAddresses ?? [:])
    }
  }

  /// The configurations as a vipd that starts on a host with these interfaces resolves them, each with its placement.
  /// That is nil if the node could hold none of the virtual router's addresses.
  public static func place(_ configurations: [VirtualRouterConfiguration], on interfaces: [NetworkInterface])
    -> [(configuration: VirtualRouterConfiguration, placement: Placement?)]
  {
    var host = HostInterfaces()
    host.update(to: interfaces)
    let virtual = configurations.linkLocals
    return host.resolveConfigurations(configurations, virtual: virtual).map { configuration in
      (configuration, try? Placement(of: configuration, on: host.interfaces, virtual: virtual))
    }
  }

  /// Returns a problem if the host has this virtual address although vipd did not install it.
  public func unmanaged(_ address: VirtualAddress, in placement: Placement?) -> Problem? {
    guard let entry = present[address.ip, on: placement?.addressInterfaces[address]?.index], !entry.held.isOurs
    else { return nil }
    return Problem(
      .unmanagedAddress,
      "\(entry.held.address) is on \(entry.interface), but was not added by vipd",
      advice: "if it is a leftover: `ip address del \(entry.held.address) dev \(entry.interface.shellWord)`")
  }

  /// Returns a warning for each address that an earlier vipd left behind and that nothing will remove, because it has
  /// no lease and is no longer configured.
  func leftovers(besides virtual: Set<IPAddress>) -> [String] {
    let leftovers = present.ours.filter { place in !virtual.contains(place.ip) && !present.isLeased(place) }
    return leftovers.map { place in
      "\(place.address) was added by a vipd, has no lease, and is not in the cluster file (if no client uses it, remove it with `ip address del`)"
    }
  }

  /// A member's first address, on the interface that leads to it; nil if there is no such interface.
  func watchedAddress(of member: Member) -> WatchedAddress? {
    member.interfaceIndex.flatMap(interface).flatMap { WatchedAddress(member.address, on: $0) }
  }

  /// Whether a member is on a directly attached network, so that its kernel can reply to this node's probes.
  public func isNeighbor(_ member: Member) -> Bool {
    interfaces.contains { $0.hardwareAddress != nil && $0.hostAddress(covering: member.address) != nil }
  }
}

extension [VirtualRouterConfiguration] {
  /// The link-local virtual addresses. They move between nodes, so a node must not advertise from them.
  var linkLocals: Set<IPAddress> { Set(lazy.flatMap(\.addresses).map(\.ip).filter(\.isLinkLocal)) }
}
