// Follows the labels of a Swarm's services. They change the virtual routers as a reload would, and each container is a tracker's result.

import Configuration
import Failover
import HealthChecks
import NetworkTypes
import ProblemTypes
import Status
import TextOutput

/// What a vipd needs to keep its addresses if it starts while Docker does not answer.
struct SavedLabels: Codable, Sendable, Hashable {
  var services: [LabeledService]
  var owners: [IPAddress: String]
}

struct LabelState: Sendable {
  /// Nil until Docker has answered.
  var containers: LocalContainers?
  /// Why services may be missing.
  var failure: String?
  var isWatching = false
  var refusals: [Problem] = []

  var problems: [Problem] {
    let silence = failure.map { cause in
      Problem(
        .label, "the services' labels cannot be read: \(cause)",
        advice: "the last known ones apply; see `docker node ls` on this host")
    }
    let strays = (containers?.strays ?? []).map { name in
      Problem(
        .label, subject: name, "container \(name): it gets no address, because it belongs to no Swarm service",
        advice: "start it with `docker stack deploy` or `docker service create`")
    }
    return [silence].compactMap(\.self) + refusals + strays
  }

  /// For the trackers of the virtual routers that labels have made.
  func results(for cluster: ClusterConfiguration) -> [String: TrackerResult] {
    guard let containers else { return [:] }
    return cluster.virtualRouters.reduce(into: [:]) { results, router in
      guard let service = router.service else { return }
      results[router.trackers[0].tracker.rawValue] =
        switch containers.services[service] {
        case .healthy: TrackerResult(isUp: true)
        case .stopping: TrackerResult(isUp: false, isStopping: true, detail: "is being stopped")
        case .unhealthy: TrackerResult(isUp: false, detail: "is not healthy")
        case .ended, nil: TrackerResult(isUp: false, detail: "has ended")
        }
    }
  }
}

extension LabelTable {
  init(_ file: ClusterConfiguration, _ known: SavedLabels?, on interfaces: [NetworkInterface]) {
    let own = interfaces.flatMap(\.addresses).filter { !$0.isOurs }.map(\.address.address)
    self.init(file, services: known?.services ?? [], earlier: known?.owners ?? [:], hostAddresses: Set(own))
  }
}

extension NodeDriver {
  private static let labelsJob = "labels"

  /// Starts or ends the questions to Docker, as the file requires.
  func watchLabels() {
    guard labels.isWatching != (configuration.labels != nil) else { return }
    guard configuration.labels != nil else {
      helper(.docker).end(Self.labelsJob)
      (labels, saved.labels) = (LabelState(), nil)
      return save()
    }
    labels.isWatching = true
    helper(.docker).start(Self.labelsJob, .labels(names: saved.labels?.services.map(\.name) ?? [])) { [loop] result in
      loop.execute { self.assumeIsolated { driver in driver.take(result) } }
    }
  }

  /// A file with the virtual routers of the labels that are known now.
  func labelTable(for file: ClusterConfiguration) -> LabelTable {
    LabelTable(file, saved.labels, on: node.host.interfaces)
  }

  /// Makes a table the present configuration. The caller tells the node.
  func adopt(_ table: LabelTable) {
    for problem in table.problems where !labels.refusals.contains(problem) {
      logger.warning("\(printable(problem.sentence))")
    }
    (configuration, labels.refusals) = (table.cluster, table.problems)
    saved.labels?.owners = table.owners
  }

  private func take(_ result: Job.Result) {
    guard labels.isWatching, !isStopping else { return }
    switch result {
    case .labels(let report): take(report)
    case .failed(let cause): labels.failure = cause
    case .tracker, .attempt, .followed, .scriptFailed, .unitFailed, .swarm, .mesh: break
    }
    events.wakeListeners()
    rearm()
  }

  private func take(_ report: LabelReport) {
    let old = labels.results(for: configuration)
    (labels.failure, labels.containers) = (report.failure, report.containers ?? labels.containers)
    if let services = report.services, services != saved.labels?.services { take(services) }
    let changed = labels.results(for: configuration).filter { name, result in old[name] != result }
    for (name, result) in changed.sorted(by: { $0.key < $1.key }) { handle(.tracker(name, result)) }
  }

  private func take(_ services: [LabeledService]) {
    let (old, before) = (configuration, node.configurations)
    saved.labels = SavedLabels(services: services, owners: saved.labels?.owners ?? [:])
    adopt(labelTable(for: configuration))
    save()
    guard configuration != old else { return }
    loadedAt = .now()
    handle(.file(configuration.virtualRouters(for: setup.node), trackers: labels.results(for: configuration)))
    let message = "the services' labels have changed: \(node.configurations.changes(since: before))"
    logger.notice("\(message)")
    publish(.configuration, message)
  }
}
