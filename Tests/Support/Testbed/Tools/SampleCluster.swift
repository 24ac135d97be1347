// A cluster that tests rehearse and simulate.

import Configuration

extension ClusterConfiguration {
  /// Three managers as in the examples, but with an interval of 100 ms.
  public static let swarm = swarm()

  /// - Parameters:
  ///   - addresses: the virtual addresses.
  ///   - router: more keys of the virtual router.
  public static func swarm(
    nodes: [String] = ["10.0.10.31", "10.0.10.32", "10.0.10.33"], addresses: String = "10.0.10.39/24",
    docker: String = "process: dockerd", proxy: String = "script: [/usr/lib/vipd-test/check-proxy, --port, \"443\"]",
    router: String = "interval: 100ms"
  ) -> ClusterConfiguration {
    let priorities = [200, 150, 100]
    let nodeLines = nodes.indices.map { index in
      "  - {name: swarm\(index + 1), address: \(nodes[index]), priority: \(priorities[index])}"
    }
    let text = """
      cluster: swarm-prod
      nodes:
      \(nodeLines.joined(separator: "\n"))
      trackers:
        docker: {\(docker)}
        proxy: {\(proxy)}
      virtual_routers:
        - {name: ingress, vrid: 12, addresses: [\(addresses)], track: [docker, proxy], \(router)}

      """
    let outcome = ClusterFile.parse(text: text, fileName: "swarm.yaml")
    guard let configuration = outcome.configuration else { fatalError("\(outcome.diagnostics)") }
    return configuration
  }
}
