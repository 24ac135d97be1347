import Configuration
import HTTPClient
import NetworkTypes
import ProblemTypes
import TextOutput
import Watches

/// All that is known about labels on this host. A report replaces the one before it.
public struct LabelReport: Codable, Sendable, Hashable {
  /// The services that ask for addresses, oldest first.
  public var services: [LabeledService] = []
  /// Whether each service works here, by the service's name. A service is missing until Docker has listed its
  /// containers.
  public var health: [String: ServiceHealth] = [:]
  public var problems: [Problem] = []

  public init() {}
}

/// Combines Docker's answers into one report: which services ask for addresses, and which of them work here.
///
/// Without an answer, what was known last stays. Only "healthy" expires.
struct LabelLedger {
  /// For this time, a container that has gone is a failed check. So its end is an ordinary handover, and its
  /// replacement finds the virtual router as it was.
  static let removalDelay = Duration.seconds(30)
  /// How long after the Swarm's last answer its failures are ignored. A Swarm does not answer while it elects a leader.
  private static let maxSwarmSilence = Duration.seconds(30)
  /// How long a service stays healthy while the containers cannot be listed: longer than a restart of dockerd.
  static let maxUnreadableTime = Duration.seconds(30)
  /// In bytes of JSON for the services and their health. A report must fit into one message to vipd.
  private static let maxReportSize = 110_000
  private static let maxProblems = 16

  private(set) var swarm: SwarmLabels
  private var swarmFailure: String?
  /// When the Swarm last answered.
  private var swarmAnsweredAt: Instant?
  var misspellings: [Problem] = []

  /// The services that are known only from this host's containers, by name.
  private var localServices: [String: LocalService] = [:]
  private var containerProblems: [Problem] = []
  /// When listing the containers began to fail; nil after a response.
  private var unreadableSince: Instant?
  private var judges: [String: ServiceJudge] = [:]

  private struct LocalService {
    var service: LabeledService
    /// When it is forgotten; nil while it has a container.
    var expiry: Instant?
  }

  /// - Parameter known: from an earlier report.
  init(known: [LabeledService]) {
    swarm = SwarmLabels(services: known.filter { $0.origin != .container })
    for service in known where service.origin == .container {
      localServices[service.name] = LocalService(service: service)
    }
  }

  var watchedProcesses: [WatchedProcess] { judges.values.compactMap(\.watchedProcess) }

  var services: [LabeledService] {
    let ofSwarm = Set(swarm.services.map(\.name))
    let local = localServices.values.map(\.service).filter { !ofSwarm.contains($0.name) }
    return (swarm.services + local).sorted(by: LabeledService.isOlder)
  }

  // MARK: Answers

  mutating func record(_ response: Result<SwarmLabels, ConnectionFailure>, at now: Instant) {
    switch response {
    case .success(let labels):
      swarm = labels
      swarmFailure = nil
      swarmAnsweredAt = now
    case .failure(let error):
      if let swarmAnsweredAt, now - swarmAnsweredAt < Self.maxSwarmSilence { return }
      swarmFailure = error.reason
    }
  }

  mutating func record(_ response: Result<ContainerLabels, ConnectionFailure>, at now: Instant) {
    switch response {
    case .success(let labels):
      containerProblems = labels.problems
      unreadableSince = nil
      updateLocalServices(labels.services, at: now)
      updateJudges(labels.survey, at: now)
    case .failure(let error):
      unreadableSince = unreadableSince ?? now
      let text = "the containers cannot be read: \(error.reason)"
      containerProblems = [Problem(.label, oneLine(text))]
    }
  }

  private mutating func updateLocalServices(_ present: [LabeledService], at now: Instant) {
    let claimed = Set((present + swarm.services).flatMap(\.ips))
    for (name, old) in localServices {
      let expiry = old.expiry ?? now + Self.removalDelay
      let isOver = expiry <= now || !claimed.isDisjoint(with: old.service.ips)
      localServices[name] = isOver ? nil : LocalService(service: old.service, expiry: expiry)
    }
    for service in present { localServices[service.name] = LocalService(service: service) }
  }

  private mutating func updateJudges(_ survey: ContainerSurvey, at now: Instant) {
    let old = exchange(&judges, with: [:])
    for service in services where !service.isOff {
      var judge = old[service.name] ?? ServiceJudge(of: service.name)
      judge.update(with: survey, at: now)
      judges[service.name] = judge
    }
  }

  // MARK: The report

  /// Judges each service again: a process may have ended, even if Docker has not answered.
  mutating func report(at now: Instant) -> LabelReport {
    var report = LabelReport()
    var room = Self.maxReportSize
    for service in services {
      room -= Self.maxSize(of: service)
      guard room >= 0 else {
        report.problems.append(Problem(.label, "there are too many labels, so the newest services get no address"))
        break
      }
      report.services.append(service)
      report.health[service.name] = health(of: service, at: now)
    }
    report.problems += problems.prefix(Self.maxProblems)
    return report
  }

  private mutating func health(of service: LabeledService, at now: Instant) -> ServiceHealth? {
    let last = judges[service.name]?
      .health(isInMesh: service.origin == .routingMesh, placement: swarm.placements[service.name])
    guard let unreadableSince, now - unreadableSince > Self.maxUnreadableTime, !service.isOff else { return last }
    return last == nil || last?.state == .working ? .unknown(service.name) : last
  }

  private var problems: [Problem] {
    var problems = containerProblems
    // If dockerd itself fails, `containerProblems` reports that already.
    if let swarmFailure, problems.isEmpty {
      let text = oneLine("the labels of Swarm services cannot be read: \(swarmFailure)")
      problems.append(Problem(.label, text, advice: "the last known ones apply; see `docker node ls` there"))
    }
    return problems + swarm.problems + misspellings
  }

  private static func maxSize(of service: LabeledService) -> Int {
    let healthSize = service.name.utf8.count + 270
    let encoded = try? JSON.line(service)
    return healthSize + (encoded?.utf8.count ?? maxReportSize)
  }
}
