import Configuration
import ControlAPI
import Failover
import HealthChecks
import HostTools
import Logging
import NetworkTypes
import Peers
import ProblemTypes
import RouterTypes
import Status
import TextOutput
import VRRP
import Watches

/// Puts the daemon's parts together, starts and stops them in order, and routes directives and commands to them.
///
/// This actor's executor is the VRRP thread's loop. Its parts are not Sendable, so the compiler keeps them on that
/// thread.
actor RunningNode {
  /// Settings that do not change while vipd runs.
  struct Setup: Sendable {
    /// The cluster file, for reloads.
    var source: ClusterSource
    var configuration: LoadedConfiguration
    var node: NodeName
    /// Whether the command line names the node. Otherwise vipd has found it by this host's addresses.
    var isNodeFixed: Bool = false
    var version: String
    var logger: Logger
    var connect: HelperLink.Connect
    /// Whether ``connect`` can start the root helper. Without systemd, the cluster file at startup decides that.
    var allowsRoot = true
    var controlSocket: String
    /// Where the state is saved for a restart; nil if it is not saved.
    var storage: (any StateStorage)?
    var history = History()
    /// The thread that keeps connections alive across a move; nil if addresses move without their connections.
    var connections: ConnectionWorker?
    /// The service manager's watchdog; nil if it has none for vipd.
    var watchdog: Watchdog?
    /// The warning that check scripts can read a credential; nil if they cannot.
    var exposedCredential: Problem?
    /// The files for the state and the history; nil if they are not saved.
    var disk: StateDisk?
  }

  /// Why the loop ends.
  enum Ending {
    /// The node has left all elections, and its last hooks have run.
    case stop
    /// The addresses stay in the kernel for the next vipd.
    case restart
  }

  nonisolated let loop: EpollLoop
  nonisolated let events: EventBroadcaster
  private let setup: Setup
  let context: NodeContext
  let trackers: TrackerSupervisor
  private let hooks: HookSupervisor
  private let alerts: Alerts
  private nonisolated let monitor = SharedMonitor()
  private let monitorDriver: MonitorDriver
  private let drains: DrainStore
  private let arbiter = DrainArbiter()
  private let reloader: Reloader
  private var watchdog: Watchdog?
  private var clockSteps = ClockSteps()
  /// Whether a SIGHUP has arrived during a reload.
  private var isReloadPending = false
  /// Nil until the loop is about to end.
  private(set) var ending: Ending?

  /// - Parameter host: the VRRP thread and the address thread share it from now on.
  init(_ setup: Setup, loop: EpollLoop, host: any HostNetwork) throws {
    let store = StateStore(setup.storage, logger: setup.logger)
    let cluster = setup.configuration.cluster
    let ledger = FileLedger(path: setup.source.path, inEffect: cluster, saved: store.state.refusedAddresses ?? [])
    let node = Node(
      name: setup.node.rawValue, configurations: cluster.virtualRouters(for: setup.node, without: ledger.withheld.all),
      keys: setup.configuration.key.keys, persistedState: store.state.members ?? PersistedState(),
      seed: .random(in: 0 ... .max))

    let events = EventBroadcaster()
    let reporter = Reporter(logger: setup.logger, events: events, history: setup.history)
    let worker = try AddressWorker(host: host, connections: setup.connections, logger: setup.logger)
    let driver = NodeDriver(node, loop: loop, host: host, worker: worker, reporter: reporter)
    let verifications = VerificationResults(
      on: setup.node.rawValue, reachedTargets: store.state.reachedTargets ?? [], history: setup.history, events: events,
      logger: setup.logger)

    self.setup = setup
    self.loop = loop
    self.events = events
    watchdog = setup.watchdog
    context = NodeContext(
      name: setup.node, isNodeFixed: setup.isNodeFixed, file: setup.configuration, ledger: ledger, driver: driver,
      reporter: reporter, store: store,
      connect: setup.connect)
    trackers = TrackerSupervisor(context, verifications: Verifications(reportingTo: verifications))
    hooks = HookSupervisor(context, controlSocket: setup.controlSocket)
    alerts = Alerts(context, monitor: monitor)
    drains = DrainStore(context: context)
    reloader = Reloader(
      context, source: setup.source, trackers: trackers, hooks: hooks,
      alerts: alerts, allowsRoot: setup.allowsRoot)
    monitorDriver = MonitorDriver(
      monitor, context, history: setup.history, trackers: trackers, alerts: alerts)
  }

  nonisolated var unownedExecutor: UnownedSerialExecutor { loop.asUnownedSerialExecutor() }
  var helpers: [HelperLink] { Array(context.helpers.values) }
  private var driver: NodeDriver { context.driver }
  private var reporter: Reporter { context.reporter }

  // MARK: Starting and stopping

  /// Starts to participate in the elections.
  ///
  /// - Throws: If a descriptor cannot be watched, or the kernel rejects the filter or does not list its interfaces.
  func start() throws {
    let delegate = NodeDriver.Delegate(
      perform: { directive, now in self.perform(directive, at: now) },
      takeEvents: { self.takeEvents() },
      nextDeadline: { earliest(self.watchdog?.nextFeed, self.hooks.deadline, self.monitorDriver.deadline) },
      timerFired: { now in self.timerFired(at: now) },
      stallEnded: { length in self.alerts.recordStall(of: length) },
      secondPassed: { now in self.secondPassed(at: now) },
      advertisementsArrived: { self.detectClockStep() },
      nodeHasStopped: { self.endIfHooksHaveRun() })
    let interfaces = try driver.start(delegate: delegate)
    watchdog?.feedIfDue(at: .now())
    driver.batch {
      drains.restore(at: .now())
      if let last = context.store.state.fileDigest, last != context.file.digest {
        reporter.recordFile(["vipd has started with a changed file, which was not tried"], on: setup.node.rawValue)
      }
      context.saveFiles()
      trackers.applyConfiguration()
      driver.submit(.start(interfaces))
      hooks.start()
      alerts.applyConfiguration()
      monitorDriver.start(examineFiles: { self.requestExamination() })
      reporter.logger.notice("vipd \(setup.version) started as \(setup.node)")
      reporter.publish(.daemon, "vipd \(setup.version) started as \(setup.node) of \(context.cluster.name)")
    }
  }

  /// Leaves all elections: asks other nodes to take over, keeps the addresses until they do, and then ends the loop.
  func stop(because reason: String) {
    guard !context.isStopping else { return }
    context.beginStopping()
    reporter.logger.notice("stopping: \(reason)")
    reporter.publish(.daemon, "vipd is stopping: \(reason)")
    saveReachedTargets()
    trackers.stopAll()
    driver.batch {
      driver.submit(.stop)
      hooks.stopFaulted(among: driver.node.configurations)
    }
  }

  private func endIfHooksHaveRun() {
    guard context.isStopping, !hooks.isAnyRunning, ending == nil else { return }
    ending = .stop
    monitorDriver.stop()
    // A last report tells the other nodes that vipd was stopped, and did not die.
    let message = ReportMessage(makeStatusInputs().snapshot.report, history: history.log, wallClock: .wallClock)
    driver.submit(.status(message.encoded))
    driver.end()
  }

  /// Ends without a release, as in a crash, but with whole leases and with the connections kept. No other node takes
  /// over before the leases end, so a vipd that starts by then continues as the holder.
  ///
  /// What the file on disk drops is given up first, as in a reload. If the rest cannot stay, this stops in order.
  func endForRestart() async {
    guard !context.isRestarting else { return }
    context.beginRestarting()
    guard let next = try? await setup.source.load().cluster else {
      stop(because: "a restart with an invalid cluster file")
      return
    }
    let edit: FileLedger.Edit = context.editJudge(next)
    let plan = RestartPlan(from: context, to: next, as: edit.node ?? context.name)
    if let obstacle = obstacle(to: plan, with: edit) {
      stop(because: obstacle)
      return
    }
    await carryOut(plan)
    if let obstacle = obstacleToRestart() { stop(because: obstacle) }
    guard !context.isStopping else { return }
    reporter.logger.notice("exiting for a restart; the addresses stay until their lease expires")
    driver.renewLeasesForRestart()
    hooks.saveRolesForRestart(except: plan.withNewHooks)
    saveReachedTargets()
    context.beginStopping()
    trackers.stopAll()
    ending = .restart
    monitorDriver.stop()
    driver.end()
  }

  /// Why no address can stay with the edited file, as words that follow "stopping: " in the log; nil if some can.
  private func obstacle(to plan: RestartPlan, with edit: FileLedger.Edit) -> String? {
    if plan.kept.isEmpty, !plan.dropped.isEmpty {
      return "a restart with a cluster file that continues none of this node's virtual routers"
    }
    if let reason = edit.rejection { return "a restart with a cluster file that a reload would reject: \(reason)" }
    // The helpers look for the next vipd at the present socket. They would run the stop hooks on a holder.
    let hasOtherSocket = edit.file.control.socket != setup.configuration.cluster.control.socket
    return hasOtherSocket && !hooks.jobs.isEmpty ? "a restart with another control socket" : nil
  }

  /// Changes the addresses and routes, and waits for the dropped virtual routers' handovers and hooks.
  private func carryOut(_ plan: RestartPlan) async {
    guard !context.isStopping, plan.kept != context.ownRouters else { return }
    var remaining = context.cluster
    remaining.virtualRouters.removeAll { plan.dropped.contains($0.name.rawValue) }
    context.use(remaining)
    driver.batch {
      hooks.stopFaulted(among: driver.node.configurations.filter { plan.dropped.contains($0.name) })
      driver.submit(.reconfigure(plan.kept, trackers: trackers.results))
    }
    var isGivingUp: Bool { driver.node.routers.contains(where: \.isRemoved) || hooks.isAnyStopRunning }
    while isGivingUp, !context.isStopping { await driver.nextEvent(before: .now() + .seconds(1)) }
  }

  /// Why the addresses cannot stay for the next vipd now, in the same form; nil if they can.
  private func obstacleToRestart() -> String? {
    if driver.node.routers.contains(where: { $0.isActive && $0.configuration.lease == nil }) {
      return "a restart, and addresses without a lease cannot wait for it"
    }
    // During a handover, the addresses would stay here although the successor has installed them.
    let isHandingOver = driver.node.routers.contains { $0.election.phase.handover != nil }
    return isHandingOver ? "a restart during a handover" : nil
  }

  // MARK: Reloads

  /// Reloads on SIGHUP. If a reload is in progress, another one follows it.
  func requestReload() async {
    guard !reloader.isReloading else {
      isReloadPending = true
      return
    }
    // A rejection is in the log and in the status.
    _ = try? await reload(ReloadRequest())
  }

  private func reload(_ request: ReloadRequest) async throws(ControlFailure) -> ControlConfirmation {
    defer { startPendingReload() }
    return try await reloader.reload(request, asking: inquiry)
  }

  func checkForEdits() async { await reloader.disk.examine() }

  private func requestExamination() {
    reloader.disk.request()
    examineFilesIfDue(at: .now())
  }

  private func examineFilesIfDue(at now: Instant) {
    guard !reloader.isReloading, reloader.disk.takeDueComparison(at: now) else { return }
    Task(executorPreference: loop) { await self.checkForEdits() }
  }

  private func probeWithheldAddresses() async { await reloader.probeWithheldAddresses() }

  private func probeIfDue(at now: Instant) {
    guard !reloader.isReloading, reloader.prober.takeDueProbe(at: now) else { return }
    Task(executorPreference: loop) { await self.probeWithheldAddresses() }
  }

  private func withholdRetiredAddresses() {
    reloader.withholdSuspects()
    probeIfDue(at: .now())
  }

  private func startPendingReload() {
    guard isReloadPending else { return }
    isReloadPending = false
    Task(executorPreference: loop) { await self.requestReload() }
  }

  // MARK: What the driver delegates

  private func takeEvents() -> [NodeEvent] {
    if reloader.prober.findsSuspects(at: .now()) {
      Task(executorPreference: loop) { await self.withholdRetiredAddresses() }
    }
    return hooks.takeEvents()
  }

  private func perform(_ directive: DaemonDirective, at now: Instant) {
    switch directive {
    case .remember(let persistedState):
      let hasNewAddresses: Bool = persistedState.heldAddresses != context.store.state.members?.heldAddresses
      context.store.update { $0.members = persistedState }
      if hasNewAddresses, !context.isStopping { trackers.applyVerifications() }
    case .recheck(let names): trackers.recheck(names, at: now)
    case .drainEnded: drains.recordExpiry()

    case .follow(let transition, let router, let cause):
      hooks.run(for: transition, of: router, reason: cause ?? reason(for: transition, in: router, at: now))
    case .repeatHooks(let vrid, let includesAllScripts, let reason):
      hooks.repeatHooks(of: vrid, includesAllScripts: includesAllScripts, reason: reason)

    case .transition(let transition, let router, let cause):
      reporter.record(transition, of: router, reason: reason(for: transition, in: router, at: now), cause: cause)
    case .moved(let move): reporter.record(move)
    case .statusChanged: reporter.statusChanged()
    case .log(let message): reporter.logger.log(message)
    case .publish(let notice):
      reporter.publish(notice.topic == .peer ? .peer : .address, notice.text, virtualRouter: notice.virtualRouter)
    }
  }

  /// Why the election has made a transition.
  private func reason(for transition: Transition, in router: VirtualRouterConfiguration, at now: Instant) -> String {
    let health = driver.node.routers[router.vrid]?.participation.health
    return MessageFormatter(configuration: router, now: now).cause(of: transition.reason, health: health)
  }

  private func timerFired(at now: Instant) {
    watchdog?.feedIfDue(at: now)
    hooks.timerFired(at: now)
    monitorDriver.timerFired(at: now, inputs: makeStatusInputs)
    detectClockStep()
  }

  private func secondPassed(at now: Instant) {
    setup.disk?.retryFailedWrites()
    for helper in context.helpers.values { helper.startThreadIfNeeded() }
    detectSilentChanges(at: now)
    for router in driver.node.routers where router.lacksLink {
      trackers.verifications.results.recordLostLink(for: router.configuration.name)
    }
    saveReachedTargets()
  }

  private func saveReachedTargets() {
    let targets = trackers.verifications.results.reachedTargets
    context.store.update { $0.reachedTargets = targets.isEmpty ? nil : targets }
  }

  private func detectSilentChanges(at now: Instant) {
    let hasConnectionProblems = setup.connections?.status.problems.isEmpty == false
    reporter.detectSilentChanges(of: driver.node, hasConnectionProblems: hasConnectionProblems, at: now)
    examineFilesIfDue(at: now)
    probeIfDue(at: now)
    // A member that has never answered becomes a problem after a while.
    if now - context.configuredAt < PeerTiming.gracePeriod * 2 { reporter.statusChanged() }
  }

  private func detectClockStep() {
    let step = clockSteps.detect()
    let now = Instant.now()
    drains.followClock(step: step, at: now)
    guard let step, now.sinceBoot > ClockSteps.settlingTime else { return }
    let change = step < .zero ? "back by \((.zero - step).inWords)" : "forward by \(step.inWords)"
    reporter.announce(.daemon, "this host's clock was set \(change)")
  }
}

// MARK: - For the control server

extension RunningNode: ControlSource {
  nonisolated var history: History { setup.history }

  nonisolated(nonsending) func execute(_ command: ControlCommand) async throws(ControlFailure) -> ControlConfirmation {
    try await executeOnLoop(command)
  }

  /// Commands wait for continuations, which must not resume in the shared thread pool. See ``WorkerThread``.
  private func executeOnLoop(_ command: ControlCommand) async throws(ControlFailure) -> ControlConfirmation {
    try await withTaskExecutorPreference(loop) { () async throws(ControlFailure) in try await dispatch(command) }
  }

  private func dispatch(_ command: ControlCommand) async throws(ControlFailure) -> ControlConfirmation {
    switch command {
    case .reload(let request): return try await reload(request)
    case .drain(let request):
      let handler = DrainHandler(
        context: context, drains: drains, arbiter: arbiter, connections: setup.connections, inquiry: inquiry,
        disk: reloader.disk)
      return try await handler.drain(request)
    case .resume(let scope):
      arbiter.cancelWaitingDrains(for: "vipctl resume")
      let handler = ResumeHandler(context: context, drains: drains, monitor: monitor, readiness: await view().readiness)
      return ControlConfirmation(try await handler.resume(scope))
    case .move(let successor, let words):
      return try await MoveHandler(context: context, inquiry: inquiry).move(words, to: successor)
    }
  }

  private var inquiry: InquiryDriver {
    InquiryDriver(context: context, view: { await self.view() }, requestRecheck: { self.requestRecheck() })
  }

  private func view() async -> ClusterView {
    let inputs: StatusInputs = makeStatusInputs()
    return await WorkerThread.status.run { inputs.view }
  }

  func requestRecheck() {
    let uptime: Duration = .now() - context.startedAt
    monitor.change { $0.requestRecheck(atUptime: uptime) }
    reporter.statusChanged()
  }

  /// Makes the texts on another thread than the control server's, which has other clients.
  nonisolated(nonsending) func readout() async -> Readout {
    let inputs = await makeStatusInputsWithFreshCounters()
    return await WorkerThread.status.run { inputs.readout }
  }

  private func makeStatusInputsWithFreshCounters() -> StatusInputs {
    driver.countRejectedPackets(atMost: 512, at: .now())
    return makeStatusInputs()
  }

  private func makeStatusInputs() -> StatusInputs {
    StatusInputs(
      isStopped: ending == .stop, setup: setup, context: context, clockSteps: clockSteps, trackers: trackers,
      hooks: hooks, monitor: monitor, reloader: reloader)
  }
}
