import Failover
import HostTools
import Logging
import NetworkTypes
import Peers
import RouterTypes
import Status
import TextOutput
import VRRP

/// Tells people what happens on this node: in the log, in the events of `vipctl watch`, and in the history.
final class Reporter {
  /// In characters. A file with hundreds of virtual routers must not fill the history.
  private static let maxPlanLength: Int = 2000

  let logger: Logger
  let events: EventBroadcaster
  private let history: History
  private var limiter = LogRateLimiter<String>()
  private var lastTimedStatus: TimedStatus?

  /// The parts of the status that change with time alone.
  private struct TimedStatus: Equatable {
    var hasProblems: Bool
    var liveMembers: Int
    var membersWithUDP: Int
    var keyMismatches: Int
  }

  init(logger: Logger, events: EventBroadcaster, history: History) {
    self.logger = logger
    self.events = events
    self.history = history
  }

  /// Sends an event, without a line in the log.
  func publish(_ kind: ControlEvent.Kind, _ message: String, virtualRouter: String? = nil) {
    events.publish(ControlEvent(kind: kind, message: message, virtualRouter: virtualRouter))
  }

  /// Logs a message, and sends it as an event.
  func announce(
    _ kind: ControlEvent.Kind, _ message: String, level: Logger.Level = .notice, virtualRouter: String? = nil
  ) {
    logger.log(level: level, "\(message)")
    publish(kind, message, virtualRouter: virtualRouter)
  }

  /// Logs the error of an operation that may fail again and again: the first time, and then at most once a minute.
  func warnOnFailure(at now: Instant, _ operation: () throws -> Void) {
    do {
      try operation()
    } catch {
      if let message = limiter.message("\(error)", at: now) { logger.warning("\(message)") }
    }
  }

  /// Warns that a timer fired `delay` too late. The warning names no cause, because a paused machine looks the same
  /// from here as a busy one.
  func warnOfStall(_ delay: Duration, at now: Instant) {
    let mayLog = limiter.suppressed("late", at: now) != nil
    guard mayLog else { return }
    logger.warning("vipd was stalled for \(delay.inWords), which is longer than an advertisement interval")
  }

  /// - Parameters:
  ///   - reason: what the election has seen.
  ///   - cause: why the addresses moved, as in the history.
  func record(_ transition: Transition, of router: VirtualRouterConfiguration, reason: String, cause: String?) {
    var message = "\(router.name): \(transition.from.rawValue) → \(transition.to.rawValue): \(reason)"
    if let cause { message += "; cause: \(cause)" }
    logger.notice("\(message)")
    for family in router.families {
      let event = ControlEvent(
        kind: .transition, message: message, virtualRouter: router.name, family: family.family, from: transition.from,
        to: transition.to)
      events.publish(event)
      // Both families change their state together, which is one entry in the history.
      if family == router.families.first { history.add(HistoryEntry(event)) }
    }
  }

  func record(_ move: Move) {
    if move.from == move.to { logger.notice("\(move.virtualRouter): \(move.cause)") }
    history.add(HistoryEntry(move, at: .wallClock))
    statusChanged()
  }

  /// Records that a cluster file has taken effect. The lines must have no secret, because the TCP port shows them.
  func recordFile(_ lines: [String], on node: String) {
    let plan: String = lines.joined(separator: "; ")
    let message: String = plan.count > Self.maxPlanLength ? plan.prefix(Self.maxPlanLength - 1) + "…" : plan
    var event = ControlEvent(kind: .configuration, message: message)
    event.node = node
    history.add(HistoryEntry(event))
    statusChanged()
  }

  /// Makes the `ClusterMonitor` and the live page read the status again.
  func statusChanged() {
    events.wakeListeners()
  }

  /// Finds the changes of the status that no event causes, such as a member that has fallen silent.
  func detectSilentChanges(of node: Node, hasConnectionProblems: Bool, at now: Instant) {
    let diagnosis = Diagnosis(of: node, at: now)
    let timedStatus = TimedStatus(
      hasProblems: hasConnectionProblems || !(diagnosis.problems + diagnosis.foreignProblems).isEmpty,
      liveMembers: node.members.count { $0.isAlive(at: now) },
      membersWithUDP: node.members.count { $0.transports(at: now).contains(.udp) },
      keyMismatches: node.members.count { $0.hasKeyMismatch(at: now) })
    if timedStatus != lastTimedStatus { statusChanged() }
    lastTimedStatus = timedStatus
  }
}

extension Logger {
  func log(_ message: Failover.Message) {
    switch message.level {
    case .notice: notice("\(message.text)")
    case .warning: warning("\(message.text)")
    case .error: error("\(message.text)")
    }
  }
}
