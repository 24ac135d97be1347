import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport
@testable import Status

/// Firewalls and outdated files that make nodes lose advertisements, while the network of the address works. With VRRP
/// alone, there would be two holders until the cause is fixed.
@Suite("A Backup asks before it takes over", .secondTier, .runsClusters, .printsDaemonLogs)
struct DirectPathTests {
  @Test("A Backup's firewall drops VRRP: nothing moves, both nodes report it, and a planned move still works")
  func standbyFirewall() async throws {
    try await Cluster.with(ClusterFile().keepingConnections) { cluster in
      try await cluster.holder(is: "n1")
      let client = try await cluster.client()
      try Self.blockVRRP(on: cluster["n2"], "input")
      try await expectNothingMoves(in: cluster) {
        try Self.reports(
          "n2", "n2 does not receive the advertisements of n1 (`vipctl doctor` on n2)",
          cluster)
          && Self.reports("n1", "n2 does not receive the advertisements of n1", cluster)
      }
      #expect(try cluster.router(on: "n2").oneWayLinks == [OneWayLinkStatus(from: "n1", to: "n2")])
      cluster.expectUndisturbed(client)

      try await cluster.expectMove(from: "n1", to: "n2", losesNothing: true) { try await cluster.stop("n1") }
      try await cluster.holder(is: "n2")
    }
  }

  @Test("The holder's firewall drops VRRP: nothing moves, and a Backup takes over if the holder dies")
  func holderFirewall() async throws {
    try await Cluster.with(ClusterFile(interval: "200ms")) { cluster in
      try await cluster.holder(is: "n1")
      try Self.blockVRRP(on: cluster["n1"], "output")
      try await expectNothingMoves(in: cluster) {
        try Self.reports(
          "n2", "n2 does not receive the advertisements of n1", cluster)
          && Self.reports(
            "n3", "n3 does not receive the advertisements of n1", cluster)
      }
      try await cluster.expectMove(from: "n1", to: "n2") { try cluster.testbed.killHost(cluster["n1"]) }
    }
  }

  @Test("A new node does not take the address until the other nodes have read the file that names it")
  func newNode() async throws {
    let new = ClusterFile(interval: "200ms")
    var old = new
    old.priorities = [0, 150, 100]
    let oldText = old.text(for: .lan()).split(separator: "\n").filter { !$0.contains("name: n1") }.joined(
      separator: "\n")
    try await Cluster.with(text: oldText + "\n", daemons: false) { cluster in
      for node in ["n2", "n3"] { try cluster.start(node) }
      try await cluster.wait(until: "n2 holds the address") { try cluster.router(on: "n2").state == .active }
      let client = try await cluster.client(answeredBy: "n2")
      try cluster.write(new)
      try cluster.start("n1")
      try await cluster.wait(until: "n2 reports that its file does not name n1") {
        try Self.reports("n2", "the cluster file of n2 does not name 10.0.10.31", cluster)
      }
      #expect(try cluster.router(on: "n1").state == .backup)
      #expect(try cluster.router(on: "n1").transitions == 1)
      cluster.expectUndisturbed(client, by: "n2")
      for node in ["n2", "n3"] { #expect(try cluster[node].run("pkill", ["-HUP", "-x", "vipd"]).status.isSuccess) }
      try await cluster.holder(is: "n1")
    }
  }

  /// Waits until the nodes report the problem, and expects that n1 has held the address all the time.
  private func expectNothingMoves(in cluster: Cluster, until isNoticed: () throws -> Bool) async throws {
    let before = try cluster.testbed.nodes.map { try cluster.router(on: $0.name).transitions }
    try await cluster.wait(until: "the nodes report the problem", isNoticed)
    #expect(try cluster.testbed.nodes.map { try cluster.router(on: $0.name).transitions } == before)
    #expect(cluster.testbed.holders(of: Cluster.address).map(\.name) == ["n1"])
  }

  private static func reports(_ node: String, _ text: String, _ cluster: Cluster) throws -> Bool {
    try cluster.status(node).health.problems.map(\.sentence).contains { $0.contains(text) }
  }

  private static func blockVRRP(on node: TestbedNode, _ hook: String) throws {
    let result = try node.run(
      "sh",
      [
        "-c",
        "nft add table inet fw && nft 'add chain inet fw c { type filter hook \(hook) priority 0; }' "
          + "&& nft add rule inet fw c meta l4proto 112 drop",
      ])
    #expect(result.status.isSuccess, "\(result.output)")
  }
}
