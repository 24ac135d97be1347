import Configuration
import Status
import TextOutput

/// A node of the running cluster or of the new file, and its place in the order of `vipctl apply`.
struct ApplyNode: Sendable, Hashable {
  /// The order of the changes. A removed node must hand over while the others still listen to it, and an added node
  /// would take the addresses if the others did not know it yet.
  enum Role: Sendable, Comparable, CaseIterable {
    case removed, standby, holder, added
  }

  var name: String
  /// Its addresses in either file, as far as they are known.
  var addresses: [String]
  var role: Role
  /// Whether the cluster hears its vipd, or it holds an address.
  var isAlive: Bool = false

  var stays: Bool { role == .standby || role == .holder }

  /// The nodes of both files, in the order in which they change. In each role, the least preferred node is first.
  ///
  /// - Parameter onDisk: for the addresses of nodes that share no virtual router with this one, which the status lacks.
  static func all(running status: NodeStatus, onDisk: ClusterConfiguration?, new: ClusterConfiguration) -> [ApplyNode] {
    let wanted = new.nodes.map(\.name.rawValue)
    let holders = status.summary.addresses.flatMap(\.holders)
    let nodes = (wanted + status.nodes.map(\.node)).uniqued.reversed().map { name in
      let current = status.nodes.first { $0.node == name }
      var role: Role = holders.contains(name) ? .holder : .standby
      if current == nil { role = .added }
      if !wanted.contains(name) { role = .removed }
      let entries = ((onDisk?.nodes ?? []) + new.nodes).filter { $0.name.rawValue == name }
      let inUse = name == status.node ? status.addresses ?? [] : status.peers.filter { $0.node == name }.map(\.address)
      let addresses = (inUse + entries.flatMap(\.addresses).map(\.description)).uniqued
      let isAlive = current?.isAlive == true || holders.contains(name)
      return ApplyNode(name: name, addresses: addresses, role: role, isAlive: isAlive)
    }
    return nodes.sorted { $0.role < $1.role }
  }

  /// Why clients would suffer from the removal of a holder; nil if each of its addresses has a successor that stays, and
  /// is no worse.
  static func obstacle(toRemoving nodes: [ApplyNode], from status: NodeStatus) -> String? {
    let staying = status.nodes.filter { member in
      member.isAlive && nodes.contains { $0.name == member.node && $0.stays }
    }
    let roles = staying.flatMap { $0.report?.roles ?? [] }
    for address in status.summary.addresses {
      guard let holder = nodes.first(where: { $0.role == .removed && address.holders.contains($0.name) }) else {
        continue
      }
      let successors = roles.filter { $0.name == address.virtualRouter }
      if successors.contains(where: { $0.fault == nil || address.state == .unhealthy }) { continue }
      return "\(holder.name) holds \(address.title), and no node of the new file is ready to take over"
    }
    return nil
  }

  /// What is left to do after the node has the new file; nil if nothing is.
  func remainingStep(at host: HostState, needsRestart: Bool, clusterHasKey: Bool) -> String? {
    let isRunning = host.status != nil
    if role == .removed { return isRunning ? "run `systemctl disable --now vipd` there" : nil }
    if isRunning { return needsRestart ? "run `systemctl restart vipd && vipctl wait` there" : nil }
    let key = clusterHasKey && !host.hasKey ? "copy the cluster key there with its owner and mode, and " : ""
    return key + "run `vipctl doctor` and `systemctl enable --now vipd` there"
  }
}
