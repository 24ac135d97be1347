// Decides for the tracker `docker` whether a Swarm service, or a single container, works on this host.
//
// A service works if one of its containers is healthy and not about to end. A service in Swarm's routing mesh needs no
// container on this host. What the Swarm says about its tasks only explains a failure, so a failover needs no quorum.

import Configuration
import NetworkTypes
import TextOutput
import Watches

/// Whether a service works on this host, and why not.
public struct ServiceHealth: Sendable, Hashable {
  public var state: State
  /// One line that names the service: `proxy is not healthy here: Up 3 minutes (unhealthy)`.
  public var detail: String

  public enum State: Sendable {
    case working
    /// It has worked until Docker told it to stop, and may still finish its open connections.
    case stopping
    /// Docker wants a container here, and none is healthy.
    case failed
    /// Docker does not want a container here.
    case elsewhere
  }

  init(_ state: State, _ detail: String) {
    self.state = state
    self.detail = oneLine(detail)
  }
}

/// Judges one service, again and again.
public struct ServiceJudge: Sendable {
  private let workload: ClusterConfiguration.DockerWorkload
  /// The last verdict.
  public private(set) var state: ServiceHealth.State?
  /// The first process of the healthy container; nil if there is none, or if /proc does not show it.
  public private(set) var watchedProcess: WatchedProcess?

  private var containers: [Container] = []
  private var startError: String?
  /// The last known stage of each running container. The stages are remembered, because Docker keeps only its last 256
  /// events, and each health check makes three.
  private var lifecycles: [Container.ID: (stage: ContainerSurvey.Lifecycle, since: Instant)] = [:]
  private var processes: [Container.ID: ContainerProcess] = [:]

  public init(of workload: ClusterConfiguration.DockerWorkload) {
    self.workload = workload
  }

  private var name: String { workload.name }

  public var hasRunningContainer: Bool { containers.contains(where: \.isRunning) }

  /// Replaces what is known about the service's containers.
  public mutating func update(with survey: ContainerSurvey, at now: Instant) {
    containers = survey.containers
    startError = survey.startError
    let running = containers.filter(\.isRunning).map(\.id)
    processes = processes.filter { running.contains($0.key) }
    lifecycles = lifecycles.filter { id, known in
      running.contains(id) && now - known.since < ContainerSurvey.maxStopTime
    }
    for id in running {
      guard let stage = survey.lifecycles[id], stage != lifecycles[id]?.stage else { continue }
      lifecycles[id] = (stage, now)
    }
  }

  /// - Parameters:
  ///   - isInMesh: whether all ports of the service are in the routing mesh.
  ///   - placement: nil if the Swarm has not said, or if there is none.
  public mutating func health(isInMesh: Bool, placement: ServicePlacement?) -> ServiceHealth {
    watchedProcess = nil
    let health =
      if isInMesh {
        ServiceHealth(.working, "Docker responds, and \(name) is in the routing mesh")
      } else if hasRunningContainer {
        healthOfRunningContainers()
      } else {
        absence(placement)
      }
    state = health.state
    return health
  }

  private mutating func healthOfRunningContainers() -> ServiceHealth {
    let running = containers.filter(\.isRunning)
    for container in running where container.isHealthy && isAlive(container.id) {
      watchedProcess = processes[container.id]?.watched
      return ServiceHealth(.working, "\(name) runs here: \(container.status)")
    }
    if running.contains(where: { lifecycles[$0.id]?.stage == .stopping }) {
      // The Swarm also stops a container because it has failed.
      let isPlanned = state == .working || state == .stopping
      return ServiceHealth(isPlanned ? .stopping : .failed, "\(name) is being stopped here")
    }
    for container in running where isAlive(container.id) {
      return ServiceHealth(.failed, "\(name) is not healthy here: \(container.status)")
    }
    return ServiceHealth(.failed, "\(name) has exited here")
  }

  private mutating func isAlive(_ id: Container.ID) -> Bool {
    let stage = lifecycles[id]?.stage ?? .started
    guard stage == .started else { return false }
    return !processes[id, default: ContainerProcess(of: id)].hasEnded()
  }

  /// Why no container runs here.
  private func absence(_ placement: ServicePlacement?) -> ServiceHealth {
    switch placement {
    case .elsewhere:
      return ServiceHealth(.elsewhere, "the Swarm runs \(name) on other nodes")
    case .nowhere:
      return ServiceHealth(.failed, "\(name) has no replica on any node")
    case .noSuchService(let similar):
      let hint = similar.map { "; did you mean \($0)?" } ?? ""
      return ServiceHealth(.failed, "the Swarm has no service \(name)\(hint)")
    case .noSwarm:
      let cause = "`service: \(name)` matches only Swarm tasks, and this host is not in a Swarm"
      return ServiceHealth(.failed, "\(cause) (for other containers, use `container` instead)")
    case .wanted(let error?):
      return notRunning(because: Engine.quotation(of: error))
    case .wanted(nil), nil:
      guard let newest = containers.first else { return withoutContainer }
      return notRunning(because: startError.map(Engine.quotation) ?? newest.status)
    }
  }

  private var withoutContainer: ServiceHealth {
    switch workload {
    case .service: ServiceHealth(.failed, "\(name) has no container here")
    case .container: ServiceHealth(.failed, "no container here is named \(name)")
    }
  }

  private func notRunning(because cause: String) -> ServiceHealth {
    ServiceHealth(.failed, "\(name) is not running here: \(cause)")
  }
}
