// What a cluster file means that has only nodes, addresses, and health checks. The daemon's own parser says that, so
// the simulations follow each change of a default.

import Configuration
import NetworkTypes
import VRRP

extension Blueprint {
  /// The same nodes, addresses, and trackers, with the default for each priority, weight, timer, and other key.
  public var withDefaults: Blueprint {
    let outcome = ClusterFile.parse(text: defaultFile, fileName: "default.yaml")
    guard let cluster = outcome.configuration else { preconditionFailure("\(outcome.diagnostics)\n\(defaultFile)") }
    var blueprint = self
    for index in routers.indices {
      let views = cluster.nodes.map { node in cluster.virtualRouters(for: node.name)[index] }
      blueprint.routers[index].candidates = zip(nodes, views).map { Candidate(node: $0.name, priority: $1.priority) }
      blueprint.routers[index].interval = views[0].interval
      blueprint.routers[index].settings = views[0].settings
      blueprint.routers[index].trackers = views[0].trackers
      blueprint.routers[index].password = views[0].password
    }
    return blueprint
  }

  private var defaultFile: String {
    var lines = ["cluster: simulation", "nodes:"]
    lines += nodes.map { node in "  - {name: \(node.name), address: \(node.addresses.map(\.description))}" }
    let trackers = Set(routers.flatMap(\.trackers).map(\.tracker)).sorted()
    if !trackers.isEmpty { lines += ["trackers:"] + trackers.map { "  \($0): {process: \($0)}" } }
    lines.append("virtual_routers:")
    for router in routers {
      let addresses = router.addresses.map(\.description)
      let track = router.trackers.map(\.tracker)
      lines.append("  - {name: \(router.name), vrid: \(router.vrid), addresses: \(addresses), track: \(track)}")
    }
    return lines.joined(separator: "\n") + "\n"
  }
}
