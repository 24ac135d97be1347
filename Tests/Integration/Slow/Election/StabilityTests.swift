import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// Many virtual routers on a busy machine: no node may take over from a healthy holder.
@Suite("Stability", .secondTier, .runsClusters, .printsDaemonLogs)
struct StabilityTests {
  @Test("Ten virtual routers while all processors and much memory are in use: no transition")
  func tenRouters() async throws {
    var file = ClusterFile()
    file.routers = (1...10).map {
      ClusterFile.Router(name: "router\($0)", vrid: $0, addresses: ["10.0.10.\(100 + $0)/24"])
    }
    try await Cluster.with(file) { cluster in
      for router in file.routers { try await cluster.holder(of: router.name, is: "n1") }
      let before = try transitions(cluster)
      try cluster.testbed.client.startHogs(memory: "300M")
      let sent = try cluster.status("n1").virtualRouters.map(\.advertisementsSent)
      try await cluster.wait(within: .seconds(60), until: "each holder has sent 50 more advertisements") {
        try zip(cluster.status("n1").virtualRouters, sent).allSatisfy { $0.advertisementsSent >= $1 + 50 }
      }
      #expect(try transitions(cluster) == before)
      #expect(try !cluster.status("n1").timerDelay.buckets.isEmpty)
    }
  }

  /// The transition counts of all virtual routers on each node.
  private func transitions(_ cluster: Cluster) throws -> [String: [Int]] {
    var all: [String: [Int]] = [:]
    for node in cluster.testbed.nodes {
      all[node.name] = try cluster.status(node.name).virtualRouters.map(\.transitions)
    }
    return all
  }
}
