// Converts a cluster file to a simulated cluster.

import Configuration
import NetworkTypes
import VRRP

extension SimulatedCluster {
  /// Contains only this virtual router and its nodes, because elections do not affect each other.
  init(_ router: ClusterConfiguration.VirtualRouter, of configuration: ClusterConfiguration) {
    let nodes = configuration.nodes.enumerated().compactMap { number, node -> Node? in
      let mine = configuration.virtualRouters(for: node.name).filter { $0.vrid == router.vrid }
      guard !mine.isEmpty else { return nil }
      return Node(name: node.name.rawValue, virtualRouters: mine.map { $0.simulated(onHost: number) })
    }
    self.init(nodes: nodes)
  }
}

extension VirtualRouterConfiguration {
  /// Adds what vipd learns from its host, and not from the cluster file.
  fileprivate func simulated(onHost number: Int) -> Self {
    var router = self
    for (index, family) in families.enumerated() {
      // An address in the network of the node's own one is on the same interface, whatever its name.
      for (position, virtual) in family.addresses.enumerated()
      where virtual.address.network(contains: family.localAddress) {
        router.families[index].addresses[position].interface = nil
      }
      // IPv6 multicast is sent from the interface's link-local address (TX-3).
      if settings.transport == .multicast, family.family == .ipv6 {
        router.families[index].primaryAddress = .linkLocal(ofHost: number)
      }
    }
    return router
  }
}
