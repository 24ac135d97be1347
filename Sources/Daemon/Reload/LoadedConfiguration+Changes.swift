// Compares a cluster file with the one that is in effect.

import Configuration
import Failover
import Peers

extension LoadedConfiguration {
  /// Whether both have the same text, and the same keys and passwords, which the text only refers to.
  func isEquivalent(to other: LoadedConfiguration) -> Bool {
    digest == other.digest && cluster == other.cluster && key.keys == other.key.keys
  }

  /// What differs for `node`, in phrases for the admin.
  func changes(since old: LoadedConfiguration, on node: NodeName) -> [String] {
    var changes = [routerChanges(since: old.cluster, on: node)]
    if cluster.name != old.cluster.name { changes.append("renamed the cluster \(old.cluster.name) to \(cluster.name)") }
    changes += cluster.addressChanges(since: old.cluster)
    changes += skippedHooks(since: old.cluster, on: node)
    let names = cluster.nodes.map(\.name)
    let oldNames = old.cluster.nodes.map(\.name)
    changes += oldNames.filter { !names.contains($0) }.map { "removed the node \($0)" }
    changes += names.filter { !oldNames.contains($0) }.map { "added the node \($0)" }
    return key.keys == old.key.keys ? changes : changes + [keyInUse]
  }

  /// Why this node would stop exchanging messages with the others; nil if it keeps a key, or needs none.
  func lossOfKey(since old: LoadedConfiguration) -> String? {
    guard let path = old.key.path, key.keys == nil, cluster.needsKey else { return nil }
    return "the cluster key \(path) is gone (restore it, for example from another node)"
  }

  /// A phrase for each virtual router that gets a new address, and has hooks that a reload does not repeat.
  private func skippedHooks(since oldCluster: ClusterConfiguration, on node: NodeName) -> [String] {
    cluster.virtualRouters.compactMap { new in
      guard let old = oldCluster.virtualRouters.first(where: { $0.vrid == new.vrid }) else { return nil }
      let hasNewAddress: Bool = !Set(new.addresses.map(\.ip)).isSubset(of: old.addresses.map(\.ip))
      let hasSkippedHook: Bool = new.notify.contains { hook in
        hook.runsOnce && hook.runs(on: node) && old.notify.contains(hook)
      }
      guard hasNewAddress, hasSkippedHook else { return nil }
      return "\(new.name): hooks without `retry` will not run for the new address until the next move"
    }
  }

  private var keyInUse: String {
    guard let keys = key.keys else { return "the cluster key is gone" }
    let others = keys.alsoAccepted.map { key in ", and also accepts \(key.fingerprint)" }
    return "this node now uses the cluster key \(keys.sealing.fingerprint)" + others.joined()
  }

  private func routerChanges(since oldCluster: ClusterConfiguration, on node: NodeName) -> String {
    let withChangedJobs = cluster.virtualRouters.filter { new in
      guard let old = oldCluster.virtualRouters.first(where: { $0.vrid == new.vrid }) else { return false }
      return old.notify != new.notify || old.verify != new.verify
    }
    let editedTrackers = cluster.trackers.filter { new in
      guard let old = oldCluster.tracker(named: new.name) else { return false }
      return old != new
    }
    return cluster.virtualRouters(for: node).changes(
      since: oldCluster.virtualRouters(for: node), changedJobs: withChangedJobs.map(\.vrid),
      changedTrackers: editedTrackers.map(\.name.rawValue), haveAlertsChanged: cluster.alerts != oldCluster.alerts)
  }
}
