import NetworkTypes
import Testbed

/// Times vipctl's maintenance commands on the standby n2 of a healthy cluster.
struct CommandTimer {
  /// How long one command took in a cluster of one size.
  struct Timing: Sendable, Encodable {
    var command: String
    var nodes: Int
    /// One value for each run, in ascending order.
    var seconds: [Double]

    var median: Double { seconds[seconds.count / 2] }
  }

  private let cluster: Cluster
  private var node: TestbedNode { cluster["n2"] }
  private var nodeCount: Int { cluster.testbed.nodes.count }
  private var filePath: String { cluster.program(on: node.name).filePath }

  static func measure(nodes: Int) async throws -> [Timing] {
    try await Testbed.with(.lan(nodes: nodes)) { testbed in
      let cluster = try await Cluster(on: testbed) { _ in
        .vipd(file: clusterFile(nodes: nodes))
      } services: { node in
        try node.installTrivialScript()
        try await node.startRemoteShell()
      }
      try cluster.startAll()
      let timer = CommandTimer(cluster: cluster)
      try timer.vipctl(["wait", "--timeout", "60s"]).requireSuccess("the first `vipctl wait`")
      return [try timer.timeWait(), try timer.timeDryRun(), try timer.timeApply()]
    }
  }

  /// - Parameter argument: for the script, which ignores it. Another value makes it another health check.
  static func clusterFile(nodes: Int, addresses: Int = 1, argument: String = "old") -> String {
    let nodeLines = (1...nodes).map { "  - {name: n\($0), address: 10.0.10.\(30 + $0)}" }
    let addressList = (1...addresses).map { "10.0.10.\(100 + $0)/24" }.joined(separator: ", ")
    return """
      cluster: benchmark
      nodes:
      \(nodeLines.joined(separator: "\n"))
      trackers:
        trivial: {script: [\(TestbedNode.trivialScript), \(argument)], interval: 1s}
      virtual_routers:
        - {name: main, vrid: 39, addresses: [\(addressList)], track: [trivial]}

      """
  }

  private func timeWait() throws -> Timing {
    try time("wait", runs: 3) { try vipctl(["wait", "--timeout", "60s"]).requireSuccess("vipctl wait") }
  }

  private func timeDryRun() throws -> Timing {
    let pathInRun = String(filePath.trimmingPrefix("/run/"))
    try node.write(Self.clusterFile(nodes: nodeCount, argument: "new"), toRun: pathInRun)
    let timing = try time("reload --dry-run", runs: 3) {
      // The exit code is 1 whether a changed file would be accepted or refused.
      let plan = try vipctl(["reload", "--dry-run", "--json"]).output
      guard plan.contains(#""accepted""#) else { throw TestbedError("vipctl reload --dry-run", cause: plan) }
    }
    try node.write(Self.clusterFile(nodes: nodeCount), toRun: pathInRun)
    return timing
  }

  /// Adds an address. One run is enough, because it is the sum of several steps on each node.
  private func timeApply() throws -> Timing {
    let draft = try node.write(Self.clusterFile(nodes: nodeCount, addresses: 2), toRun: "draft.yaml")
    return try time("apply", runs: 1) {
      let result = try vipctl(["apply", "--yes", "--path", filePath, draft])
      try result.requireSuccess("vipctl apply")
      // It also succeeds if it has waited in vain for the cluster to be ready.
      if result.output.contains("not ready") { throw TestbedError("vipctl apply", cause: result.output) }
    }
  }

  private func time(_ command: String, runs: Int, _ body: () throws -> Void) throws -> Timing {
    let seconds: [Double] = try (1...runs).map { _ in
      try Task.checkCancellation()
      let begin = Instant.now()
      try body()
      return (Instant.now() - begin) / .seconds(1)
    }
    return Timing(command: command, nodes: nodeCount, seconds: seconds.sorted())
  }

  private func vipctl(_ arguments: [String]) throws -> CommandResult {
    let path = "/run/remote-shell:\(try Programs.directory()):/usr/sbin:/usr/bin:/sbin:/bin"
    return try node.run(Programs.beside("vipctl"), arguments, environment: ["PATH": path])
  }
}
