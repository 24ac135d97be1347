// The nodes of a rehearsal and what runs on them: the daemon, and a stub for each thing that a tracker checks.

import CLinux
import Configuration
import Glibc
import HostTools
import NetworkTypes
import Status
import Testbed
import TextOutput

actor RehearsalCluster {
  nonisolated let configuration: ClusterConfiguration
  nonisolated let testbed: Testbed
  nonisolated let watch: HolderWatch
  private let daemon: DaemonUnderTest
  private var daemons: [String: NodeProcess] = [:]
  private var stopping: [String: NodeProcess] = [:]
  private var stubs: [String: [RehearsalFault.Stub: [NodeProcess]]] = [:]
  /// The nodes whose present daemon has seen a tracker or the link fail.
  private var failed: Set<String> = []
  /// Notes for the reader of the report. Each node adds the same ones.
  private(set) var notes: [String] = []

  init(_ configuration: ClusterConfiguration, _ testbed: Testbed, daemon: DaemonUnderTest) throws(TestbedError) {
    self.configuration = configuration
    self.testbed = testbed
    self.daemon = daemon
    watch = try HolderWatch(testbed)
  }

  /// Starts the stubs and the daemon on every node.
  func start() async throws {
    for route in configuration.routesForClient {
      try testbed.client.require("ip", ["route", "add", route.address.description, "dev", route.interface])
    }
    for node in testbed.nodes { try await startStubs(on: node) }
    for node in testbed.nodes { try startDaemon(on: node) }
  }

  /// Throws the end of the log if a daemon that should be running has ended.
  func checkDaemons() throws {
    for (node, process) in daemons.sorted(by: { $0.key < $1.key }) {
      guard let status = process.exitStatus else { continue }
      let log = process.log.split(separator: "\n").suffix(5).joined(separator: "\n  ")
      throw TestbedError("\(daemon.name) on \(node)", cause: "it has ended (\(status)):\n  \(log)")
    }
  }

  /// The trackers of each vipd that responds.
  nonisolated func trackers() -> [NodeName: [TrackerStatus]] {
    configuration.nodes.map(\.name).reduce(into: [:]) { trackers, node in
      let answer = try? testbed[node.rawValue].run(Programs.beside("vipctl"), ["status", "--json"])
      trackers[node] = answer.flatMap { try? JSON.decode(NodeStatus.self, from: $0.output.utf8) }?.trackers
    }
  }

  func inject(_ fault: RehearsalFault, on name: String) async throws {
    let node = testbed[name]
    switch fault {
    case .stubKilled(let stub, _): try await kill(stub, on: node)
    case .node(let fault):
      try fault.inject(on: node, running: daemons[name], in: testbed)
      if fault.endsDaemon { stopping[name] = daemons.removeValue(forKey: name) }
      if fault == .hostKilled { (stubs[name], stopping[name]) = (nil, nil) }
    }
  }

  private func kill(_ stub: RehearsalFault.Stub, on node: TestbedNode) async throws {
    if case .container = stub {
      try node.setEngine(EngineState(container: "exited"))
      try await kill(.service(port: ClusterConfiguration.standardPort), on: node)
    }
    let processes = stubs[node.name]?.removeValue(forKey: stub) ?? []
    for process in processes { process.kill() }
    for process in processes { try await process.wait() }
  }

  /// Restarts a vipd at its second failure. Each step is predicted as a first failure, and flap damping would delay the next ones
  /// by minutes.
  func forgetEarlierFailures(than fault: RehearsalFault, on name: NodeName, isHolder: Bool) async throws {
    guard ![.stop, .host, .partition].contains(fault.keyword), daemon.name == "vipd" else { return }
    if failed.contains(name.rawValue), !isHolder {
      try await inject(.node(.daemonStopped), on: name.rawValue)
      try await repair(.node(.daemonStopped), on: name.rawValue)
      try await eventually(within: .seconds(60), "\(name) has checked each tracker") { @Sendable in
        trackers()[name]?.allSatisfy { $0.pending != true } ?? false
      }
    }
    failed.insert(name.rawValue)
  }

  func repair(_ fault: RehearsalFault, on name: String) async throws {
    let node = testbed[name]
    switch fault {
    case .stubKilled(let stub, _): try await start(stub, on: node)
    case .node(let fault):
      try await stopping.removeValue(forKey: name)?.wait()
      try fault.repair(on: node, in: testbed)
      if fault == .hostKilled {
        try watch.begin(node)
        try await startStubs(on: node)
      }
      if fault.endsDaemon { try startDaemon(on: node) }
    }
  }

  private func startDaemon(on node: TestbedNode) throws {
    daemons[node.name] = try daemon.start(node)
    failed.remove(node.name)
  }

  /// Starts what the trackers check, and what the client asks.
  private func startStubs(on node: TestbedNode) async throws {
    for tracker in configuration.trackers {
      let needed = tracker.kind.stubs
      if needed.isEmpty {
        notes.append("tracker \(tracker.name): checks this machine itself, because rehearsals have no stub for it")
      }
      if case .script(.program(let path, _)) = tracker.kind, access(path, X_OK) != 0 {
        try node.placeCheck(at: path)
        if case .service(let port)? = needed.first {
          notes.append(
            "tracker \(tracker.name): \(path) is not on this machine; a stub asks http://127.0.0.1:\(port)/ instead")
        }
      }
      for stub in needed { try await start(stub, on: node) }
    }
    for router in configuration.virtualRouters {
      try await start(.service(port: configuration.servicePort(of: router)), on: node)
    }
  }

  private func start(_ stub: RehearsalFault.Stub, on node: TestbedNode) async throws {
    guard stubs[node.name]?[stub] == nil else { return }
    var processes: [NodeProcess] = []
    switch stub {
    case .service(let port): processes = [try await node.startHTTPService(port: port)]
    case .container:
      try await start(.service(port: ClusterConfiguration.standardPort), on: node)
      try node.setEngine(EngineState())
    case .process(let name):
      for _ in 0..<requiredCount(of: name) { processes.append(try node.startProcess(named: name)) }
    case .engine(let socket):
      guard socket.hasPrefix("/run/") || socket.hasPrefix("/var/run/") else {
        return notes.append("\(socket): not below /run, so trackers that use it check this machine's container engine")
      }
      // Not named dockerd, because another tracker may look for that process.
      processes = [try await node.startEngine(named: "engine", socket: socket)]
    }
    stubs[node.name, default: [:]][stub] = processes
  }

  /// How many processes of this name the trackers need.
  private func requiredCount(of name: String) -> Int {
    configuration.trackers.map { tracker in
      if case .process(let check) = tracker.kind, check.match == .name(name) { check.minimumCount } else { 1 }
    }.max() ?? 1
  }
}
