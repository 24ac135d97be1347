// How much a cluster file depends on the cluster key, without which the nodes cannot talk to each other.

extension ClusterConfiguration {
  /// How much a configuration depends on the cluster key.
  public enum KeyNeed: Sendable, Hashable {
    /// There is no other node.
    case none
    /// Plain VRRP is safe, but the nodes know nothing of each other's health.
    case recommended
    /// The configuration is not safe without the key.
    /// - Parameter setting: what is not safe with plain VRRP: `'when_cut_off: release' of database`.
    case required(setting: String)
  }

  /// Whether the nodes need the cluster key. If several settings require it, the first one is named.
  public var keyNeed: KeyNeed {
    guard nodes.count > 1 else { return .none }
    for router in virtualRouters {
      if router.needsQuorum { return .required(setting: "'when_cut_off: release' of \(router.name)") }
    }
    return .recommended
  }
}
