/// What a node reports about its latest alert. It changes when a delivery begins, and again when that has succeeded.
struct LastAlert: Sendable, Hashable {
  /// The ``AlertState/digest`` of the message.
  var digest: UInt64
  /// How many messages this run of vipd has delivered.
  var deliveries: UInt64
}

/// The other nodes' latest alerts, by which a sender learns that the last message is no longer its own.
struct PeerAlerts: Sendable {
  /// Those of the live nodes that the cluster file lists before this one, by name.
  var earlier: [String: LastAlert] = [:]
  /// Those of the nodes that it lists after this one, even if they are silent now.
  var later: [String: LastAlert] = [:]

  /// The digests of the messages that this node has become responsible for.
  ///
  /// An earlier node corrects its own messages for as long as it runs. So two senders never reply to each other.
  func digests(since old: PeerAlerts) -> [UInt64] {
    let new: [String: LastAlert] = later.filter { node, alert in old.later[node] != alert }
    let abandoned: [String: LastAlert] = old.earlier.filter { node, _ in earlier[node] == nil }
    return new.values.map(\.digest) + abandoned.values.map(\.digest)
  }
}

extension PeerAlerts {
  init(_ cluster: ClusterReports) {
    for (node, known) in cluster.liveNodes.prefix(while: { $0.name != cluster.local.name }) {
      earlier[node] = known.lastAlert
    }
    for node in cluster.nodeNames.drop(while: { $0 != cluster.local.name }).dropFirst() {
      later[node] = cluster.reports[node]?.lastAlert
    }
  }
}
