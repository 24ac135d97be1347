// The one answer to "does this service work on this host?". The tracker `docker` and the labels both ask here.
//
// A service works if one of its containers is healthy and not about to end. A service in Swarm's routing mesh needs no
// container on this host. What the Swarm says about its tasks only explains a failure, so a failover needs no quorum.

import NetworkTypes
import TextOutput
import Watches

/// Whether a service works on this host, and why not.
public struct ServiceHealth: Codable, Sendable, Hashable {
  public var state: State
  /// One line that names the service: `proxy is not healthy here: Up 3 minutes (unhealthy)`.
  public var detail: String
  /// What Docker's health check says; nil if no container runs here.
  public var check: Check?

  public enum Check: String, Codable, Sendable {
    /// The container has no health check, or the service needs no container here.
    case absent
    case passing
    case starting
    case failing
    /// Docker has not answered for so long that its last answer no longer counts.
    case unknown
  }

  /// The health of a service whose containers cannot be listed.
  public static func unknown(_ service: String) -> ServiceHealth {
    ServiceHealth(.failed, "the health of \(service) is unknown here because Docker cannot be queried", check: .unknown)
  }

  public enum State: String, Codable, Sendable {
    case working
    /// It has worked until Docker told it to stop, and may still finish its open connections.
    case stopping
    /// Docker wants a container here, and none is healthy.
    case failed
    /// Docker does not want a container here.
    case elsewhere
  }

  public init(_ state: State, _ detail: String, check: Check? = nil) {
    self.check = check
    self.state = state
    self.detail = oneLine(detail)
  }
}

/// Judges one service, again and again.
public struct ServiceJudge: Sendable {
  public let service: String
  /// The last verdict.
  public private(set) var state: ServiceHealth.State?
  /// The first process of the best container that runs. It shows an end also while dockerd does not run.
  public private(set) var watchedProcess: WatchedProcess?

  private var containers: [Container] = []
  private var startErrors: [Container.ID: String] = [:]
  /// The last known stage of each running container. The stages are remembered, because Docker keeps only its last 256
  /// events, and each health check makes three.
  private var lifecycles: [Container.ID: (stage: ContainerSurvey.Lifecycle, since: Instant)] = [:]
  private var processes: [Container.ID: ContainerProcess] = [:]

  public init(of service: String) {
    self.service = service
  }

  public var hasRunningContainer: Bool { containers.contains(where: \.isRunning) }

  /// Replaces what is known about the service's containers.
  public mutating func update(with survey: ContainerSurvey, at now: Instant) {
    containers = survey.containers[service] ?? []
    startErrors = survey.startErrors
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
        ServiceHealth(.working, "Docker responds, and \(service) is in the routing mesh", check: .absent)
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
      return ServiceHealth(.working, "\(service) runs here: \(container.status)", check: container.check)
    }
    if running.contains(where: { lifecycles[$0.id]?.stage == .stopping }) {
      // The Swarm also stops a container because it has failed.
      let isPlanned = state == .working || state == .stopping
      return ServiceHealth(isPlanned ? .stopping : .failed, "\(service) is being stopped here")
    }
    for container in running where isAlive(container.id) {
      watchedProcess = processes[container.id]?.watched
      return ServiceHealth(.failed, "\(service) is not healthy here: \(container.status)", check: container.check)
    }
    return ServiceHealth(.failed, "\(service) has exited here")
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
      return ServiceHealth(.elsewhere, "the Swarm runs \(service) on other nodes")
    case .nowhere:
      return ServiceHealth(.failed, "\(service) has no replica on any node")
    case .noSuchService(let similar):
      let hint = similar.map { "; did you mean \($0)?" } ?? ""
      return ServiceHealth(.failed, "the Swarm has no service \(service)\(hint)")
    case .noSwarm:
      let cause = "`service: \(service)` matches only Swarm tasks, and this host is not in a Swarm"
      return ServiceHealth(.failed, "\(cause) (for other containers, use the label vipd.address)")
    case .wanted(let error?):
      return notRunning(because: Engine.quotation(of: error))
    case .wanted(nil), nil:
      guard let newest = containers.first else { return ServiceHealth(.failed, "\(service) has no container here") }
      return notRunning(because: startErrors[newest.id].map(Engine.quotation) ?? newest.status)
    }
  }

  private func notRunning(because cause: String) -> ServiceHealth {
    ServiceHealth(.failed, "\(service) is not running here: \(cause)")
  }
}
