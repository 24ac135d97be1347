import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport
@testable import Status

/// Nodes report to each other, so that each one shows the whole cluster: which node is next, and whether it would
/// serve.
@Suite("Reports between nodes", .secondTier, .runsClusters, .printsDaemonLogs)
struct ReportTests {
  private func waitForStandby(_ successorSentence: String, in cluster: Cluster) async throws {
    for node in cluster.testbed.nodes where node.isAlive {
      try await cluster.wait(until: "\(node.name) reports: \(successorSentence)") {
        try cluster.status(node.name).summary.addresses.first?.successorSentence == successorSentence
      }
    }
  }

  @Test("The proxies of both standbys die: every node reports that the next one is not ready, and why")
  func deadProxies() async throws {
    try await Cluster.with(
      ClusterFile(trackers: ["proxy": "tcp: 80, interval: 100ms"]), services: false, daemons: false
    ) { cluster in
      var proxies: [NodeProcess] = []
      for node in cluster.testbed.nodes { proxies.append(try await node.startHTTPService()) }
      try cluster.startAll()
      try await cluster.holder(is: "n1")
      try await waitForStandby("n2 is next, and ready", in: cluster)
      for proxy in proxies.dropFirst() { proxy.kill() }
      try await waitForStandby(
        "n2 is next, but not ready: proxy fails",
        in: cluster)
      let page = try cluster["n3"].run(Programs.beside("vipctl"), ["status"]).output
      #expect(
        page.contains(": WARNING: the health check")
          && page.contains("n2, not ready: proxy fails\n"), "\(page)")
      #expect(page.contains("  n2 and n3: proxy fails: "), "\(page)")
      #expect(
        try cluster["n1"].ask("/metrics").text.contains(#"vipd_standby_ready{virtual_router="ingress",next="n2"} 0"#))
      #expect(try cluster.router(on: "n1").transitions == 2, "reports move nothing")
    }
  }

  @Test("A Backup dies and returns: the holder logs both")
  func absence() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await waitForStandby("n2 is next, and ready", in: cluster)
      try await cluster.wait(until: "n1 logs it") { try cluster.daemon("n1").log.contains("n2 is next, and ready") }
      let known = try cluster.daemon("n1").log.count
      try cluster.daemon("n2").kill()
      // Before the next review of a quiet cluster.
      try await cluster.wait(within: .seconds(15), until: "n1 logs the change") {
        try cluster.daemon("n1").log.dropFirst(known).contains("n3 is next")
      }
      try await cluster.wait(until: "n1 logs the cause") {
        try cluster.daemon("n1").log.dropFirst(known).contains("warning n2: it stopped answering")
      }
      try cluster.start("n2")
      try await cluster.wait(until: "n1 logs that n2 is back") {
        try cluster.daemon("n1").log.contains("n2: it answers again")
      }
    }
  }

  @Test("A node whose clock is wrong is named in the status and in the history")
  func wrongClock() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.stop("n2")
      let node = cluster["n2"]
      let settings = try Programs.shiftedClockSettings()
      try node.write("3600", toRun: "rehearsal/offset")
      try cluster.start(
        "n2", executable: try node.script("exec env \(settings) \(Programs.beside("vipd").shellWord) \"$@\""))
      try await cluster.wait(until: "n1 knows that the clock of n2 is wrong") {
        let errors =
          try cluster.status("n1").nodes.compactMap { node in node.clockError.map { (node.node, $0) } }
        return errors.count == 1 && errors[0].0 == "n2" && (3500...3700).contains(errors[0].1)
      }
      let history = try cluster["n1"].run(Programs.beside("vipctl"), ["history"])
      #expect(history.output.contains("n2: its clock is about "), "\(history)")
    }
  }

  @Test("A step of the wall clock moves nothing, and does not disturb a later handover")
  func clockSteps() async throws {
    try await Cluster.with(ClusterFile(), daemons: false) { cluster in
      let settings = try Programs.shiftedClockSettings()
      for node in cluster.testbed.nodes {
        let script = try node.script("exec env \(settings) \(Programs.beside("vipd").shellWord) \"$@\"")
        try cluster.start(node.name, executable: script)
      }
      try await cluster.holder(is: "n1")
      let client = try await cluster.client()
      try cluster["n1"].write("-3600", toRun: "rehearsal/offset")
      try cluster["n2"].write("3600", toRun: "rehearsal/offset")
      try await cluster.wait(until: "n3 knows that both clocks are wrong") {
        try cluster.status("n3").nodes.compactMap(\.clockError).count == 2
      }
      cluster.expectUndisturbed(client)
      try await cluster.expectMove { try cluster.command("drain", on: "n1") }
    }
  }

  @Test("Before a drain, vipctl says which node takes over")
  func drain() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      try await waitForStandby("n2 is next, and ready", in: cluster)
      let answer = try cluster["n1"].run(Programs.beside("vipctl"), ["drain"])
      #expect(answer.output.contains("ingress: n2 is next, and ready\n"), "\(answer)")
      try await cluster.holder(is: "n2")
      try await waitForStandby("n3 is next, and ready", in: cluster)
    }
  }
}
