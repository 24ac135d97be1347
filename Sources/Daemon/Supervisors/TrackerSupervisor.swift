import Configuration
import Failover
import HealthChecks
import HostTools
import Logging
import NetworkTypes
import ProblemTypes
import RouterTypes
import Status
import TextOutput

/// A tracker that this node runs.
struct RunningTracker {
  /// Its entry in the file, without the weight: a new weight does not restart a tracker.
  let check: ClusterConfiguration.Tracker
  /// The ID of the helper's job. It distinguishes this tracker's reports from late ones of an earlier tracker with the
  /// same name.
  let jobID: String
  /// The helper's latest report; nil until the first check is over.
  var lastReport: TrackerReport?
  /// When it went up or down.
  var since = Instant.now()
  /// Whether the helper has its job.
  var isAssigned = false
  /// The service in Swarm's routing mesh that it checks, if any.
  var mesh: MeshService?
  /// When the node asked for an early check; nil once it has the result.
  var recheckRequestedAt: Instant?
  /// Whether it has stopped reporting, even in a new helper. Its last report still counts.
  var isStalled = false

  var stallProblem: Problem? {
    guard isStalled else { return nil }
    return Problem(
      .stalledTracker, subject: check.name.rawValue,
      "the health check \(check.name) has stopped running, so a failure of its service would go unnoticed",
      advice: "the cause is unknown, and a new \(HelperKind(for: check).name) did not help; see that helper's log")
  }

  /// What the node needs of the last report. Nil until the first check is over.
  fileprivate var result: TrackerResult? {
    guard let report = lastReport, let isUp = report.isUp else { return nil }
    var result = TrackerResult(
      isUp: isUp, weight: report.dynamicWeight, isStopping: report.isStopping, detail: isUp ? nil : report.detail)
    if case .swarm = check.kind { result.isAboutSwarm = true }
    guard let begin = report.lastCheckBegin else { return result }
    let hasPassed: Bool = report.failures == 0
    let isInDoubt: Bool = report.benignCause == .noQuorum
    if check.kind.isPolled {
      // Nodes whose helpers fall silent together notice that up to a heartbeat apart.
      let timeout: Duration = max(check.timeout, report.isHelperFault ? HelperWatch.heartbeatInterval : .zero)
      result.poll = TrackerResult.Poll(hasPassed: hasPassed, begin: begin, timeout: timeout)
    } else if case .swarm = check.kind, isUp || isInDoubt {
      // Only a lost quorum is compared. Other failures, such as the end of dockerd, cause a leader election on the other
      // managers, which would look like the same failure.
      result.poll = TrackerResult.Poll(
        hasPassed: isUp || hasPassed, begin: begin, timeout: check.timeout, quorum: isInDoubt ? .doubtful : .certain)
    }
    return result
  }
}

/// Gives the file's trackers to the helpers, and passes each change of a result to the node.
final class TrackerSupervisor {
  /// The trackers whose results go to the election, by name.
  private(set) var running: [String: RunningTracker] = [:]
  /// During a reload: the new trackers, which are checked once before they count.
  private(set) var candidates: [String: RunningTracker] = [:]
  private var jobCount = 0
  private let context: NodeContext
  private let mesh: MeshWatch
  let verifications: Verifications

  init(_ context: NodeContext, verifications: Verifications) {
    self.context = context
    self.verifications = verifications
    mesh = MeshWatch(context)
  }

  /// The result of each tracker that has one, by name.
  var results: [String: TrackerResult] { running.compactMapValues(\.result) }

  /// Starts the checks that this node's virtual routers use, and stops the others. Unchanged ones continue.
  func applyConfiguration() {
    let wanted = wantedTrackers(in: context.cluster)
    for (name, tracker) in running where wanted[name] != tracker.check {
      stop(tracker)
      running[name] = nil
    }
    for (name, check) in wanted where running[name] == nil {
      running[name] = start(check)
    }
    if !wanted.values.contains(where: context.cluster.dependsOnMesh) { mesh.stop() }

    applyVerifications()
  }

  /// `verify` leaves out the refused addresses, and those that a virtual router is only just getting.
  func applyVerifications() {
    let ownNames = Set(context.ownRouters.map(\.name))
    let ownRouters = context.cluster.virtualRouters.filter { ownNames.contains($0.name.rawValue) }
    let held: Set<IPAddress> = context.driver.node.newAddresses.held
    func omissions(from addresses: [IPAddress]) -> [IPAddress] {
      let isEstablished: Bool = addresses.contains(where: held.contains)
      return addresses.filter { address in
        let isNew: Bool = isEstablished && !held.contains(address)
        return isNew || context.withheldAddresses.contains(address)
      }
    }
    verifications.apply(ownRouters, of: context.cluster, omitting: omissions, with: context.helper(.checks))
  }

  func recheck(_ names: [String], at now: Instant) {
    for name in names {
      guard let tracker = running[name], tracker.recheckRequestedAt != now else { continue }
      running[name]?.recheckRequestedAt = now
      context.helper(HelperKind(for: tracker.check)).recheck(tracker.jobID)
    }
  }

  /// Runs all health checks now.
  func recheckAll() {
    for tracker in running.values { context.helper(HelperKind(for: tracker.check)).recheck(tracker.jobID) }
  }

  func stopAll() {
    running.values.forEach(stop)
    candidates.values.forEach(stop)
  }

  // MARK: Reloads

  /// Checks the new trackers of a file before it applies: a tracker without a result must not lower the priority.
  nonisolated(nonsending) func checkCandidates(of file: ClusterConfiguration) async {
    for (name, check) in wantedTrackers(in: file) where running[name]?.check != check {
      candidates[name] = start(check)
    }
    guard let maxTimeout = candidates.values.map(\.check.timeout).max() else { return }
    // A single timeout gives no result, so there must be time for two checks, and for the helper to start.
    let deadline = Instant.now() + maxTimeout * 2 + HelperWatch.maxOutage
    while .now() < deadline, !Task.isCancelled, candidates.values.contains(where: { $0.lastReport?.isUp == nil }) {
      await context.driver.nextEvent(before: deadline)
    }
  }

  /// The result of each tracker, with the candidates in place of the trackers that they would replace.
  var candidateResults: [String: TrackerResult] {
    running.merging(candidates) { _, candidate in candidate }.compactMapValues(\.result)
  }

  /// The trial of each tracker that `file` adds, changes, or makes stricter, after ``checkCandidates(of:)``.
  func trials(of file: ClusterConfiguration) -> [CheckTrial] {
    let node = context.driver.node
    let routers = file.virtualRouters(for: context.name)
    let stricter = stricterTrackers(in: routers)
    let stricterOnHolder = stricterTrackers(in: routers.filter { node.routers[$0.vrid]?.isActive == true })
    let affected = candidates.merging(running.filter { stricter.contains($0.key) }) { candidate, _ in candidate }
    let dropped = running.values.filter { file.tracker(named: $0.check.name) == nil }
    return affected.sorted { $0.key < $1.key }.map { name, tracker in
      // A tracker that only has a new name is the same check.
      let renamed = dropped.first { $0.check.kind == tracker.check.kind }
      let predecessor = running[name] ?? renamed
      return CheckTrial(
        check: tracker.check, report: tracker.lastReport, wasUp: predecessor?.lastReport?.isUp,
        isStricterOnHolder: stricterOnHolder.contains(name) && renamed == nil, isDrained: node.conditions.drain != nil)
    }
  }

  /// The trackers that new virtual routers add to the present ones, or give weight 0.
  private func stricterTrackers(in routers: [VirtualRouterConfiguration]) -> Set<String> {
    var names: Set<String> = []
    for router in routers {
      let oldTrackers = context.driver.node.routers[router.vrid]?.configuration.trackers ?? []
      for new in router.trackers {
        let oldWeight = oldTrackers.first { $0.tracker == new.tracker }?.weight
        let becomesRequired = new.weight == 0 && oldWeight != 0
        if oldWeight == nil || becomesRequired { names.insert(new.tracker) }
      }
    }
    return names
  }

  /// The new file is in effect, so its trackers count from now on.
  func promoteCandidates() {
    for (name, candidate) in candidates.sorted(by: { $0.key < $1.key }) {
      if let replaced = running.updateValue(candidate, forKey: name) { stop(replaced) }
      if let report = candidate.lastReport { announce(report) }
    }
    candidates = [:]
    applyConfiguration()
  }

  func discardCandidates() {
    candidates.values.forEach(stop)
    candidates = [:]
  }

  // MARK: Jobs

  private func wantedTrackers(in cluster: ClusterConfiguration) -> [String: ClusterConfiguration.Tracker] {
    let names = cluster.virtualRouters(for: context.name).flatMap(\.trackers).map(\.tracker)
    var wanted: [String: ClusterConfiguration.Tracker] = [:]
    for var tracker in cluster.trackers where names.contains(tracker.name.rawValue) {
      tracker.weight = nil
      wanted[tracker.name.rawValue] = tracker
    }
    return wanted
  }

  private func start(_ check: ClusterConfiguration.Tracker) -> RunningTracker {
    jobCount += 1
    watchMesh(for: check)
    return assignToHelper(RunningTracker(check: check, jobID: "\(jobCount)"))
  }

  private func stop(_ tracker: RunningTracker) {
    context.helper(HelperKind(for: tracker.check)).end(tracker.jobID)
  }

  /// Gives a tracker to its helper, for the first time or because the mesh has changed its meaning.
  private func assignToHelper(_ tracker: RunningTracker) -> RunningTracker {
    let check = tracker.check
    // Without Docker's first answer, the tracker's first result could be wrong.
    if mesh.awaitsFirstAnswer, context.cluster.dependsOnMesh(check) { return tracker }
    let service = context.cluster.meshService(of: check, among: mesh.services)
    guard !tracker.isAssigned || service != tracker.mesh else { return tracker }
    if service?.name != tracker.mesh?.name { logMeshChange(of: check, to: service) }

    // The debug log shows each result.
    let isQuiet = context.reporter.logger.logLevel > .debug
    let job = Job.tracker(digest: check.digest, wasUp: tracker.lastReport?.isUp, mesh: service, isQuiet: isQuiet)
    let receiver = context.driver.callback { (result: Job.Result) in
      if let report = TrackerReport(result, of: check) { self.receive(report, from: tracker.jobID) }
    }
    let stallReceiver = context.driver.callback { (jobID: String) in self.warnOfStall(of: jobID) }
    let stallDetection = HelperLink.StallDetection(
      watch: StallWatch(interval: check.interval, timeout: check.timeout), onStall: { stallReceiver(tracker.jobID) })
    context.helper(HelperKind(for: check)).start(
      tracker.jobID, job, timeout: check.timeToFailIfHanging, stallDetection: stallDetection, report: receiver)
    var assigned = tracker
    assigned.isAssigned = true
    assigned.mesh = service
    return assigned
  }

  private func receive(_ report: TrackerReport, from jobID: String) {
    if candidates[report.name]?.jobID == jobID {
      candidates[report.name]?.lastReport = report
      return
    }
    guard let tracker = running[report.name], tracker.jobID == jobID, !context.isStopping else { return }
    running[report.name]?.lastReport = report
    running[report.name]?.isStalled = false
    if tracker.isStalled { context.reporter.statusChanged() }
    context.reporter.logger.debug("\(report.debugLine)")
    // The helper does not know of this report, and would not repeat its last result soon.
    let hasLostHelper = report.isHelperFault && tracker.lastReport?.isHelperFault != true
    if hasLostHelper { context.helper(HelperKind(for: tracker.check)).recheck(jobID) }
    // This host may have joined a Swarm since the last report.
    watchMesh(for: tracker.check)

    guard let result = running[report.name]?.result else { return }
    let last = tracker.result
    let hasFlipped = last?.isUp != result.isUp
    let hasOtherEffect = last?.weight != result.weight || last?.isStopping != result.isStopping
    let hasOtherPoll: Bool =
      last?.poll?.hasPassed != result.poll?.hasPassed || last?.poll?.quorum != result.poll?.quorum
    let isPollNews = tracker.recheckRequestedAt != nil || hasOtherPoll
    // The other nodes must know of a failed run that `fall` tolerates.
    if (tracker.lastReport?.failures == 0) != (report.failures == 0) { context.reporter.statusChanged() }
    guard hasFlipped || hasOtherEffect || isPollNews else { return }
    if let begin = result.poll?.begin { _ = running[report.name]?.recheckRequestedAt.takeIfDue(at: begin) }
    if hasFlipped { running[report.name]?.since = .now() }
    // The node gets the result before it is logged, so that logging does not delay a failover.
    context.driver.submit(.tracker(report.name, result))
    if hasFlipped { announce(report) }
  }

  private func warnOfStall(of jobID: String) {
    guard let (name, tracker) = running.first(where: { $0.value.jobID == jobID }), !tracker.isStalled else { return }
    running[name]?.isStalled = true
    context.reporter.logger.warning("tracker \(name) has stopped running, and keeps its last result")
    context.reporter.statusChanged()
  }

  private func announce(_ report: TrackerReport) {
    guard let isUp = report.isUp else { return }
    let message = "tracker \(report.name) is \(isUp ? "up" : "down"): \(report.detail)"
    context.reporter.logger.notice("\(message)")
    context.reporter.events.publish(ControlEvent(kind: .tracker, message: message, tracker: report.name, up: isUp))
  }

  // MARK: The routing mesh

  private func watchMesh(for check: ClusterConfiguration.Tracker) {
    guard context.cluster.dependsOnMesh(check) else { return }
    mesh.startIfInSwarm { self.meshReported() }
  }

  private func meshReported() {
    running = running.mapValues(assignToHelper)
    candidates = candidates.mapValues(assignToHelper)
    let checked = Set(running.values.compactMap(\.mesh)).sorted { $0.name < $1.name }
    // A service that has lost its last task changes no tracker's result, so no event would update the status.
    if checked != context.store.state.meshServices { context.reporter.statusChanged() }
    context.store.update { $0.meshServices = checked }
  }

  private func logMeshChange(of check: ClusterConfiguration.Tracker, to service: MeshService?) {
    let logger = context.reporter.logger
    if let service {
      logger.notice(
        "tracker \(check.name): the service \(service.name) is in Swarm's routing mesh, so one failed task moves no address"
      )
    } else {
      logger.notice("tracker \(check.name): no longer checks a service in the routing mesh")
    }
  }
}

extension ClusterConfiguration.Tracker {
  /// The time from its last success until it is down, if the service hangs. Nil for a kind that asks no service.
  fileprivate var timeToFailIfHanging: Duration? {
    switch kind {
    // A single timeout never counts.
    case .script, .http, .tcp, .docker, .swarm: max(interval, timeout) * fall + timeout * 2
    case .process, .unit, .file, .interface: nil
    }
  }
}

extension TrackerReport {
  /// The latest check, without the program's output.
  fileprivate var debugLine: String {
    let verdict = failures == 0 && successes > 0 ? "passed" : "failed"
    let time = lastCheckDuration.map { " in \($0.inWords)" } ?? ""
    return "tracker \(name): check \(checks) \(verdict)\(time): \(ProgramOutput.hidden(in: detail))"
  }

  fileprivate init?(_ result: Job.Result, of tracker: ClusterConfiguration.Tracker) {
    switch result {
    case .tracker(let report):
      self = report
      // A script may have taken control of the helper, so its numbers are limited.
      dynamicWeight = dynamicWeight.map { min(max($0, -254), 254) }
      lastCheckDuration = lastCheckDuration.map { min(max($0, .zero), .seconds(86_400)) }
    case .failed(let cause, _):
      // This counts as a failed run, so that the nodes compare it before an address moves.
      self.init(pending: tracker)
      isUp = false
      failures = 1
      lastCheckBegin = .now()
      isHelperFault = true
      detail = cause
    case .attempt, .outageSurvey, .portSurvey, .delivered, .hooks, .mesh:
      return nil
    }
  }
}
