// Three nodes, each with an HTTP service and the daemon under test. n1 is the holder at the start of each run.

import Glibc
import HostTools
import NetworkTypes
import Testbed

final class BenchmarkCluster {
  let testbed: Testbed
  let setup: Contender.Setup
  private let daemon: DaemonUnderTest
  private(set) var daemons: [String: NodeProcess] = [:]

  init(_ contender: Contender, _ setup: Contender.Setup) async throws {
    testbed = try Testbed()
    self.setup = setup
    daemon = contender.daemon(setup, for: testbed.nodes)
    do {
      for node in testbed.nodes {
        try await node.startHTTPService()
        if setup.checks != .none { try node.startProcess(named: "dockerd") }
      }
      // The holder comes first. Otherwise hundreds of virtual routers of keepalived compete without end.
      try startDaemon(on: testbed.nodes[0])
      try await settle()
      for node in testbed.nodes.dropFirst() { try startDaemon(on: node) }
      try await settle()
    } catch {
      // If the cluster did not settle, the end of each log shows why.
      for (node, daemon) in daemons.sorted(by: { $0.key < $1.key }) {
        let lines = daemon.log.split(separator: "\n").suffix(12).joined(separator: "\n  ")
        let text = Array("\(node):\n  \(lines)\n".utf8)
        _ = write(STDERR_FILENO, text, text.count)
      }
      close()
      throw error
    }
  }

  func close() { testbed.close() }

  func startDaemon(on node: TestbedNode) throws { daemons[node.name] = try daemon.start(node) }

  /// Waits until n1 has held all addresses for two intervals, at least 200 ms, in which the other nodes become Backups.
  func settle() async throws {
    // Three addresses are checked instead of hundreds.
    let last = setup.virtualRouters - 1
    let addresses = Set([0, last / 2, last]).map { setup.address($0) }
    var since: Instant?
    try await eventually(within: .seconds(60), "n1 holds the addresses") {
      let isSettled = addresses.allSatisfy { testbed.holders(of: $0).map(\.name) == ["n1"] }
      guard isSettled else {
        since = nil
        return false
      }
      let begin = since ?? .now()
      since = begin
      return Instant.now() - begin > .milliseconds(max(200, 2 * setup.interval))
    }
  }
}
