// What `Connections`, which runs on another thread, knows of the node: who the members are, and whose connections it
// may keep.

import Failover
import NetworkTypes
import Peers
import RouterTypes
import VRRP

/// What ``Connections`` must know about the cluster and this host.
public struct ConnectionSettings: Sendable, Hashable {
  var addresses: [IPAddress: Address] = [:]
  /// The members with which lists are exchanged.
  var partners: [ListLink] = []
  var interfaces: [NetworkInterface] = []

  struct Address: Sendable, Hashable {
    var interfaceIndex: Int?
    var keeping: Keeping
    var obstacle: Obstacle?

    var isTracked: Bool { keeping != .never && obstacle == nil }
  }

  /// How long this node serves old connections after a move.
  enum Keeping: Sendable, Hashable {
    case untilTheyEnd
    /// Only for the overlap: clients must not stay with a service that has failed.
    case briefly
    /// The file does not ask to keep connections, or has no other node.
    case never
  }

  /// Why this host cannot keep the connections to an address.
  public enum Obstacle: Sendable, Hashable {
    /// Other nodes have no address to which they could forward packets.
    case noOwnAddress(beside: IPAddress)
    /// An admin has the address on this other interface too, as for LVS. Keeping would change that address or its
    /// route.
    case foreignCopy(of: IPAddress, interface: String)
    /// The routing rule for kept addresses does not apply in a VRF.
    case vrf(IPAddress, interface: String)
  }

  /// The connections that this host can keep.
  public var scope: ConnectionScope {
    let tracked = Set(addresses.filter(\.value.isTracked).keys)
    guard !tracked.isEmpty else { return ConnectionScope() }
    let shared = Set(addresses.values.compactMap(\.interfaceIndex) + partners.map(\.interfaceIndex))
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
    self.init(partners: node.members.listLinks(at: now), interfaces: node.host.interfaces)
    // Virtual routers that the file no longer has come last. Their addresses may belong to others now.
    for router in node.routers.reversed() {
      let keeping = node.members.isEmpty ? .never : Self.keeping(for: router, node.conditions)
      for address in router.configuration.addresses where !address.ip.isLinkLocal {
        let carrier = router.binding.placement?.addressInterfaces[address]
        addresses[address.ip] = Address(
          interfaceIndex: carrier?.index, keeping: keeping,
          obstacle: carrier.flatMap { Self.obstacle(toKeeping: address.ip, on: $0, node.host) })
      }
    }
  }

  private static func keeping(for router: Router, _ conditions: NodeConditions) -> Keeping {
    let configuration = router.configuration
    guard configuration.keepsConnections else { return .never }
    // A service that is being stopped may still finish its transfers.
    let hasFailed =
      !conditions.failedTrackers(of: configuration).isEmpty && !conditions.isInMaintenance(for: configuration)
    return hasFailed && !router.isFailureShared ? .briefly : .untilTheyEnd
  }

  private static func obstacle(toKeeping address: IPAddress, on carrier: NetworkInterface, _ host: HostInterfaces)
    -> Obstacle?
  {
    if carrier.isInVRF { return .vrf(address, interface: carrier.name) }
    guard let interface = host.foreignCopy(of: address, besides: carrier.index) else { return nil }
    return .foreignCopy(of: address, interface: interface)
  }
}
