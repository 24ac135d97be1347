import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport
@testable import Status

/// A node that is drained for maintenance and then resumed.
@Suite("Draining", .runsClusters, .printsDaemonLogs)
struct DrainTests {
  private func command(_ words: String, on node: String, _ cluster: Cluster) throws -> (status: Int, text: String) {
    let answer = try cluster[node].ask("/v1/\(words)", method: "POST")
    return (answer.status, answer.text)
  }

  @Test("A drained holder hands over without an outage, stays drained after a restart, and returns after a resume")
  func drain() async throws {
    try await Cluster.with(ClusterFile(interval: "1s").keepingConnections) { cluster in
      try await cluster.holder(is: "n1")
      try await cluster.expectMove(losesNothing: true) {
        let answer = try command("drain", on: "n1", cluster)
        #expect(answer.status == 200 && answer.text.contains("and has handed over ingress. It takes "), "\(answer)")
        #expect(!cluster["n1"].holds(Cluster.address), "n1 must have released the address when the command returns")
      }
      #expect(try cluster.router(on: "n1").state == .backup)
      #expect(try cluster.router(on: "n1").reason.contains("vipctl resume"))
      #expect(try cluster.status("n1").drain == DrainStatus(forced: false, remaining: nil))
      #expect(try cluster["n1"].ask("/healthz").status == 503)

      try await cluster.stop("n1")
      try cluster.start("n1")
      try await cluster.wait(until: "n1 is drained again") {
        try cluster.router(on: "n1").reason.contains("drained: it holds the addresses only if no other node does")
      }
      try await cluster.stop("n2")
      try await cluster.holder(is: "n3")

      #expect(try command("resume", on: "n1", cluster).status == 200)
      try await cluster.holder(is: "n1")
      try await cluster.stop("n1")
      try cluster.start("n1")
      try await cluster.holder(is: "n1")
    }
  }

  @Test("A drain is refused until another node is healthy")
  func unhealthySuccessors() async throws {
    try await Cluster.with(ClusterFile(trackers: ["docker": "process: dockerd, interval: 100ms"])) { cluster in
      try cluster["n1"].startProcess(named: "dockerd")
      try await cluster.wait(until: "n1 holds the address") { try cluster.router(on: "n1").state == .active }
      try await cluster.awaitStatus(on: "n1", saying: "n2, not ready: docker")
      let refusal = try command("drain", on: "n1", cluster)
      #expect(
        refusal.status != 200
          && refusal.text.contains("ingress: its successor is not healthy (n2 is not ready: docker"),
        "\(refusal)")
      #expect(try cluster.status("n1").drain == nil)
      #expect(try await cluster.holder() == "n1")

      try cluster["n2"].startProcess(named: "dockerd")
      try await cluster.wait(until: "n2 is healthy") { try cluster.tracker("docker", on: "n2").up }
      try await cluster.wait(until: "n1 accepts the drain") { try command("drain", on: "n1", cluster).status == 200 }
      try await cluster.holder(is: "n2")
    }
  }

  @Test("An admin moves the address to a node, which keeps it until it fails or stops, or until a resume")
  func move() async throws {
    try await Cluster.with(ClusterFile(interval: "1s").keepingConnections) { cluster in
      try await cluster.holder(is: "n1")
      try await cluster.wait(until: "n2 has heard the others") {
        try cluster.status("n2").peers.allSatisfy(\.sendsHellos)
      }
      try await cluster.expectMove(to: "n3", losesNothing: true) {
        let answer = try command("move?to=n3&only=\(Cluster.address)", on: "n2", cluster)
        #expect(answer.status == 200 && answer.text.contains("n3 holds ingress until it fails"), "\(answer)")
        #expect(cluster["n3"].holds(Cluster.address))
        try await cluster.holder(is: "n3")
      }
      #expect(try cluster.router(on: "n3").reason.contains("until `vipctl resume`"))
      #expect(try cluster.router(on: "n1").reason.contains("an admin has moved the addresses to n3"))

      let refusals = ["move?to=n9": "n9: no such node", "move?to=n1&only=10.9.9.9": "10.9.9.9: no such address"]
      for (words, cause) in refusals {
        let refusal = try command(words, on: "n1", cluster)
        #expect(refusal.status != 200 && refusal.text.contains(cause), "\(refusal)")
      }
      #expect(try command("resume", on: "n3", cluster).status == 200)
      try await cluster.holder(is: "n1")

      #expect(try command("move?to=n3", on: "n3", cluster).status == 200)
      try await cluster.stop("n3")
      try await cluster.holder(is: "n1")
      try cluster.start("n3")
      try await cluster.wait(until: "n3 is a standby") { try cluster.router(on: "n3").state == .backup }
      #expect(try cluster.router(on: "n3").isPinned == false)
    }
  }

  @Test("A node that is drained for a limited time returns by itself")
  func end() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      #expect(try command("drain?for=5", on: "n1", cluster).status == 200)
      try await cluster.holder(is: "n2")
      try await cluster.holder(is: "n1")
      #expect(try cluster.daemon("n1").log.contains("the drain has expired"))
    }
  }

  @Test("A timed drain outlasts clock changes and reboots, while an untimed one ends at a reboot")
  func clockStepsAndBoots() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.stop("n1")
      let node = cluster["n1"]
      let settings = try Programs.shiftedClockSettings()
      try cluster.start(
        "n1", executable: try node.script("exec env \(settings) \(Programs.beside("vipd").shellWord) \"$@\""))
      try await cluster.holder(is: "n1")
      #expect(try command("drain?for=3600", on: "n1", cluster).status == 200)

      func restart(after change: () throws -> Void) async throws {
        try cluster.daemon("n1").kill()
        try await cluster.daemon("n1").wait()
        try change()
        try cluster.start("n1", executable: node.scriptPath)
        try await cluster.wait(until: "n1 takes part") { try cluster.router(on: "n1").state != .initialize }
      }
      func expectRest(_ seconds: ClosedRange<Int>) throws {
        let rest = try #require(cluster.status("n1").drain?.remaining)
        #expect(seconds.contains(Int(rest.components.seconds)))
      }
      try node.write("7200", toRun: "rehearsal/offset")
      try await restart {}
      try expectRest(3300...3600)
      // Another boot, half an hour later by the host's clock.
      try await restart {
        try node.write("9000", toRun: "rehearsal/offset")
        try node.write("00000000-0000-0000-0000-000000000001", toRun: "boot_id")
        try #require(
          node.run("mount", ["--bind", "/run/boot_id", "/proc/sys/kernel/random/boot_id"]).status.isSuccess)
      }
      try expectRest(1500...1800)

      #expect(try command("drain", on: "n1", cluster).status == 200)
      try await restart {}
      #expect(try cluster.status("n1").drain != nil)
      try await restart { try node.write("00000000-0000-0000-0000-000000000002", toRun: "boot_id") }
      try await cluster.holder(is: "n1")
    }
  }

  @Test("The last node holds the address even if it is drained, and takes it again after a link failure or a restart")
  func lastResort() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      #expect(try command("drain", on: "n1", cluster).status == 200)
      try await cluster.holder(is: "n2")
      try await cluster.stop("n2")
      try await cluster.holder(is: "n3")
      try cluster.testbed.killHost(cluster["n3"])
      try await cluster.holder(is: "n1")

      try cluster.testbed.cutLink(of: cluster["n1"])
      try await cluster.wait(until: "n1 notices that its link is down") {
        try cluster.router(on: "n1").state == .initialize
      }
      try cluster.testbed.restoreLink(of: cluster["n1"])
      try await cluster.holder(is: "n1")

      try await cluster.stop("n1")
      try cluster.start("n1")
      try await cluster.holder(is: "n1")
      #expect(try cluster.router(on: "n1").effectivePriority == 1)
      try cluster.start("n2")
      try await cluster.holder(is: "n2")
    }
  }

  @Test("Draining the last node is refused, and with `force` it releases the address")
  func lastNode() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      try await cluster.stop("n2")
      try await cluster.stop("n3")
      let client = try await cluster.client()
      let answer = try command("drain", on: "n1", cluster)
      #expect(answer.status == 422 && answer.text.contains("ingress: no other node can take over"), "\(answer)")
      try await client.waitForAnswer(from: "n1", for: .milliseconds(500))
      cluster.expectUndisturbed(client)
      #expect(try cluster.status("n1").drain == nil)

      let outage = try command("drain?force=true", on: "n1", cluster)
      #expect(outage.status == 422 && outage.text.contains("ingress: no node holds it now"), "\(outage)")
      #expect(!cluster["n1"].holds(Cluster.address))
    }
  }
}
