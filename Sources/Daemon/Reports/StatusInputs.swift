import Configuration
import Failover
import Glibc
import HealthChecks
import HostTools
import NetworkTypes
import Peers
import ProblemTypes
import Status
import TextOutput

/// A copy of the daemon's parts, for a `StatusSnapshot`. The VRRP thread only makes the copy, because with hundreds of
/// virtual routers, the texts take several milliseconds.
struct StatusInputs: Sendable {
  private let now = Instant.now()
  private let wallClock: Duration = .wallClock
  private let isStopped: Bool
  private let setup: RunningNode.Setup
  private let clock: ClockStatus
  private let configuration: ClusterConfiguration
  private let startedAt: Instant

  private let node: Node
  private let timerDelay: TimerDelayStatus
  /// The number of packets that the kernel's filter has rejected without keeping a sample.
  private let unexamined: UInt64
  private let droppedEnvelopes: Int
  private let portFailure: HostNetworkFailure?

  private let trackers: [String: RunningTracker]
  private let verifyLogs: [String: VerifyLog]
  private let hooks: [String: HookJob]
  private let monitor: SharedMonitor

  private var file: ConfigurationStatus
  private let filesExaminedAt: Instant
  private let isReloading: Bool
  private let publicDigest: PublicDigest
  /// The problem that the cluster file does not name this node; nil if the file names it.
  private let absence: Problem?
  private let fileProblems: [Problem]

  init(
    isStopped: Bool, setup: RunningNode.Setup, context: NodeContext, clockSteps: ClockSteps,
    trackers: TrackerSupervisor, hooks: HookSupervisor, monitor: SharedMonitor, reloader: Reloader
  ) {
    self.isStopped = isStopped
    self.setup = setup
    clock = clockSteps.status(at: now)
    configuration = context.cluster
    startedAt = context.startedAt

    let driver = context.driver
    node = driver.snapshot()
    timerDelay = driver.timerDelay
    unexamined = driver.host.unsampledRejections
    droppedEnvelopes = driver.host.droppedEnvelopes
    portFailure = driver.envelopes.portFailure

    self.trackers = trackers.running
    verifyLogs = trackers.verifications.results.logs
    self.hooks = hooks.jobs
    self.monitor = monitor

    // The errors quote the file, which may have a secret. So the TCP port hides them like a program's output.
    let errors = context.ledger.rejection?.split(separator: "\n").map { ProgramOutput.quoted(String($0)) }
    file = ConfigurationStatus(
      setup.source.path, digest: context.file.digest, loaded: now - context.configuredAt,
      rejected: errors?.joined(separator: "\n"))
    file.restartObstacle = context.ledger.restartObstacle
    filesExaminedAt = reloader.disk.examinedAt
    isReloading = reloader.isReloading
    publicDigest = context.file.publicDigest
    absence = reloader.absence
    fileProblems = context.ledger.problems + [context.file.key.problem, reloader.pendingRestart].compactMap(\.self)
  }

  var snapshot: StatusSnapshot {
    var snapshot = StatusSnapshot(
      of: node, among: configuration.nodes.map(\.name.rawValue), version: setup.version, uptime: now - startedAt,
      file: file, at: now, wallClock: wallClock)
    snapshot.isStopped = isStopped
    snapshot.faults = [absence].compactMap(\.self)
    snapshot.warnings = warnings
    snapshot.trackers = configuration.trackers.compactMap { trackers[$0.name.rawValue]?.status(at: now) }
    snapshot.hooks = hookStatuses
    snapshot.verifyLogs = verifyLogs
    snapshot.filesExaminedAt = filesExaminedAt - startedAt
    snapshot.isReloading = isReloading
    return snapshot
  }

  var view: ClusterView { monitor.latest.view(from: snapshot, history: setup.history.log).view }

  var readout: Readout {
    let snapshot = snapshot
    let (view, history) = monitor.latest.view(from: snapshot, history: setup.history.log)
    return (snapshot.status(with: view, in: configuration, statistics: statistics), history, publicDigest)
  }

  private var statistics: DaemonStatistics {
    DaemonStatistics(
      pid: Int(getpid()), timerDelay: timerDelay, clock: clock,
      connections: setup.connections?.status ?? ConnectionsStatus(),
      unexaminedPackets: Int(clamping: unexamined), droppedEnvelopes: droppedEnvelopes)
  }

  private var warnings: [Problem] {
    var warnings = configuration.trackers.compactMap { trackers[$0.name.rawValue]?.stallProblem }
    warnings += fileProblems + [setup.exposedCredential, setup.disk?.problem].compactMap(\.self)
    warnings += portProblems + keepalivedProblems + meshProblems + monitor.latest.alerts.problems
    return warnings + (setup.connections?.status.problems ?? [])
  }

  private var hookStatuses: [HookStatus] {
    let byName = hooks.sorted { $0.key < $1.key }
    return byName.map { name, job in job.status(of: name, at: now) }
  }

  private var portProblems: [Problem] {
    guard let failure = portFailure else { return [] }
    let text = "\(failure.subject): \(failure.cause), so only nodes on the same Ethernet can reach this vipd"
    return [Problem(.portInUse, subject: failure.subject, text, advice: failure.remedy)]
  }

  /// A service in the routing mesh that has no task fails the clients of each virtual router that tracks it.
  private var meshProblems: [Problem] {
    configuration.virtualRouters.flatMap { router in
      let services = router.trackers.compactMap { trackers[$0.tracker.rawValue]?.mesh }.uniqued
      return services.compactMap(\.outage).map { outage in
        var problem = outage
        problem.virtualRouter = router.name.rawValue
        return problem
      }
    }
  }

  /// Names keepalived if it runs while the host has a virtual address that vipd did not add. Only the doctor reads
  /// keepalived's configuration.
  private var keepalivedProblems: [Problem] {
    let unmanaged = Diagnosis(of: node, at: now).unmanagedAddresses
    guard !unmanaged.isEmpty else { return [] }
    let files = KeepalivedProcess.running.map(\.file).uniqued
    guard !files.isEmpty else { return [] }
    return unmanaged.map { address in
      Problem(
        .keepalived, address: "\(address)", "keepalived runs on this host, and may have added \(address)",
        advice: "look for it in \(files.inWords); if it is there or in an included file, remove its vrrp_instance")
    }
  }
}

extension RunningTracker {
  fileprivate func status(at now: Instant) -> TrackerStatus {
    var status = TrackerStatus(pending: check.name.rawValue, kind: check.kind.key, since: now - since)
    status.primary = check.isPrimary
    guard let report = lastReport else { return status }
    status.up = report.isUp == true
    status.pending = report.isUp == nil
    status.elsewhere = report.isUp == false && report.benignCause == .elsewhere
    status.lacksQuorum = report.isUp == false && report.benignCause == .noQuorum
    status.detail = report.explanation(rise: check.rise)
    status.advice = report.isHelperFault ? HelperKind.faultAdvice : report.advice
    status.duration = report.lastCheckDuration
    status.output = report.output
    status.streak = max(report.successes, report.failures)
    status.checks = report.checks
    status.timeouts = report.timeouts
    // A `swarm` check passes during its grace period.
    status.isFalling = status.up && (report.failures > 0 || report.benignCause == .noQuorum)
    status.hasTimedOut = report.hasTimedOut || report.benignCause == .noQuorum
    status.lastBegin = status.pending ? nil : report.lastCheckBegin
    return status
  }
}
