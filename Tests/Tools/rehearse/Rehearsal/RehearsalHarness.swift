import Configuration
import NetworkTypes
import Status
import Testbed
import TextOutput

/// The cluster of a rehearsal together with its stubs, and the faults of both.
actor RehearsalHarness {
  nonisolated let configuration: ClusterConfiguration
  nonisolated let watch: HolderWatch
  nonisolated let stubs: RehearsalStubs
  private let cluster: Cluster
  /// The nodes whose daemon a fault has ended.
  private var down: Set<String> = []
  /// The nodes whose present daemon has seen a tracker or the link fail.
  private var failed: Set<String> = []

  nonisolated var testbed: Testbed { cluster.testbed }

  /// Starts the stubs and the daemon on every node.
  init(_ configuration: ClusterConfiguration, _ testbed: Testbed, daemon: DaemonUnderTest) async throws {
    for route in configuration.routesForClient {
      try testbed.client.require("ip", ["route", "add", route.address.description, "dev", route.interface])
    }
    let stubs = RehearsalStubs(configuration)
    self.configuration = configuration
    self.stubs = stubs
    cluster = try await Cluster(on: testbed) { _ in
      daemon
    } services: {
      try await stubs.startAll(on: $0)
    }
    watch = try cluster.watchHolders()
    try cluster.startAll()
  }

  /// Throws the end of the logs if a daemon that should be running has ended.
  func checkDaemons() throws {
    for node in testbed.nodes.map(\.name) where !down.contains(node) && !cluster.isRunning(node) {
      throw TestbedError(node, cause: "its daemon has exited\n\(cluster.logs(lastLines: 5))")
    }
  }

  /// The trackers of each vipd that responds.
  nonisolated func trackers() -> [NodeName: [TrackerStatus]] {
    configuration.nodes.map(\.name).reduce(into: [:]) { trackers, node in
      let answer = try? testbed[node.rawValue].run(Programs.beside("vipctl"), ["status", "--json"])
      trackers[node] = answer.flatMap { try? JSON.decode(NodeStatus.self, from: $0.output.utf8) }?.trackers
    }
  }

  /// Throws if a check keeps failing although no fault was injected. The rehearsal would then show nothing about it.
  nonisolated func waitForPassingChecks() async throws {
    var failures: [String] = []
    try await eventually(within: .seconds(30), "all checks pass (\(failures.joined(separator: "; ")))") {
      try await checkDaemons()
      let results = trackers()
      failures = results.values.joined().filter { !$0.up }.map { "\($0.name): \($0.detail)" }.uniqued
      return results.count == configuration.nodes.count && failures.isEmpty
    }
  }

  func inject(_ fault: RehearsalFault, on node: String) async throws {
    switch fault {
    case .stubKilled(let stub, _): try await stubs.kill(stub, on: cluster[node])
    case .node(let fault):
      if fault.endsDaemon {
        down.insert(node)
        failed.remove(node)
      }
      try await cluster.inject(fault, on: node)
    }
  }

  func repair(_ fault: RehearsalFault, on node: String) async throws {
    switch fault {
    case .stubKilled(let stub, _): try await stubs.start(stub, on: cluster[node])
    case .node(let fault):
      try await FaultInjector(fault, on: node, of: cluster).repair()
      down.remove(node)
    }
  }

  /// Restarts a vipd at its second failure. Each step is predicted as a first failure, and flap damping would delay the
  /// next ones by minutes.
  func forgetEarlierFailures(than fault: RehearsalFault, on name: NodeName, isHolder: Bool) async throws {
    guard ![.stop, .host].contains(fault.keyword), cluster.program(on: name.rawValue).name == "vipd" else { return }
    if failed.contains(name.rawValue), !isHolder {
      try await inject(.node(.stop), on: name.rawValue)
      try await repair(.node(.stop), on: name.rawValue)
      try await eventually(within: .seconds(60), "\(name) has checked each tracker") { @Sendable in
        trackers()[name]?.allSatisfy { !$0.pending } ?? false
      }
    }
    failed.insert(name.rawValue)
  }
}
