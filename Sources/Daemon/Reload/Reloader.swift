import Configuration
import ControlAPI
import Failover
import HostTools
import Logging
import NetworkTypes
import Peers
import ProblemTypes
import RouterTypes
import Status
import TextOutput

/// Reads the cluster file again. An invalid file is rejected, and the current one stays in effect.
final class Reloader {
  private static let editCheckInterval = Duration.seconds(10)

  private(set) var isReloading = false
  /// What is in effect.
  private var accepted: LoadedConfiguration
  /// Why the last reload has failed; nil if it has succeeded.
  private(set) var lastRejection: String?
  private var diskState = ClusterSource.DiskState.unchanged
  /// Nil while a check waits for the disk.
  private var nextEditCheck: Instant? = Instant.now() + Reloader.editCheckInterval

  /// The settings with which the control server has started.
  private let runningControl: ClusterConfiguration.Control
  /// Whether the root helper can be started.
  private let allowsRoot: Bool
  private let source: ClusterSource
  private let context: NodeContext
  private let trackers: TrackerSupervisor
  private let hooks: HookSupervisor
  private let alerts: Alerts

  init(
    _ context: NodeContext, source: ClusterSource, loaded: LoadedConfiguration, trackers: TrackerSupervisor,
    hooks: HookSupervisor, alerts: Alerts, allowsRoot: Bool
  ) {
    self.context = context
    self.source = source
    self.trackers = trackers
    self.hooks = hooks
    self.alerts = alerts
    self.allowsRoot = allowsRoot
    accepted = loaded
    runningControl = loaded.cluster.control
  }

  private var driver: NodeDriver { context.driver }

  /// The hash of the file that is in effect.
  var digest: String { accepted.digest }
  var publicDigest: PublicDigest { accepted.publicDigest }
  /// What is wrong with the cluster key, as of the last reload.
  var keyProblem: Problem? { accepted.key.problem }

  /// What would go wrong if vipd or a helper restarted now, and read the files on disk.
  var diskProblems: [Problem] {
    switch diskState {
    case .unreadable(let problems): return problems
    case .edited where lastRejection == nil:
      let text = "\(source.path) was edited but not reloaded, so checks and hooks may fail if a helper restarts"
      return [Problem(.notReloaded, text, advice: "run `vipctl reload`, or undo the edit")]
    case .edited, .unchanged: return []
    }
  }

  /// The problem that the file has changes that a reload cannot apply; nil if it has none.
  var pendingRestart: Problem? {
    guard context.cluster.control != runningControl else { return nil }
    return Problem(
      .restartNeeded, "changes under 'control' take effect when vipd is restarted",
      advice: "restart vipd there; \(Problem.restartCondition)")
  }

  /// The problem of a node that the file does not name; nil if the file names it.
  var absence: Problem? {
    guard context.cluster.node(named: context.name) == nil else { return nil }
    return Problem(
      .clusterFile, "\(source.path) does not name \(context.name), so this node holds no address",
      advice: "add the node to the file, or stop and disable vipd here")
  }

  /// - Returns: What has changed, and the file's warnings.
  nonisolated(nonsending) func reload() async throws(ControlFailure) -> ControlConfirmation {
    guard !isReloading else { throw ControlFailure("a reload is already in progress (try again when it has finished)") }
    try context.requireRunning()
    isReloading = true
    defer { isReloading = false }
    do throws(ControlFailure) {
      let loaded = try await source.load()
      try requireHelpers(for: loaded.cluster)
      try validateAndWidenFilter(loaded.cluster)
      await trackers.checkCandidates(of: loaded.cluster)
      try context.requireRunning()
      // Again, because the host may have changed in the meantime.
      try validateAndWidenFilter(loaded.cluster)
      lastRejection = nil
      diskState = .unchanged
      let changes = apply(loaded)
      await driver.waitForKernel()
      return ControlConfirmation(changes, warnings: loaded.labeledWarnings)
    } catch {
      lastRejection = error.error
      reject(because: error.error)
      throw error
    }
  }

  /// Whether ``checkForEdits()`` must be called now.
  func takeDueEditCheck(at now: Instant) -> Bool { nextEditCheck.takeIfDue(at: now) }

  nonisolated(nonsending) func checkForEdits() async {
    let compared = accepted
    let found = await source.diskState(since: compared)
    nextEditCheck = .now() + Self.editCheckInterval
    let isOutdated = isReloading || compared.digest != digest || compared.requiredFiles != accepted.requiredFiles
    guard !isOutdated, found != diskState else { return }
    diskState = found
    context.reporter.statusChanged()
  }

  /// Throws if the cluster file or a key on disk is unreadable, or differs from the one in effect. A package upgrade
  /// asks this before it restarts vipd, because the restart would fail, or apply an edit that nobody has reloaded.
  nonisolated(nonsending) func compareFiles() async throws(ControlFailure) -> String {
    if case .unreadable(let problems) = await source.diskState(since: accepted) {
      throw ControlFailure(problems.map(\.sentence).joined(separator: "\n"))
    }
    let loaded = try await source.load()
    // `cluster` also has the signing keys and passwords that the file only refers to.
    guard loaded.digest == digest, loaded.cluster == accepted.cluster, loaded.key.keys == accepted.key.keys else {
      throw ControlFailure("\(source.path), a key, or a password was changed, and has not been reloaded")
    }
    return "a reload would change nothing"
  }

  /// Throws if `file` has a job for a helper that cannot be started. Its checks would fail, and move the address.
  private func requireHelpers(for file: ClusterConfiguration) throws(ControlFailure) {
    guard !allowsRoot, file.helpers(on: context.name).contains(.root) else { return }
    throw ControlFailure(
      "\(source.path): vipd has given up root, because the file had no 'root' or 'user' at startup "
        + "(drain this node, and restart vipd as root; \(Problem.restartCondition))")
  }

  /// Throws if the running daemon cannot apply `cluster`. Otherwise the kernel's packet filter now passes the
  /// advertisements of both files; ``reject(because:)`` narrows it again.
  private func validateAndWidenFilter(_ cluster: ClusterConfiguration) throws(ControlFailure) {
    let hostAddresses = Set(driver.node.host.interfaces.flatMap(\.addresses).map(\.ip))
    if cluster.node(named: context.name) == nil, let renamed = try? cluster.node(holding: hostAddresses) {
      throw ControlFailure(
        "\(source.path): this node, \(context.name), is now called \(renamed.name) (restart vipd; \(Problem.restartCondition))"
      )
    }
    let routers = cluster.virtualRouters(for: context.name)
    if let reason = driver.checks.rejection(of: routers) {
      throw ControlFailure("\(source.path): \(reason)")
    }
    do throws(HostNetworkFailure) {
      // The kernel rejects a filter that is too long.
      try setReceptionFilter(adding: routers)
    } catch {
      throw ControlFailure(error.description)
    }
  }

  private func setReceptionFilter(adding routers: [VirtualRouterConfiguration]) throws(HostNetworkFailure) {
    try driver.host.setReceptionFilter(ReceptionFilter(for: routers + driver.node.routers.map(\.configuration)))
  }

  private func reject(because reason: String) {
    trackers.discardCandidates()
    // If this fails, the filter only passes more packets than it needs to.
    try? setReceptionFilter(adding: [])
    let message = "\(source.path): rejected, keeping the current configuration:"
    context.reporter.logger.error("\(message)\n\(reason)")
    context.reporter.publish(.configuration, "\(message) \(ProgramOutput.quoted(reason))")
  }

  private func apply(_ loaded: LoadedConfiguration) -> String {
    let oldCluster = context.cluster
    let oldRouters = driver.node.configurations
    context.use(loaded.cluster)
    accepted = loaded

    let checkResults = trackers.candidateResults
    let keyChange = driver.batch { () -> String? in
      let change = apply(loaded.key)
      trackers.promoteCandidates()
      driver.submit(.reconfigure(context.ownRouters, trackers: trackers.results))
      hooks.applyConfiguration(because: "the cluster file has changed")
      return change
    }
    alerts.applyConfiguration()

    var changes = [routerChanges(since: oldRouters, in: oldCluster)]
    changes += loaded.cluster.addressChanges(since: oldCluster)
    changes += [keyChange, absence?.sentence, pendingRestart?.text].compactMap(\.self)
    let message = (changes + checkResults).joined(separator: "; ")
    for warning in loaded.warnings { context.reporter.logger.warning("\(warning)") }
    context.reporter.announce(.configuration, "\(source.path) applied: \(message)")
    return message
  }

  /// - Returns: What has changed, for the admin; nil if the key is the same.
  private func apply(_ key: KeyFile.Reading) -> String? {
    guard key.keys != driver.node.members.keys else { return nil }
    driver.submit(.keys(key.keys))
    guard let keys = key.keys else { return "the cluster key is gone" }
    let others = keys.alsoAccepted.map { key in ", and also accepts \(key.fingerprint)" }
    return "this node now uses the cluster key \(keys.sealing.fingerprint)" + others.joined()
  }

  private func routerChanges(since oldRouters: [VirtualRouterConfiguration], in oldCluster: ClusterConfiguration)
    -> String
  {
    let withChangedJobs = context.cluster.virtualRouters.filter { new in
      guard let old = oldCluster.virtualRouters.first(where: { $0.vrid == new.vrid }) else { return false }
      return old.notify != new.notify || old.verify != new.verify
    }
    let editedTrackers = context.cluster.trackers.filter { new in
      guard let old = oldCluster.tracker(named: new.name) else { return false }
      return old != new
    }
    return driver.node.configurations.changes(
      since: oldRouters, changedJobs: withChangedJobs.map(\.vrid), changedTrackers: editedTrackers.map(\.name.rawValue),
      haveAlertsChanged: context.cluster.alerts != oldCluster.alerts)
  }
}
