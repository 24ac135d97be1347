import ProblemTypes
import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// An address that follows a database's primary, with files as checks.
@Suite("An address for a primary", .secondTier, .runsClusters, .printsDaemonLogs)
struct DatabaseTests {
  @Test("The address is only where the check passes, and the cluster is OK while that is one node")
  func verdicts() async throws {
    try await Cluster.with(ClusterFile(trackers: ["db": "file: /run/primary, primary: true"]), services: false) {
      cluster in
      func expectProblems(_ kinds: [Problem.Kind]) async throws {
        try await cluster.wait(until: "all nodes report \(kinds)") {
          try ["n1", "n2", "n3"].allSatisfy { node in try cluster.status(node).summary.problems.map(\.kind) == kinds }
        }
      }
      try cluster["n3"].perform("touch /run/primary")
      try await cluster.holder(is: "n3")
      try await expectProblems([])
      #expect(try cluster["n1"].ask("/healthz").status == 200)
      #expect(try cluster.doctor.examine("n1", ["--listen", "0"])["tracker"].isEmpty)

      try cluster["n3"].perform("rm /run/primary")
      try await expectProblems([.noHolder])
      #expect(cluster.testbed.holders(of: Cluster.address).isEmpty)

      try cluster["n1"].perform("touch /run/primary")
      try await cluster.holder(is: "n1")
      try cluster["n2"].perform("touch /run/primary")
      try await expectProblems([.severalPrimaries])
    }
  }
}
