import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// Scripts and hosts that were made for keepalived, and that nobody has prepared for vipd.
@Suite("What worked with keepalived", .secondTier, .runsClusters, .printsDaemonLogs)
struct InheritedSetupTests {
  private static let notify = "notify: {run: [/run/notify, $STATE], root: true}"

  /// Two nodes whose notify script writes each state into /run/told, and then runs `rest`. Its timeout outlasts a test.
  private func withScript(
    _ rest: String, trackers: KeyValuePairs<String, String> = [:], _ body: (Cluster) async throws -> Void
  ) async throws {
    let file = ClusterFile(trackers: trackers, more: [Self.notify, "timeout: 5m"])
    try await Cluster.with(file, on: .lan(nodes: 2), services: false, daemons: false) { cluster in
      for node in cluster.testbed.nodes {
        try node.install("#!/bin/sh\necho $1 >>/run/told\n\(rest)", as: "notify")
        try node.write("", toRun: "up")
        try cluster.start(node.name)
        try await cluster.holder(is: "n1")
      }
      try await body(cluster)
    }
  }

  private func states(on node: TestbedNode) throws -> [Substring] {
    try node.shell("cat /run/told").split(separator: "\n")
  }

  @Test("A script that restarts the service at each takeover causes no further move", arguments: ["", ", weight: 0"])
  func restartAtTakeover(weight: String) async throws {
    let restart = "[ $1 != MASTER ] || { rm /run/up; sleep 0.5; touch /run/up; }"
    try await withScript(restart, trackers: ["nginx": "file: /run/up\(weight)"]) { cluster in
      try await cluster.awaitStatus(on: "n1", saying: "n2, ready")
      #expect(try cluster["n1"].ask("/v1/move?to=n2", method: "POST").status == 200)
      try await Task.sleep(for: .seconds(8))
      #expect(try states(on: cluster["n2"]).drop { $0 != "MASTER" } == ["MASTER"])

      try cluster["n2"].perform("rm /run/up")
      try await cluster.holder(is: "n1")
    }
  }

  enum Departure: CaseIterable {
    case move, stop, lostLink
  }

  @Test("A script finishes its restart of the service although the address leaves", arguments: Departure.allCases)
  func departureDuringRestart(_ departure: Departure) async throws {
    let restart = "[ $1 != MASTER ] || { until [ -e /run/go ]; do sleep 0.05; done; echo restarted >>/run/told; }"
    try await withScript(restart, trackers: ["nginx": "file: /run/up"]) { cluster in
      let node = cluster["n1"]
      try await cluster.awaitStatus(on: "n1", saying: "n2, ready")
      try await cluster.wait(until: "the script runs") { try states(on: node).last == "MASTER" }
      switch departure {
      case .move: #expect(try node.ask("/v1/move?to=n2", method: "POST").status == 200)
      case .stop: try cluster.daemon("n1").terminate()
      case .lostLink: try cluster.testbed.cutLink(of: node)
      }
      try await cluster.holder(is: "n2")
      try await cluster.wait(until: "n2 runs its script") { try states(on: cluster["n2"]).last == "MASTER" }

      try node.perform("touch /run/go")
      try await cluster.wait(until: "the script has run for the next role") {
        try ["BACKUP", "FAULT", "STOP"].contains(states(on: node).last)
      }
      #expect(try states(on: node).contains(["MASTER", "restarted"]))
    }
  }

  @Test("A failed check is ignored while the takeover's script runs, and the status and the log say so")
  func graceWhileScriptRuns() async throws {
    let restart = "[ $1 != MASTER ] || until [ -e /run/go ]; do sleep 0.05; done"
    try await withScript(restart, trackers: ["nginx": "file: /run/up"]) { cluster in
      try await cluster.awaitStatus(on: "n1", saying: "n2, ready")
      try cluster["n1"].perform("rm /run/up")
      try await Task.sleep(for: .seconds(6))
      try await cluster.awaitStatus(on: "n2", saying: "ignored for now")
      #expect(try cluster.daemon("n1").log.contains("nginx fails, which is ignored for now"))
      #expect(cluster["n1"].holds(Cluster.address))

      try cluster["n1"].perform("touch /run/go")
      try await cluster.holder(is: "n2")
    }
  }

  @Test("A takeover moves the address at once, and lets the standby's script finish")
  func takeoverDuringScript() async throws {
    let restart = "[ $1 != BACKUP ] || { until [ -e /run/go ]; do sleep 0.05; done; echo restarted >>/run/told; }"
    try await withScript(restart) { cluster in
      let standby = cluster["n2"]
      try await cluster.wait(until: "the script runs") { try states(on: standby).last == "BACKUP" }
      try cluster.testbed.cutLink(of: cluster["n1"])
      try await cluster.wait(until: "n2 has taken over") { try cluster.status("n2").hooks.first?.role == "active" }
      try standby.perform("touch /run/go")
      try await cluster.wait(until: "the script runs for the takeover") { try states(on: standby).last == "MASTER" }
      #expect(try states(on: standby).suffix(3) == ["BACKUP", "restarted", "MASTER"])
    }
  }

  @Test("A script's route returns after another program has removed the address")
  func reinstallation() async throws {
    try await withScript("[ $1 != MASTER ] || ip route replace 192.0.2.0/24 dev eth0 src 10.0.10.39") { cluster in
      let node = cluster["n1"]
      try await cluster.wait(until: "the route is there") { try node.shell("ip route").contains("192.0.2.0") }
      try node.deleteAddress("10.0.10.39/24")
      try await cluster.wait(until: "the route is back") { try node.shell("ip route").contains("192.0.2.0") }
      #expect(try states(on: node).count { $0 == "MASTER" } == 2)
    }
  }

  @Test("A notify script that fails is a warning, and is not run again")
  func failingScript() async throws {
    try await withScript("no-such-mail") { cluster in
      try await cluster.awaitStatus(
        on: "n2", saying: "WARNING", "a hook failed in the active role", "exit status 127")
      try await Task.sleep(for: .seconds(3))
      try cluster["n1"].perform("pkill -KILL -x vipd-root")
      try await Task.sleep(for: .seconds(3))
      #expect(try states(on: cluster["n1"]).count { $0 == "MASTER" } == 1)
    }
  }

  @Test("An upgrade's restart runs no script", arguments: ["n1", "n2"])
  func restart(of node: String) async throws {
    try await withScript("") { cluster in
      try await cluster.wait(until: "the script has run") { try cluster.status(node).hooks.first?.isDone == true }
      let before = try states(on: cluster[node])
      try await cluster.restart(node)
      try await cluster.wait(until: "the helper is done") { try cluster.status(node).hooks.first?.isDone == true }
      #expect(try states(on: cluster[node]) == before)
    }
  }

  @Test("A clone with another node's host name waits for its own address")
  func clone() async throws {
    try await Cluster.with(ClusterFile(), services: false, daemons: false) { cluster in
      let clone = cluster["n2"]
      try clone.perform("hostname n1", "ip address flush dev eth0 scope global")
      try clone.spawn(Programs.beside("vipd"), ["--config", clone.write(cluster.fileText, toRun: "vipd.yaml")])
      try await Task.sleep(for: .seconds(2))
      try clone.perform("ip address add 10.0.10.32/24 dev eth0")
      try await cluster.awaitStatus(on: "n2", saying: "as n2 sees it")
    }
  }

  @Test("On a read-only file system, vipd names the directory that it needs")
  func readOnlyRoot() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 1), services: false, daemons: false) { cluster in
      try cluster["n1"].perform("mkdir -p /run/vipd", "mount -t tmpfs -o ro none /run/vipd")
      let daemon = try cluster.start("n1")
      #expect(try await daemon.wait() == .exited(71))
      #expect(daemon.log.contains("vipd needs to write in /run/vipd;") && !daemon.log.contains("as root"))
    }
  }

  @Test("If only keepalived's host passes the check, the status shows beforehand that no node is next")
  func onlyOneHostPasses() async throws {
    let file = ClusterFile(trackers: ["up": "file: /run/up, weight: 0"])
    try await Cluster.with(file, on: .lan(nodes: 2), services: false, daemons: false) { cluster in
      let instance = KeepalivedInstance(priorities: ["n1": 200, "n2": 150], addresses: ["10.0.10.39/24"])
      let nodes = cluster.testbed.nodes
      let keepalived = try DaemonUnderTest.keepalived { instance.configuration(for: $0, among: nodes) }.start(
        cluster["n1"])
      try cluster["n1"].write("", toRun: "up")
      try cluster.start("n2")
      try await cluster.wait(until: "keepalived holds the address") { cluster["n1"].holds(Cluster.address) }
      try await cluster.awaitStatus(on: "n2", saying: "up fails", "ingress n1 – none")
      keepalived.terminate()
      try await keepalived.wait()
      try cluster.start("n1")
      try await cluster.holder(is: "n1")
    }
  }
}
