import Configuration
import NetworkTypes

/// A node of the running cluster or of the new file, and its place in the order of `vipctl apply`.
struct ApplyNode: Sendable {
  /// The order of the changes. A node that leaves a virtual router must hand over while the others still listen to it,
  /// and an added node would take the addresses if the others did not know it yet.
  enum Role: Sendable, Comparable {
    case removed, leaving, standby, holder, added
  }

  let name: String
  let before: HostState
  let role: Role
  /// The virtual routers that continue without this node.
  let leftRouters: [DaemonState.Router]
  /// Whether the file or the key has to be installed there.
  var needsChange: Bool = true

  init(_ name: String, before: HostState, under file: ClusterConfiguration) {
    self.name = name
    self.before = before
    let routers: [DaemonState.Router] = before.daemon?.routers ?? []
    leftRouters = routers.filter { router in
      let successors: [ClusterConfiguration.VirtualRouterEntry] = file.virtualRouters.filter {
        router.isSame(asNamed: $0.name.rawValue, with: $0.addresses.map(\.ip.description))
      }
      return !successors.isEmpty && !successors.flatMap(\.candidates).contains { $0.node.rawValue == name }
    }
    role =
      if !file.nodes.contains(where: { $0.name.rawValue == name }) { .removed } else if !leftRouters.isEmpty {
        .leaving
      } else if routers.isEmpty { .added } else if routers.contains(where: { $0.holders.contains(name) }) {
        .holder
      } else { .standby }
  }

  /// The nodes that give addresses away change after the others that leave, so that none of those gets the addresses.
  fileprivate var step: (Int, Role) {
    let givesAddressesAway: Bool = leftRouters.contains { $0.holders.contains(name) }
    return (role > .leaving ? 2 : givesAddressesAway ? 1 : 0, role)
  }

  /// The name of the cluster to which the host belongs, if `file` is not for that one.
  func otherCluster(than file: ClusterConfiguration) -> String? {
    // A node that a file has removed, and that still runs, has no virtual router.
    let isActive: Bool = before.daemon?.routers.isEmpty == false
    guard let membership = isActive ? before.daemon?.membership : before.membership else { return nil }
    return membership.isContinued(by: file) ? nil : membership.cluster
  }

  /// Why `apply` must not change this host; nil if it may.
  func obstacle(under file: ClusterConfiguration, path: String) -> String? {
    if let cluster = otherCluster(than: file) {
      return "it belongs to another cluster, \(cluster) (to move it, stop vipd there, and delete \(path))"
    }
    guard let daemon = before.daemon else { return nil }
    if daemon.node != name { return "this host is \(daemon.node), not \(name)" }
    return daemon.path == path ? nil : "vipd reads \(daemon.path), not \(path) (see --path)"
  }

  /// What is left to do after the node has the new file; nil if nothing is.
  func remainingStep(needsRestart: Bool) -> String? {
    let isRunning: Bool = before.daemon != nil
    if role == .removed { return isRunning ? "run `systemctl disable --now vipd` there" : nil }
    if isRunning { return needsRestart ? "run `systemctl restart vipd && vipctl wait` there" : nil }
    return "run `vipctl doctor` and `systemctl enable --now vipd` there"
  }
}

extension [ApplyNode] {
  /// The nodes in the order in which they change. In each role, the last node of the file is first.
  func ordered(as names: [String]) -> [ApplyNode] {
    names.reversed().compactMap { name in first { $0.name == name } }.sorted { $0.step < $1.step }
  }

  /// Whether a vipd hears this node, or sees it hold an address.
  func isAlive(_ name: String) -> Bool { liveNodes.contains(name) }

  var liveNodes: [String] { compactMap(\.before.daemon).flatMap { $0.liveNodes + $0.routers.flatMap(\.holders) } }

  /// The nodes that have another file than `node`, as after a hotfix there; empty if more nodes share its file than any other.
  ///
  /// - Parameter newDigest: that of the file to apply, which replaces nothing.
  func withOtherFile(than node: ApplyNode, besides newDigest: String) -> [String] {
    func digest(of node: ApplyNode) -> String? { node.before.daemon?.digest ?? node.before.digest }
    let groups: [String?: [ApplyNode]] = Dictionary(grouping: self, by: digest).filter {
      ![nil, newDigest].contains($0.key)
    }
    guard let own = groups[digest(of: node)] else { return [] }
    let others: [[ApplyNode]] = groups.filter { $0.key != digest(of: node) }.map(\.value)
    return others.contains { $0.count >= own.count } ? others.joined().map(\.name).sorted() : []
  }

  /// Whether a node has no key file, and runs with no key, or with one that the cluster does not share.
  func lacksKey(_ node: ApplyNode) -> Bool {
    guard node.role != .removed, node.before.keyFingerprint == nil else { return false }
    return node.before.daemon?.keyFingerprint == nil || hasOtherKey(node, than: keyDonor?.before.keyFingerprint)
  }

  /// During a rotation, nodes with different first keys still hear each other.
  func hasOtherKey(_ node: ApplyNode, than fingerprint: String?) -> Bool {
    let donor: String? = keyDonor?.name
    let hearsDonor: Bool = node.name != donor && node.before.daemon?.liveNodes.contains { $0 == donor } == true
    let own: String? = node.before.daemon?.keyFingerprint ?? node.before.keyFingerprint
    return fingerprint != nil && fingerprint != own && !hearsDonor
  }

  /// The nodes whose file has changed since an editor got `original`, `time` ago.
  ///
  /// - Parameter seen: the digests of the nodes that were reached then. Any other node counts by the age of its file, or
  ///   if no node has the original any more.
  func withFileChanged(since original: String, seen: [String: String], _ time: Duration, besides newDigest: String)
    -> [String]
  {
    let others: [ApplyNode] = filter { ![nil, original, newDigest].contains($0.before.digest) }
    let isGone: Bool = !contains { $0.before.digest == original }
    return others.filter { node in
      guard let earlier = seen[node.name] else { return isGone || (node.before.fileAge ?? time) < time }
      return node.before.digest != earlier
    }.map(\.name).sorted()
  }

  /// The node whose key file the nodes without a key get: one that runs with the most common key, or else any that has one.
  var keyDonor: ApplyNode? {
    let members: [ApplyNode] = filter { $0.role != .removed }.reversed()
    let running: [ApplyNode] = members.filter { $0.before.daemon?.keyFingerprint != nil }
    guard running.isEmpty else {
      let shares: [String?: [ApplyNode]] = Dictionary(grouping: running, by: \.before.daemon?.keyFingerprint)
      func share(_ node: ApplyNode) -> Int { shares[node.before.keyFingerprint]?.count ?? 0 }
      return running.filter { $0.before.keyFingerprint == $0.before.daemon?.keyFingerprint }.max {
        share($0) < share($1)
      }
    }
    let owners: [ApplyNode] = members.filter { $0.before.keyFingerprint?.isEmpty == false }
    return owners.first { $0.before.digest != nil } ?? owners.first
  }
}
