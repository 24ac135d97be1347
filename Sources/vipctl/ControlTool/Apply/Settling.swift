import Status

/// Decides whether a change has settled. What was already broken before it does not count, so a repair goes through.
enum Settling {
  /// Why the next node must not change yet; nil if it may. Addresses are not judged, because nodes with different
  /// files disagree about them.
  static func obstacle(onNode now: NodeStatus, before: NodeStatus) -> String? {
    for hook in now.hooks {
      let earlier = before.hooks.first { $0.virtualRouter == hook.virtualRouter }
      if let earlier {
        // A new role runs other hooks, which may have been broken all along.
        let wasWorking = earlier.isDone && earlier.warning == nil
        guard wasWorking, earlier.role == hook.role else { continue }
      }
      if let failure = hook.failure ?? hook.warning { return "\(hook.virtualRouter): a hook fails: \(failure)" }
      if hook.isRunning { return "\(hook.virtualRouter): a hook is still running" }
    }
    return nil
  }

  /// Why the cluster is worse off than before; nil if it is not. A move is no reason.
  ///
  /// - Parameter removed: a node that must have handed its addresses over.
  static func obstacle(inCluster now: ClusterSummary, before: ClusterSummary, removed: String? = nil) -> String? {
    for address in now.addresses {
      if let removed, address.holders.contains(removed) { return "\(removed) still holds \(address.title)" }
      let wasBroken = before.addresses.contains { $0.virtualRouter == address.virtualRouter && $0.state < .held }
      if address.state < .held, !wasBroken { return "\(address.affectedTitle) is \(address.stateInWords)" }
    }
    return nil
  }
}
