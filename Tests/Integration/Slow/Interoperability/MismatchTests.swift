import Status
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// A keepalived node whose configuration differs from the cluster file, as it happens in a migration. The node with
/// vipd must report the difference and name the other node.
@Suite("Mismatches with keepalived", .secondTier, .runsClusters, .printsDaemonLogs)
struct MismatchTests {
  struct Mismatch: Sendable, CustomTestStringConvertible {
    var testDescription: String
    var keys: [String] = []
    var interval = "1s"
    var change: @Sendable (inout KeepalivedInstance) -> Void
    /// The end of the message. The beginning names n2.
    var words: String
  }

  private static let mismatches = [
    Mismatch(
      testDescription: "version 2 beside version 3", change: { $0.version = 2 },
      words: "version 2, but ingress uses version 3: 'version' must be the same on all nodes"),
    Mismatch(
      testDescription: "another password", keys: ["version: 2", "password: ours"],
      change: {
        $0.version = 2
        $0.password = "theirs"
      }, words: "a different password (only the first 8 bytes count)"),
    Mismatch(
      testDescription: "another interval in version 2", keys: ["version: 2"], interval: "2s",
      change: { $0.version = 2 },
      words: "an interval of 1s, but ingress uses 2s: version 2 needs the same 'interval' on all nodes"),
    Mismatch(
      testDescription: "multicast beside unicast", change: { $0.isMulticast = true },
      words: "sent to 224.0.0.18, but ingress uses unicast: 'transport' must be the same on all nodes"),
    Mismatch(
      testDescription: "unicast beside multicast", keys: ["transport: multicast"], change: { _ in },
      words: "sent to 10.0.10.31, but ingress uses multicast: 'transport' must be the same on all nodes"),
    Mismatch(
      testDescription: "another interval in version 3", change: { $0.interval = "0.3" },
      words: "advertises every 300ms, but this node's file says 1s: 'interval' must be the same on all nodes"),
    Mismatch(
      testDescription: "another address", change: { $0.addresses = ["10.0.10.40/24"] },
      words: "lacks 10.0.10.39 and has 10.0.10.40, which this node's file does not have: "
        + "'addresses' must be the same on all nodes"),
  ]

  @Test("The status shows how keepalived's configuration differs", arguments: mismatches)
  func mismatch(_ mismatch: Mismatch) async throws {
    let file = ClusterFile(interval: mismatch.interval, more: mismatch.keys)
    try await Cluster.with(file, services: false, daemons: false) { cluster in
      // With a higher priority than n1, keepalived advertises even if it does not receive n1's advertisements.
      var instance = KeepalivedInstance(priorities: ["n2": 250], addresses: ["10.0.10.39/24"])
      mismatch.change(&instance)
      let nodes = cluster.testbed.nodes
      _ = try DaemonUnderTest.keepalived { [instance] in instance.configuration(for: $0, among: nodes) }
        .start(cluster["n2"])
      try cluster.start("n1")
      try await cluster.wait(until: "n1 reports: \(mismatch.words)") {
        try cluster.status("n1").health.problems.map(\.sentence).contains {
          $0.hasPrefix("ingress: ") && $0.contains("n2 (10.0.10.32)") && $0.hasSuffix(mismatch.words)
        } == true
      }
    }
  }
}
