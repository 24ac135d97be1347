import NetworkTypes
import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// Real daemons and real connections while the holder stands still for so long that another node takes over. Shorter
/// pauses are in the comparison with keepalived.
@Suite("A holder that stands still", .secondTier, .runsClusters, .printsDaemonLogs)
struct PauseTests {
  private static let addresses = KeptConnections.addresses

  @Test("A takeover is final at once: the program runs, old connections are refused, and there are no firewall rules")
  func finalTakeover() async throws {
    let notify = #"notify: {run: [/bin/sh, -c, 'echo $VIPD_ROLE >/run/role'], root: true}"#
    let file = ClusterFile(addresses: KeptConnections.file.routers[0].addresses, more: [notify])
    try await KeptConnections.withCluster(file, isBehindNAT: false) { cluster in
      let connections = try await Clients.connected(on: cluster["client"], to: Self.addresses)
      try await cluster.testbed.pause(cluster["n1"]) {
        try await cluster.wait(until: "n2 has taken over") { cluster["n2"].holds(Cluster.address) }
        #expect(try !cluster["n2"].shell("nft list tables").contains("vipd"))
        try await cluster.wait(until: "the program has run") { try cluster["n2"].shell("cat /run/role") == "active\n" }
        try await cluster.wait(until: "the busy connections are refused") {
          connections.record.brokenOpenConnections >= Clients.openConnections / 2
        }
      }
      try await cluster.wait(until: "n3 knows of the pause") { try !cluster.status("n3").silences.isEmpty }
      #expect(try cluster["n3"].ask("/metrics").text.contains(/vipd_longest_silence_seconds\{.*\} [1-9]/))
    }
  }

  @Test("With a web proxy's settings, connections on both nodes outlive a false alarm", arguments: [false, true])
  func keptConnections(isBehindNAT: Bool) async throws {
    try await KeptConnections.withCluster(isBehindNAT: isBehindNAT) { cluster in
      var all = [try await Clients.connected(on: cluster["client"], to: Self.addresses)]
      let begin = Instant.now()
      try await cluster.testbed.pause(cluster["n1"]) {
        try await cluster.wait(until: "n2 has taken over") { Self.addresses.allSatisfy(cluster["n2"].holds) }
        all.append(try await Clients.connected(on: cluster["client"], to: Self.addresses))
      }
      // A busy machine can stretch the pause beyond what is promised for the old holder's connections.
      if Instant.now() - begin > .milliseconds(2500) { all.removeFirst() }
      try await cluster.holder(is: "n1")
      try await Task.sleep(for: .seconds(1))
      for clients in all { #expect(try await clients.finish().brokenOpenConnections == 0) }
    }
  }
}
