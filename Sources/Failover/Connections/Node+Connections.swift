// What a node tells `Connections`, which runs on another thread: who the members are, and which moves are planned.

import NetworkTypes
import VRRP

/// What ``Connections`` must know about the cluster and this host.
public struct ConnectionSettings: Sendable, Hashable {
  var addresses: [IPAddress: Address] = [:]
  var partners: [Partner] = []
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
    /// Clients must not stay with a service that has failed.
    case briefly
    /// The file does not ask for it, or has no other node.
    case never
  }

  /// Why this host cannot keep the connections to an address.
  public enum Obstacle: Sendable, Hashable {
    /// Other nodes have no address to which they could forward packets.
    case noOwnAddress(beside: IPAddress)
    /// An admin has the address on this other interface too, as for LVS. Keeping would change that address or its route.
    case foreignCopy(of: IPAddress, interface: String)
    /// The routing rule for kept addresses does not apply in a VRF.
    case vrf(IPAddress, interface: String)
  }

  /// The connections that this host can keep.
  package var scope: ConnectionScope {
    let tracked = Set(addresses.filter(\.value.isTracked).keys)
    guard !tracked.isEmpty else { return ConnectionScope() }
    let shared = Set(addresses.values.compactMap(\.interfaceIndex) + partners.map(\.interfaceIndex))
    let networks = interfaces.flatMap { interface in
      let hasContainers = NetworkInterface.isForContainers(interface.name) && !shared.contains(interface.index)
      let own = interface.addresses.map(\.address).filter { !$0.address.isLinkLocal }
      return own.map { hasContainers || interface.name == "lo" ? $0 : InterfaceAddress(host: $0.address) }
    }
    return ConnectionScope(addresses: tracked, localNetworks: Set(networks))
  }

  /// A member with which lists can be exchanged.
  struct Partner: Sendable, Hashable {
    var node: String
    /// Of the envelopes to it. They need no time, because lists have sequence numbers.
    var header: Envelope.Header
    var path: OutgoingEnvelope.Path
    var interfaceIndex: Int
    var sendingKey: EnvelopeKey
    var acceptedKeys: [EnvelopeKey]
  }
}

extension Node {
  /// Called at the end of each event. The settings come before the changes of addresses, which depend on them.
  mutating func updateConnectionSettings(at now: Instant) {
    guard areConnectionSettingsOld, conditions.isStarted else { return }
    areConnectionSettingsOld = false
    var settings = ConnectionSettings(partners: members.partners(at: now), interfaces: interfaces)
    // Virtual routers that the file no longer has come last. Their addresses may belong to others now.
    for router in routers.reversed() {
      for address in router.configuration.addresses where !address.address.address.isLinkLocal {
        let carrier = router.placement?.carrying[address]
        settings.addresses[address.address.address] = ConnectionSettings.Address(
          interfaceIndex: carrier?.index, keeping: keeping(for: router.configuration),
          obstacle: carrier.flatMap { obstacle(toKeeping: address.address.address, on: $0) })
      }
    }
    guard settings != connectionSettings else { return }
    connectionSettings = settings
    output.insert(.connections(.settings(settings)), at: 0)
  }

  private func keeping(for configuration: VirtualRouterConfiguration) -> ConnectionSettings.Keeping {
    guard configuration.keepsConnections, !members.isEmpty else { return .never }
    let hasFailed = configuration.trackers.contains { conditions.trackers[$0.tracker] == false }
    // A service that is being stopped may still finish its transfers.
    return hasFailed && !conditions.isInMaintenance(for: configuration) ? .briefly : .untilTheyEnd
  }

  private func obstacle(toKeeping address: IPAddress, on carrier: NetworkInterface) -> ConnectionSettings.Obstacle? {
    if carrier.isInVRF { return .vrf(address, interface: carrier.name) }
    return present.foreignCopy(of: address, besides: carrier.index).map { .foreignCopy(of: address, interface: $0) }
  }

  /// Called before addresses that a successor has taken over are removed here.
  mutating func keepConnections(to addresses: [VirtualAddress], of index: Int, at now: Instant) {
    guard routers[index].configuration.keepsConnections else { return }
    routers[index].handoverEnd = now + Connections.overlap
    output.append(.connections(.willHandOver(addresses.map(\.address.address))))
  }

  /// Called before the addresses are installed.
  mutating func forwardConnections(to addresses: [VirtualAddress], predecessor: IPAddress, of index: Int) {
    guard routers[index].configuration.keepsConnections else { return }
    let node = (member(predecessor, in: index) ?? members.first { $0.address == predecessor })?.node
    let (configuration, placement) = (routers[index].configuration, routers[index].placement)
    for address in addresses {
      let family = address.address.family
      let isOnOwnNetwork = placement?.carrying[address]?.index == placement?.speaking[family]?.index
      let peer = isOnOwnNetwork ? configuration.family(family)?.peers.first { $0.node == node } : nil
      output.append(.connections(.willInherit(address.address.address, from: node, at: peer?.address)))
    }
  }
}
