import Configuration
import Failover
import HookScheduling
import HostTools
import Logging
import NetworkTypes
import RouterTypes
import Status
import TextOutput
import VRRP

/// Tells the helpers each virtual router's present role, and collects the progress of its hooks for the node.
///
/// A target tells a helper the role to which it must bring the hooks. A job is a target with each helper's progress.
final class HookSupervisor {
  private static let heartbeatInterval = Duration.milliseconds(500)
  /// After this time without a transition, a virtual router's hooks are told that it does not participate.
  private static let initialRoleDelay = Duration.seconds(2)
  /// How long the hooks of a removed virtual router are tried. Its scripts may have been deleted too.
  private static let maxRetryTime = Duration.seconds(600)

  /// The job of each virtual router that has hooks, by its name.
  private(set) var jobs: [String: HookJob] = [:]
  /// When ``timerFired(at:)`` is due; nil while there are no jobs.
  private(set) var deadline: Instant? = .now()
  /// The progress that the node has not been told yet.
  private var unreported: [VRID: HookProgress] = [:]
  private var hasSentInitialRoles = false
  /// The roles of the vipd before a restart. Each is used once.
  private var inherited: SavedHookRoles?
  private let context: NodeContext
  private let controlSocket: String

  init(_ context: NodeContext, controlSocket: String) {
    self.context = context
    self.controlSocket = controlSocket
    inherited = context.store.state.hookRoles
  }

  var isAnyRunning: Bool { jobs.values.contains(where: \.progress.isRunning) }
  var isAnyStopRunning: Bool { jobs.values.contains { $0.target.role == .stop && $0.progress.isRunning } }

  private var routers: Routers { context.driver.node.routers }

  // MARK: Roles

  /// Clears the previous vipd's roles from the state file.
  func start() { context.store.update { $0.hookRoles = nil } }

  func run(for transition: Transition, of router: VirtualRouterConfiguration, reason: String) {
    let peer = transition.reason.otherRouter.map { other in router.peer(at: other.address)?.node ?? "\(other.address)" }
    // A check's output can contain a password, and hooks post their reason to chats.
    let shownReason = ProgramOutput.hidden(in: reason)
    assignRole(in: router, from: transition.from, to: transition.to, reason: shownReason, peer: peer)
  }

  func repeatHooks(of vrid: VRID, includesAllScripts: Bool, reason: String) {
    guard let router = routers[vrid]?.configuration, let job = jobs[router.name], job.target.isHolding else { return }
    var target = job.target.repeated(includingAllScripts: includesAllScripts, reason: reason)
    target.priority = Int(priorityForScripts(in: router).rawValue)
    target.lease = router.lease
    begin(HookJob(target, of: vrid, for: job.helpers))
  }

  /// Runs the stop hooks of the virtual routers that do not participate, and so have no transition when vipd stops.
  func stopFaulted(among routers: [VirtualRouterConfiguration]) {
    for router in routers where jobs[router.name]?.target.role == .fault {
      assignRole(in: router, from: .initialize, to: .initialize, reason: "vipd is stopping")
    }
  }

  /// Handles what has changed without a transition: the file has other hooks, or a virtual router has not started.
  func applyConfiguration(because reason: String) {
    // While vipd stops, finished jobs are removed. They would look new here, and their scripts would run again.
    guard !context.isStopping else { return }
    for (name, job) in jobs {
      let isRenamed = routers.isActive(job.vrid) && routers[job.vrid]?.configuration.name != name
      guard isRenamed else { continue }
      endJob(of: name)
      unreported[job.vrid] = .done
    }
    for entry in context.cluster.virtualRouters {
      let job = jobs[entry.name.rawValue]
      guard !entry.notify.isEmpty || job != nil else { continue }
      let isOutdated = job?.target.digest != entry.hookDigest || job?.target.withheldAddresses != withheld(from: entry)
      guard isOutdated, let router = routers[entry.vrid] else { continue }
      assignRole(in: router.configuration, from: router.hooks.role, to: router.hooks.role, reason: reason)
    }
  }

  /// Saves the roles whose hooks have finished. A restart changes no role, so the next vipd must not run the scripts
  /// again.
  ///
  /// - Parameter withNewHooks: the names of the virtual routers whose scripts the next vipd must run nevertheless.
  func saveRolesForRestart(except withNewHooks: Set<String>) {
    guard !jobs.isEmpty else { return }
    let roles = jobs.filter { name, job in !job.progress.isRunning && !withNewHooks.contains(name) }.mapValues(
      \.target.role)
    context.store.update { $0.hookRoles = SavedHookRoles(time: .now(), roles: roles) }
  }

  private func assignRole(
    in router: VirtualRouterConfiguration, from oldState: StateName, to state: StateName, reason: String,
    peer: String? = nil
  ) {
    let oldJob = jobs[router.name]
    guard router.hookTimeout != nil || oldJob != nil else { return }
    // A virtual router that the file no longer has ends with the hooks that it had.
    let entry = context.cluster.virtualRouters.first { $0.name.rawValue == router.name }
    let oldHelpers = oldJob?.helpers ?? []
    let helpers = entry?.helpers(on: context.name) ?? oldHelpers
    endJob(of: router.name, except: helpers)
    guard !helpers.isEmpty, let digest = entry?.hookDigest ?? oldJob?.target.digest else {
      unreported[router.vrid] = .done
      return
    }

    let role = ClusterConfiguration.Role(state, isStopping: context.isStopping || entry == nil)
    var target = TargetRole(
      virtualRouter: router.name, digest: digest, node: context.name.rawValue, role: role, from: oldState,
      priority: Int(priorityForScripts(in: router).rawValue), reason: reason, peer: peer,
      lease: router.lease, controlSocket: controlSocket)
    target.haveScriptsRun = oldJob == nil && takeInheritedRole(of: router) == role
    target.withheldAddresses = entry.flatMap(withheld)
    if oldJob?.target.role == role { target.reinstallations = oldJob?.target.reinstallations }
    begin(HookJob(target, of: router.vrid, for: helpers))
  }

  private func withheld(from entry: ClusterConfiguration.VirtualRouterEntry) -> Set<IPAddress>? {
    let addresses: Set<IPAddress> = context.withheldAddresses.intersection(entry.addresses.map(\.ip))
    return addresses.isEmpty ? nil : addresses
  }

  /// The priority that scripts are told. A check without a result does not lower it, because keepalived would have
  /// waited for that result.
  private func priorityForScripts(in router: VirtualRouterConfiguration) -> Priority {
    let isChecked = router.trackers.allSatisfy { context.driver.node.conditions.trackers[$0.tracker] != nil }
    guard isChecked, let present = routers[router.vrid]?.participation.priority else { return router.healthyPriority }
    return present
  }

  /// Removes and returns the role for which the previous vipd has run the scripts. Nil if the scripts must run again:
  /// the old helpers may have ended that role during a slow restart, or this node has won a new election.
  private func takeInheritedRole(of router: VirtualRouterConfiguration) -> ClusterConfiguration.Role? {
    guard let end = inherited?.time, let role = inherited?.roles.removeValue(forKey: router.name) else { return nil }
    let wasRestartQuick = context.startedAt - end < Timing.minLease - .milliseconds(500)
    let hasResumed = routers[router.vrid]?.roleHistory.lastTransition?.reason == .resumption
    let hasTakenOverAnew = routers.isActive(router.vrid) && !hasResumed
    return wasRestartQuick && !hasTakenOverAnew ? role : nil
  }

  // MARK: Jobs

  private static func jobID(_ name: String) -> String { "follow \(name)" }

  private func begin(_ job: HookJob) {
    jobs[job.target.virtualRouter] = job
    unreported[job.vrid] = job.progress
    for kind in job.helpers { sendOrder(of: job, to: kind) }
    if deadline == nil { deadline = .now() }
  }

  private func sendOrder(of job: HookJob, to kind: HelperKind) {
    let name = job.target.virtualRouter
    let receiver = context.driver.callback { [self] (result: Job.Result) in
      let isOfCurrentOrder = jobs[name]?.since == job.since
      if isOfCurrentOrder { record(result, of: name, from: kind) }
    }
    context.helper(kind).start(Self.jobID(name), .follow(job.target), report: receiver)
  }

  private func endJob(of name: String, except kept: [HelperKind] = []) {
    guard let job = jobs.removeValue(forKey: name) else { return }
    for kind in job.helpers where !kept.contains(kind) { context.helper(kind).end(Self.jobID(name)) }
  }

  /// Shows the helpers that the VRRP thread runs, and forgets the jobs that are over.
  func timerFired(at now: Instant) {
    guard let due = deadline, due <= now else { return }
    if !hasSentInitialRoles, now - context.configuredAt >= Self.initialRoleDelay {
      hasSentInitialRoles = true
      applyConfiguration(because: "this node has not participated since vipd started")
    }
    for helper in context.helpers.values { helper.sendHeartbeat() }
    if context.isStopping || context.isRestarting {
      failUnsentJobs()
      // Asks systemd for 5 more seconds to stop. That cannot go on forever, because each hook has its own time limit.
      ServiceManager.notify("EXTEND_TIMEOUT_USEC=5000000")
    }
    for (name, job) in jobs where !job.progress.isRunning {
      let isRouterGone = job.target.role == .stop || routers[job.vrid]?.configuration.name != name
      let isOver = job.progress.isDone || context.isStopping || now - job.since > Self.maxRetryTime
      if isRouterGone, isOver { endJob(of: name) }
    }
    let isIdle = jobs.isEmpty && hasSentInitialRoles
    deadline = isIdle ? nil : now + Self.heartbeatInterval
  }

  /// Fails the jobs that no helper gets for lack of a thread. No time limit applies to them, so a stop would never end.
  private func failUnsentJobs() {
    for (name, job) in jobs {
      for kind in job.helpers where !context.helper(kind).startThreadIfNeeded() {
        record(.failed("the hooks did not run, because the host cannot create a thread"), of: name, from: kind)
      }
    }
  }

  // MARK: Results

  private func record(_ result: Job.Result, of name: String, from kind: HelperKind) {
    guard var job = jobs[name], var report = result.hookProgress else { return }
    report.failure = report.failure.map { printable($0) }
    report.warning = report.warning.map { printable($0) }
    let old = job.progress
    job.record(report, from: kind, at: .now())
    jobs[name] = job

    let new = job.progress
    if let warning = new.warning, warning != old.warning { announce(warning, about: name, level: .warning) }
    if let failure = new.failure, failure != old.failure { announce(failure, about: name, level: .warning) }
    if new.isDone, old.failure != nil { announce("the failed hooks have now succeeded", about: name, level: .notice) }
    if new != old, routers[job.vrid]?.configuration.name == name { unreported[job.vrid] = new }
  }

  /// Removes and returns what the node does not know yet. The driver asks after each batch of events.
  func takeEvents() -> [NodeEvent] {
    guard !unreported.isEmpty else { return [] }
    return exchange(&unreported, with: [:]).map { vrid, progress in .hooks(vrid, progress) }
  }

  private func announce(_ text: String, about name: String, level: Logger.Level) {
    context.reporter.announce(.hook, "\(name): \(text)", level: level, virtualRouter: name)
  }
}

extension ClusterConfiguration.VirtualRouterEntry {
  fileprivate func helpers(on node: NodeName) -> [HelperKind] {
    notify.filter { $0.runs(on: node) }.map(HelperKind.init(for:)).uniqued
  }
}
