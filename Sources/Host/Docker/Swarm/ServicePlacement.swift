import Configuration
import HTTPClient

/// Whether the Swarm wants a service on this host. That tells a failure from a service that simply runs elsewhere.
public enum ServicePlacement: Sendable, Hashable {
  /// A replica belongs here, or waits for any node. The error is Docker's reason why it does not run.
  case wanted(error: String?)
  /// It runs on other nodes.
  case elsewhere
  /// It is scaled to zero, or no node meets its constraints.
  case nowhere
  case noSuchService(similar: String?)
  /// This host is not in a Swarm, so none of its containers belongs to a Swarm service.
  case noSwarm

  /// - Parameters:
  ///   - tasks: all tasks of the service.
  ///   - node: this host's ID in the Swarm.
  init(of service: SwarmService, tasks: [SwarmTask], on node: String, among nodes: [SwarmNode]) {
    // A global service belongs on each eligible node, even if the Swarm has shut its task there down for good.
    let belongsHere = service.spec.mode?.global != nil && nodes.contains { $0.id == node && service.mayRun(on: $0) }
    let histories = Dictionary(grouping: tasks) { task in task.slot?.description ?? task.nodeID }
    let replicas = histories.values.map(Replica.init).filter(\.isWanted)
    let local = replicas.filter { $0.node == node || $0.node == nil }
    if replicas.isEmpty {
      self = .nowhere
    } else if belongsHere || !local.isEmpty {
      self = .wanted(error: local.compactMap(\.error).min())
    } else if !replicas.contains(where: \.isRunning), let error = replicas.compactMap(\.error).min() {
      // The host on which it fails may have no vipd to say so.
      self = .wanted(error: error)
    } else {
      self = .elsewhere
    }
  }

  /// Looks for the service that the admin means. `docker stack deploy` puts the stack's name before a service's own.
  init(missing name: String, among names: [String]) {
    let inStack = names.first { $0.hasSuffix("_\(name)") }
    let inOtherStack = names.first { $0.split(separator: "_").last == name.split(separator: "_").last }
    self = .noSuchService(similar: inStack ?? inOtherStack ?? NearestWord.to(name, among: names))
  }
}

/// One instance of a service. The Swarm makes a new task for each attempt to run it.
private struct Replica {
  let node: String?
  let isRunning: Bool
  /// Whether the Swarm wants the replica to run, or has given up on it after a failure.
  let isWanted: Bool
  let error: String?

  /// - Parameter tasks: at least one.
  init(_ tasks: [SwarmTask]) {
    let newestFirst = tasks.sorted { $0.createdAt > $1.createdAt }
    let newest = newestFirst[0]
    node = newest.nodeID
    isRunning = newest.status.state == "running"
    isWanted = ["ready", "running"].contains(newest.desiredState) || newest.status.state == "failed"
    // In a crash loop, the newest task waits for its start, and the one before it has the error.
    error = isRunning ? nil : newestFirst.prefix(2).compactMap(\.status.err).first
  }
}

extension SwarmClient {
  /// Where the Swarm wants the service with this name; nil on a Swarm node that is not a working manager.
  public func placement(of name: String) async throws(ConnectionFailure) -> ServicePlacement? {
    let role = try await role()
    if case .noSwarm = role { return .noSwarm }
    guard case .manager(let ownID, let nodes) = role else { return nil }
    let services = try await engine.services()
    if let service = services.first(where: { $0.name == name }) {
      return ServicePlacement(of: service, tasks: try await engine.tasks(of: service), on: ownID, among: nodes)
    }
    return ServicePlacement(missing: name, among: services.map(\.name).sorted())
  }
}
