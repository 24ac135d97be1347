import Configuration
import HTTPClient
import ProblemTypes

/// The labels of a Swarm's services. Only a manager with a quorum can read them.
struct SwarmLabels: Sendable {
  /// The services that ask for addresses.
  var services: [LabeledService] = []
  /// Whether this host reads labels from the Swarm, and not from the containers of its tasks.
  var isManager = false
  /// Where the Swarm wants each service, by the service's name.
  var placements: [String: ServicePlacement] = [:]
  var problems: [Problem] = []
}

extension SwarmClient {
  /// Reads the labels of all services. The result is empty if this host is no manager.
  ///
  /// - Parameter vipdNodes: the names and the addresses of vipd's nodes.
  func labels(vipdNodes: Set<String>) async throws(ConnectionFailure) -> SwarmLabels {
    guard case .manager(let ownID, let nodes) = try await role() else { return SwarmLabels() }
    let all = try await engine.services().sorted { $0.name < $1.name }
    let labeled = all.filter { $0.labels[LabeledService.addressLabel] != nil }
    let tasks = Dictionary(grouping: try await engine.tasks(of: labeled), by: \.serviceID)

    // The Swarm may know this host by another name and address than the cluster file.
    let vipdNodes = vipdNodes.union(nodes.filter { $0.id == ownID }.map(\.shortHostName))

    var result = SwarmLabels(isManager: true)
    result.problems = all.compactMap { LabeledService.misspelling(among: $0.labels.keys, of: $0.name) }
    for service in labeled {
      var entry = LabeledService(name: service.name, labels: service.labels, created: service.createdAt ?? "")
      let mesh = MeshService(service)
      entry.origin = mesh?.hasHostPorts == false ? .routingMesh : .swarm
      entry.isOff = service.replicas == 0
      result.services.append(entry)
      guard !entry.isOff else { continue }

      result.placements[service.name] = ServicePlacement(
        of: service, tasks: tasks[service.id] ?? [], on: ownID, among: nodes)
      let risk = PlacementRisk(service: service, swarmNodes: nodes, vipdNodes: vipdNodes)
      let problem = entry.origin == .routingMesh ? mesh?.outage : risk.problem
      if let problem { result.problems.append(problem) }
    }
    return result
  }
}
