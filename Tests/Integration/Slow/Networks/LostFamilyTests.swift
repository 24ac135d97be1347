import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// A virtual router has an IPv4 and an IPv6 address, and hosts lose their own IPv6 addresses.
@Suite("A lost address family", .secondTier, .runsClusters, .printsDaemonLogs)
struct LostFamilyTests {
  private func withoutIPv6(on nodes: [String], _ body: (Cluster) async throws -> Void) async throws {
    let file = ClusterFile(addresses: ["10.0.10.39/24", "fd10::39/64"], trackers: ["service": "file: /run/healthy"])
    try await Cluster.with(file, on: .lan(nodes: 2), daemons: false) { cluster in
      for node in cluster.testbed.nodes { try node.perform("touch /run/healthy") }
      try cluster.startAll()
      try await cluster.holder(is: "n1")
      for node in nodes { try cluster[node].perform("ip -6 address flush dev eth0 scope global permanent") }
      try await body(cluster)
    }
  }

  @Test("If all nodes lose IPv6, the IPv4 address stays, and checks and drains still move it")
  func allNodes() async throws {
    try await withoutIPv6(on: ["n2", "n1"]) { cluster in
      let client = try await cluster.client()
      try await Task.sleep(for: .seconds(4))
      cluster.expectUndisturbed(client)
      try await cluster.expectMove { try cluster["n1"].perform("rm /run/healthy") }
      try cluster["n1"].perform("touch /run/healthy")
      try await cluster.wait(until: "n2 is drained") {
        try cluster["n2"].ask("/v1/drain", method: "POST").status == 200
      }
      #expect(cluster.testbed.holders(of: Cluster.address).map(\.name) == ["n1"])
    }
  }

  @Test("A standby without IPv6 replaces a failed service or a dead host", arguments: [false, true])
  func standby(isHostDead: Bool) async throws {
    try await withoutIPv6(on: ["n2"]) { cluster in
      try await cluster.expectMove {
        if isHostDead {
          try await cluster.inject(.hostCrash, on: "n1")
        } else {
          try cluster["n1"].perform("rm /run/healthy")
        }
      }
    }
  }

  @Test("A holder without IPv6 hands over to a node that has both families")
  func holder() async throws {
    try await withoutIPv6(on: ["n1"]) { cluster in
      try await cluster.holder(is: "n2")
      #expect(cluster["n2"].holds("fd10::39"))
    }
  }
}
