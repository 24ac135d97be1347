import NetworkTypes
import VRRP

/// Checks the list `nodes` of a cluster file: names, addresses, and priorities.
///
/// An address owner is a node with priority 255, which has the virtual addresses as its own.
struct NodeChecks {
  private let cluster: ClusterConfiguration
  private let root: YAMLNode
  private var diagnostics = Diagnostics()

  /// The errors and warnings about the nodes. See ``ClusterChecks/diagnostics(in:root:localOnly:)`` for the parameters.
  static func diagnostics(in cluster: ClusterConfiguration, root: YAMLNode, localOnly: [IPAddress: String])
    -> Diagnostics
  {
    var checks = NodeChecks(cluster: cluster, root: root)
    checks.checkList()
    checks.checkInterfaces(localOnly: localOnly)
    checks.checkPriorities()
    checks.checkAddressOwners()
    return checks.diagnostics
  }

  /// The file's entry for each of `cluster.nodes`.
  private var entries: [YAMLNode] { root.entries(of: "nodes") }

  /// The nodes for which the file has a priority, with the place of that value.
  private var explicitPriorities: [(node: ClusterConfiguration.NodeEntry, place: YAMLNode)] {
    zip(cluster.nodes, entries).compactMap { node, entry in
      guard let place = entry["priority"] else { return nil }
      return (node, place)
    }
  }

  private mutating func checkList() {
    let namePlaces = entries.map { $0["name"] }
    diagnostics.add(NameChecks.duplicates(in: cluster.nodes.map(\.name), noun: "node", at: namePlaces))
    let addressPlaces = entries.flatMap { $0.entries(of: "address") }
    diagnostics.add(NameChecks.duplicates(in: cluster.nodes.flatMap(\.addresses), noun: "address", at: addressPlaces))
    if cluster.nodes.count == 1 {
      diagnostics.warn(
        "only one node, so no other node can take over", at: root["nodes"]?.keyPosition,
        hint: "list every node: they all use the same file")
    }
  }

  /// Advertisements must leave the host on the network of the other nodes. RFC 9568 §7.2
  private mutating func checkInterfaces(localOnly: [IPAddress: String]) {
    let hint = "use the node's address on the network that it shares with the other nodes"
    for (node, place) in zip(cluster.nodes, entries) {
      for (address, position) in zip(node.addresses, place.entries(of: "address")) {
        guard let interface = localOnly[address], isUsedByVRRP(address, of: node) else { continue }
        diagnostics.error(
          "this host has \(address) on \(interface), where VRRP reaches no other node", at: position, hint: hint)
      }
    }
    for (router, place) in zip(cluster.virtualRouters, root.entries(of: "virtual_routers"))
    where router.interface == "lo" {
      diagnostics.error(
        "VRRP reaches no other node on lo", at: place["interface"], hint: "remove this key, and \(hint)")
    }
  }

  private func isUsedByVRRP(_ address: IPAddress, of node: ClusterConfiguration.NodeEntry) -> Bool {
    cluster.virtualRouters.contains { router in
      router.families.contains(address.family) && cluster.participants(in: router).contains(node)
        && cluster.address(of: node, in: router, address.family) == address
    }
  }

  private mutating func checkPriorities() {
    guard let first = explicitPriorities.first else {
      if cluster.nodes.count > PriorityRules.maxImplicitPriorities {
        diagnostics.error(
          "more than \(PriorityRules.maxImplicitPriorities) nodes need explicit priorities",
          at: root["nodes"]?.keyPosition, hint: "set a priority for every node")
      }
      return
    }
    for (node, place) in zip(cluster.nodes, entries) where place["priority"] == nil {
      diagnostics.error(
        "missing priority of '\(node.name)': '\(first.node.name)' has one", at: place["name"],
        hint: "set a priority for every node or for none")
    }
  }

  private mutating func checkAddressOwners() {
    let owners = explicitPriorities.filter { $0.node.priority == .addressOwner }
    guard let first = owners.first else { return }
    diagnostics.warn(
      "255 makes this node the address owner: trackers never lower its priority, and it always takes the addresses back",
      at: first.place, hint: "use 254 or less")
    for other in owners.dropFirst() {
      diagnostics.error("only one node can have priority 255: '\(first.node.name)' has it", at: other.place)
    }
  }
}
