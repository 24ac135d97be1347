import Status

/// Decides whether a change has settled. A fault that was as bad before it does not count, so a repair goes through.
enum Settling {
  /// Why the rollout cannot go on yet.
  struct Obstacle: Sendable, Equatable {
    /// How long it must last to be clear evidence against the file.
    enum Weight: Sendable {
      case failure
      /// No node reaches an address that has not moved.
      case unreachable
      /// It may end by itself until the timeout.
      case delay
    }

    let text: String
    var weight: Weight = .delay
  }

  /// Judges a node that has just reloaded. Addresses are not judged, because nodes with different files disagree about
  /// them.
  static func obstacle(onNode now: DaemonState, before: DaemonState) -> Obstacle? {
    for hook in now.hooks {
      if let earlier = before.hooks.first(where: { $0.virtualRouter == hook.virtualRouter }) {
        // A new role runs other hooks, which may have been broken all along.
        guard earlier.isDone, earlier.warning == nil, earlier.role == hook.role else { continue }
      }
      if let cause = hook.warning {
        return Obstacle(text: "\(hook.virtualRouter): a hook has failed: \(cause)", weight: .failure)
      }
      if let cause = hook.failure { return Obstacle(text: "\(hook.virtualRouter): a hook fails: \(cause)") }
      if hook.isRunning { return Obstacle(text: "\(hook.virtualRouter): a hook is still running") }
    }
    return nil
  }

  /// Judges the virtual routers that a node has left, by the views of their other members.
  static func obstacle(afterDepartureOf node: ApplyNode, views: [DaemonState.Router], before: [DaemonState.Router])
    -> Obstacle?
  {
    let left: [DaemonState.Router] = views.filter { view in
      node.leftRouters.contains { $0.isSame(asNamed: view.name, with: view.addresses) }
    }
    if let held = left.first(where: { $0.holders.contains(node.name) }) {
      return Obstacle(text: "it still holds \(held.addresses.first ?? held.name)")
    }
    return obstacle(in: left, before: before)
  }

  /// Why the virtual routers are worse off than before; nil if they are not. A move is no reason.
  ///
  /// - Parameter views: each member's view of each of its virtual routers.
  static func obstacle(in views: [DaemonState.Router], before: [DaemonState.Router]) -> Obstacle? {
    let obstacles: [Obstacle] = views.compactMap { view in
      guard let fault = view.fault else { return nil }
      let earlier: [DaemonState.Router] = before.filter { $0.isSame(asNamed: view.name, with: view.addresses) }
      if earlier.contains(where: { $0.excuses(view) }) { return nil }
      // After a move, the service may need a while.
      let isClear: Bool =
        view.isUnreachable && !view.isInTransition && earlier.allSatisfy { $0.holders == view.holders }
      return Obstacle(text: fault, weight: isClear ? .unreachable : .delay)
    }
    return obstacles.first { $0.weight == .unreachable } ?? obstacles.first
  }
}
