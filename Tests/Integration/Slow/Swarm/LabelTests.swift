// The key `labels` in the package's file, with a stub of Docker on each node. SwarmServiceTests has the same with a real Swarm.

import Status
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

@Suite("Addresses from labels", .secondTier, .runsClusters, .printsDaemonLogs)
struct AddressLabelTests {
  private static let all = ["n1", "n2", "n3"]

  private func withLabels(_ body: (Cluster) async throws -> Void) async throws {
    let file = """
      cluster: swarm
      nodes:
        - {name: n1, address: [10.0.10.31, "fd10::31"]}
        - {name: n2, address: [10.0.10.32, "fd10::32"]}
        - {name: n3, address: [10.0.10.33, "fd10::33"]}
      labels: [10.0.10.50-10.0.10.59/24, "fd10::50-fd10::5f/64", 10.0.10.39/24]

      """
    try await Cluster.with(text: file, on: .lan(), services: false, daemons: false) { cluster in
      for (number, node) in zip(31..., cluster.testbed.nodes) {
        try node.perform("ip address replace fd10::\(number)/64 dev eth0 nodad")
      }
      try await body(cluster)
    }
  }

  /// - Parameter services: each with its label, and the nodes that have a container of it.
  private func state(_ services: [(name: String, label: String, nodes: [String])], on node: String) -> EngineState {
    let list = services.enumerated().map { index, service in
      #"{"ID":"\#(index)","CreatedAt":"\#(index)","Spec":{"Name":"\#(service.name)","Labels":{"vipd.address":"\#(service.label)"}}}"#
    }
    let containers = services.filter { $0.nodes.contains(node) }.map { service in
      #"{"Id":"\#(service.name)-0123456789","State":"running","Status":"Up 3 minutes (healthy)","Labels":{"com.docker.swarm.service.name":"\#(service.name)"}}"#
    }
    var state = EngineState()
    state.answers["/services"] = "200 [\(list.joined(separator: ","))]"
    state.answers["/containers/json"] = "200 [\(containers.joined(separator: ","))]"
    let tasks = services.indices.map { index in
      #"{"ServiceID":"\#(index)","CreatedAt":"1","NodeID":"other","DesiredState":"running","Status":{"State":"running"}}"#
    }
    state.answers["/tasks"] = "200 [\(tasks.joined(separator: ","))]"
    return state
  }

  @discardableResult
  private func start(_ services: [(name: String, label: String, nodes: [String])], in cluster: Cluster) async throws
    -> [String: NodeProcess]
  {
    var engines: [String: NodeProcess] = [:]
    for name in Self.all {
      engines[name] = try await cluster[name].startEngine(state(services, on: name))
      try cluster.start(name)
    }
    return engines
  }

  /// Starts the containers of one service as a rolling update does. The first node with a container takes the address.
  private func rollOut(beginningOn first: String, in cluster: Cluster) async throws {
    try await start([("web", Cluster.address, [first])], in: cluster)
    try await cluster.wait(until: "\(first) is Active") { try cluster.daemon(first).log.contains("backup → active") }
    for name in Self.all { try cluster[name].setEngine(state([("web", Cluster.address, Self.all)], on: name)) }
  }

  private func expect(_ holders: [String: String?], in cluster: Cluster) async throws {
    try await cluster.wait(until: "the holders are \(holders)") {
      holders.allSatisfy { address, node in
        cluster.testbed.holders(of: address).map(\.name) == [node].compactMap(\.self)
      }
    }
  }

  @Test(
    "Addresses of both families spread over the nodes with a container, carry the service's name, and obey `move` and `drain`"
  )
  func spreading() async throws {
    try await withLabels { cluster in
      try await start(
        [("web", "10.0.10.51,10.0.10.52,10.0.10.53,fd10::51", Self.all), ("dns", "10.0.10.54", ["n2", "n3"])],
        in: cluster)
      try await expect(
        ["10.0.10.51": "n1", "10.0.10.52": "n2", "10.0.10.53": "n3", "fd10::51": "n1", "10.0.10.54": "n2"], in: cluster)
      try await cluster.wait(until: "n1 sees no problem") { try cluster.status("n1").summary?.level == .ok }
      #expect(try cluster["n1"].run(Programs.beside("vipctl"), ["status"]).output.contains(/10\.0\.10\.54 +dns +n2/))
      #expect(
        try cluster["n1"].ask("/metrics").text.contains(
          /vipd_service_address_info\{.*address="10.0.10.52\/24".*service="web"/))
      #expect(try cluster.doctor.examine("n1", ["--listen", "0"])["cluster_file"].isEmpty)

      // n1 has no container of it.
      try cluster.command("move", "n3", "dns", on: "n1")
      try await expect(["10.0.10.54": "n3"], in: cluster)
      try cluster.command("drain", on: "n3")
      try await expect(["10.0.10.51": "n1", "10.0.10.52": "n2", "10.0.10.53": "n2", "10.0.10.54": "n2"], in: cluster)
    }
  }

  @Test(
    "An address that another host answers for is not taken, also when a label changes to it, until that host has gone")
  func occupied() async throws {
    try await withLabels { cluster in
      try cluster.testbed.client.perform(
        "ip address add 10.0.10.55/24 dev eth0", "ip address add fd10::55/64 dev eth0 nodad")
      let watch = try HolderWatch(cluster.testbed)
      try await start([("dns", "10.0.10.54", Self.all), ("web", "10.0.10.51", Self.all)], in: cluster)
      try await expect(["10.0.10.54": "n1", "10.0.10.51": "n1"], in: cluster)
      let changed = [("dns", "10.0.10.54", Self.all), ("web", "10.0.10.55 fd10::55 10.0.10.60", Self.all)]
      for name in Self.all { try cluster[name].setEngine(state(changed, on: name)) }
      try await cluster.wait(until: "the status has the reasons") {
        try cluster.status("n2").summary?.problems.map(\.text).uniqued == ["10.0.10.55", "fd10::55"].map {
          "\($0) (web): no node holds it (n1, n2 and n3: refused, because another host answers for it)"
        } + ["service web: 10.0.10.60 is refused: it is outside the range for labels"]
      }
      #expect(watch.holdings(of: "10.0.10.55").isEmpty && watch.holdings(of: "fd10::55").isEmpty)
      try await expect(["10.0.10.54": "n1", "10.0.10.51": nil], in: cluster)

      try cluster.testbed.client.perform("ip address del 10.0.10.55/24 dev eth0")
      try await expect(["10.0.10.55": "n2"], in: cluster)
    }
  }

  @Test("An address that keepalived has on a node is taken as soon as keepalived removes it")
  func afterKeepalived() async throws {
    try await withLabels { cluster in
      try cluster["n1"].perform("ip address add 10.0.10.54/24 dev eth0")
      try await start([("dns", "10.0.10.54", Self.all)], in: cluster)
      try await cluster.awaitStatus(
        on: "n2", saying: "n1: service dns: 10.0.10.54 is refused: it is an address of this host")
      try cluster["n1"].perform("ip address del 10.0.10.54/24 dev eth0")
      try await expect(["10.0.10.54": "n1"], in: cluster)
    }
  }

  @Test("An address that is set aside by itself is adopted, and survives the end of keepalived")
  func namedAlone() async throws {
    try await withLabels { cluster in
      try await cluster["n1"].startHTTPService()
      try cluster["n1"].perform("ip address add 10.0.10.39/24 dev eth0")
      let client = try await cluster.client()
      try await rollOut(beginningOn: "n1", in: cluster)
      try await cluster.awaitStatus(on: "n2", saying: "OK, 10.0.10.39 (web) passes its checks")
      cluster.expectUndisturbed(client)
      try cluster["n1"].perform("ip address del 10.0.10.39/24 dev eth0")
      try await cluster.wait(within: .seconds(2), until: "it is back") { cluster["n1"].holds(Cluster.address) }
    }
  }

  @Test("If a standby is ready first, it serves keepalived's address until the preferred node takes over")
  func standbyFirst() async throws {
    try await withLabels { cluster in
      for node in cluster.testbed.nodes { try await node.startHTTPService() }
      try cluster["n1"].perform("ip address add 10.0.10.39/24 dev eth0")
      let client = try await cluster.client()
      try await rollOut(beginningOn: "n2", in: cluster)
      try await expect([Cluster.address: "n1"], in: cluster)
      try await client.waitForAnswer(from: "n1", for: .milliseconds(100))
      let record = client.stop()
      #expect(Set(record.responders) == ["n1", "n2"])
      // Each move resets the requests that are in progress. The client sends 100 a second.
      #expect(record.failures.values.reduce(0, +) < 50)
    }
  }

  @Test("If a deployment drops the last label, the status warns, and /healthz does not")
  func lastLabel() async throws {
    try await withLabels { cluster in
      try await start([("web", "10.0.10.51", Self.all)], in: cluster)
      try await expect(["10.0.10.51": "n1"], in: cluster)
      for name in Self.all { try cluster[name].setEngine(state([], on: name)) }
      try await cluster.awaitStatus(on: "n2", saying: "WARNING", "no service requests an address")
      #expect(try cluster["n2"].ask("/healthz").status == 200)
    }
  }

  @Test("A service that crashes on both standbys is a warning, with Docker's reason")
  func crashingStandbys() async throws {
    try await withLabels { cluster in
      let services = [("web", "10.0.10.51", ["n1"])]
      try await start(services, in: cluster)
      for name in ["n2", "n3"] {
        var crashing = state(services, on: name)
        crashing.answers["/tasks"]?.replace(#""other""#, with: #""me""#)
        crashing.answers["/tasks"]?.replace(#"{"State":"running"}"#, with: #"{"State":"failed","Err":"exit 1"}"#)
        try cluster[name].setEngine(crashing)
      }
      try await cluster.awaitStatus(on: "n1", saying: "WARNING", "n2 and n3: web is not running here: “exit 1”")
      #expect(try !cluster.status("n2").health.isHealthy)
    }
  }

  @Test("Any working manager can hold the address of a service in the routing mesh")
  func mesh() async throws {
    try await withLabels { cluster in
      var mesh = state([("web", "10.0.10.54", [])], on: "n1")
      mesh.answers["/services"]?.replace(#""Spec""#, with: #""Endpoint":{"Ports":[{"PublishMode":"ingress"}]},"Spec""#)
      let firstEngine = try await cluster["n1"].startEngine(mesh)
      try await cluster["n2"].startEngine(mesh)
      for name in ["n1", "n2"] { try cluster.start(name) }
      try await expect(["10.0.10.54": "n1"], in: cluster)
      firstEngine.kill()
      try await expect(["10.0.10.54": "n2"], in: cluster)

      mesh.answers["/services"]?.replace(#""Spec""#, with: #""ServiceStatus":{"RunningTasks":0},"Spec""#)
      try cluster["n2"].setEngine(mesh)
      try await cluster.awaitStatus(on: "n2", saying: "CRITICAL", "service web: no task runs on any node")
    }
  }

  @Test("Nodes that see no label do not look dead, but are missed as standbys")
  func withoutLabel() async throws {
    try await withLabels { cluster in
      for name in Self.all {
        let services = name == "n2" ? [("dns", "10.0.10.54", ["n2"])] : []
        try await cluster[name].startEngine(state(services, on: name))
        try cluster.start(name)
      }
      try await cluster.awaitStatus(
        on: "n2", saying: "WARNING", "it has no standby (n1 and n3: the label is missing or refused)")
    }
  }

  @Test("The doctor examines the addresses of labels too, and finds the firewall that drops their advertisements")
  func doctor() async throws {
    try await withLabels { cluster in
      try await start([("web", "10.0.10.51", Self.all)], in: cluster)
      try await expect(["10.0.10.51": "n1"], in: cluster)
      try cluster.filter("input", "meta l4proto 112 drop", on: "n2")
      try await cluster.wait(until: "the doctor prints the missing rule") {
        let commands = try cluster.doctor.examine("n2")["firewall"].first?.fix.commands ?? []
        return commands.joined().contains("10.0.10.31")
      }
      #expect(try cluster.doctor.examine("n2").findings.count { $0.severity != .note } == 1)
    }
  }

  @Test("A changed label replaces the address, also during a drain and reloads")
  func overlappingChanges() async throws {
    try await withLabels { cluster in
      try await start([("dns", "10.0.10.54", Self.all)], in: cluster)
      try await expect(["10.0.10.54": "n1"], in: cluster)
      try await cluster.wait(until: "a standby is ready") {
        try cluster.status("n1").summary?.addresses.first?.isReady == true
      }
      try cluster.command("drain", on: "n1")
      for name in Self.all {
        try cluster[name].setEngine(state([("dns", "10.0.10.57", Self.all)], on: name))
        try cluster.command("reload", on: name)
      }
      try await expect(["10.0.10.54": nil, "10.0.10.57": "n3"], in: cluster)
      try await cluster.wait(until: "the drain is the only problem") {
        try cluster.status("n2").summary?.problems.map(\.kind) == [.drainedNode]
      }
    }
  }

  @Test("Without Docker, an address stays, also through a restart of vipd, and moves when its container ends")
  func withoutDocker() async throws {
    try await withLabels { cluster in
      let container = try await cluster["n1"].startProcess(inControlGroup: "dns-0123456789")
      let engines = try await start([("dns", "10.0.10.54", ["n1", "n2"])], in: cluster)
      try await expect(["10.0.10.54": "n1"], in: cluster)
      try await cluster.wait(until: "n2 is ready") {
        try cluster.status("n1").summary?.addresses.first?.isReady == true
      }
      for engine in engines.values { engine.kill() }
      container.kill()
      try await expect(["10.0.10.54": "n2"], in: cluster)

      let watch = try HolderWatch(cluster.testbed)
      try await cluster.restart("n2")
      try await cluster.wait(until: "n2 holds it, and says why it knows nothing new") {
        let summary = try cluster.status("n2").summary
        return summary?.addresses.first?.holders == ["n2"] && summary?.problems.contains { $0.kind == .label } == true
      }
      #expect(watch.holdings(of: "10.0.10.54").map(\.to) == [nil])
    }
  }
}
