import Configuration
import VRRP

/// Gives the nodes their priorities. A node gets the priority that it has in its first virtual router. The other
/// virtual routers use the same numbers, each in its own order of nodes.
struct NodeRanking {
  typealias NodeEntry = ClusterConfiguration.NodeEntry

  let log: FindingLog

  private static let firstNewPriority = 250
  private static let newPriorityStep = 5

  /// The nodes with their priorities, the best node first.
  func ranked(_ nodes: [NodeEntry], by routers: [MatchedRouter]) -> [NodeEntry] {
    let members = routers.flatMap(\.members)
    warnOfAddressOwners(among: members)
    var nodes = nodes
    for (index, node) in nodes.enumerated() {
      let firstInstance = members.first { $0.host.name == node.name }
      nodes[index].priority = Priority(clamping: firstInstance?.priority ?? 1)
    }
    let bestFirst = members.sorted { $0.instance.effectivePriority > $1.instance.effectivePriority }
    func position(of node: NodeEntry) -> Int { bestFirst.firstIndex { $0.host.name == node.name } ?? 0 }
    nodes.sort { one, other in
      if one.priority != other.priority { return one.priority > other.priority }
      return position(of: one) < position(of: other)
    }
    return resolvingTies(among: nodes, in: routers)
  }

  /// The nodes in the same order, with new and distinct priorities.
  func renumbered(_ nodes: [NodeEntry], because reason: String, at place: KeepalivedPlace) -> [NodeEntry] {
    var nodes = nodes
    for index in nodes.indices {
      nodes[index].priority = Priority(clamping: Self.firstNewPriority - Self.newPriorityStep * index)
    }
    log.warning("new priorities, because \(reason); the first host that runs vipd may take the address", at: place)
    return nodes
  }

  private func warnOfAddressOwners(among members: [HostInstance]) {
    for instance in members.map(\.instance) where instance.effectivePriority == KeepalivedSettings.ownerPriority {
      let cause = instance.priority == nil ? "no priority with 'state MASTER' means 255" : "priority 255"
      log.warning("\(cause), the address owner, which no check can lower; the new file has 254", at: instance.place)
    }
  }

  /// Renumbers nodes with equal priorities if some virtual router gives each node a different one.
  private func resolvingTies(among nodes: [NodeEntry], in routers: [MatchedRouter]) -> [NodeEntry] {
    let hasTies = Set(nodes.map(\.priority)).count < nodes.count
    guard hasTies else { return nodes }
    let needsStrictOrder = routers.contains { router in
      Set(router.members.map(\.instance.effectivePriority)).count == nodes.count
    }
    if needsStrictOrder {
      return renumbered(nodes, because: "equal ones cannot keep the order of the nodes", at: routers[0].place)
    }
    log.note(
      "equal priorities: the highest address wins an election, and no node takes over from an equal one",
      at: routers[0].place)
    return nodes
  }
}
