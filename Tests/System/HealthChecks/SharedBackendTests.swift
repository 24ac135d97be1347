import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// The health checks of all nodes depend on one server.
@Suite("A shared backend", .runsClusters, .printsDaemonLogs)
struct SharedBackendTests {
  @Test("Its outages move nothing, but a holder that alone cannot reach it hands over")
  func outages() async throws {
    let layout = TestbedLayout.lan()
    let backend = layout.client.interfaces[0].addresses[0].prefix { $0 != "/" }
    let file = ClusterFile(trackers: ["database": "tcp: '\(backend):80'"])
    try await Cluster.with(file, on: layout, daemons: false) { cluster in
      let server = cluster.testbed.client
      try await server.startHTTPService()
      try cluster.startAll()
      try await cluster.holder(is: "n1")
      try await cluster.allNodesAreHealthy()
      let client = try await cluster.client()
      for _ in 1...3 {
        try server.filterInput("tcp dport 80 reject with tcp reset")
        for node in ["n1", "n2", "n3"] {
          try await cluster.wait(until: "it fails on \(node)") { try cluster.tracker("database", on: node).up == false }
        }
        try server.openInput()
        try await cluster.allNodesAreHealthy()
      }
      cluster.expectUndisturbed(client)
      try await cluster.expectMove { try cluster["n1"].filterInput("tcp sport 80 drop") }
    }
  }
}
