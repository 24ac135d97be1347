import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// The two promises of `connections: keep`. `ConnectionTests` in the second tier has the other cases.
@Suite("Kept connections", .runsClusters, .printsDaemonLogs)
struct KeptConnectionTests {
  @Test("No connection breaks while the address moves through three nodes", arguments: [false, true])
  func circle(isBehindNAT: Bool) async throws {
    try await KeptConnections.withCluster(isBehindNAT: isBehindNAT) { cluster in
      var all: [EchoConnection] = []
      func check(holder: String) async throws {
        try await cluster.holder(is: holder)
        for address in KeptConnections.addresses {
          let containers = address == Cluster.address && !isBehindNAT ? ["c1", "c2"] : []
          let new = try (["client", "n1", "n2"] + containers).flatMap { try cluster[$0].converse(with: address) }
          try #require(new.filter { $0.server.last != holder.last }.isEmpty)
          all += new
        }
        try await Task.sleep(for: KeptConnections.forwardingOfUnknownSegments)
        try cluster["client"].require("ip", ["neighbor", "flush", "dev", "eth0"])
        try #require(all.first { !$0.isWhole } == nil, "while \(holder) holds the address")
      }
      try await check(holder: "n1")
      try cluster.command("drain", on: "n1")
      try await check(holder: "n2")
      try cluster.command("move", "n3", on: "n2")
      try await cluster.restart("n3")
      try await cluster.stop("n2")
      let rules = try cluster["n2"].shell("nft list ruleset")
      #expect(rules.contains("\(Cluster.address) timeout 16s"), "a stop keeps connections for 15 s, plus a margin")
      try cluster.start("n2")
      try await check(holder: "n3")
      for node in ["n1", "n3"] { try cluster.command("resume", on: node) }
      try await check(holder: "n1")
    }
  }

  @Test(
    "After the holder's death, idle connections are reset, also behind NAT and a strict firewall",
    arguments: [false, true])
  func death(isBehindNAT: Bool) async throws {
    try await KeptConnections.withCluster(isBehindNAT: isBehindNAT) { cluster in
      try cluster.filter("input", "tcp flags & syn == 0 ct state new,invalid drop", on: "n2")
      let open =
        try KeptConnections.addresses.flatMap { try cluster["client"].converse(with: $0, count: 200) }
        + cluster["c3"].converse(with: Cluster.address, count: 20)
      try await cluster.waitForList(of: open.count)
      try cluster.testbed.killHost(cluster["n1"])
      #expect(try IdleClients(open).ends(within: .seconds(30)).count == open.count)
    }
  }
}
