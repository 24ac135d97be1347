import Glibc
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport
@testable import Status

/// The address follows the health of the managers: the proxy, Docker, and the Swarm's quorum. Docker is a stub here, so
/// that its faults take only seconds.
@Suite("Health of a manager", .runsClusters, .printsDaemonLogs)
struct FitnessTests {
  private func withEngines(
    _ tracker: String, more: [String] = [], _ body: (Cluster, [NodeProcess]) async throws -> Void
  ) async throws {
    try await Cluster.with(ClusterFile(trackers: ["engine": tracker], more: more), daemons: false) { cluster in
      var engines: [NodeProcess] = []
      for node in cluster.testbed.nodes { engines.append(try await node.startEngine()) }
      try cluster.startAll()
      try await cluster.allNodesAreHealthy()
      try await cluster.holder(is: "n1")
      try await body(cluster, engines)
    }
  }

  private func detail(_ cluster: Cluster, of tracker: String = "engine") throws -> String {
    try cluster.tracker(tracker, on: "n1").detail
  }

  @Test("docker: the address moves if dockerd is stopped or killed, and the tracker shows the cause")
  func engine() async throws {
    try await withEngines("docker: on, interval: 100ms, timeout: 200ms") { cluster, engines in
      engines[0].suspend()
      try await cluster.holder(is: "n2")
      #expect(try detail(cluster).contains("it is stopped, pid"))
      engines[0].resume()
      try await cluster.holder(is: "n1")
      engines[0].kill()
      try await cluster.holder(is: "n2")
      // If a request was open when Docker died, the first message is a different one.
      try await cluster.wait(until: "n1 reports that dockerd is not running") {
        try detail(cluster) == "dockerd is not running: no process listens on /run/docker.sock"
      }
      try await cluster["n1"].startEngine()
      try await cluster.holder(is: "n1")
      #expect(try cluster.tracker("engine", on: "n1").kind == "docker")
    }
  }

  @Test("docker with a service: the address moves when the service's container ends, long before the next check")
  func service() async throws {
    try await withEngines("docker: {service: proxy}, interval: 10m, timeout: 5s") { cluster, _ in
      try cluster["n1"].setEngine(EngineState(container: nil))
      try await cluster.holder(is: "n2")
      #expect(try detail(cluster) == "proxy has no container here")
      try cluster["n1"].setEngine(EngineState())
      try await cluster.holder(is: "n1")
    }
  }

  @Test("swarm: draining and a lasting loss of the quorum move the address, but a leader election does not")
  func swarm() async throws {
    try await withEngines("swarm: {grace_period: 5s}, interval: 100ms, timeout: 5s") { cluster, _ in
      try cluster["n1"].setEngine(.drained)
      try await cluster.holder(is: "n2")
      #expect(try detail(cluster) == "this node's availability in the Swarm is drain")
      try cluster["n1"].setEngine(EngineState())
      try await cluster.holder(is: "n1")

      // During an election, all managers hang for a moment. Nothing may move.
      let before = try cluster.router(on: "n1").transitions
      for node in cluster.testbed.nodes { try node.setEngine(.withoutQuorum) }
      try await cluster.wait(until: "n1 notices that there is no quorum") {
        try detail(cluster).hasPrefix("unknown for")
      }
      for node in cluster.testbed.nodes { try node.setEngine(EngineState()) }
      try await cluster.wait(until: "n1 notices that there is a quorum again") {
        try detail(cluster).hasPrefix("manager")
      }
      #expect(try cluster.router(on: "n1").transitions == before)

      // This manager stays cut off from the others.
      try cluster["n1"].setEngine(.withoutQuorum)
      try await cluster.holder(is: "n2")
      #expect(try detail(cluster).contains("the Swarm has no leader"))
      try cluster["n1"].setEngine(EngineState())
      try await cluster.holder(is: "n1")
    }
  }

  @Test(
    "If every node is unhealthy, the holder keeps the address and says why; with `release`, no node holds it",
    arguments: [true, false])
  func nobodyIsFit(keeps: Bool) async throws {
    let policy = keeps ? [] : ["when_all_fail: release"]
    try await withEngines("docker: on, interval: 100ms, timeout: 200ms", more: policy) { cluster, engines in
      for engine in engines { engine.kill() }
      try await cluster.wait(until: "the tracker is down on every node") {
        try ["n1", "n2", "n3"].allSatisfy { try !cluster.tracker("engine", on: $0).up }
      }
      if keeps {
        try await cluster.holder(is: "n1")
        let reason = try cluster.router(on: "n1").reason
        #expect(
          reason.hasSuffix("unhealthy (engine), but no healthier node took over"), "\(reason)")
      } else {
        try await cluster.wait(until: "no node holds the address") {
          cluster.testbed.holders(of: Cluster.address).isEmpty
        }
        #expect(
          try cluster.router(on: "n1").reason
            == "tracker engine is down, and an unhealthy node holds no address (when_all_fail: release)")
        try await cluster["n3"].startEngine()
        try await cluster.wait(until: "n3 holds the address") { cluster["n3"].holds(Cluster.address) }
      }
    }
  }

  /// Runs `body` with four trackers that are up on all nodes, and with the service of the holder n1.
  private func withHostTrackers(_ body: (Cluster, _ service: NodeProcess) async throws -> Void) async throws {
    var layout = TestbedLayout.lan()
    for index in layout.nodes.indices {
      layout.nodes[index].interfaces.append(.init("eth1", network: "uplink", addresses: ["192.0.2.\(index + 1)/24"]))
    }
    let file = ClusterFile(trackers: [
      "port": "tcp: 80", "service": "file: /run/in-service", "load": "file: {path: /run/load, holds: weight}",
      "uplink": "interface: eth1",
    ])
    try await Cluster.with(file, on: layout, services: false, daemons: false) { cluster in
      var services: [NodeProcess] = []
      for node in cluster.testbed.nodes {
        services.append(try await node.startHTTPService())
        try node.write("", toRun: "in-service")
        try node.write("0\n", toRun: "load")
      }
      try cluster.startAll()
      try await cluster.allNodesAreHealthy()
      try await cluster.holder(is: "n1")

      try await body(cluster, services[0])
    }
  }

  @Test("interface: the address moves while a tracked interface has no carrier")
  func trackedInterface() async throws {
    try await withHostTrackers { cluster, _ in
      try cluster.testbed.cutLink(of: cluster["n1"], interface: "eth1")
      try await cluster.holder(is: "n2")
      #expect(try detail(cluster, of: "uplink") == "eth1 has no carrier")
      try cluster.testbed.restoreLink(of: cluster["n1"], interface: "eth1")
      try await cluster.holder(is: "n1")
    }
  }

  @Test("file: the address moves while a tracked file is missing")
  func missingFile() async throws {
    try await withHostTrackers { cluster, _ in
      unlink("\(cluster["n1"].runDirectory)/in-service")
      try await cluster.holder(is: "n2")
      try cluster["n1"].write("", toRun: "in-service")
      try await cluster.holder(is: "n1")
    }
  }

  @Test("file: the address moves while a weight in a file lowers the priority")
  func weightInFile() async throws {
    try await withHostTrackers { cluster, _ in
      try cluster["n1"].write("-60\n", toRun: "load")
      try await cluster.holder(is: "n2")
      #expect(try cluster.router(on: "n1").adjustments == [PriorityAdjustment(tracker: "load", amount: -60)])
      try cluster["n1"].write("0\n", toRun: "load")
      try await cluster.holder(is: "n1")
    }
  }

  @Test("tcp: the address moves when the port closes")
  func closedPort() async throws {
    try await withHostTrackers { cluster, service in
      service.kill()
      try await cluster.holder(is: "n2")
    }
  }

  @Test("A hook that hangs does not delay a move, and the history survives a restart")
  func hooksAndHistory() async throws {
    let file = ClusterFile(trackers: ["service": "file: /run/in-service"], more: ["notify: [/run/hook, x]"])
    try await Cluster.with(file, daemons: false) { cluster in
      for node in cluster.testbed.nodes {
        try node.write("", toRun: "in-service")
        let path = try node.write(
          "#!/bin/sh\nuntil [ -e /run/go-on ]; do sleep 0.1; done\nread json\necho \"$VIPD_STATE $1 $json\" >>/run/heard\n",
          toRun: "hook")
        try node.require("chmod", ["755", path])
        try node.write("", toRun: "heard")
        try node.require("chmod", ["666", "/run/heard"])
        try cluster.start(node.name)
      }
      try await cluster.allNodesAreHealthy()
      try await cluster.holder(is: "n1")
      unlink("\(cluster["n1"].runDirectory)/in-service")
      try await cluster.holder(is: "n2")
      #expect(try cluster["n1"].run("cat", ["/run/heard"]).output == "", "the address moved while the first hook ran")
      try cluster["n1"].write("", toRun: "go-on")
      try await cluster.wait(until: "the hook has run for the newest role") {
        try cluster.status("n1").hooks.first?.isDone == true
      }
      let heard = try cluster["n1"].run("cat", ["/run/heard"]).output.split(separator: "\n")
      #expect(heard.last?.hasPrefix("backup x {") == true)

      func transitions() throws -> [ControlEvent] {
        try JSON.decode(TransitionRecord.self, from: cluster["n1"].ask("/v1/history").body).transitions
      }
      let before = try transitions()
      #expect(before.map(\.to) == [.backup, .active, .backup])
      try await cluster.stop("n1")
      try cluster.start("n1")
      try await cluster.wait(until: "n1 participates again") { try cluster.router(on: "n1").state == .backup }
      #expect(Array(try transitions().prefix(before.count)) == before)
      #expect(try transitions().count == before.count + 2)
    }
  }
}
