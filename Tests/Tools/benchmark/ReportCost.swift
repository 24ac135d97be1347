// The CPU time that the reports between nodes cost.

import Testbed

enum ReportCost {
  static let nodes = 7

  /// The largest share of one core that the reports use on a node. The thread of vipd's control server does nothing else here.
  static func measure(for duration: Duration) async throws -> Double {
    let testbed = try Testbed(.lan(nodes: nodes))
    defer { testbed.close() }
    let lines = testbed.nodes.enumerated().map { "  - {name: \($1.name), address: 10.0.10.\(31 + $0)}" }
    let daemon = DaemonUnderTest.vipd(
      file: """
        cluster: reports
        nodes:
        \(lines.joined(separator: "\n"))
        virtual_routers: [{name: ingress, vrid: 12, addresses: [10.0.10.39/24], interval: 1s}]

        """)
    var daemons: [String: NodeProcess] = [:]
    for node in testbed.nodes { daemons[node.name] = try daemon.start(node) }
    try await eventually("n1 holds the address") { testbed.holders(of: "10.0.10.39").map(\.name) == ["n1"] }
    try await Task.sleep(for: Footprint.start)
    return try await ProcessFamily.processorShares(of: daemons, during: duration, threads: "NIO").values.max() ?? 0
  }
}
