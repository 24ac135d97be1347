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
import VRRP

/// Reads the cluster file again, and tries it. A file that is invalid, or would make things worse, is rejected, and the
/// current one stays in effect.
final class Reloader {
  private static let forceAdvice: String =
    "if that effect is what you intend, `vipctl reload --force` applies it anyway"

  private(set) var isReloading = false
  let disk: DiskWatch
  let prober: AddressProber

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
    _ context: NodeContext, source: ClusterSource, trackers: TrackerSupervisor,
    hooks: HookSupervisor, alerts: Alerts, allowsRoot: Bool
  ) {
    self.context = context
    self.source = source
    self.trackers = trackers
    self.hooks = hooks
    self.alerts = alerts
    self.allowsRoot = allowsRoot
    disk = DiskWatch(context, source: source)
    prober = AddressProber(context)
    runningControl = context.cluster.control
  }

  private var driver: NodeDriver { context.driver }
  /// What is in effect.
  private var accepted: LoadedConfiguration { context.file }

  /// The problem that the file has changes that a reload cannot apply; nil if it has none.
  var pendingRestart: Problem? { pendingRestart(for: context.cluster) }

  private func pendingRestart(for file: ClusterConfiguration) -> Problem? {
    guard file.control != runningControl else { return nil }
    return Problem(
      .restartNeeded, "changes under 'control' take effect when vipd is restarted",
      advice: "restart vipd there; \(Problem.restartCondition)")
  }

  /// The problem of a node that the file does not name; nil if the file names it.
  var absence: Problem? { absence(in: context.cluster) }

  private func absence(in file: ClusterConfiguration) -> Problem? {
    guard file.node(named: context.name) == nil else { return nil }
    return Problem(
      .clusterFile, "\(source.path) does not name \(context.name), so this node holds no address",
      advice: "add the node to the file, or stop and disable vipd here")
  }

  /// - Returns: What has changed, and the file's warnings.
  nonisolated(nonsending) func reload(_ request: ReloadRequest, asking inquiry: InquiryDriver)
    async throws(ControlFailure) -> ControlConfirmation
  {
    guard !isReloading else { throw ControlFailure("a reload is already in progress (try again when it has finished)") }
    try context.requireRunning()
    isReloading = true
    defer { isReloading = false }
    if request.isDryRun { return try await dryRun(request, asking: inquiry) }
    do throws(ControlFailure) {
      let loaded = try await source.load()
      let (plan, findings, advice) = try await trial(of: loaded, request, asking: inquiry)
      guard plan.verdict != .refused else {
        remember(plan, findings, ofFileOnDisk: loaded.cluster)
        let force: String = routersLeft(under: loaded.cluster).isEmpty ? " (\(Self.forceAdvice))" : ""
        let cure: String = "correct that before vipd restarts, and reload again\(force)"
        let causes = plan.refusals.joined(separator: "; ")
        throw ControlFailure("\(source.path) is not applied: \(causes); \(cure)", plan: plan)
      }
      let message = (plan.changes + plan.checks.map(\.text) + advice).joined(separator: "; ")
      let withheld: [AddressInUse.Finding] = request.isRollback ? findings.filter(\.isOnUnknownHost) : []
      if loaded.digest != accepted.digest {
        context.reporter.recordFile(historyLines(of: plan, for: loaded, by: request.author), on: plan.node)
      }
      apply(loaded, withholding: Set(withheld.map(\.address)), isRollback: request.isRollback)
      if !findings.isEmpty { driver.submit(.cede(Set(findings.map(\.address)))) }
      context.reporter.announce(.configuration, "\(source.path) applied: \(message)")
      await driver.waitForKernel()
      return ControlConfirmation(message, plan: plan)
    } catch {
      if Task.isCancelled { endTrial() } else { reject(because: error.error) }
      throw error
    }
  }

  /// The plan without the results of checks, which may quote a program's output. The other nodes get only its beginning.
  private func historyLines(of plan: ReloadPlan, for loaded: LoadedConfiguration, by author: String?) -> [String] {
    let origin: [String] = [author.map { "by \($0)" }, plan.refusals.isEmpty ? nil : "forced"].compactMap(\.self)
    return origin + plan.changes + loaded.cluster.settingChanges(since: accepted.cluster) + plan.moves
  }

  /// Leaves out the addresses that the holder's file lacks, until their first probe.
  func withholdSuspects() {
    guard !context.isStopping, !context.isRestarting else { return }
    let old: Set<IPAddress> = context.withheldAddresses
    prober.withholdSuspects()
    if context.withheldAddresses != old { reconfigure() }
  }

  /// Takes the withheld addresses that no other host has.
  nonisolated(nonsending) func probeWithheldAddresses() async {
    guard let probe = await prober.probe(), !isReloading, !context.isStopping, !context.isRestarting else { return }
    let old: WithheldAddresses = context.ledger.withheld
    context.record(.probed(probe))
    let new: WithheldAddresses = context.ledger.withheld
    func announce(_ addresses: Set<IPAddress>, _ sentence: (String) -> String) {
      guard !addresses.isEmpty else { return }
      context.reporter.announce(.configuration, sentence(addresses.sorted().map(\.description).inWords))
    }
    announce(new.confirmed.subtracting(old.confirmed)) {
      "leaving out \($0): another host has it, and the holder does not"
    }
    announce(old.confirmed.subtracting(new.confirmed)) { "no other host has \($0) any more" }
    if new.all != old.all { reconfigure() }
  }

  /// Throws if the cluster file or a key on disk is unreadable, or differs from the one in effect. A package upgrade
  /// asks this before it restarts vipd, because the restart would fail, or apply an edit that nobody has reloaded.
  private nonisolated(nonsending) func dryRun(_ request: ReloadRequest, asking inquiry: InquiryDriver)
    async throws(ControlFailure)
    -> ControlConfirmation
  {
    defer { endTrial() }
    let onDisk: FileLedger.DiskState = await source.diskState(in: context)
    if case .unreadable(let problems) = onDisk, !request.expectsKey {
      throw ControlFailure(problems.map(\.sentence).joined(separator: "\n"))
    }
    let loaded = try await source.load(isStaged: request.isStaged)
    let (plan, findings, _) = try await trial(of: loaded, request, asking: inquiry)
    if case .edited(let edit) = onDisk, edit.file == loaded.cluster {
      remember(plan, findings, ofFileOnDisk: edit.file)
    }
    guard plan.verdict == .unchanged else {
      let isSameFile: Bool = loaded.digest == accepted.digest
      let subject: String = isSameFile && context.withheldAddresses.isEmpty ? "a key or a password" : source.path
      let command: String = plan.refusals.isEmpty ? "vipctl reload" : "vipctl reload --force"
      let outlook = plan.verdict == .refused ? "a reload would refuse it" : "`\(command)` would apply it"
      throw ControlFailure("\(subject) was changed, and has not been reloaded (\(outlook))", plan: plan)
    }
    return ControlConfirmation("a reload would change nothing", plan: plan)
  }

  /// Keeps the result of a trial for `drain`, `wait`, and the next vipd, which would use that file.
  private func remember(_ plan: ReloadPlan, _ findings: [AddressInUse.Finding], ofFileOnDisk file: ClusterConfiguration)
  {
    context.record(.tried(file, isRefused: !plan.refusals.isEmpty, inUse: Set(findings.map(\.address))))
  }

  /// Runs the file's new checks, and works out what it would do. ``apply(_:withholding:isRollback:)`` or ``endTrial()``
  /// must follow.
  ///
  /// - Throws: If the running daemon cannot apply the file, even by force.
  private nonisolated(nonsending) func trial(
    of loaded: LoadedConfiguration, _ request: ReloadRequest, asking inquiry: InquiryDriver
  )
    async throws(ControlFailure) -> (plan: ReloadPlan, findings: [AddressInUse.Finding], advice: [String])
  {
    let file = loaded.cluster
    try requireHelpers(for: file)
    try validateAndWidenFilter(file)
    let findings: [AddressInUse.Finding] = await findAddressesInUse(in: file)
    await trackers.checkCandidates(of: file)
    let filesOfPeers: [String: String] = await inquiry.view().filesOfPeers
    let departure: String? = try await refusalOfDeparture(under: file, request, asking: inquiry)
    guard !Task.isCancelled else { throw ControlFailure("the reload was interrupted, and has changed nothing") }
    try context.requireRunning()
    // Again, because the host may have changed in the meantime.
    try validateAndWidenFilter(file)

    let checks = trackers.trials(of: file)
    let forecast = MoveForecast(of: driver.node, trackers: trackers.candidateResults, at: .now())
    var plan = ReloadPlan(node: context.name.rawValue)
    plan.changes = loaded.changes(since: accepted, on: context.name)
    // This node cannot tell whether the virtual routers of other nodes are in service.
    let unseen: Set<IPAddress> = accepted.cluster.virtualAddresses.subtracting(
      accepted.cluster.virtualRouters(for: context.name).flatMap(\.addresses).map(\.ip))
    let held: Set<IPAddress> = driver.checks.addressesInService.union(unseen)
    plan.changes += [file.lossOfAddresses(since: accepted.cluster, held: held)].compactMap(\.self)
    plan.changes += [absence(in: file)?.sentence, pendingRestart(for: file)?.text].compactMap(\.self)
    if request.isDryRun { plan.settings = file.settingChanges(since: accepted.cluster) }
    plan.checks = checks.map(\.result)
    plan.refusals = findings.map(\.refusal) + checks.filter(\.makesThingsWorse).map(\.result.text)
    // A node that was skipped must be able to catch up.
    let isOnPeer: Bool = filesOfPeers.values.contains(loaded.digest)
    if !isOnPeer { plan.refusals += file.replacementsOfAddresses(since: accepted.cluster, held: held) }
    plan.refusals += file.addressesOutside(driver.node.host.interfaces, of: context.name, since: accepted.cluster)
    let lossOfKey: String? = request.isDryRun && request.expectsKey ? nil : loaded.lossOfKey(since: accepted)
    plan.refusals += [lossOfKey, departure].compactMap(\.self)
    plan.needsRestart = pendingRestart(for: file) != nil
    plan.warnings = loaded.labeledWarnings
    if loaded.isEquivalent(to: accepted), context.withheldAddresses.isEmpty {
      plan.verdict = .unchanged
      return (plan, [], [])
    }
    let moves = forecast.moves(
      under: file.virtualRouters(for: context.name), remaining: file.virtualRouters.map(\.name.rawValue))
    plan.moves = moves.map(\.description)
    // A `primary` check may fail on any node, but not on the last one that can hold the addresses.
    let hasExcusedFailure = plan.refusals.isEmpty && plan.checks.contains { !$0.passes }
    if hasExcusedFailure { plan.refusals = moves.filter(\.isLoss).map(\.description) }
    plan.verdict = plan.refusals.isEmpty || request.isForced ? .accepted : .refused
    let behind: [String] = filesOfPeers.filter { $0.value != loaded.digest }.keys.sorted()
    return (plan, findings, moves.compactMap { $0.advice(whileFileLacksOn: behind) })
  }

  /// The virtual routers that this node holds, and that `file` continues without it, with the nodes that stay in each.
  private func routersLeft(under file: ClusterConfiguration) -> [VRID: Set<String>] {
    var left: [VRID: Set<String>] = [:]
    for router in driver.node.routers where router.isActive && !router.isRemoved {
      let held: Set<IPAddress> = Set(router.configuration.addresses.map(\.ip).filter { !$0.isLinkLocal })
      let heirs: [ClusterConfiguration.VirtualRouterEntry] = file.virtualRouters.filter { entry in
        entry.name.rawValue == router.configuration.name || !held.isDisjoint(with: entry.addresses.map(\.ip))
      }
      let staying: Set<String> = Set(heirs.flatMap(\.candidates).map(\.node.rawValue))
      if !heirs.isEmpty, !staying.contains(context.name.rawValue) { left[router.vrid] = staying }
    }
    return left
  }

  /// Why this node should not give away the addresses that `file` takes from it; nil if it may.
  private nonisolated(nonsending) func refusalOfDeparture(
    under file: ClusterConfiguration, _ request: ReloadRequest, asking inquiry: InquiryDriver
  ) async throws(ControlFailure) -> String? {
    let left: [VRID: Set<String>] = routersLeft(under: file)
    guard !left.isEmpty else { return nil }
    let command: HandoverGate.Command = .removal(left, isRollout: request.isStaged)
    let verdict: HandoverVerdict
    if request.isForced {
      let readiness: [VRID: Readiness] = await inquiry.view().readiness
      verdict = HandoverGate(of: driver.node, given: readiness, at: .now()).verdict(on: command)
    } else {
      verdict = try await inquiry.verdict(on: command)
    }
    return verdict.isAdmitted ? nil : verdict.message
  }

  private nonisolated(nonsending) func findAddressesInUse(in file: ClusterConfiguration) async -> [AddressInUse.Finding]
  {
    let search = AddressInUse(new: file, context)
    do {
      return try await search.findings()
    } catch {
      context.reporter.logger.warning("cannot check whether another host has a new virtual address: \(error)")
      return search.ownCopies
    }
  }

  /// Throws if `file` has a job for a helper that cannot be started. Its checks would fail, and move the address.
  private func requireHelpers(for file: ClusterConfiguration) throws(ControlFailure) {
    guard !allowsRoot, file.helpers(on: context.name).contains(.root) else { return }
    throw ControlFailure(
      "\(source.path): vipd has given up root, because the file had no 'root' or 'user' at startup "
        + "(drain this node, and restart vipd as root; \(Problem.restartCondition))")
  }

  /// Throws if the running daemon cannot apply `cluster`. Otherwise the kernel's packet filter now passes the
  /// advertisements of both files; ``endTrial()`` narrows it again.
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

  private func endTrial() {
    trackers.discardCandidates()
    // If this fails, the filter only passes more packets than it needs to.
    try? setReceptionFilter(adding: [])
  }

  private func reject(because reason: String) {
    endTrial()
    context.record(.rejected(reason))
    disk.request()
    let message = "\(source.path): rejected, keeping the current configuration:"
    context.reporter.logger.error("\(message)\n\(reason)")
    context.reporter.publish(.configuration, "\(message) \(ProgramOutput.quoted(reason))")
  }

  private func apply(_ loaded: LoadedConfiguration, withholding addresses: Set<IPAddress>, isRollback: Bool) {
    context.use(loaded)
    context.record(.applied(loaded.cluster, withholding: addresses, isRollback: isRollback))
    prober.recordReload()
    driver.batch {
      if accepted.key.keys != driver.node.members.keys { driver.submit(.keys(accepted.key.keys)) }
      trackers.promoteCandidates()
      reconfigure()
    }
    alerts.applyConfiguration()
    for warning in loaded.warnings { context.reporter.logger.warning("\(warning)") }
  }

  private func reconfigure() {
    driver.batch {
      trackers.applyVerifications()
      driver.submit(.reconfigure(context.ownRouters, trackers: trackers.results))
      hooks.applyConfiguration(because: "the cluster file has changed")
    }
  }
}
