import HostTools
import NetworkTypes
import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// A node with a higher priority returns. Preempt_Mode of RFC 9568 §6.1, fast preemption, and an unhealthy holder,
/// which neither setting protects.
@Suite("Preemption", .secondTier, .runsClusters, .printsDaemonLogs)
struct PreemptionTests {
  /// Runs `body` with a cluster in which n1 is stopped and n2 holds the address.
  private func withoutTheBest(
    interval: String? = nil, trackers: KeyValuePairs<String, String> = [:], more: [String] = [],
    _ body: (Cluster) async throws -> Void
  ) async throws {
    let file = ClusterFile(interval: interval, trackers: trackers, more: more)
    try await Cluster.with(file, daemons: false) { cluster in
      for node in cluster.testbed.nodes {
        if !trackers.isEmpty { try node.startProcess(named: "dockerd") }
        try cluster.start(node.name)
        // n1 must become Active first. Without preemption, it could not take over later.
        try await cluster.holder(is: "n1")
      }
      try await cluster.allNodesAreHealthy()
      try await cluster.stop("n1")
      try await cluster.holder(is: "n2")
      try await body(cluster)
    }
  }

  /// Waits until the node has received enough advertisements to show that it does not preempt the holder.
  private func hear(_ count: Int, on node: String, in cluster: Cluster) async throws {
    try await cluster.wait(until: "\(node) has received \(count) advertisements") {
      try cluster.router(on: node).advertisementsReceived >= count
    }
  }

  @Test("By default, the node with the higher priority takes over when it has been healthy for 10 s")
  func standard() async throws {
    try await withoutTheBest(trackers: ["docker": "process: dockerd"]) { cluster in
      try cluster["n1"].perform("pkill -KILL -x dockerd")
      try cluster.start("n1")
      try await hear(6, on: "n1", in: cluster)
      let client = try await cluster.client(answeredBy: "n2")
      let before = Instant.now()
      try cluster["n1"].startProcess(named: "dockerd")
      try await cluster.wait(until: "n1 reports that it waits") {
        try cluster.router(on: "n1").reason.contains("but must stay healthy for another")
      }
      try await cluster.holder(is: "n1")
      #expect(Instant.now() - before >= .seconds(10))
      try await client.waitForAnswer(from: "n1", for: .milliseconds(300))
      #expect(client.stop().responders == ["n2", "n1"])
    }
  }

  @Test("A node whose switch port forwards late yields to the holder, and its history says why")
  func latePort() async throws {
    try await Cluster.with(ClusterFile(), services: false, daemons: false) { cluster in
      try cluster.testbed.partition(cluster["n1"])
      for node in ["n2", "n3"] { try cluster.start(node) }
      try await cluster.holder(is: "n2")
      try cluster.start("n1")
      try await cluster.wait(until: "both hold the address") { cluster.testbed.holders(of: Cluster.address).count == 2 }
      try cluster.testbed.heal(cluster["n1"])
      try await cluster.wait(until: "n1 has yielded") {
        let history = try cluster["n1"].run(Programs.beside("vipctl"), ["history", "--json"]).output
        return try HistoryEntry.decodeLines(history).contains {
          $0.cause.contains("n2 held it too, and n1 had not heard it")
        }
      }
    }
  }

  @Test("Hosts that start together move the address once, even if the worst one is first")
  func startTogether() async throws {
    try await Cluster.with(ClusterFile(), services: false, daemons: false) { cluster in
      try cluster.start("n3")
      try await cluster.holder(is: "n3")
      for node in ["n2", "n1"] {
        try cluster.start(node)
        try await hear(3, on: node, in: cluster)
      }
      try await cluster.holder(is: "n1")
      #expect(try cluster.router(on: "n2").transitions == 1, "n2 has only become a Backup")
    }
  }

  @Test("preempt: true takes over without a delay, and the old holder serves until then")
  func fast() async throws {
    try await withoutTheBest(interval: "1s", more: ["preempt: true"]) { cluster in
      let client = try await cluster.client(answeredBy: "n2")
      try cluster.start("n1")
      try await cluster.wait(until: "n1 is Active") {
        let router = try cluster.router(on: "n1")
        #expect(!router.reason.contains("must stay healthy"))
        return router.state == .active
      }
      try await client.waitForAnswer(from: "n1", for: .milliseconds(300))
      #expect(client.stop().responders == ["n2", "n1"])
      #expect(try cluster.daemon("n2").log.contains("n1 (10.0.10.31) won the election with priority 200"))
      let reason = try cluster.router(on: "n1").reason
      #expect(reason.contains("n2 (10.0.10.32) advertised priority 150, which is lower than this node's"), "\(reason)")
    }
  }

  @Test("preempt: false does not replace the holder, unless the holder is unhealthy")
  func never() async throws {
    let docker: KeyValuePairs = ["docker": "process: dockerd, weight: -120"]
    try await withoutTheBest(trackers: docker, more: ["preempt: false"]) { cluster in
      try cluster.start("n1")
      try await hear(12, on: "n1", in: cluster)
      #expect(try await cluster.holder() == "n2")
      let reason = try cluster.router(on: "n1").reason
      #expect(reason.contains("preempt is false"), "\(reason)")

      try #require(try cluster["n2"].run("pkill", ["-KILL", "-x", "dockerd"]).status.isSuccess)
      try await cluster.holder(is: "n1")
      // When n2 is healthy again, it must not preempt n1.
      try cluster["n2"].startProcess(named: "dockerd")
      try await cluster.allNodesAreHealthy()
      #expect(try await cluster.holder() == "n1")
    }
  }

  @Test("preempt: false: if the holder dies, the node with the highest priority takes over")
  func neverAndDeath() async throws {
    try await withoutTheBest(more: ["preempt: false"]) { cluster in
      try cluster.start("n1")
      try await hear(12, on: "n1", in: cluster)
      #expect(try await cluster.holder() == "n2")
      try cluster.testbed.killHost(cluster["n2"])
      try await cluster.holder(is: "n1")
    }
  }

  @Test("preempt: {after: …} takes over after that time")
  func after() async throws {
    try await withoutTheBest(more: ["preempt: {after: 3s}"]) { cluster in
      let before = Instant.now()
      try cluster.start("n1")
      try await cluster.wait(until: "n1 reports that it waits") {
        try cluster.router(on: "n1").reason.contains("must stay healthy for another")
      }
      try await cluster.holder(is: "n1")
      #expect(Instant.now() - before >= .seconds(3))
    }
  }
}
