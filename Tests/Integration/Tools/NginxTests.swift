import Glibc
import Repository
import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// HTTP requests to nginx on the nodes, through the virtual address.
@Suite("nginx through the virtual address", .secondTier, .runsClusters, .printsDaemonLogs)
struct NginxTests {
  /// Three nodes with nginx, and a tracker for it.
  private func withNginx(
    addresses: [String], _ body: (Cluster) async throws -> Void
  ) async throws {
    let file = ClusterFile(addresses: addresses, trackers: ["nginx": "process: nginx, weight: -120"])
    try await Cluster.with(file, services: false) { cluster in
      for node in cluster.testbed.nodes { try node.startNginx() }
      try await cluster.allNodesAreHealthy()
      try await cluster.holder(is: "n1")
      try await body(cluster)
    }
  }

  @Test("With the command in the documentation, nginx serves for five more seconds after Docker has told it to stop")
  func stopsLate() async throws {
    try await Cluster.with(ClusterFile(), services: false, daemons: false) { cluster in
      let node = cluster["n1"]
      try node.startNginx().terminate()  // writes the configuration
      let page = try node.run("cat", ["\(Repository.root)/Packaging/Documentation/tutorials/Container.md"]).output
      let command = try #require(page.firstMatch(of: /sh -c '(trap .+)'/)).output.1
        .replacing("nginx -", with: "nginx -e stderr -c /run/nginx/nginx.conf -")
      let proxy = try node.spawn("sh", ["-c", String(command)])
      func answers() throws -> Bool {
        try node.run("curl", ["--silent", "--max-time", "1", "http://127.0.0.1/"]).status.isSuccess
      }
      try await cluster.wait(until: "nginx answers", answers)
      proxy.send(SIGQUIT)
      let begin = ContinuousClock.now
      while try answers() {}
      #expect(ContinuousClock.now - begin > .seconds(4))
      #expect(try await proxy.wait().isSuccess)
    }
  }

  @Test("If the holder's host dies, nginx on the next node answers", arguments: ["10.0.10.39/24", "fd10::39/64"])
  func hostDeath(_ address: String) async throws {
    try await withNginx(addresses: [address]) { cluster in
      let plain = String(address.prefix { $0 != "/" })
      try await cluster.expectMove(of: plain) { try cluster.testbed.killHost(cluster["n1"]) }
      try expectCurl(plain, from: cluster, answeredBy: "n2")
    }
  }

  @Test("The address moves when nginx dies, and returns when nginx is started again")
  func nginxDeath() async throws {
    try await withNginx(addresses: ["10.0.10.39/24"]) { cluster in
      try expectCurl("10.0.10.39", from: cluster, answeredBy: "n1")
      try await cluster.expectMove {
        try cluster["n1"].require("pkill", ["-KILL", "-x", "nginx"])
      }
      try cluster["n1"].startNginx()
      try await cluster.holder(is: "n1")
      _ = try await cluster.client()
      try expectCurl("10.0.10.39", from: cluster, answeredBy: "n1")
    }
  }

  /// Sends one request with curl, as a client that is independent of the test bed.
  private func expectCurl(_ address: String, from cluster: Cluster, answeredBy node: String) throws {
    let host = address.contains(":") ? "[\(address)]" : address
    let result = try cluster.testbed.client.run("curl", ["--silent", "--max-time", "5", "http://\(host)/"])
    #expect(result.status.isSuccess && result.output == "\(node)\n", "\(result)")
  }
}
