import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// One cluster on a distribution's own kernel, which has other features than that of a build machine. The suites in
/// this folder run in an emulated machine: `Tests/run integration kernels`.
@Suite("A stock kernel", .secondTier, .runsClusters, .printsDaemonLogs)
struct StockKernelTests {
  @Test("A connection lasts as long as the host that serves it, wherever the address moves")
  func life() async throws {
    try await Cluster.with(KeptConnections.file, services: false) { cluster in
      for node in cluster.testbed.nodes { try node.startEchoService() }
      try await cluster.holder(is: "n1")
      let old = try converse(in: cluster)
      try await cluster.waitForList(of: old.count)

      try await drainFirstHolder(in: cluster)
      let new = try converse(in: cluster)
      #expect(old.map(\.server) == ["n1", "n1"] && new.map(\.server) == ["n2", "n2"])
      #expect((old + new).filter { !$0.isWhole }.isEmpty)

      // The connections of the last 50 ms before a crash are in no list.
      try await cluster.waitForList(of: new.count, on: "n2")

      try await killAndRestartSecondHolder(in: cluster)
      try await cluster.waitForList(of: new.count, on: "n2")
      #expect((old + new).filter { !$0.isWhole }.isEmpty)

      try cluster.testbed.killHost(cluster["n2"])
      try await cluster.holder(is: "n3")
      #expect(try IdleClients(new).ends(within: .seconds(30)).count == new.count)
      #expect(old.filter { !$0.isWhole }.isEmpty)

      try await expectRebootedHostServes(in: cluster)
    }
  }

  /// Opens a connection to the address of each family.
  private func converse(in cluster: Cluster) throws -> [EchoConnection] {
    try KeptConnections.addresses.flatMap { address in try cluster["client"].converse(with: address) }
  }

  private func drainFirstHolder(in cluster: Cluster) async throws {
    try cluster.command("drain", on: "n1")
    try await cluster.holder(is: "n2")
    try await Task.sleep(for: KeptConnections.forwardingOfUnknownSegments)
  }

  private func killAndRestartSecondHolder(in cluster: Cluster) async throws {
    // The next vipd recognizes the addresses by their mark.
    try cluster.daemon("n2").kill()
    try await cluster.daemon("n2").wait()
    let restarted = try cluster.start("n2")
    try await cluster.holder(is: "n2")
    #expect(restarted.log.contains("continues as the holder"))
  }

  private func expectRebootedHostServes(in cluster: Cluster) async throws {
    try cluster.testbed.bootHost(cluster["n2"])
    try cluster["n2"].startEchoService()
    try cluster.start("n2")
    try await cluster.stop("n3")
    try await cluster.holder(is: "n2")
    #expect(try converse(in: cluster).map(\.server) == ["n2", "n2"])
  }
}
