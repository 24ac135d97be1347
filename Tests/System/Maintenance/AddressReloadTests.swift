import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// The main case of a reload. `ReloadTests` in the second tier has the others.
@Suite("A reload of addresses", .runsClusters, .printsDaemonLogs)
struct AddressReloadTests {
  @Test("Addresses are added and removed; those that stay are not touched")
  func addresses() async throws {
    try await Cluster.with(ClusterFile(addresses: ["10.0.10.39/24", "10.0.10.40/24"])) { cluster in
      try await cluster.holder(is: "n1")
      let client = try await cluster.client()
      let transitions = try cluster.router(on: "n1").transitions
      for (hosts, change) in [([39, 40, 41], "added 10.0.10.41/24"), ([39, 41], "removed 10.0.10.40/24")] {
        try cluster.write(ClusterFile(addresses: hosts.map { "10.0.10.\($0)/24" }))
        try await cluster.reloadAll()
        try await cluster.awaitLog(of: "n1", saying: "ingress changed; \(change)")
      }
      try await cluster.holder(is: "n1")
      #expect(!cluster["n1"].holds("10.0.10.40") && cluster["n1"].holds("10.0.10.41"))
      _ = try await cluster.client(to: "10.0.10.41")
      #expect(try cluster.router(on: "n1").transitions == transitions)
      cluster.expectUndisturbed(client)
      try await cluster.wait(until: "no node finds that another one lacks an address") {
        try cluster.testbed.nodes.allSatisfy { try cluster.status($0.name).peers.allSatisfy { $0.mismatches == [] } }
      }
      try await cluster.stop("n1")
      try await cluster.holder(is: "n2")
      #expect(cluster["n1"].addresses.map(\.address).filter { $0.hasPrefix("10.0.10.") } == ["10.0.10.31"])
    }
  }

  @Test("After a renumbering and a restart, the history shows the address that has moved")
  func historyAfterRenumbering() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2)) { cluster in
      try await cluster.holder(is: "n1")
      try cluster.command("drain", "--force", on: "n1")
      try await cluster.wait(until: "n1 knows the move") {
        try cluster.vipctl("history", on: "n1").output.contains("n1 → n2")
      }
      let renumbered = ClusterFile(addresses: ["10.0.10.40/24"]).text(for: cluster.testbed.layout)
      try await cluster.stop("n1")
      try cluster.start("n1", running: .vipd(file: renumbered))
      try await cluster.awaitStatus(on: "n1", saying: "10.0.10.40")
      let history = try cluster.vipctl("history", on: "n1").output
      #expect(history.contains(/10\.0\.10\.39 +n1 → n2/), "\(history)")
    }
  }
}
