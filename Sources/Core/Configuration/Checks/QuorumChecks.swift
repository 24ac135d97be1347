// Checks a virtual router in quorum mode (`when_cut_off: release`), which rules out several other settings.
//
// In quorum mode, a node holds the addresses only while a majority of all nodes votes for it. The term is the time for
// which a vote binds its voter, so the failover from a dead holder takes about one term.

import RouterTypes
import TextOutput
import VRRP

struct QuorumChecks {
  private static let minNodes = 3
  /// A longer term gets a warning, unless the file sets `timeout`.
  private static let maxExpectedTerm = Duration.seconds(5)

  /// What messages call quorum mode.
  private let mode = "'when_cut_off: release'"
  private let router: ClusterConfiguration.VirtualRouterEntry
  /// The virtual router's entry in the file.
  private let yaml: YAMLNode
  private var problems = Problems()

  private init(router: ClusterConfiguration.VirtualRouterEntry, yaml: YAMLNode) {
    self.router = router
    self.yaml = yaml
  }

  /// The errors and warnings about the quorum of `router`; none if it needs no quorum.
  static func problems(
    of router: ClusterConfiguration.VirtualRouterEntry, at yaml: YAMLNode, in cluster: ClusterConfiguration,
    root: YAMLNode
  ) -> Problems {
    guard let term = router.term else { return Problems() }
    var checks = QuorumChecks(router: router, yaml: yaml)
    checks.checkVoters(cluster.nodes)
    checks.checkSettings()
    checks.checkAddressOwner(among: cluster.nodes, entries: root.entries(of: "nodes"))
    checks.checkRoutes()
    checks.checkTerm(term)
    return checks.problems
  }

  private mutating func checkVoters(_ nodes: [ClusterConfiguration.NodeEntry]) {
    let place = yaml["when_cut_off"]
    if nodes.count < Self.minNodes {
      problems.error(
        "\(mode) needs three nodes: with fewer, no majority is left if one fails", at: place,
        hint: "add a small host that only votes: {name: witness, address: …, witness: true}")
    } else if nodes.count(where: { !$0.isWitness }) == 1 {
      problems.warn("only one node is not a witness, so no other can take over", at: place)
    }
  }

  private mutating func checkSettings() {
    if !router.isLeased {
      problems.error(
        "\(mode) needs the lease, which removes the addresses if vipd hangs", at: yaml["lease"],
        hint: "remove 'lease: off'")
    }
    if router.interval > .oneSecond { problems.error("\(mode) needs an interval of at most 1s", at: yaml["interval"]) }
    if router.keepsConnections {
      problems.error(
        "\(mode) cannot keep connections: the old holder would continue to write", at: yaml["connections"],
        hint: "remove 'connections'")
    }
  }

  private mutating func checkAddressOwner(among nodes: [ClusterConfiguration.NodeEntry], entries: [YAMLNode]) {
    for (node, entry) in zip(nodes, entries) where node.priority == .addressOwner {
      guard let place = entry["priority"] else { continue }
      problems.error("\(mode) does not work with an address owner", at: place, hint: "use 254 or less")
      return
    }
  }

  private mutating func checkRoutes() {
    let addresses = router.addresses.map(\.ip)
    for (route, place) in zip(router.routes, yaml.entries(of: "routes"))
    where !router.withSource(route).ends(with: addresses) {
      problems.warn(
        "this route stays on a host whose vipd is killed or frozen, while the next holder has it too", at: place,
        hint: "set its 'source' to a virtual address")
    }
  }

  private mutating func checkTerm(_ term: Duration) {
    if term > Self.maxExpectedTerm, yaml["timeout"] == nil {
      problems.warn(
        "a failover takes \(term.inWords), because each program may take \(router.timeout.written) to stop",
        at: yaml["when_cut_off"],
        hint: "set 'timeout' to the time that they need")
    }
  }
}
