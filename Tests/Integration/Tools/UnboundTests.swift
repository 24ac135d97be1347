import Glibc
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// The section "DNS servers" of HealthChecks.md, with its check and its settings, against the real Unbound.
@Suite("Unbound through the virtual address", .secondTier, .runsClusters, .printsDaemonLogs)
struct UnboundTests {
  private static let guide = "HealthChecks.md"
  private static let address = "10.0.10.39"

  @Test("The address moves when Unbound hangs, although its TCP port still accepts connections")
  func hang() async throws {
    try await withUnbound(settings: documentedSettings()) { cluster, holdersServer in
      try await awaitAnswer(in: cluster)
      holdersServer.suspend()
      try await cluster.holder(is: "n2")
      try await awaitAnswer(in: cluster)
      #expect(try cluster["n1"].listens(on: 53))
    }
  }

  @Test("The address moves when Unbound refuses queries, although dig still succeeds")
  func refusal() async throws {
    let settings = try documentedSettings()
    try await withUnbound(settings: settings) { cluster, holdersServer in
      try configure(cluster["n1"], with: settings + "  access-control: 127.0.0.0/8 refuse\n")
      holdersServer.send(SIGHUP)
      try await cluster.awaitStatus(on: "n1", saying: "REFUSED")
      try await cluster.holder(is: "n2")
      try await awaitAnswer(in: cluster)
      let dig = try cluster["n1"].run("dig", ["@127.0.0.1", "health.home.arpa."])
      #expect(dig.status.isSuccess && dig.output.contains("REFUSED"), "\(dig)")
    }
  }

  @Test("Without interface-automatic, clients get no answer from the virtual address, and the status is OK")
  func wrongSourceAddress() async throws {
    let settings = try documentedSettings().replacing("  interface-automatic: yes\n", with: "")
    try await withUnbound(settings: settings) { cluster, _ in
      try await awaitAnswer(from: "10.0.10.31", in: cluster)
      let isServed = try clientGetsAnswer(from: Self.address, in: cluster)
      #expect(!isServed)
      try await cluster.awaitStatus(on: "n1", saying: "system-test: OK")
    }
  }

  private func documentedSettings() throws -> String {
    try DocumentationPage.block(of: Self.guide, with: "local-data:").replacing("192.168.20", with: "10.0.10")
  }

  /// Two nodes with Unbound and the guide's check. n1 holds the address.
  private func withUnbound(
    settings: String, _ body: (Cluster, _ holdersServer: NodeProcess) async throws -> Void
  ) async throws {
    let block = try DocumentationPage.block(of: Self.guide, with: "/usr/bin/host")
    let check = try #require(block.firstMatch(of: /dns: \{(.+)\}/)).output.1
    let file = ClusterFile(trackers: ["dns": String(check)])
    try await Cluster.with(file, on: .lan(nodes: 2), services: false, daemons: false) { cluster in
      var servers: [NodeProcess] = []
      for node in cluster.testbed.nodes {
        try configure(node, with: settings)
        servers.append(try node.spawn("/usr/sbin/unbound", ["-d", "-c", "/run/unbound.conf"]))
        try await cluster.wait(until: "Unbound listens on \(node.name)") { try node.listens(on: 53) }
      }
      try cluster.startAll()
      try await cluster.allNodesAreHealthy()
      try await cluster.holder(is: "n1")
      try await body(cluster, servers[0])
    }
  }

  /// Writes Unbound's configuration. The added lines keep Unbound away from the files that the nodes share.
  private func configure(_ node: TestbedNode, with settings: String) throws {
    let isolation = """
        username: ""
        chroot: ""
        pidfile: ""
        use-syslog: no

      """
    try node.write(settings + isolation, toRun: "unbound.conf")
  }

  private func awaitAnswer(from server: String = UnboundTests.address, in cluster: Cluster) async throws {
    try await cluster.wait(until: "\(server) answers the client") { try clientGetsAnswer(from: server, in: cluster) }
  }

  private func clientGetsAnswer(from server: String, in cluster: Cluster) throws -> Bool {
    try cluster.testbed.client.run("host", ["-W", "1", "-t", "A", "health.home.arpa.", server]).status.isSuccess
  }
}
