import NetworkTypes
import Status
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// Holders that still advertise, but serve no client. And the history that such faults leave on all nodes.
@Suite("Holders that only seem to work", .secondTier, .runsClusters, .printsDaemonLogs)
struct HalfDeadHolderTests {
  @Test(
    "A holder that sends, but receives nothing, is replaced in time, and the address ends on the successor",
    arguments: [("multicast", true), ("unicast", false)])
  func deaf(_ transport: String, hasCheck: Bool) async throws {
    let gateway = "tcp: \"10.0.10.33:80\", interval: 200ms, timeout: 200ms, fall: 3, weight: -120"
    try await Cluster.with(
      ClusterFile(trackers: hasCheck ? ["gateway": gateway] : [:], more: ["transport: \(transport)"])
    ) { cluster in
      try await cluster.allNodesAreHealthy()
      try await cluster.holder(is: "n1")
      let client = try await cluster.client()
      try await cluster.wait(until: "n3 knows of the holder") { try cluster.moves(on: "n3").last?.to == "n1" }
      let before = try cluster.moves(on: "n3").count
      for other in ["n2", "n3", "client"] { try cluster.testbed.block(from: cluster[other], to: cluster["n1"]) }
      // Each standby gives up on n1 by its own last acknowledged hello, so n3 can come first.
      try await client.waitForAnswer(from: "n2", for: .seconds(4))
      // Clients do not wait for the end of a failback delay.
      let record = client.stop()
      #expect(try #require(record.outages.map { $0.end - $0.start }.max()) < .seconds(10))
      #expect([["n1", "n2"], ["n1", "n3", "n2"]].contains(record.responders), "\(record.responders)")
      #expect(cluster["n2"].holds(Cluster.address) && !cluster["n3"].holds(Cluster.address))
      let moves = try cluster.moves(on: "n3").dropFirst(before)
      #expect([["n2"], ["n3", "n2"]].contains(moves.map(\.to)), "\(moves)")
      #expect(
        moves.first?.cause.hasPrefix(hasCheck ? "gateway failed on n1" : "n1 receives nothing") == true, "\(moves)")
      #expect(try cluster.status("n2").summary.problems.contains { $0.text.contains("n1 does not receive") })
    }
  }

  @Test("If only the thread that renews leases hangs, the node stops claiming the address, and another one takes over")
  func hangingThread() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      try cluster.daemon("n1").whileHanging("addresses") {
        try cluster["n2"].perform(
          "timeout 20 sh -c 'until ip address | grep -q \(Cluster.address)/; do sleep 0.05; done'")
        let router = try cluster.router(on: "n1")
        #expect(router.state == .initialize && router.reason.contains("address thread is hung"), "\(router)")
        #expect(try !cluster.status("n1").health.isHealthy && !router.addresses[0].installed)
      }
      try await cluster.holder(is: "n1")
    }
  }

  @Test("Each move is recorded once, with its cause, and is the same on all nodes, also after a pause and a restart")
  func history() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      try await cluster.wait(until: "all know of the first holder") {
        try ["n2", "n3"].allSatisfy { try cluster.moves(on: $0).last?.to == "n1" }
      }
      let before = try cluster.moves(on: "n1").count
      try await cluster.stop("n3")
      try cluster.testbed.partition(cluster["n1"])
      try await cluster.wait(until: "n2 takes over for good") { try cluster.moves(on: "n2").count == before + 1 }
      try cluster.testbed.heal(cluster["n1"])
      try await cluster.holder(is: "n1")
      try await cluster.testbed.pause(cluster["n1"]) {
        try await cluster.wait(until: "n2 takes over again") { try cluster.moves(on: "n2").count == before + 3 }
      }
      try await cluster.holder(is: "n1")
      try cluster.start("n3")
      try await cluster.wait(until: "all have the same history") {
        let all = try ["n1", "n2", "n3"].map(cluster.moves)
        return Set(all).count == 1 && all[0].count >= before + 5
      }
      let entries = try cluster.moves(on: "n3").dropFirst(before)
      let moves = entries.filter { $0.silence == nil }
      #expect(moves.map(\.step) == ["n1 → n2", "n2 → n1", "n1 → n2", "n2 → n1"], "\(moves)")
      #expect(entries.count { $0.cause.hasPrefix("n1 had been stalled for") } == 1, "\(entries)")
      #expect(
        moves.prefix(3).map(\.cause) == [
          "n1 stopped answering", "n1 had kept it, and n2 hears it again", "n1 stopped answering",
        ])
    }
  }

  @Test("A member that loses its state during a one-way link is reported with its name")
  func lostState() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      try await cluster.stop("n2")
      try cluster["n2"].require("rm", ["/run/vipd/state.json"])
      try cluster.testbed.block(from: cluster["n1"], to: cluster["n2"])
      try await cluster.restart("n1")
      try await cluster.wait(until: "n1 is the holder") { cluster["n1"].holds(Cluster.address) }
      try cluster.start("n2")
      try await cluster.wait(until: "n1 sees the conflict") {
        try !cluster.status("n1").addressConflicts.isEmpty
      }
      #expect(try cluster.status("n1").addressConflicts.map(\.node) == ["n2"])
      #expect(try !cluster.daemon("n1").log.contains("not a node of this cluster"))
    }
  }
}

extension HistoryEntry {
  fileprivate var step: String { "\(from ?? "no node") → \(to ?? "no node")" }
}
