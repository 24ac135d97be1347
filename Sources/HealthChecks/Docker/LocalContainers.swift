// Which services have a healthy container on this host. It is the judgment of the tracker kind `docker`, for all services with two requests.

import Configuration
import HTTPClient
import NetworkTypes

public struct LocalContainers: Codable, Sendable, Hashable {
  /// The best container of each service that has one.
  public var services: [String: Health] = [:]
  /// The names of containers that have the label for addresses, but belong to no service.
  public var strays: [String] = []

  /// The worst comes first.
  public enum Health: Int, Codable, Sendable, Hashable {
    case ended, unhealthy, stopping, healthy
  }
}

/// Docker's answers about the containers that run.
struct ContainerList: Sendable {
  struct Container: Decodable, Sendable {
    var Id, Status: String
    var Names: [String]?
    var Labels: [String: String]?
  }

  var containers: [Container]
  var ends: [String: Engine.End]
}

extension ContainerList {
  init(asking engine: Engine) async throws(ConnectionFailure) {
    containers = try await engine.decode([Container].self, from: "/containers/json")
    // A proxy for Docker's socket may not allow this question.
    ends = (try? await engine.endingContainers(of: nil)) ?? [:]
  }
}

struct ContainerJudge {
  private var containers: [ContainerList.Container]?
  /// Docker keeps only its last 256 events, and each health check makes three.
  private var ends: [String: (end: Engine.End, since: Instant)] = [:]
  private var firstProcesses: [String: ContainerProcess] = [:]
  /// Those of the healthy containers. They show an end also while dockerd does not run.
  private(set) var processes: [WatchedProcess] = []

  /// - Parameter list: nil if Docker does not answer.
  /// - Returns: Nil if Docker has never answered.
  mutating func judge(_ list: ContainerList?, at now: Instant) -> LocalContainers? {
    if let list { note(list, at: now) }
    guard let containers else { return nil }
    var result = LocalContainers()
    processes = []
    for container in containers {
      if let service = container.Labels?[Engine.serviceLabel] {
        let health = health(of: container)
        if health.rawValue >= result.services[service]?.rawValue ?? 0 { result.services[service] = health }
      } else if container.Labels?[LabeledService.addressLabel] != nil {
        result.strays.append(String((container.Names?.first ?? container.Id).trimmingPrefix("/").prefix(64)))
      }
    }
    result.strays = Array(result.strays.sorted().prefix(8))
    return result
  }

  private mutating func note(_ list: ContainerList, at now: Instant) {
    containers = list.containers
    let running = Set(list.containers.map(\.Id))
    ends = ends.filter { id, entry in running.contains(id) && now - entry.since < .seconds(Engine.longestGrace) }
    for (id, end) in list.ends where ends[id]?.end != end { ends[id] = (end, now) }
    firstProcesses = firstProcesses.filter { id, _ in running.contains(id) }
  }

  private mutating func health(of container: ContainerList.Container) -> LocalContainers.Health {
    guard DockerContainer(id: container.Id, isRunning: true, status: container.Status).isHealthy else {
      return .unhealthy
    }
    if let end = ends[container.Id]?.end, end != .notYet { return end == .stopping ? .stopping : .ended }
    let first = firstProcesses[container.Id] ?? ContainerProcess()
    firstProcesses[container.Id] = first
    guard !first.hasEnded(container.Id) else { return .ended }
    if let process = first.watched { processes.append(process) }
    return .healthy
  }
}
