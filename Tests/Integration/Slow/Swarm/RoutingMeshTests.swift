import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// Services in Swarm's routing mesh, with a stub of Docker. `StockKernelMeshTests` has a real mesh.
@Suite("Swarm's routing mesh", .secondTier, .runsClusters, .printsDaemonLogs)
struct RoutingMeshTests {
  private static let file = ClusterFile(trackers: ["proxy": "docker: {service: proxy}"])

  /// A node without a container of the service.
  ///
  /// - Parameter modes: how each of the service's ports is published.
  private static func engine(modes: [String], runningTasks: Int = 2) -> EngineState {
    let ports = modes.map { mode in #"{"Protocol":"tcp","PublishedPort":80,"PublishMode":"\#(mode)"}"# }
    var state = EngineState(container: nil)
    state.answers["/services"] = """
      200 [{"ID":"1","Spec":{"Name":"proxy"},"Endpoint":{"Ports":[\(ports.joined(separator: ","))]},\
      "ServiceStatus":{"RunningTasks":\(runningTasks)}}]
      """
    return state
  }

  @Test("A holder needs no task of a service in the mesh, unless the service has a port with mode=host too")
  func withoutTask() async throws {
    try await Cluster.with(Self.file, on: .lan(nodes: 2), services: false, daemons: false) { cluster in
      try await cluster["n1"].startEngine(Self.engine(modes: ["ingress"], runningTasks: 0))
      try await cluster["n2"].startEngine()
      try cluster["n1"].perform("ip link add docker_gwbridge type bridge")
      let daemon = try cluster.start("n1")
      try cluster.start("n2")
      try await cluster.holder(is: "n1")
      try await cluster.awaitStatus(on: "n2", saying: "CRITICAL: the service proxy runs on no node")
      #expect(!daemon.log.contains("tracker proxy is down"))
      #expect(
        try cluster.status("n1").health.problems.map(\.sentence) == [
          "service proxy: no task runs on any node (docker service ps proxy)"
        ])
      #expect(try cluster.status("n2").summary.addresses.map(\.state) == [.inDoubt])
      try cluster["n1"].setEngine(Self.engine(modes: ["ingress"]))
      try await cluster.awaitStatus(on: "n2", saying: "OK, 10.0.10.39 passes its checks")

      // Docker is asked every 10 s, but a healthy node renews its report only every 30 s.
      try cluster["n1"].setEngine(Self.engine(modes: ["ingress"], runningTasks: 0))
      try await cluster.wait(within: .seconds(20), until: "the history of n2 has both outages") {
        try cluster["n2"].ask("/v1/history").text.ranges(of: "unhealthy: service proxy: no task runs").count == 2
      }

      try cluster["n1"].setEngine(Self.engine(modes: ["ingress", "host"]))
      try await cluster.holder(is: "n2")
      #expect(try cluster.tracker("proxy", on: "n1").detail == "proxy has no container here")
    }
  }

  @Test("The mesh stays known while the Swarm has no leader, also across a restart of vipd, but not on a worker")
  func withoutLeader() async throws {
    try await Cluster.with(Self.file, on: .lan(nodes: 2), services: false, daemons: false) { cluster in
      let mesh = "Docker responds, and proxy is in the routing mesh"
      try await cluster["n1"].startEngine(Self.engine(modes: ["ingress"]))
      try cluster["n1"].perform("ip link add docker_gwbridge type bridge")
      try cluster.start("n1")
      try await cluster.wait(until: "n1 knows the mesh") { try cluster.tracker("proxy", on: "n1").detail == mesh }

      var state = EngineState(container: nil)
      state.answers["/services"] = #"503 {"message":"rpc error: code = Unavailable desc = transport is closing"}"#
      try cluster["n1"].setEngine(state)
      try await cluster.stop("n1")
      try cluster.start("n1")
      try await cluster.wait(until: "the tracker has run") { try cluster.tracker("proxy", on: "n1").checks ?? 0 > 2 }
      #expect(try cluster.tracker("proxy", on: "n1").detail == mesh)

      state.answers["/nodes"] = #"503 {"message":"This node is not a swarm manager."}"#
      state.answers["/info"]?.replace(#""ControlAvailable":true"#, with: #""ControlAvailable":false"#)
      try cluster["n1"].setEngine(state)
      try await cluster.wait(until: "the tracker needs a container") { try !cluster.tracker("proxy", on: "n1").up }
    }
  }

  @Test("For a check of a port, vipd asks Docker only after the host has joined a Swarm")
  func outsideOfSwarm() async throws {
    let file = ClusterFile(trackers: ["page": "http: 'http://localhost/'"])
    try await Cluster.with(file, on: .lan(nodes: 2), daemons: false) { cluster in
      try await cluster["n1"].startEngine(Self.engine(modes: ["ingress"]))
      let daemon = try cluster.start("n1")
      try await cluster.wait(until: "the tracker is up") { try cluster.tracker("page", on: "n1").up }
      #expect(try cluster["n1"].run("pgrep", ["-x", "vipd-docker"]).status == .exited(1))
      try cluster["n1"].perform("ip link add docker_gwbridge type bridge")
      try await cluster.wait(until: "vipd knows the service") {
        daemon.log.contains("tracker page: the service proxy is in Swarm's routing mesh")
      }
    }
  }
}
