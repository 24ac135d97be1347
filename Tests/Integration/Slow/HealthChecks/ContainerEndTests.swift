import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// The proxy's container ends: Docker stops it, or it dies.
@Suite("The end of a container", .secondTier, .runsClusters, .printsDaemonLogs)
struct ContainerEndTests {
  private static let container = "0123456789abcdef"

  /// Runs `body` with a Docker stub on each node, and with the process of n1's container.
  private func withContainers(
    interval: String, _ body: (Cluster, NodeProcess) async throws -> Void
  ) async throws {
    let file = ClusterFile(
      trackers: ["proxy": "docker: {service: proxy}, interval: \(interval)"],
      more: ["connections: keep", "preempt: true"])
    try await Cluster.with(file, services: false, daemons: false) { cluster in
      let process = try await cluster["n1"].startProcess(inControlGroup: Self.container)
      for node in cluster.testbed.nodes {
        try node.startEchoService()
        try await node.startEngine(.running(container: Self.container))
        try cluster.start(node.name)
      }
      try await cluster.allNodesAreHealthy()
      try await cluster.holder(is: "n1")
      try await body(cluster, process)
    }
  }

  @Test("A container that is being stopped is a drain: its connections continue, and no failure is counted")
  func stopped() async throws {
    try await withContainers(interval: "1s") { cluster, _ in
      for round in 1...2 {
        let open = try cluster["client"].converse(with: Cluster.address)
        try cluster["n1"].setEngine(.running(container: Self.container, signal: 15))
        try await cluster.holder(is: "n2")
        if round == 1 { try await Task.sleep(for: KeptConnections.forwardingOfUnknownSegments) }
        #expect(open[0].isWhole)
        try cluster["n1"].setEngine(.running(container: Self.container))
        try await cluster.wait(until: "n1 is Active again") {
          let router = try cluster.router(on: "n1")
          #expect(!router.reason.contains("has failed"), "\(router.reason)")
          return router.state == .active
        }
        try await cluster.holder(is: "n1")
      }
    }
  }

  @Test("A container that dies is noticed before Docker reports it, and so is its restart")
  func died() async throws {
    try await withContainers(interval: "1h") { cluster, process in
      let open = try IdleClients(cluster["client"].converse(with: Cluster.address))
      try await cluster.waitForList(of: 1)
      process.kill()
      try await cluster.holder(is: "n2")
      #expect(try cluster.tracker("proxy", on: "n1").detail == "proxy has exited here")
      #expect(open.ends(within: .seconds(30)).count == 1)
      _ = try await cluster["n1"].startProcess(inControlGroup: Self.container)
      // Docker's event.
      try cluster["n1"].setEngine(.running(container: Self.container))
      try await cluster.holder(is: "n1")
    }
  }
}
