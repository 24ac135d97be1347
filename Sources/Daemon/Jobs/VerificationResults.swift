import Configuration
import HostTools
import Logging
import NetworkTypes
import Status
import Synchronization

/// Keeps the results of `verify` for the status, and writes their changes to the log and the history.
///
/// They arrive on the helper link's thread, and never pass the VRRP thread. Only demotions depend on them.
final class VerificationResults: Sendable {
  private let node: String
  private let history: History
  private let events: EventBroadcaster
  private let logger: Logger
  private let state: Mutex<(byRouter: [String: VerifyLog], reachedTargets: Set<String>)>

  /// - Parameter reachedTargets: what an earlier vipd has saved.
  init(on node: String, reachedTargets: Set<String>, history: History, events: EventBroadcaster, logger: Logger) {
    self.node = node
    state = Mutex(([:], reachedTargets))
    self.history = history
    self.events = events
    self.logger = logger
  }

  /// The `targetDigest` of each configured verification that has ever succeeded on this node.
  var reachedTargets: Set<String> { state.withLock { $0.reachedTargets } }

  /// The log of each verified virtual router, by its name.
  var logs: [String: VerifyLog] { state.withLock { $0.byRouter } }

  /// Prepares for the results of these verifications, and forgets all others.
  func expect(_ wanted: [String: ClusterConfiguration.Verification]) {
    state.withLock { state in
      state.byRouter = state.byRouter.filter { name, _ in wanted[name] != nil }
      state.reachedTargets.formIntersection(wanted.values.map(\.targetDigest))
      for (name, new) in wanted where state.byRouter[name]?.verification.digest != new.digest {
        let wasReached = state.reachedTargets.contains(new.targetDigest)
        state.byRouter[name] = VerifyLog(new, wasReachedBeforeStart: wasReached, previous: state.byRouter[name])
      }
    }
  }

  func record(_ survey: PortSurvey, begin: Instant?, for name: String) {
    let previous = state.withLock { state in
      let previous = state.byRouter[name]?.reachability(at: .now()).portSurvey
      state.byRouter[name]?.portSurvey = (survey, .now())
      state.byRouter[name]?.portSurveyBegin = begin
      return previous
    }
    if survey != previous { events.wakeListeners() }
  }

  func omit(_ addresses: [IPAddress], for name: String) {
    state.withLock { $0.byRouter[name]?.omit(addresses) }
  }

  func recordLiveNodes(_ nodes: [String]) {
    state.withLock { state in
      for name in state.byRouter.keys { state.byRouter[name]?.recordLiveNodes(nodes) }
    }
  }

  func recordLostLink(for name: String) {
    state.withLock { $0.byRouter[name]?.attempts.recordLostLink() }
  }

  func setOutageSurvey(_ survey: OutageSurvey?, for name: String) {
    state.withLock { state in state.byRouter[name]?.outageSurvey = survey.map { ($0, .now()) } }
    if survey != nil { events.wakeListeners() }
  }

  /// - Parameter omitted: the addresses of the target that the job leaves out.
  func record(_ result: Job.Result, target: String, omitted: [IPAddress], for name: String) {
    var result = result
    var hasLostHelper: Bool = false
    if case .failed(let cause, _) = result {
      hasLostHelper = true
      result = .attempt(.impossible(cause), outageSurvey: nil, failedAddresses: nil, begin: nil)
    }
    guard case .attempt(let attempt, let survey, let failedAddresses, let timedOut, let begin) = result else { return }
    let change = state.withLock { state -> AttemptLog.Change? in
      guard state.byRouter[name]?.omitted == omitted else { return nil }
      if attempt == .answered, omitted.isEmpty { state.reachedTargets.insert(target) }
      let change: AttemptLog.Change? = state.byRouter[name]?.attempts.record(
        attempt, outageSurvey: survey, failedAddresses: failedAddresses, timedOut: timedOut ?? [], at: .now(),
        wallClock: .wallClock)
      let isTolerated: Bool = attempt.isFailure && state.byRouter[name]?.reachability(at: .now()).isFailure == false
      state.byRouter[name]?.attemptBegin = isTolerated ? nil : begin
      state.byRouter[name]?.hasLostHelper = hasLostHelper
      return change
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
