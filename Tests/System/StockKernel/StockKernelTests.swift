// One cluster on a distribution's own kernel, which has other features than that of a build machine. The suites in this folder run in
// an emulated machine: `Tests/run integration kernels`.

import TestTraits
import Testbed
import Testing

@Suite("A stock kernel", .integration(.kernels), .runsClusters, .printsDaemonLogs)
struct StockKernelTests {
  @Test("Election, a drain with kept connections, a restart of vipd, a host's death, and its return")
  func life() async throws {
    try await Cluster.with(ConnectionTests.file, services: false) { cluster in
      func converse() throws -> [Conversation] {
        try ConnectionTests.addresses.flatMap { address in try cluster["client"].converse(with: address) }
      }
      for node in cluster.testbed.nodes { try node.startEchoService() }
      try await cluster.holder(is: "n1")
      let old = try converse()
      try await cluster.waitForList(of: old.count)

      try cluster.command("drain", on: "n1")
      try await cluster.holder(is: "n2")
      try await Task.sleep(for: ConnectionTests.forwardingOfUnknownSegments)
      let new = try converse()
      #expect(old.map(\.server) == ["n1", "n1"] && new.map(\.server) == ["n2", "n2"])
      #expect((old + new).filter { !$0.isWhole }.isEmpty)

      // The connections of the last 50 ms before a crash are in no list.
      try await cluster.waitForList(of: new.count, on: "n2")

      // The next vipd recognizes the addresses by their mark.
      try cluster.daemon("n2").kill()
      try await cluster.daemon("n2").wait()
      let restarted = try cluster.start("n2")
      try await cluster.holder(is: "n2")
      #expect(restarted.log.contains("continues as the holder"))
      try await cluster.waitForList(of: new.count, on: "n2")
      #expect((old + new).filter { !$0.isWhole }.isEmpty)

      try cluster.testbed.killHost(cluster["n2"])
      try await cluster.holder(is: "n3")
      #expect(try IdleClients(new).ends(within: .seconds(30)).count == new.count)
      #expect(old.filter { !$0.isWhole }.isEmpty)

      try cluster.testbed.bootHost(cluster["n2"])
      try cluster["n2"].startEchoService()
      try cluster.start("n2")
      try await cluster.stop("n3")
      try await cluster.holder(is: "n2")
      #expect(try converse().map(\.server) == ["n2", "n2"])
    }
  }
}
