import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// What is wrong with one node's cluster file shows on every node.
@Suite("Problems with the cluster file", .runsClusters, .printsDaemonLogs)
struct FileProblemTests {
  @Test("A rejected reload is a warning on all nodes, and only its own node quotes the file")
  func rejectedReload() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2)) { cluster in
      try await cluster.holder(is: "n1")
      try cluster.reload("n2", adding: "s3cret: 1")
      try await cluster.awaitStatus(on: "n1", saying: "WARNING", "n2: the last reload was rejected")
      #expect(try !cluster["n1"].ask("/v1/status").text.contains("s3cret"))
      try await cluster.awaitStatus(on: "n2", saying: "unknown key 's3cret'")
      #expect(try cluster.doctor.examine("n1", ["--listen", "0"]).status == .exited(2))
      try cluster.reload("n2", adding: "alerts: [{run: [/bin/true], root: true}]")
      #expect(try cluster.status("n2").configuration.rejected?.contains("restart vipd as root") == true)
      #expect(try cluster.doctor.examine("n2", ["--listen", "0"]).status == .exited(3))

      try cluster["n2"].write(cluster.fileText, toRun: "rehearsal/vipd.yaml")
      try cluster.command("reload", on: "n2")
      try await cluster.waitForProblems([], on: "n1")
    }
  }

  @Test("A changed `control` is a warning until it is undone, and a standby with another file is still ready")
  func control() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2)) { cluster in
      try await cluster.holder(is: "n1")
      try cluster.reload("n2", adding: "control: {listen: '0.0.0.0:9113'}")
      try await cluster.awaitStatus(on: "n1", saying: "n2: changes under 'control' take effect when vipd is restarted")
      try cluster.reload("n2", adding: "# A comment.")
      try await cluster.waitForProblems([.differentFiles], on: "n1")
      try await cluster.awaitStatus(on: "n1", saying: "n2, ready")
    }
  }
}

extension Cluster {
  /// Reloads one node with one more line in its file, which it may reject.
  fileprivate func reload(_ node: String, adding line: String) throws {
    try self[node].write(fileText + line + "\n", toRun: "rehearsal/vipd.yaml")
    _ = try vipctl("reload", on: node)
  }
}
