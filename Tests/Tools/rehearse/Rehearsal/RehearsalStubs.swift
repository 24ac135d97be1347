import Configuration
import Glibc
import Testbed

/// What runs on the nodes of a rehearsal besides the daemon: a stub for each thing that a tracker checks.
actor RehearsalStubs {
  private let configuration: ClusterConfiguration
  private var stubs: [String: [RehearsalFault.Stub: [NodeProcess]]] = [:]
  /// Notes for the reader of the report. Each node adds the same ones.
  private(set) var notes: [String] = []

  init(_ configuration: ClusterConfiguration) { self.configuration = configuration }

  /// Starts what the trackers check, and what the client and `verify` ask, on a host that has just booted.
  func startAll(on node: TestbedNode) async throws {
    stubs[node.name] = nil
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
      if let port = router.verify?.check.port { try await start(.service(port: port), on: node) }
    }
  }

  func start(_ stub: RehearsalFault.Stub, on node: TestbedNode) async throws {
    guard stubs[node.name]?[stub] == nil else { return }
    var processes: [NodeProcess] = []
    switch stub {
    case .service(let port): processes = [try await node.startHTTPService(port: port)]
    case .container:
      try await start(.service(port: ClusterConfiguration.standardPort), on: node)
      try node.setEngine(EngineState(names: containerNames))
    case .process(let name):
      for _ in 0..<requiredCount(of: name) { processes.append(try node.startProcess(named: name)) }
    case .engine(let socket):
      guard socket.hasPrefix("/run/") || socket.hasPrefix("/var/run/") else {
        return notes.append("\(socket): not below /run, so trackers that use it check this machine's container engine")
      }
      // Not named dockerd, because another tracker may look for that process.
      processes = [try await node.startEngine(EngineState(names: containerNames), named: "engine", socket: socket)]
    }
    stubs[node.name, default: [:]][stub] = processes
  }

  func kill(_ stub: RehearsalFault.Stub, on node: TestbedNode) async throws {
    if case .container = stub {
      try node.setEngine(EngineState(container: "exited", names: containerNames))
      try await kill(.service(port: ClusterConfiguration.standardPort), on: node)
    }
    let processes = stubs[node.name]?.removeValue(forKey: stub) ?? []
    for process in processes { process.kill() }
    for process in processes { try await process.wait() }
  }

  /// How many processes of this name the trackers need.
  private func requiredCount(of name: String) -> Int {
    configuration.trackers.map { tracker in
      if case .process(let check) = tracker.kind, check.match == .name(name) { check.minimumCount } else { 1 }
    }.max() ?? 1
  }

  /// The names under which the trackers look for the stub's only container.
  private var containerNames: [String] {
    configuration.trackers.compactMap { tracker in
      if case .docker(let check) = tracker.kind { check.container } else { nil }
    }
  }
}
