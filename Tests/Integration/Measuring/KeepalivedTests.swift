import Glibc
import TestTraits
import Testing

@testable import ClusterSupport
@testable import Testbed

/// Checks the test bed and its client with keepalived, whose behavior is known. `Tests/Tools/compare/run` compares the
/// times.
@Suite("The test bed and its client, checked with keepalived", .secondTier, .runsClusters)
struct KeepalivedTests {
  /// Three nodes with the priorities 200, 150, and 100. n1 is the holder.
  private func withCluster(
    interval: String, address: String = "10.0.10.39/24",
    _ body: (Testbed, TrafficClient, Cluster) async throws -> Void
  ) async throws {
    try await Testbed.with { testbed in
      var instance = KeepalivedInstance(priorities: ["n1": 200, "n2": 150, "n3": 100], addresses: [address])
      instance.interval = interval
      let nodes = testbed.nodes
      let daemon = DaemonUnderTest.keepalived { [instance] in instance.configuration(for: $0, among: nodes) }
      let cluster = try await Cluster(on: testbed) { _ in
        daemon
      } services: {
        try await $0.startHTTPService()
      }
      try cluster.startAll()
      let plain = String(address.prefix { $0 != "/" })
      let client = try TrafficClient(from: testbed.client, to: plain)
      // Another node may be Active first, until n1 preempts it.
      try await client.waitForAnswer(from: "n1", for: .milliseconds(200), within: .seconds(60))
      try await eventually("only n1 holds the address") { testbed.holders(of: plain).map(\.name) == ["n1"] }
      try await body(testbed, client, cluster)
    }
  }

  /// The client's record of a fault that happens to the holder, until n2 takes over.
  private func measure(_ fault: Fault, interval: String, address: String) async throws -> TrafficRecord {
    var measured: TrafficRecord?
    try await withCluster(interval: interval, address: address) { _, client, cluster in
      try await cluster.inject(fault, on: "n1")
      try await client.waitForAnswer(from: "n2")
      measured = client.stop()
    }
    return try #require(measured)
  }

  @Test(
    "The client sees the address move from n1 to n2", arguments: [Fault.stop, .linkDown, .hostCrash],
    ["10.0.10.39/24", "fd10::39/64"])
  private func failover(_ fault: Fault, _ address: String) async throws {
    let record = try await measure(fault, interval: "0.1", address: address)
    #expect(Set(record.responders).isSuperset(of: ["n1", "n2"]))
    guard fault != .stop else { return }
    // How long it is depends on the machine: keepalived's last advertisement may have been late.
    #expect(record.outages.contains { $0.before == "n1" && $0.after == "n2" } || record.longestStall > .zero)
  }

  @Test("After a SIGKILL the address stays on the node, and two nodes hold it")
  func daemonKilled() async throws {
    try await withCluster(interval: "0.1", address: "10.0.10.39/24") { testbed, _, _ in
      try testbed["n1"].killProcesses()
      try await eventually("n2 holds the address too") {
        testbed.holders(of: "10.0.10.39").map(\.name) == ["n1", "n2"]
      }
    }
  }

  @Test("If all advertisements are lost, every node takes the address")
  func advertisementsLost() async throws {
    try await withCluster(interval: "0.1", address: "10.0.10.39/24") { testbed, _, _ in
      try testbed.loseAdvertisements(percent: 100)
      try await eventually("all nodes hold the address") { testbed.holders(of: "10.0.10.39").count == 3 }
      try testbed.loseAdvertisements(percent: 0)
      try await eventually("only n1 holds the address") { testbed.holders(of: "10.0.10.39").map(\.name) == ["n1"] }
    }
  }
}
