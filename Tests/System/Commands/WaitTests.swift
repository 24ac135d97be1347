import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// `vipctl wait` and the history's standby entries, with real daemons.
@Suite("Waiting for the cluster", .runsClusters, .printsDaemonLogs)
struct WaitTests {
  @Test("Every node shows a pending failback, and wait does not return before it")
  func failback() async throws {
    var file = ClusterFile()
    file.routers[0].more = ["preempt: {after: 10m}"]
    try await Cluster.with(file, services: false, daemons: false) { cluster in
      for node in ["n2", "n3"] { try cluster.start(node) }
      try await cluster.holder(is: "n2")
      try cluster.start("n1")
      for node in ["n2", "n3"] { try await cluster.awaitStatus(on: node, saying: "a failback to n1 is pending") }
      let run = try cluster.vipctl("wait", "--timeout", "2s", on: "n2")
      #expect(run.status == .exited(1) && run.output.contains("a failback to n1 is pending"), "\(run)")
    }
  }

  @Test("While both standbys are drained, wait fails, and every node's history says why")
  func drainedStandbys() async throws {
    var file = ClusterFile()
    file.routers[0].more = ["preempt: false"]
    try await Cluster.with(file, services: false) { cluster in
      #expect(try cluster.vipctl("wait", "--timeout", "20s", on: "n1").status == .exited(0))
      for node in ["n2", "n3"] { #expect(try cluster.vipctl("drain", on: node).status == .exited(0)) }
      try await cluster.wait(until: "a standby's history has the loss") {
        try cluster.vipctl("history", on: "n3").output.contains(/no standby\s+.*it is drained/)
      }
      #expect(try cluster.vipctl("wait", "--timeout", "2s", on: "n1").status == .exited(1))
      #expect(try cluster.vipctl("resume", on: "n2").status == .exited(0))
      #expect(try cluster.vipctl("wait", "--timeout", "20s", on: "n2").status == .exited(0))
      try await cluster.wait(until: "a standby's history has the return") {
        try cluster.vipctl("history", on: "n3").output.contains(/standby ready\s+n2 is next/)
      }
    }
  }
}
