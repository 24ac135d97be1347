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

  @Test("wait runs a slow check again on each node, and a failed run counts, whatever `fall` says")
  func newEvidence() async throws {
    let check = "script: [/usr/bin/test, '!', -e, /run/broken], interval: 1h, timeout: 10s, fall: 3"
    try await Cluster.with(ClusterFile(trackers: ["app": check], more: ["preempt: false"]), on: .lan(nodes: 2)) {
      cluster in
      try cluster.command("wait", "--timeout", "30s", on: "n1")
      for (node, reason) in [("n1", "n1 is not ready"), ("n2", "n2 is next, but not ready")] {
        try cluster[node].perform("touch /run/broken")
        let run = try cluster.vipctl("wait", "--timeout", "4s", on: "n1")
        #expect(run.status == .exited(1) && run.output.contains("\(reason): the last run of app has failed"), "\(run)")
        try cluster[node].perform("rm /run/broken")
        try cluster.command("wait", "--timeout", "30s", on: "n1")
      }
    }
  }

  @Test("wait notices a port that has just been closed", arguments: ["n1", "n2"])
  func closedPort(on node: String) async throws {
    let file = ClusterFile(more: ["verify: {tcp: 80, failover: true}", "preempt: false"])
    try await Cluster.withReachableAddress(file, on: .lan(nodes: 2)) { cluster in
      try cluster.command("wait", "--timeout", "30s", on: node)
      try cluster[node].filterInput("iifname eth0 tcp dport 80 drop")
      #expect(try cluster.vipctl("wait", "--timeout", "4s", on: node).status == .exited(1))
    }
  }

  @Test("wait fails while the file on disk is invalid or was refused, but not for an undone or a good edit")
  func fileOnDisk() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 1), services: false) { cluster in
      try await cluster.holder(is: "n1")
      let good = cluster.fileText
      func expectFailure(saying text: String) throws {
        let run = try cluster.vipctl("wait", "--timeout", "3s", on: "n1")
        #expect(run.status == .exited(1) && run.output.contains(text), "\(run)")
      }
      try cluster.write(text: good + "nonsense: [\n")
      try expectFailure(saying: "is invalid")
      try cluster.write(ClusterFile(trackers: ["app": "script: [/bin/false]"]))
      #expect(try cluster.vipctl("reload", on: "n1").status == .exited(1))
      try cluster.write(text: cluster.fileText + "# a comment\n")
      try expectFailure(saying: "a reload refuses")
      try cluster.write(text: good + "signing: {keys: {1: {file: /etc/vipd/missing.key}}}\n")
      try expectFailure(saying: "is invalid")
      for text in [good, good + "# a comment\n"] {
        try cluster.write(text: text)
        try cluster.command("wait", "--timeout", "30s", on: "n1")
      }
    }
  }

  @Test("wait returns while a new name of the virtual router, and `verify`, are rolled out")
  func rollout() async throws {
    var file = ClusterFile(more: ["preempt: false"])
    try await Cluster.with(file, on: .lan(nodes: 2)) { cluster in
      try await cluster.holder(is: "n1")
      file.routers[0].name = "renamed"
      file.routers[0].more.append("verify: {tcp: 80}")
      try cluster.write(file)
      try cluster.command("reload", on: "n1")
      try cluster.command("wait", "--timeout", "30s", on: "n1")
    }
  }
}
