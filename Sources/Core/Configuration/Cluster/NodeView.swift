// One node's view of the cluster: which node this host is, and the virtual routers in which it participates.

import NetworkTypes
import RouterTypes
import VRRP

extension ClusterConfiguration {
  /// The virtual routers in which the node `name` participates, in the file's order. Empty if the cluster has no such
  /// node.
  ///
  /// - Parameter omitted: addresses to leave out. A virtual router without any other is left out too.
  public func virtualRouters(for name: NodeName, without omitted: Set<IPAddress> = []) -> [VirtualRouterConfiguration] {
    guard let ownNode = node(named: name) else { return [] }
    return virtualRouters.compactMap { router in
      var rest: VirtualRouterEntry = router
      rest.addresses.removeAll { omitted.contains($0.ip) }
      guard rest.addresses != router.addresses else { return configuration(of: router, for: ownNode) }
      rest.routes.removeAll { route in route.source.map(omitted.contains) == true }
      return rest.addresses.allSatisfy(\.ip.isLinkLocal) ? nil : configuration(of: rest, for: ownNode)
    }
  }

  /// One node's part in a virtual router; nil if the node does not participate in it.
  private func configuration(of router: VirtualRouterEntry, for ownNode: NodeEntry) -> VirtualRouterConfiguration? {
    guard let ownCandidate = router.candidates.first(where: { $0.node == ownNode.name }) else { return nil }
    return VirtualRouterConfiguration(
      name: router.name.rawValue,
      vrid: router.vrid,
      advertisedVRID: router.advertisedVRID,
      settings: router.settings,
      priority: ownCandidate.priority,
      interval: router.interval,
      families: router.families.compactMap { familyConfiguration(of: router, family: $0, for: ownNode) },
      trackers: router.on(ownNode.name).trackerWeights,
      demotionStep: ownCandidate.priority == .addressOwner ? nil : router.demotionStep,
      password: router.password?.text,
      routes: router.routes.map(router.withSource),
      hookTimeout: router.notify.isEmpty ? nil : router.timeout,
      restartTime: restartTime(of: router, on: ownNode.name),
      signing: signing?.signing(interval: router.interval),
      firstAddresses: firstAddresses(of: participants(in: router))
    )
  }

  /// Each node's first address of each family, by the node's name.
  private func firstAddresses(of nodes: [NodeEntry]) -> [String: [IPAddress]] {
    nodes.reduce(into: [:]) { addresses, node in
      addresses[node.name.rawValue] = node.addresses.filter { address in address == node.address(address.family) }
    }
  }

  /// A node's addresses and peers in one family; nil if the node has no address of that family.
  private func familyConfiguration(
    of router: VirtualRouterEntry, family: IPFamily, for ownNode: NodeEntry
  ) -> FamilyConfiguration? {
    guard let localAddress = address(of: ownNode, in: router, family) else { return nil }
    let peers = router.candidates.filter { $0.node != ownNode.name }.compactMap { peer -> Peer? in
      guard let entry = node(named: peer.node), let address = address(of: entry, in: router, family) else { return nil }
      let priority = router.on(peer.node).effectivePriority(of: peer.priority, failed: [])
      return Peer(node: peer.node.rawValue, address: address, healthyPriority: priority)
    }
    return FamilyConfiguration(
      localAddress: localAddress,
      interface: router.interface,
      peers: peers,
      addresses: router.addresses.filter { $0.address.family == family })
  }

  /// The address of a node that VRRP uses for this virtual router: the one in the network of the virtual addresses, if
  /// every member has one there. Otherwise the node's first one.
  public func address(of node: NodeEntry, in router: VirtualRouterEntry, _ family: IPFamily) -> IPAddress? {
    let commonNetwork = router.networks(family).first { network in
      participants(in: router).allSatisfy { $0.address(in: network) != nil }
    }
    return commonNetwork.flatMap(node.address(in:)) ?? node.address(family)
  }

  /// The virtual router that an advertisement is for. On different networks, several may have the same VRID.
  public func virtualRouter(advertisedAs vrid: VRID, from source: IPAddress) -> VirtualRouterEntry? {
    let candidates = virtualRouters.filter { $0.advertisedVRID == vrid }
    let withSender = candidates.first { router in
      participants(in: router).contains { address(of: $0, in: router, source.family) == source }
    }
    if let withSender { return withSender }
    let withFamily = candidates.first { $0.families.contains(source.family) }
    return withFamily ?? candidates.first
  }

  /// Whether there are other nodes to talk to. Without the cluster key, they know nothing of each other's health.
  public var needsKey: Bool { nodes.count > 1 }

  /// The nodes that participate in `router`. In a configuration that is not resolved yet, a virtual router without
  /// `candidates` has all nodes.
  public func participants(in router: VirtualRouterEntry) -> [NodeEntry] {
    router.candidates.isEmpty ? nodes : router.candidates.compactMap { node(named: $0.node) }
  }

  /// Whether the advertisements of two virtual routers never meet, so that they may have the same VRID.
  public func areSeparate(_ one: VirtualRouterEntry, _ other: VirtualRouterEntry) -> Bool {
    // Each family has its own VRIDs. RFC 9568 §1
    if Set(one.families).isDisjoint(with: other.families) { return true }
    return hasOwnNetworks(one, without: other) && hasOwnNetworks(other, without: one)
  }

  /// Whether all nodes of `router` advertise from the networks of its virtual addresses, and no node of `other` does.
  private func hasOwnNetworks(_ router: VirtualRouterEntry, without other: VirtualRouterEntry) -> Bool {
    router.families.allSatisfy { family in
      let networks = router.networks(family)
      func isInNetworks(_ node: NodeEntry, advertising advertised: VirtualRouterEntry) -> Bool {
        guard let source = address(of: node, in: advertised, family) else { return false }
        return networks.contains { $0.network(contains: source) }
      }
      guard participants(in: router).allSatisfy({ isInNetworks($0, advertising: router) }) else { return false }
      guard other.families.contains(family) else { return true }
      return !participants(in: other).contains { isInNetworks($0, advertising: other) }
    }
  }

  /// The node that this host is: the one that has one of the host's addresses.
  ///
  /// - Parameter held: all addresses on the host's interfaces.
  /// - Throws: `NodeSearchError` if no node matches, or several do.
  public func node(holding held: Set<IPAddress>) throws(NodeSearchError) -> NodeEntry {
    let fitting = nodes.filter { !held.isDisjoint(with: $0.addresses) }
    guard let found = fitting.first else { throw .noneFits(nodes: nodes, held: held.sorted()) }
    guard fitting.count == 1 else { throw .severalFit(fitting, held: held.sorted()) }
    return found
  }
}

extension ClusterConfiguration.NodeEntry {
  func address(in network: InterfaceAddress) -> IPAddress? {
    addresses.first { network.network(contains: $0) }
  }
}

extension ClusterConfiguration.VirtualRouterEntry {
  /// The virtual addresses that identify a network: neither single addresses nor link-local ones.
  func networks(_ family: IPFamily) -> [InterfaceAddress] {
    addresses.map(\.address).filter { $0.family == family && $0.showsNetwork }
  }

  /// The route with its default source address.
  ///
  /// If the gateway is in the network of a virtual IPv4 address, that is the default source. The kernel then removes
  /// the route when the lease ends. IPv6 routes have a lease of their own.
  func withSource(_ route: Route) -> Route {
    guard route.source == nil, let gateway = route.gateway else { return route }
    var route = route
    route.source = networks(.ipv4).first { $0.network(contains: gateway) }?.ip
    return route
  }

  /// The trackers in the form that the module VRRP uses.
  var trackerWeights: [TrackerWeight] {
    trackers.map { tracked in
      TrackerWeight(tracker: tracked.tracker.rawValue, weight: tracked.weight, isPrimary: tracked.isPrimary)
    }
  }
}

/// Why vipd cannot determine which node of the file this host is.
public enum NodeSearchError: Error, Sendable, Hashable, CustomStringConvertible {
  /// No node of the file has one of the host's addresses, which are `held`.
  case noneFits(nodes: [ClusterConfiguration.NodeEntry], held: [IPAddress])
  /// Each of these nodes has one of the host's addresses.
  case severalFit([ClusterConfiguration.NodeEntry], held: [IPAddress])

  public var description: String {
    switch self {
    case .noneFits(let nodes, let held):
      """
      this host is not one of the cluster's nodes: it holds \(Self.list(held)), the file has \(Self.list(nodes)) \
      (correct the file or the host's address, or specify the node with --node NAME)
      """
    case .severalFit(let nodes, let held):
      """
      this host could be any of \(nodes.count) nodes: it holds \(Self.list(held)), the file has \(Self.list(nodes)) \
      (specify the node with --node NAME)
      """
    }
  }

  /// The addresses for a message. Loopback addresses are omitted: every host has them, so they do not help.
  private static func list(_ addresses: [IPAddress]) -> String {
    let shown = addresses.filter { !$0.isLoopback }
    return shown.isEmpty ? "no address" : shown.map(\.description).joined(separator: ", ")
  }

  private static func list(_ nodes: [ClusterConfiguration.NodeEntry]) -> String {
    let phrases = nodes.map { node in
      "\(node.name) at \(node.addresses.map(\.description).joined(separator: " and "))"
    }
    return phrases.joined(separator: ", ")
  }
}

extension IPAddress {
  /// Whether the address is in 127.0.0.0/8, or is ::1.
  public var isLoopback: Bool {
    switch self {
    case .v4(let address): address.rawValue >> 24 == 127
    case .v6(let address): address.rawValue == 1
    }
  }
}

extension ClusterConfiguration {
  /// The time allowed for a service's restart, before its checks begin to pass.
  private static let baseRestartTime = Duration.seconds(2)
  /// The limit of the restart time. That time also delays the failover after a real failure.
  private static let maxRestartTime = Duration.seconds(5)

  /// How long the checks of `router` may need to pass again if a script restarts the service at a takeover; nil without
  /// such a script.
  ///
  /// The scripts of all virtual routers that share a check are considered, so that these virtual routers stay together.
  fileprivate func restartTime(of router: VirtualRouterEntry, on node: NodeName) -> Duration? {
    // A database that is no longer the primary must lose the addresses at once.
    guard !router.tracksPrimary else { return nil }
    let withScripts = virtualRouters.filter { other in
      other.notify.contains { hook in hook.request == nil && hook.roles.contains(.active) && hook.runs(on: node) }
    }
    let names = Set(withScripts.flatMap(\.trackers).map(\.tracker)).intersection(router.trackers.map(\.tracker))
    let affected = trackers.filter { names.contains($0.name) }
    let riseTimes = affected.map { tracker in tracker.interval * tracker.rise }
    guard let maxRiseTime = riseTimes.max() else { return nil }
    return min(Self.baseRestartTime + maxRiseTime, Self.maxRestartTime)
  }
}
