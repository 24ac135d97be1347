// Follows the labels, such as vipd.address, with which Docker's services ask for an address. A change of the labels
// changes the virtual routers as a reload would. Each service's health reaches the node as trackers' results.

import Configuration
import Docker
import Failover
import Logging
import NetworkTypes
import ProblemTypes
import Status
import TextOutput

/// What a vipd needs to keep its addresses if it starts while Docker does not answer.
struct SavedLabels: Codable, Sendable, Hashable {
  var services: [LabeledService]
  /// The name of the service that has each address.
  var owners: [IPAddress: String]
}

final class LabelSupervisor {
  private static let jobID = "labels"

  /// Whether each service works on this host, by its name.
  private(set) var health: [String: ServiceHealth] = [:]
  /// The problems that the helper has found, or why it finds nothing.
  private var findings: [Problem] = []
  /// The problems that ``LabelTable`` has found.
  private var refusals: [Problem]
  /// The nodes' names and addresses in the helper's present job; nil while the helper does not watch the labels.
  private var watchedNodes: Set<String>?
  private let context: NodeContext
  private let trackers: TrackerSupervisor

  init(_ context: NodeContext, trackers: TrackerSupervisor, refusals: [Problem]) {
    self.context = context
    self.trackers = trackers
    self.refusals = refusals
  }

  /// What is wrong with the labels themselves.
  var problems: [Problem] { findings.flatMap(attributedToAddresses) + refusals }

  /// The services for which Docker wants a container here, while none is healthy.
  var failures: [Problem] {
    let failed = health.filter { $0.value.state == .failed }.sorted { $0.key < $1.key }
    return failed.map { service, health in Problem(.tracker, subject: service, health.detail) }
  }

  /// The results of the two trackers of each labeled address, by the tracker's name.
  var results: [String: TrackerResult] {
    var results: [String: TrackerResult] = [:]
    for router in context.cluster.virtualRouters {
      guard let service = router.service, let health = health[service] else { continue }
      let failure = TrackerResult(isUp: false, isStopping: health.state == .stopping, detail: health.detail)
      results[router.healthTracker.rawValue] = health.state == .working ? TrackerResult(isUp: true) : failure
      // Without Docker, the node keeps what it knew last.
      guard health.check != .unknown else { continue }
      let isRunning = health.state == .working || health.check != nil
      results[router.containerTracker.rawValue] = isRunning ? TrackerResult(isUp: true) : failure
    }
    return results
  }

  /// A service in the routing mesh keeps its addresses while no task runs, but each of them then fails its clients.
  private func attributedToAddresses(_ finding: Problem) -> [Problem] {
    guard finding.kind == .swarm else { return [finding] }
    return context.cluster.virtualRouters.filter { $0.service == finding.subject }.map { router in
      var outage = finding
      outage.virtualRouter = router.name.rawValue
      return outage
    }
  }

  // MARK: The cluster file

  /// Adds the virtual routers of the labels that are known now to a file.
  func table(for file: ClusterConfiguration) -> LabelTable {
    LabelTable(file, context.store.state.labels, on: context.driver.node.host.interfaces)
  }

  /// Puts a new file into effect, together with the labels.
  func use(_ file: ClusterConfiguration) {
    let table = table(for: file)
    remember(table)
    context.use(table.cluster)
    updateWatch()
  }

  /// Starts or ends the helper's job, as the file requires.
  func updateWatch() {
    guard context.cluster.labels != nil else {
      stopWatch()
      return
    }
    let names = context.cluster.nodes.map(\.name.rawValue)
    let nodes = Set(names + context.cluster.nodes.flatMap(\.addresses).map(\.description))
    guard nodes != watchedNodes else { return }
    watchedNodes = nodes
    let job = Job.labels(known: context.store.state.labels?.services ?? [], nodes: nodes)
    context.helper(.docker).start(Self.jobID, job, report: context.driver.callback { self.receive($0) })
  }

  private func stopWatch() {
    guard watchedNodes != nil else { return }
    context.helper(.docker).end(Self.jobID)
    watchedNodes = nil
    health = [:]
    findings = []
    context.store.update { $0.labels = nil }
  }

  // MARK: Changes

  /// Applies the labels again if a refused address has become free. A label's address is refused while another program,
  /// such as keepalived, has it on this host.
  func retryRefusedAddresses() {
    guard !context.isStopping, refusals.contains(where: { $0.address != nil }) else { return }
    let table = table(for: context.cluster)
    if table.problems.count < refusals.count { apply(table) }
  }

  private func receive(_ result: Job.Result) {
    guard watchedNodes != nil, !context.isStopping else { return }
    let oldResults = results
    if case .labels(let report) = result { apply(report) }
    if case .failed(let cause) = result {
      findings = [Problem(.label, "the labels cannot be read: \(cause)")]
      for (service, last) in health where last.state == .working { health[service] = .unknown(service) }
    }
    for (name, result) in results.sorted(by: { $0.key < $1.key }) where result != oldResults[name] {
      context.driver.submit(.tracker(name, result))
    }
    context.reporter.statusChanged()
  }

  private func apply(_ report: LabelReport) {
    log(report.problems, except: findings)
    findings = report.problems
    health = report.health

    let saved = context.store.state.labels
    if report.services != saved?.services {
      context.store.update { $0.labels = SavedLabels(services: report.services, owners: saved?.owners ?? [:]) }
      apply(table(for: context.cluster))
    }
  }

  private func apply(_ table: LabelTable) {
    remember(table)
    guard table.cluster != context.cluster else { return }
    let before = context.driver.node.configurations
    context.use(table.cluster)
    trackers.applyConfiguration()
    context.driver.submit(.reconfigure(context.ownRouters, trackers: results))
    let changes = context.driver.node.configurations.changes(since: before)
    context.reporter.announce(.configuration, "the services' labels have changed: \(changes)")
  }

  private func remember(_ table: LabelTable) {
    log(table.problems, except: refusals)
    refusals = table.problems
    context.store.update { $0.labels?.owners = table.owners }
  }

  private func log(_ problems: [Problem], except known: [Problem]) {
    for problem in problems where !known.contains(problem) {
      context.reporter.logger.warning("\(printable(problem.sentence))")
    }
  }
}

extension LabelTable {
  init(_ file: ClusterConfiguration, _ known: SavedLabels?, on interfaces: [NetworkInterface]) {
    let own = interfaces.flatMap(\.addresses).filter { !$0.isOurs }.map(\.ip)
    self.init(file, services: known?.services ?? [], earlier: known?.owners ?? [:], hostAddresses: Set(own))
  }
}
