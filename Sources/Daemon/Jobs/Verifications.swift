import Configuration
import HostTools
import Logging
import NetworkTypes
import Status
import Synchronization

/// The daemon's part of `verify`: gives the jobs to the helper, and keeps the results for the status and the history.
///
/// The results arrive on the helper link's thread, and never pass the VRRP thread. Only demotions depend on them.
final class Verifications: Sendable {
  private let node: String
  private let history: History
  private let events: EventBroadcaster
  private let logger: Logger
  /// The running `verify` jobs, by the virtual router's name.
  private let running = Mutex<[String: Entry]>([:])
  private let reached: Mutex<Set<String>>

  private struct Entry {
    let verification: ClusterConfiguration.Verification
    var attempts: AttemptLog
    /// Whether this node, as the holder, has the job to connect to the standbys.
    var isSurveyingOutage = false
    var lastOutageSurvey: (result: OutageSurvey, time: Instant)?
    var lastSurvey: (result: PortSurvey, time: Instant)?

    func reachability(at now: Instant) -> Reachability {
      var reachability = attempts.reachability(at: now)
      // If this node has a result of its own, it is a standby again, and only that result's outage survey counts.
      if let last = lastOutageSurvey, now - last.time < AttemptLog.maxAge, reachability.result == .unknown {
        reachability.outageSurvey = last.result
      }
      if let last = lastSurvey, now - last.time < PortSurvey.maxAge { reachability.portSurvey = last.result }
      return reachability
    }

    /// Earlier attempts still count if only the nodes or `failover` have changed.
    init(_ verification: ClusterConfiguration.Verification, replacing old: Entry?, wasReached: Bool) {
      self.verification = verification
      if let old, old.verification.check == verification.check, old.verification.addresses == verification.addresses {
        attempts = old.attempts
      } else {
        attempts = AttemptLog(wasReachedBeforeStart: wasReached)
      }
    }
  }

  /// - Parameter reachedTargets: what an earlier vipd has saved.
  init(on node: String, reachedTargets: Set<String>, history: History, events: EventBroadcaster, logger: Logger) {
    self.node = node
    reached = Mutex(reachedTargets)
    self.history = history
    self.events = events
    self.logger = logger
  }

  /// The `targetDigest` of each configured verification that has ever succeeded on this node.
  var reachedTargets: Set<String> { reached.withLock { $0 } }

  /// Starts the `verify` jobs of `routers`, and ends all other such jobs. Unchanged jobs continue.
  func apply(
    _ routers: [ClusterConfiguration.VirtualRouterEntry], of cluster: ClusterConfiguration, with helper: HelperLink
  ) {
    var wanted: [String: String] = [:]
    for router in routers { wanted[router.name.rawValue] = cluster.verification(of: router)?.digest }
    let old = running.withLock { $0.mapValues(\.verification.digest) }
    let targets = routers.compactMap { cluster.verification(of: $0)?.targetDigest }

    for (name, digest) in old where wanted[name] != digest {
      setSurveyingOutage(false, for: name, with: helper)
      helper.end("port survey \(name)")
    }
    for name in old.keys where wanted[name] == nil {
      running.withLock { $0[name] = nil }
      helper.end("verify \(name)")
    }
    for router in routers {
      let name = router.name.rawValue
      guard let verification = cluster.verification(of: router), old[name] != verification.digest else { continue }
      let digest = verification.digest
      let isInFile = router.service == nil
      let job: Job =
        isInFile ? .verify(digest: digest) : .verifyLabel(verification.check.label, address: verification.addresses[0])
      let target = verification.targetDigest
      let wasReached = reachedTargets.contains(target)
      running.withLock { $0[name] = Entry(verification, replacing: $0[name], wasReached: wasReached) }
      helper.start("verify \(name)", job, timeout: AttemptLog.maxAge) { result in
        if case .attempt(let attempt, let outageSurvey, let failedAddresses) = result {
          if attempt == .answered { self.reached.withLock { _ = $0.insert(target) } }
          self.record(attempt, outageSurvey: outageSurvey, failedAddresses: failedAddresses, for: name)
        }
        if case .failed(let cause) = result { self.record(.impossible(cause), for: name) }
      }
      if !verification.candidates.isEmpty { startPortSurvey(for: name, digest: digest, with: helper) }
    }
    reached.withLock { $0.formIntersection(targets) }
  }

  /// A helper of vipd 0.6 refuses this job, and the result then stays unknown.
  private func startPortSurvey(for name: String, digest: String, with helper: HelperLink) {
    helper.start("port survey \(name)", .portSurvey(digest: digest)) { result in
      guard case .portSurvey(let survey) = result else { return }
      let now = Instant.now()
      let previous = self.running.withLock { $0[name]?.reachability(at: now).portSurvey }
      self.running.withLock { $0[name]?.lastSurvey = (survey, now) }
      if survey != previous { self.events.wakeListeners() }
    }
  }

  /// Makes this node connect to the standbys of the virtual routers with these names, and of no others.
  func surveyOutages(only names: Set<String>, with helper: HelperLink) {
    for name in running.withLock({ Array($0.keys) }) {
      setSurveyingOutage(names.contains(name), for: name, with: helper)
    }
  }

  private func setSurveyingOutage(_ isWanted: Bool, for name: String, with helper: HelperLink) {
    guard let entry = running.withLock({ $0[name] }), entry.isSurveyingOutage != isWanted else { return }
    running.withLock { running in
      running[name]?.isSurveyingOutage = isWanted
      running[name]?.lastOutageSurvey = nil
    }
    let id = "outage survey \(name)"
    guard isWanted else { return helper.end(id) }
    helper.start(id, .outageSurvey(digest: entry.verification.digest)) { result in
      guard case .outageSurvey(let outageSurvey) = result else { return }
      self.running.withLock { $0[name]?.lastOutageSurvey = (outageSurvey, .now()) }
      self.events.wakeListeners()
    }
  }

  /// Whether this node can reach each verified virtual router, by its name.
  func results(at now: Instant) -> [String: Reachability] {
    running.withLock { $0 }.mapValues { $0.reachability(at: now) }
  }

  private func record(
    _ attempt: ConnectionAttempt, outageSurvey: OutageSurvey? = nil, failedAddresses: [IPAddress]? = nil,
    for name: String
  ) {
    let now = Instant.now()
    let change = running.withLock { running in
      running[name]?.attempts.record(
        attempt, outageSurvey: outageSurvey, failedAddresses: failedAddresses, at: now, wallClock: .wallClock)
    }
    guard let change else { return }
    if let outage = change.endedOutage {
      history.add(HistoryEntry(outage, of: name, seenFrom: node, endedAt: .wallClock))
    }
    let message = "\(name): \(change.reachability.sentence(from: node))"
    let isOutage = change.reachability.isFailure && change.reachability.hasSucceeded
    logger.log(level: isOutage ? .warning : .info, "\(message)")
    events.publish(ControlEvent(kind: .address, message: message, virtualRouter: name))
  }
}
