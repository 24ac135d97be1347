// A snapshot of the node's state for `Connections`, which runs on another thread: the members, the interfaces, and the
// addresses whose connections may be kept.

import Failover
import NetworkTypes
import Peers
import RouterTypes

/// What ``Connections`` must know about the cluster and this host.
public struct ConnectionSettings: Sendable, Hashable {
  var addresses: [IPAddress: Address] = [:]
  /// The members with which lists are exchanged.
  var memberLinks: [ListLink] = []
  var interfaces: [NetworkInterface] = []

  struct Address: Sendable, Hashable {
    var interfaceIndex: Int?
    var keeping: Keeping
    var obstacle: KeepingObstacle?

    var isTracked: Bool { keeping != .never && obstacle == nil }
  }

  /// How long this node serves old connections after a move.
  enum Keeping: Sendable, Hashable {
    case untilTheyEnd
    /// Keep connections only for ``Timing/connectionOverlap`` after a move, so that clients do not stay with a failed
    /// service.
    case briefly
    /// `connections: keep` is not configured, or the cluster has no other node.
    case never
  }

  /// Why this host cannot keep the connections to an address.
  public enum KeepingObstacle: Sendable, Hashable {
    /// This host has no address of its own on the interface, so peers cannot forward packets to it.
    case noOwnAddress(beside: IPAddress)
    /// The address is also configured on another interface, as is usual for LVS. Keeping connections would modify that
    /// address or its route.
    case foreignCopy(of: IPAddress, interface: String)
    /// The routing rule for kept addresses does not apply in a VRF.
    case vrf(IPAddress, interface: String)
  }

  /// The connections that this host can keep.
  public var scope: ConnectionScope {
    let tracked = Set(addresses.filter(\.value.isTracked).keys)
    guard !tracked.isEmpty else { return ConnectionScope() }
    let shared = Set(addresses.values.compactMap(\.interfaceIndex) + memberLinks.map(\.interfaceIndex))
    let networks = interfaces.flatMap { interface in
      let hasContainers = NetworkInterface.isForContainers(interface.name) && !shared.contains(interface.index)
      let own = interface.addresses.map(\.address).filter { !$0.ip.isLinkLocal }
      let isWholeNetworkLocal = hasContainers || interface.name == "lo"
      return isWholeNetworkLocal ? own : own.map { InterfaceAddress(host: $0.ip) }
    }
    return ConnectionScope(addresses: tracked, localNetworks: Set(networks))
  }
}

extension ConnectionSettings {
  init(of node: Node, at now: Instant) {
    self.init(memberLinks: node.members.listLinks(at: now), interfaces: node.host.interfaces)
    // Removed virtual routers are at the end of `routers`. Iterate in reverse, so that a current virtual router
    // overwrites their entries if it has taken over one of their addresses.
    for router in node.routers.reversed() {
      let keeping = node.members.isEmpty ? .never : Self.keeping(for: router, node.conditions)
      for address in router.configuration.addresses where !address.ip.isLinkLocal {
        let addressInterface = router.binding.placement?.addressInterfaces[address]
        addresses[address.ip] = Address(
          interfaceIndex: addressInterface?.index, keeping: keeping,
          obstacle: addressInterface.flatMap { Self.obstacle(toKeeping: address.ip, on: $0, node.host) })
      }
    }
  }

  private static func keeping(for router: RouterController, _ conditions: NodeConditions) -> Keeping {
    let configuration = router.configuration
    guard configuration.keepsConnections else { return .never }
    // Ignore failed health checks during maintenance: a service that is shutting down may still finish its transfers.
    let hasFailed =
      !conditions.failedTrackers(of: configuration).isEmpty && !conditions.isInMaintenance(for: configuration)
    return hasFailed && !router.isFailureShared ? .briefly : .untilTheyEnd
  }

  private static func obstacle(
    toKeeping address: IPAddress, on addressInterface: NetworkInterface, _ host: HostInterfaces
  )
    -> KeepingObstacle?
  {
    if addressInterface.isInVRF { return .vrf(address, interface: addressInterface.name) }
    guard let interface = host.foreignCopy(of: address, besides: addressInterface.index) else { return nil }
    return .foreignCopy(of: address, interface: interface)
  }
}
