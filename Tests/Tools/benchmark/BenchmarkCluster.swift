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
  private(set) var services: [String: NodeProcess] = [:]
  private let ownsHosts: Bool

  /// - Parameter hosts: a test bed whose services already run. Default: a new one.
  init(_ contender: Contender, _ setup: Contender.Setup, on hosts: Testbed? = nil) async throws {
    testbed = try hosts ?? Testbed()
    ownsHosts = hosts == nil
    self.setup = setup
    daemon = contender.daemon(setup, for: testbed.nodes)
    do {
      for node in testbed.nodes where ownsHosts { try await startService(on: node) }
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

  /// Ends the daemons, and the hosts unless they were there before.
  func close() {
    guard !ownsHosts else { return testbed.close() }
    for node in testbed.nodes.reversed() {
      daemons[node.name]?.terminate()
      daemons[node.name]?.waitBlocking()
    }
    // vipd leaves the address to its lease if it has no successor.
    for node in testbed.holders(of: setup.address()) { try? node.deleteAddress("\(setup.address())/24") }
  }

  func startDaemon(on node: TestbedNode) throws { daemons[node.name] = try daemon.start(node) }

  func startService(on node: TestbedNode) async throws {
    services[node.name] = try await node.startHTTPService()
    if setup.check == .docker { try await node.startEngine() }
  }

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

/// Three managers of a real Docker Swarm, each with a container of the proxy.
struct BenchmarkSwarm {
  let testbed: Testbed

  init() async throws {
    testbed = try Testbed(.lanAndSwarmNetwork())
    _ = try await ProxySwarm(on: testbed.nodes)
  }

  /// The Swarm replaces a dead container after 5 s.
  func waitForProxies() async throws {
    try await eventually(within: DockerEngine.patience, "each proxy responds") {
      try testbed.nodes.allSatisfy { node in
        let command = Contender.Setup.checkCommand
        return try node.run(command[0], Array(command.dropFirst())).status.isSuccess
      }
    }
  }
}
