import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// IPv4 and IPv6: all addresses of a virtual router move together.
@Suite("Families", .runsClusters, .printsDaemonLogs)
struct FamilyTests {
  private static let both = ["10.0.10.39/24", "fd10::39/64"]

  @Test("Addresses of both families move together")
  func together() async throws {
    let file = ClusterFile(addresses: Self.both, trackers: ["docker": "process: dockerd, weight: -120"])
    try await Cluster.with(file) { cluster in
      let docker = try cluster.testbed.nodes.map { try $0.startProcess(named: "dockerd") }
      try await cluster.allNodesAreHealthy()
      try await cluster.holder(is: "n1")
      #expect(try cluster.status("n1").virtualRouters.map(\.family) == [.ipv4, .ipv6])
      let clients = [try await cluster.client(), try await cluster.client(to: "fd10::39")]
      docker[0].kill()
      try await cluster.holder(is: "n2")
      for client in clients { try await client.waitForAnswer(from: "n2", for: .milliseconds(100)) }
      try cluster["n1"].startProcess(named: "dockerd")
      try await cluster.holder(is: "n1")
      for client in clients {
        try await client.waitForAnswer(from: "n1", for: .milliseconds(100))
        // While both nodes have the address for a moment, either may answer a neighbor's request.
        let order = client.stop().responders
        #expect(order.first == "n1" && order.last == "n1" && Set(order) == ["n1", "n2"], "\(order)")
      }
    }
  }

  @Test("A virtual router with only IPv6 addresses fails over")
  func alone() async throws {
    let file = ClusterFile(addresses: ["fd10::39/64", "fd10::40/64"])
    try await Cluster.with(file) { cluster in
      try await cluster.holder(is: "n1")
      let router = try cluster.router(on: "n1")
      #expect(router.family == .ipv6 && router.activeRouter?.address == "fd10::31")
      // RFC 9568 §5.2.9 requires a link-local address first, so there is one more than in the file.
      #expect(router.addresses.map(\.address).first?.hasPrefix("fe80:") ?? false)
      #expect(router.addresses.count == 3)
      try await cluster.expectMove(of: "fd10::39") { try cluster.testbed.killHost(cluster["n1"]) }
      let addresses = try cluster["n2"].run("ip", ["-6", "addr", "show", "dev", "eth0"]).output
      let virtual = addresses.split(separator: "\n").filter { $0.contains("fd10::39/") || $0.contains("fd10::40/") }
      #expect(virtual.count == 2)
      #expect(virtual.allSatisfy { !$0.contains("tentative") && !$0.contains("dadfailed") }, "\(addresses)")
    }
  }
}
