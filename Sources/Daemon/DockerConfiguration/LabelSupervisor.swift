import Configuration
import Docker
import Failover
import HostTools
import Logging
import NetworkTypes
import Peers
import ProblemTypes
import Status
import TextOutput

/// What a vipd needs to keep its addresses if it starts while Docker does not answer.
struct SavedLabels: Codable, Sendable, Hashable {
  var services: [LabeledService]
  /// The name of the service that has each address.
  var owners: [IPAddress: String]

  func table(for file: ClusterConfiguration, on interfaces: [NetworkInterface]) -> LabelTable {
    let own = interfaces.flatMap(\.addresses).filter { !$0.isOurs }.map(\.ip)
    return LabelTable(file, services: services, earlier: owners, hostAddresses: Set(own))
  }
}

/// What the labeled services add to the node's status. It is empty on a node without labels.
struct ServiceFindings: Sendable {
  fileprivate let health: [String: ServiceHealth]
  /// What is wrong with the labels themselves.
  let warnings: [Problem]

  /// The services for which Docker wants a container here, while none is healthy.
  var faults: [Problem] {
    let failed = health.filter { $0.value.state == .failed }.sorted { $0.key < $1.key }
    return failed.map { service, health in Problem(.tracker, subject: service, health.detail) }
  }

  var containers: [String: ContainerHealth] { health.compactMapValues { $0.check.map(ContainerHealth.init) } }
}

/// Follows the labels, such as vipd.address, with which Docker's services ask for an address. A change of the labels
/// changes the virtual routers as a reload would. Each service's health reaches the node as trackers' results.
final class LabelSupervisor {
  private static let jobID = "labels"

  /// Whether each service works on this host, by its name.
  private var health: [String: ServiceHealth] = [:]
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

  var status: ServiceFindings {
    let problems = findings.flatMap(attributedToAddresses) + refusals
    return ServiceFindings(health: health, warnings: problems.isEmpty ? missingLabelProblems : problems)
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

  /// A deployment or a rollback can drop the only label, and with it the address.
  private var missingLabelProblems: [Problem] {
    guard let labels = context.cluster.labels, context.cluster.virtualRouters.isEmpty else { return [] }
    let now = Instant.now()
    let hasMemberAddress = context.driver.node.members.contains { $0.isAlive(at: now) && !$0.networks.isEmpty }
    guard !hasMemberAddress, now - context.startedAt > PeerTiming.peerTimeout else { return [] }
    let ranges = labels.ranges.map(\.description).joined(separator: ", ")
    let advice = "add vipd.address under `labels` in the stack or Compose file, with an address of \(ranges)"
    return [Problem(.noLabel, "no service requests an address", advice: advice)]
  }

  // MARK: The cluster file

  /// Adds the virtual routers of the labels that are known now to a file.
  func addingRouters(to file: ClusterConfiguration) -> ClusterConfiguration { table(for: file).cluster }

  /// Like ``addingRouters(to:)``, for a file that takes effect: also records which service has each address.
  func assignAddresses(in file: ClusterConfiguration) -> ClusterConfiguration {
    let table = table(for: file)
    remember(table)
    return table.cluster
  }

  private func table(for file: ClusterConfiguration) -> LabelTable {
    let known = context.store.state.labels ?? SavedLabels(services: [], owners: [:])
    return known.table(for: file, on: context.driver.node.host.interfaces)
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

extension ContainerHealth {
  fileprivate init(_ check: ServiceHealth.Check) {
    self =
      switch check {
      case .absent: .withoutCheck
      case .passing: .passing
      case .starting: .starting
      case .failing: .failing
      case .unknown: .unknown
      }
  }
}
