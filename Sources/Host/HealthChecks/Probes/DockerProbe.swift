import Configuration
import Docker
import HTTPClient
import HostTools
import NetworkTypes
import Watches

/// The tracker kind `docker`: does dockerd respond in time, and does a workload have a healthy container on this host?
///
/// This uses Docker's API, because a dockerd process can also be stopped, deadlocked, or starting, which takes seconds.
struct DockerProbe: Probe {
  /// What Docker says about the service's containers. The survey is nil if Docker responds, and no container matters.
  private typealias Response = Result<ContainerSurvey?, ConnectionFailure>

  private let engine: Engine
  private let isInMesh: Bool
  private var request: OpenRequest<Response>
  private var events: EngineEvents
  /// Nil if Docker only has to respond.
  private var judge: ServiceJudge?
  /// Nil unless the workload is a Swarm service.
  private var placements: PlacementCache?
  /// The first process of the healthy container. When it ends, the next check runs early.
  private var watchedProcess: WatchedProcess?
  /// Whether the service worked at the last check, or was finishing its connections.
  private var wasServing = false

  /// - Parameter mesh: the check's service, if it is in the routing mesh.
  init(
    _ check: ClusterConfiguration.DockerCheck, mesh: MeshService? = nil, timeout: Duration,
    table: ProcessTable = ProcessTable()
  ) {
    engine = Engine(socket: check.socket, table: table)
    isInMesh = mesh != nil
    judge = check.workload.map(ServiceJudge.init)
    placements = check.service.map { [engine] in PlacementCache(of: $0, asking: SwarmClient(engine)) }
    events = EngineEvents(of: engine, about: check.workload)
    let surveyed = isInMesh ? nil : check.workload
    // A stopped dockerd queues every request, and 4095 of them fill the queue.
    request = OpenRequest(timeout: timeout) { [engine] in Run { await Self.ask(engine, about: surveyed) } }
  }

  mutating func check() async -> CheckResult {
    let result =
      switch await request.response() {
      case .success(let survey): await result(for: survey)
      case .failure(let error):
        CheckResult(.failure, error.reason, isStopping: wasServing && engine.showsShutdown(error))
      case nil: CheckResult(.timeout, engine.silence(for: request.age))
      }
    let isHealthy = result.verdict == .success
    wasServing = isHealthy || result.isStopping
    watchedProcess = isHealthy ? judge?.watchedProcess : nil
    events.renew(isHealthy: isHealthy)
    return result
  }

  func rest(until nextCheck: Instant, _ descriptors: any DescriptorWaiting) async {
    await events.wait(for: watchedProcess, until: nextCheck, using: descriptors)
  }

  mutating func stop() async {
    request.cancel()
    placements?.forget()
  }

  private static func ask(_ engine: Engine, about workload: ClusterConfiguration.DockerWorkload?) async -> Response {
    do throws(ConnectionFailure) {
      try await engine.ping()
      guard let workload else { return .success(nil) }
      return .success(try await engine.survey(workload))
    } catch {
      return .failure(error)
    }
  }

  private mutating func result(for survey: ContainerSurvey?) async -> CheckResult {
    guard var judge else { return CheckResult(.success, "Docker responds") }
    defer { self.judge = judge }
    if let survey { judge.update(with: survey, at: .now()) }

    // A container that has just ended is reported without a cause: the Swarm's answer must not delay a failover.
    let needsCause = !isInMesh && !judge.hasRunningContainer && judge.state != .working
    if !needsCause { placements?.forget() }
    let placement = needsCause ? await placements?.current() : nil
    return CheckResult(judge.health(isInMesh: isInMesh, placement: placement))
  }
}

/// Asks the Swarm where it wants a service, but not at each check.
private struct PlacementCache: Sendable {
  private static let timeout = Duration.milliseconds(300)
  private static let validity = Duration.seconds(10)

  private var request: OpenRequest<ServicePlacement?>
  private var latest: ServicePlacement?
  private var expiry = Instant.now()

  init(of service: String, asking swarm: SwarmClient) {
    // Without an answer, the check fails all the same.
    request = OpenRequest(timeout: Self.timeout) { Run { try? await swarm.placement(of: service) } }
  }

  mutating func current() async -> ServicePlacement? {
    if expiry <= .now(), let placement = await request.response() {
      latest = placement
      expiry = .now() + Self.validity
    }
    return latest
  }

  mutating func forget() {
    latest = nil
    expiry = .now()
    request.abandon()
  }
}

extension CheckResult {
  fileprivate init(_ health: ServiceHealth) {
    self.init(health.state == .working ? .success : .failure, health.detail, isStopping: health.state == .stopping)
    if health.state == .elsewhere { benignCause = .elsewhere }
  }
}
