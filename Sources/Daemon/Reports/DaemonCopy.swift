// A copy of everything that `GET /v1/status` needs. The VRRP thread only makes the copy, because with hundreds of
// virtual routers, the texts take several milliseconds.

import Configuration
import Docker
import Failover
import Glibc
import HealthChecks
import HostTools
import NetworkTypes
import Peers
import ProblemTypes
import Status
import TextOutput

struct StatusSnapshot: Sendable {
  private let now = Instant.now()
  /// Whether to leave out what the reports between nodes do not need.
  private let isBrief: Bool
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
  private let verifications: Verifications
  private let hooks: [String: HookJob]
  private let services: [String: ServiceHealth]
  private let failedServices: [Problem]
  private let labelProblems: [Problem]

  private let file: ConfigurationStatus
  /// The problem that the cluster file does not name this node; nil if the file names it.
  private let absence: Problem?
  private let keyProblem: Problem?
  private let unreloadedEdit: Problem?

  init(
    isBrief: Bool, setup: RunningNode.Setup, context: NodeContext, clockSteps: ClockSteps, trackers: TrackerSupervisor,
    hooks: HookSupervisor, labels: LabelSupervisor, reloader: Reloader
  ) {
    self.isBrief = isBrief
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
    verifications = trackers.verifications
    self.hooks = hooks.jobs
    services = labels.health
    failedServices = labels.failures
    labelProblems = labels.problems

    file = ConfigurationStatus(
      setup.source.name, digest: reloader.digest, loaded: now - context.configuredAt, rejected: reloader.lastRejection)
    absence = reloader.absence
    keyProblem = reloader.keyProblem
    unreloadedEdit = reloader.unreloadedEdit
  }

  var status: NodeStatus {
    var status = NodeStatus(
      of: node, named: setup.node.rawValue, in: configuration, version: setup.version, uptime: now - startedAt,
      trackers: configuration.trackers.compactMap(status),
      hooks: hookStatuses, absence: absence,
      isBrief: isBrief, at: now, wallClock: .wallClock)
    status.configuration = file
    status.timerDelay = timerDelay
    status.pid = Int(getpid())
    status.strays?.unexamined = Int(clamping: unexamined)
    status.strays?.unsigned = node.members.rejected + droppedEnvelopes
    status.clock = clock
    let results = verifications.results(at: now)
    for (index, router) in status.virtualRouters.enumerated() {
      status.virtualRouters[index].reachability = results[router.name]
      if let service = router.service, let check = services[service]?.check { status.virtualRouters[index].add(check) }
    }
    status.labels = configuration.labels.map { LabelStatus(ranges: $0.ranges.map(\.description)) }
    if !failedServices.isEmpty { status.health.isHealthy = false }
    status.health.problems += failedServices + labelProblems + missingLabelProblems
    status.connections = setup.connections?.status
    status.health.problems += [keyProblem, unreloadedEdit, setup.exposedCredential, setup.diskProblem()].compactMap(
      \.self)
    status.health.problems += portProblems + keepalivedProblems + meshProblems + (status.connections?.problems ?? [])
    return status
  }

  private var hookStatuses: [HookStatus] {
    let byName = hooks.sorted { $0.key < $1.key }
    return byName.map { name, job in job.status(of: name, at: now) }
  }

  /// A deployment or a rollback can drop the only label, and with it the address.
  private var missingLabelProblems: [Problem] {
    guard let labels = configuration.labels, configuration.virtualRouters.isEmpty, labelProblems.isEmpty else {
      return []
    }
    let hasMemberAddress = node.members.contains { $0.isAlive(at: now) && !$0.networks.isEmpty }
    guard !hasMemberAddress, now - startedAt > PeerTiming.peerTimeout else { return [] }
    let ranges = labels.ranges.map(\.description).joined(separator: ", ")
    let advice = "add vipd.address under `labels` in the stack or Compose file, with an address of \(ranges)"
    return [Problem(.noLabel, "no service requests an address", advice: advice)]
  }

  private var portProblems: [Problem] {
    guard let failure = portFailure else { return [] }
    let text = "\(failure.subject): \(failure.cause), so only nodes on the same Ethernet can reach this vipd"
    return [Problem(.portInUse, subject: failure.subject, text, advice: failure.remedy)]
  }

  private var meshProblems: [Problem] {
    let services = Set(trackers.values.compactMap(\.mesh))
    return services.sorted { $0.name < $1.name }.compactMap(\.outage)
  }

  /// Names keepalived if it has added a virtual address here. Files are read only while the host has such an address.
  private var keepalivedProblems: [Problem] {
    let unmanaged = Diagnosis(of: node, at: now).unmanagedAddresses
    guard !unmanaged.isEmpty else { return [] }
    let running = KeepalivedFiles.ofRunningProcesses
    let files = KeepalivedFiles.virtualAddresses(in: running)
    // vipd may not be allowed to read keepalived's file.
    let unread = running.first { SmallFile.head($0) == nil }
    return unmanaged.compactMap { address in
      guard let file = files[address] ?? unread else { return nil }
      return Problem(
        .keepalived, address: "\(address)", "keepalived runs on this host, and may have added \(address)",
        advice: files[address] == nil ? "look for it in \(file)" : "remove its vrrp_instance from \(file)")
    }
  }

  private func status(of tracker: ClusterConfiguration.Tracker) -> TrackerStatus? {
    let name = tracker.name.rawValue
    guard let running = trackers[name] else { return nil }
    let weights = Set(
      node.routers.flatMap(\.configuration.trackers).filter { $0.tracker == name }.map(\.weight))
    let report = running.lastReport
    var status = TrackerStatus(
      name: name, kind: tracker.kind.key, up: report?.isUp ?? false, weight: weights.count == 1 ? weights.first : nil,
      since: now - running.since, detail: report?.detail ?? "not checked yet")
    // These three flags are nil instead of false, which leaves them out of the JSON.
    status.primary = tracker.isPrimary ? true : nil
    status.elsewhere = report?.excuse == .elsewhere ? true : nil
    status.lacksQuorum = report?.excuse == .noQuorum ? true : nil
    status.pending = report?.isUp == nil
    status.duration = report?.lastCheckDuration
    status.output = report?.output
    status.streak = report.map { max($0.successes, $0.failures) }
    status.checks = report?.checks
    status.timeouts = report?.timeouts
    return status
  }
}

extension VirtualRouterStatus {
  /// Adds what Docker's health check says about the running container of a label's service.
  fileprivate mutating func add(_ check: ServiceHealth.Check) {
    switch check {
    case .passing: break
    case .absent: if checks == .passing { checks = .absent }
    case .starting: addFailure("its container is starting", .unknown)
    case .failing: addFailure("its container is unhealthy", .outage)
    case .unknown: addFailure("the health of its container is unknown", .harmless)
    }
  }

  private mutating func addFailure(_ text: String, _ effect: Impact) {
    checks = .failing
    guard problem == nil || impact == .harmless else { return }
    problem = text
    impact = effect
  }
}
