import Configuration
import Docker
import NetworkTypes
import TextOutput
import Watches

/// The tracker kind `swarm`: is this node a manager of a Swarm with a quorum? While a healthy Swarm elects a leader,
/// its managers do not respond for up to 15 s. So signs of a lost quorum count only after the grace period.
struct SwarmProbe: Probe {
  private let swarm: SwarmClient
  private var request: OpenRequest<SwarmSnapshot>
  private var health: SwarmHealth
  private var events: EngineEvents

  var changes: ChangeWatch? { events.watch }

  init(_ check: ClusterConfiguration.SwarmCheck, timeout: Duration, wasHealthy: Bool) {
    swarm = SwarmClient(Engine(socket: check.socket))
    events = EngineEvents(of: swarm.engine, about: nil)
    health = SwarmHealth(gracePeriod: check.gracePeriod, wasHealthy: wasHealthy)
    // dockerd continues to process a request after its client has disconnected.
    request = OpenRequest(timeout: timeout) { [swarm] in Run { await swarm.snapshot() } }
  }

  mutating func check() async -> CheckResult {
    let snapshot = await request.response() ?? swarm.silence(for: request.age)
    events.renew(isHealthy: snapshot.meaning == .healthy)
    return health.judge(snapshot, at: .now())
  }

  mutating func stop() async { request.cancel() }
}

/// Turns the results of successive checks into the tracker's result.
struct SwarmHealth: Sendable {
  let gracePeriod: Duration
  /// When the quorum became doubtful; nil while there is no doubt.
  var doubtSince: Instant?
  /// Whether the node was healthy before the quorum became doubtful.
  var wasHealthy = false
  /// Whether dockerd has been shutting down since the node was last healthy.
  var isStopping = false

  mutating func judge(_ snapshot: SwarmSnapshot, at now: Instant) -> CheckResult {
    let wasServing = wasHealthy || isStopping
    isStopping = snapshot.meaning == .stopping && wasServing
    switch snapshot.meaning {
    case .healthy, .unhealthy, .stopping:
      doubtSince = nil
      wasHealthy = snapshot.meaning == .healthy
      return CheckResult(wasHealthy ? .success : .failure, snapshot.words, isStopping: isStopping)
    case .doubtful, .unknown:
      let since = doubtSince ?? now
      doubtSince = since
      wasHealthy = wasHealthy && since.duration(to: now) < gracePeriod
      var result: CheckResult =
        wasHealthy
        ? CheckResult(.success, "unknown for \(since.duration(to: now).inWords): \(snapshot.words)")
        : CheckResult(snapshot.meaning == .unknown ? .timeout : .failure, snapshot.words)
      result.benignCause = .noQuorum
      return result
    }
  }
}
