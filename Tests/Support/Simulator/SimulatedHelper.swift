import Configuration
import HookScheduling
import NetworkTypes
import RouterTypes
import VRRP

/// How long a notify script runs for the Active role, in which it starts a service, and for the other roles.
public struct ScriptTimes: Sendable, Hashable {
  public var start: Duration
  public var stop: Duration
  /// Whether it fails for the Active role, and is retried.
  public var keepsFailing: Bool = false

  public init(start: Duration, stop: Duration) {
    precondition(start > .zero && stop > .zero, "a script takes time")
    self.start = start
    self.stop = stop
  }
}

/// The helper that runs one virtual router's notify script on one host. `HookSchedule` decides, as in the daemon, and
/// the script only takes time.
struct SimulatedHelper: Sendable {
  static let heartbeatInterval = Duration.milliseconds(500)

  let times: ScriptTimes
  private var schedule = HookSchedule()
  private var lastOrder: TargetRole?
  private var run: (queueKind: HookSchedule.QueueKind, end: Instant)?
  /// The roles for which the script has started since ``takeStartedRoles()``.
  private var startedRoles: [ClusterConfiguration.Role] = []

  init(_ times: ScriptTimes) { self.times = times }

  var progress: HookProgress? { schedule.progress }
  /// When ``advance(to:)`` has something to do.
  var deadline: Instant? { earliest(schedule.deadline, run?.end) }

  mutating func follow(
    _ transition: Transition, of router: VirtualRouterConfiguration, isStopping: Bool, at now: Instant
  ) {
    let order = TargetRole(
      virtualRouter: router.name, digest: "", node: "", role: .init(transition.to, isStopping: isStopping),
      from: transition.from, priority: 0, reason: "", peer: nil, lease: router.lease, controlSocket: "")
    give(order, at: now)
  }

  mutating func repeatHooks(includingAllScripts: Bool, at now: Instant) {
    guard let lastOrder else { return }
    give(lastOrder.repeated(includingAllScripts: includingAllScripts, reason: ""), at: now)
  }

  mutating func advance(to now: Instant) {
    if let ended = run, ended.end <= now {
      run = nil
      let hasFailed: Bool = times.keepsFailing && lastOrder?.isHolding == true
      handle(.finished(ended.queueKind, hasFailed ? HookFailure("exit code 1") : nil), at: now)
    }
    handle(.timer, at: now)
  }

  mutating func handle(_ event: HookSchedule.Event, at now: Instant) {
    for action in schedule.handle(event, at: now) {
      switch action {
      case .start(_, let order, let queueKind):
        run = (queueKind, now + (order.isHolding ? times.start : times.stop))
        startedRoles.append(order.role)
      case .kill: run?.end = now
      }
    }
  }

  mutating func takeStartedRoles() -> [ClusterConfiguration.Role] { exchange(&startedRoles, with: []) }

  private mutating func give(_ order: TargetRole, at now: Instant) {
    lastOrder = order
    var script = Hook(["/usr/local/bin/notify"])
    script.retries = times.keepsFailing
    handle(.target(order, hooks: [script]), at: now)
  }
}
