import Configuration
import Failover
import NetworkTypes
import RouterTypes

/// What this vipd leaves to the next one, which knows only the file on disk. It could neither remove the addresses and
/// routes that this file drops, nor run the stop hooks of a virtual router that it drops.
struct RestartPlan {
  /// The virtual routers that continue. They have the next file's addresses and routes, because the next vipd continues
  /// as the holder only of addresses that it finds in the kernel. All else waits for the next vipd.
  private(set) var kept: [VirtualRouterConfiguration] = []
  /// The names of the virtual routers that this vipd must give up, with their stop hooks.
  private(set) var dropped: Set<String> = []
  /// The names of the continuing virtual routers that get another hook.
  private(set) var withNewHooks: Set<String> = []

  /// - Parameter nextNode: this node's name in the `next` file.
  init(from context: NodeContext, to next: ClusterConfiguration, as nextNode: NodeName) {
    let present: ClusterConfiguration = context.cluster
    let node: NodeName = context.name
    let oldRouters = context.ownRouters
    let newRouters = next.virtualRouters(for: nextNode, without: context.ledger.addressesInUse)
    for new in newRouters {
      guard let index = new.predecessor(in: oldRouters, new: newRouters) else { continue }
      var router = oldRouters[index]
      let oldHooks = present.hooks(of: router, on: node)
      let newHooks = next.hooks(of: new, on: nextNode)
      guard new.canReconfigureInPlace(from: router) else { continue }
      for family in router.families.indices { router.families[family].addresses = new.families[family].addresses }
      router.routes = new.routes
      if new.settings.isLeased { router.settings.isLeased = true }
      kept.append(router)
      if newHooks != oldHooks { withNewHooks.insert(router.name) }
    }
    dropped = Set(oldRouters.map(\.name)).subtracting(kept.map(\.name))
  }
}

extension ClusterConfiguration {
  fileprivate func hooks(of router: VirtualRouterConfiguration, on node: NodeName) -> Set<Program> {
    Set(virtualRouters.filter { $0.name.rawValue == router.name }.flatMap(\.notify).filter { $0.runs(on: node) })
  }
}
