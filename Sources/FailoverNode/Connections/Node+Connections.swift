// What a node tells `Connections`, which runs on another thread: who the members are, and which moves are planned.

import NetworkTypes
import VRRP
import VRRPWire

/// What ``Connections`` must know about the cluster and this host.
public struct ConnectionSettings: Sendable, Hashable {
  var addresses: [IPAddress: Address] = [:]
  var partners: [Partner] = []
  var interfaces: [NetworkInterface] = []

  struct Address: Sendable, Hashable {
    var interfaceIndex: Int?
    var keeping: Keeping
  }

  /// Which old connections this node serves after a move.
  enum Keeping: Sendable, Hashable {
    case all
    /// A drained node whose service has stopped listening may still finish its transfers.
    case tcp
    /// Clients must not stay with a service that has failed.
    case briefly
    /// The file has turned it off, or has no other node.
    case never
  }

  /// A member with which lists can be exchanged.
  struct Partner: Sendable, Hashable {
    var node: String
    var address: IPAddress
    var ownAddress: IPAddress
    var interfaceIndex: Int
    var hardwareAddress: MACAddress
    var sendingSecret: Secret
    var acceptedSecrets: [Secret]
  }
}

extension Node {
  /// Called at the end of each event. The settings come before the changes of addresses, which depend on them.
  mutating func updateConnectionSettings() {
    guard areConnectionSettingsOld, conditions.isStarted else { return }
    areConnectionSettingsOld = false
    var settings = ConnectionSettings(partners: members.compactMap(\.partner), interfaces: interfaces)
    // Virtual routers that the file no longer has come last. Their addresses may belong to others now.
    for router in routers.reversed() {
      for address in router.configuration.addresses where !address.address.address.isLinkLocal {
        settings.addresses[address.address.address] = ConnectionSettings.Address(
          interfaceIndex: router.placement?.carrying[address]?.index, keeping: keeping(for: router.configuration))
      }
    }
    guard settings != connectionSettings else { return }
    connectionSettings = settings
    output.insert(.connections(.settings(settings)), at: 0)
  }

  private func keeping(for configuration: VirtualRouterConfiguration) -> ConnectionSettings.Keeping {
    guard configuration.keepsConnections, !members.isEmpty else { return .never }
    guard configuration.trackers.contains(where: { conditions.trackers[$0.tracker] == false }) else { return .all }
    return conditions.drain == nil ? .briefly : .tcp
  }

  /// Called before addresses that a successor has taken over are removed here.
  mutating func keepConnections(to addresses: [VirtualAddress], of index: Int, at now: Instant) {
    routers[index].handoverEnd = now + Connections.overlap
    output.append(.connections(.willHandOver(addresses.map(\.address.address))))
  }

  /// Called before the addresses are installed.
  mutating func forwardConnections(to addresses: [VirtualAddress], predecessor: IPAddress, of index: Int) {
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

extension Member {
  fileprivate var partner: ConnectionSettings.Partner? {
    guard isNamed || removed != nil, let interfaceIndex, let hardwareAddress, let sendingSecret else { return nil }
    return ConnectionSettings.Partner(
      node: node, address: address, ownAddress: ownAddress, interfaceIndex: interfaceIndex,
      hardwareAddress: hardwareAddress, sendingSecret: sendingSecret, acceptedSecrets: acceptedSecrets)
  }
}
