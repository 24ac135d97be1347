import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// A planned restart, as for an upgrade: vipd ends without a release, and the next one continues within the lease.
@Suite("Planned restarts", .runsClusters, .printsDaemonLogs)
struct RestartTests {
  /// The lease lasts five seconds. On a busy machine, the next vipd may need two to start.
  private static func file(_ more: String...) -> ClusterFile {
    ClusterFile(interval: "2s", addresses: ["10.0.10.39/24", "fd10::39/64"], more: more)
  }

  @Test("Restarts of the holder and of a Backup move nothing, and lose no request", arguments: ["ignore", "keep"])
  func nothingMoves(connections: String) async throws {
    try await Cluster.with(Self.file("connections: \(connections)")) { cluster in
      try await cluster.holder(is: "n1")
      let client = try await cluster.client()
      let watch = try HolderWatch(cluster.testbed)
      let before = try cluster.router(on: "n3").transitions
      for node in ["n1", "n1", "n2", "n1"] { try await cluster.restart(node) }
      try await cluster.holder(is: "n1")
      cluster.expectUndisturbed(client)
      for address in ["10.0.10.39", "fd10::39"] { #expect(watch.holdings(of: address).map(\.node) == ["n1"]) }
      #expect(try cluster.router(on: "n3").transitions == before)
      #expect(try !cluster.daemon("n3").log.contains("stopped"))
    }
  }

  @Test("A drain outlives a restart")
  func drain() async throws {
    try await Cluster.with(ClusterFile(more: ["preempt: true"]), services: false) { cluster in
      try await cluster.holder(is: "n1")
      try cluster.command("drain", on: "n1")
      try await cluster.restart("n1")
      try await cluster.holder(is: "n2")
      #expect(try cluster.status("n1").drain != nil)
    }
  }

  @Test("If no vipd follows, another node takes over when the lease has ended")
  func withoutSuccessor() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      try await cluster.expectMove {
        try cluster["n1"].perform("pkill -USR2 -o -x vipd")
        #expect(try await cluster.daemon("n1").wait() == .exited(0))
      }
      try await cluster.holder(is: "n2")
    }
  }

  @Test("A restart with a changed cluster file is a full stop, which removes the old routes")
  func changedFile() async throws {
    let file = ClusterFile(more: ["routes: [{to: 192.0.2.0/24, via: 10.0.10.1, source: 10.0.10.31}]"])
    try await Cluster.with(file, services: false) { cluster in
      try await cluster.wait(until: "n1 has the route") { try cluster["n1"].shell("ip route").contains("192.0.2.0/24") }
      try cluster.write(ClusterFile())
      try cluster["n1"].perform("pkill -USR2 -o -x vipd")
      try await cluster.daemon("n1").wait()
      #expect(try !cluster["n1"].shell("ip route").contains("192.0.2.0/24"))
      #expect(try cluster.daemon("n1").log.contains("stopping: a restart with a different cluster file"))
    }
  }

  @Test("No route outlives the address after the last node has stopped", arguments: [100, 254])
  func lastStop(table: Int) async throws {
    let file = ClusterFile(more: ["routes: [{to: 192.0.2.0/24, via: 10.0.10.1, table: \(table)}]"])
    try await Cluster.with(file, on: .lan(nodes: 1), services: false) { cluster in
      func hasRoute() throws -> Bool { try cluster["n1"].shell("ip route show table all").contains("192.0.2.0/24") }
      try await cluster.wait(until: "n1 has the route") { try hasRoute() }
      try await cluster.stop("n1")
      try await cluster.wait(until: "the route is gone") { try !hasRoute() }
    }
  }

  @Test("Addresses without a lease are handed over, because nothing would remove them")
  func withoutLease() async throws {
    try await Cluster.with(ClusterFile(more: ["lease: off"]), services: false) { cluster in
      try await cluster.holder(is: "n1")
      try cluster["n1"].perform("pkill -USR2 -o -x vipd")
      try await cluster.daemon("n1").wait()
      #expect(!cluster["n1"].holds(Cluster.address))
      try await cluster.holder(is: "n2")
    }
  }
}
