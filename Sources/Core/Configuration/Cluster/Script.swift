extension ClusterConfiguration {
  /// A command that a node runs for a tracker, a hook, or an alert. `vipctl check` and `vipctl doctor` examine the same
  /// list of these.
  public struct Script: Sendable {
    /// The entry of the cluster file that has the command. An index counts from 0, in `notify` or in `alerts`.
    public enum Origin: Sendable {
      case tracker(TrackerName)
      case hook(of: VirtualRouterName, index: Int)
      case alert(index: Int)
    }

    public let origin: Origin
    /// The program's absolute path and its arguments.
    public let command: [String]
    /// The user that the file names, which may be root; nil for the sandbox of vipd-checks.
    public let user: String?

    public var isTracker: Bool {
      if case .tracker = origin { true } else { false }
    }
  }

  /// The scripts that `node` runs: those of its trackers, then its hooks, and then the alerts.
  public func scripts(on node: NodeName) -> [Script] {
    let routers = virtualRouters.filter { router in router.candidates.contains { $0.node == node } }
    let tracked = routers.flatMap { router in router.on(node).trackers.map(\.tracker) }
    var scripts: [Script] = []
    for tracker in trackers where tracked.contains(tracker.name) {
      guard case .script(let check) = tracker.kind else { continue }
      scripts.append(Script(origin: .tracker(tracker.name), command: check.command, user: tracker.user))
    }
    for router in routers {
      for (index, hook) in router.notify.enumerated() where hook.request == nil && hook.runs(on: node) {
        scripts.append(Script(origin: .hook(of: router.name, index: index), command: hook.command, user: hook.user))
      }
    }
    for (index, alert) in alerts.enumerated() where alert.request == nil {
      scripts.append(Script(origin: .alert(index: index), command: alert.command, user: alert.user))
    }
    return scripts
  }
}
