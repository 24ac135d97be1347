import NetworkTypes
import ProblemTypes
import Testing

@testable import Status

/// When alerts are sent, in virtual time. All times are in seconds.
struct AlertTimingTests {
  enum State { case ok, starting, warning, otherWarning, critical }
  enum Circumstance: Equatable {
    case notSender, deliveryFails, deliveryHangs, stalled
    /// The receiver refuses the message, with this `Retry-After`.
    case rateLimited(seconds: Int)
    /// Another node has just sent this state.
    case afterForeignMessage(State)
  }

  /// A time in which the cluster has one state. Without a circumstance, this node is the sender, and can deliver.
  struct Span {
    let state: State
    let seconds: Int
    let circumstance: Circumstance?

    init(_ state: State, for seconds: Int, _ circumstance: Circumstance? = nil) {
      self.state = state
      self.seconds = seconds
      self.circumstance = circumstance
    }
  }

  struct Row: CustomTestStringConvertible {
    let testDescription: String
    let timeline: [Span]
    /// The state in each attempt, by its time.
    let attempts: [Int: State]

    init(_ name: String, _ timeline: [Span], sends attempts: [Int: State]) {
      testDescription = name
      self.timeline = timeline
      self.attempts = attempts
    }
  }

  static let rows: [Row] = [
    Row("a new sender sends once", [Span(.ok, for: 100)], sends: [15: .ok]),
    Row("other nodes send nothing", [Span(.ok, for: 50, .notSender), Span(.warning, for: 50, .notSender)], sends: [:]),
    Row(
      "a lasting change", [Span(.ok, for: 20), Span(.warning, for: 30), Span(.ok, for: 30)],
      sends: [15: .ok, 35: .warning, 65: .ok]),
    Row("only the text changes", [Span(.warning, for: 20), Span(.warning, for: 50)], sends: [15: .warning]),
    Row(
      "short faults",
      [Span(.ok, for: 20), Span(.warning, for: 14), Span(.ok, for: 14), Span(.warning, for: 14), Span(.ok, for: 30)],
      sends: [15: .ok]),
    Row(
      "a crash loop", [Span(.ok, for: 20), Span(.warning, for: 10), Span(.ok, for: 3), Span(.warning, for: 10)],
      sends: [15: .ok, 41: .warning]),
    Row(
      "the present status is sent", [Span(.ok, for: 20), Span(.warning, for: 10), Span(.otherWarning, for: 10)],
      sends: [15: .ok, 35: .otherWarning]),
    Row("starting is never sent", [Span(.starting, for: 40), Span(.ok, for: 5)], sends: [40: .ok]),
    Row(
      "the sender restarts, and this node stands in briefly",
      [Span(.ok, for: 20, .notSender), Span(.warning, for: 5), Span(.ok, for: 50, .notSender)], sends: [:]),
    Row(
      "a former sender sends nothing",
      [Span(.warning, for: 20), Span(.warning, for: 50, .notSender), Span(.ok, for: 40, .notSender)],
      sends: [15: .warning]),
    Row(
      "another node's message is corrected",
      [Span(.ok, for: 20), Span(.ok, for: 100, .afterForeignMessage(.warning))], sends: [15: .ok, 35: .ok]),
    Row("unless it is true", [Span(.ok, for: 20), Span(.ok, for: 100, .afterForeignMessage(.ok))], sends: [15: .ok]),
    Row(
      "a node that is the sender again cannot know the last message",
      [Span(.warning, for: 20), Span(.ok, for: 14, .notSender), Span(.warning, for: 20)],
      sends: [15: .warning, 49: .warning]),
    Row(
      "retries have the present status",
      [Span(.ok, for: 20), Span(.warning, for: 35, .deliveryFails), Span(.otherWarning, for: 30)],
      sends: [15: .ok, 35: .warning, 50: .warning, 65: .otherWarning]),
    Row(
      "a failed message may have arrived, and is corrected",
      [Span(.ok, for: 20), Span(.warning, for: 20, .deliveryFails), Span(.ok, for: 30)],
      sends: [15: .ok, 35: .warning, 50: .ok]),
    Row(
      "Retry-After delays the retry, also that of a worse status, but no later message",
      [Span(.ok, for: 20, .rateLimited(seconds: 120)), Span(.critical, for: 120), Span(.ok, for: 20)],
      sends: [15: .ok, 135: .critical, 155: .ok]),
    Row(
      "a short Retry-After does not hasten the retry",
      [Span(.ok, for: 20, .rateLimited(seconds: 2)), Span(.ok, for: 50)],
      sends: [15: .ok, 30: .ok]),
    Row(
      "a former sender retries", [Span(.warning, for: 20, .deliveryFails), Span(.ok, for: 50, .notSender)],
      sends: [15: .warning, 30: .ok]),
    Row(
      "a delivery without a result is retried", [Span(.ok, for: 40, .deliveryHangs), Span(.ok, for: 40)],
      sends: [15: .ok, 30: .ok, 45: .ok]),
    Row(
      "a stall does not count",
      [
        Span(.ok, for: 20), Span(.warning, for: 1), Span(.warning, for: 60, .stalled), Span(.warning, for: 2),
        Span(.ok, for: 10),
      ], sends: [15: .ok]),
    Row(
      "a stalled sender sends again", [Span(.ok, for: 20), Span(.ok, for: 20, .stalled), Span(.ok, for: 100)],
      sends: [15: .ok, 55: .ok]),
    Row(
      "but not a short fault",
      [
        Span(.ok, for: 20), Span(.ok, for: 20, .stalled), Span(.ok, for: 11), Span(.critical, for: 7),
        Span(.ok, for: 100),
      ], sends: [15: .ok, 73: .ok]),
    Row(
      "nor in addition to a change", [Span(.ok, for: 20), Span(.ok, for: 20, .stalled), Span(.warning, for: 100)],
      sends: [15: .ok, 55: .warning]),
    Row(
      "nor after a short stall", [Span(.ok, for: 20), Span(.ok, for: 10, .stalled), Span(.ok, for: 100)],
      sends: [15: .ok]),
    Row(
      "other stalled nodes send nothing",
      [Span(.ok, for: 20, .notSender), Span(.ok, for: 20, .stalled), Span(.ok, for: 100, .notSender)], sends: [:]),
  ]

  @Test(arguments: rows)
  func rule(_ row: Row) {
    #expect(attempts(in: row.timeline) == row.attempts)
  }

  /// These timelines begin at 200 s, after ten messages, of which the last was a warning.
  static let throttledRows: [Row] = [
    Row("the wait is five minutes", [Span(.ok, for: 400)], sends: [500: .ok]),
    Row(
      "a retry is not throttled", [Span(.otherWarning, for: 310, .deliveryFails), Span(.otherWarning, for: 20)],
      sends: [500: .otherWarning, 515: .otherWarning]),
    Row("the throttle ends after an hour", [Span(.warning, for: 3600), Span(.ok, for: 20)], sends: [3815: .ok]),
    Row(
      "a repetition after a stall is throttled", [Span(.warning, for: 20, .stalled), Span(.warning, for: 400)],
      sends: [520: .warning]),
    Row("an outage", [Span(.critical, for: 20)], sends: [215: .critical]),
    Row("an outage while a recovery waits", [Span(.ok, for: 100), Span(.critical, for: 20)], sends: [315: .critical]),
    Row(
      "a warning after OK, and then an outage",
      [Span(.ok, for: 310), Span(.warning, for: 20), Span(.critical, for: 20)],
      sends: [500: .ok, 525: .warning, 545: .critical]),
    Row(
      "a short outage while a recovery waits", [Span(.ok, for: 100), Span(.critical, for: 14), Span(.ok, for: 200)],
      sends: [500: .ok]),
    Row(
      "outages in a row",
      [
        Span(.critical, for: 20), Span(.ok, for: 20), Span(.critical, for: 20), Span(.ok, for: 20),
        Span(.critical, for: 20),
      ], sends: [215: .critical]),
    Row(
      "a new sender, whose own last message is obsolete",
      [Span(.otherWarning, for: 400, .notSender), Span(.warning, for: 20)], sends: [615: .warning]),
  ]

  @Test("After ten messages in an hour, only a worse level is sent promptly", arguments: throttledRows)
  func throttle(_ row: Row) {
    let tenChanges = repeatElement([Span(.ok, for: 20), Span(.warning, for: 20)], count: 5).flatMap(\.self)
    let sent = attempts(in: tenChanges + row.timeline)
    #expect(sent[195] == .warning)
    #expect(sent.filter { $0.key > 195 } == row.attempts)
  }

  @Test("Failed attempts do not count toward the throttle")
  func failedAttempts() {
    let sent = attempts(in: [Span(.warning, for: 200, .deliveryFails), Span(.warning, for: 20), Span(.ok, for: 20)])
    #expect(sent.filter { $0.key >= 210 } == [210: .warning, 235: .ok])
  }

  /// Runs the rule once a second.
  private func attempts(in timeline: [Span]) -> [Int: State] {
    var rule = AlertRule()
    var attempts: [Int: State] = [:]
    var begin = 0
    for span in timeline {
      defer { begin += span.seconds }
      if span.circumstance == .stalled {
        if .seconds(span.seconds) >= AlertRule.minStall { rule.recordForeignMessage(digest: nil) }
        continue
      }
      if case .afterForeignMessage(let sent) = span.circumstance {
        rule.recordForeignMessage(digest: alertState(sent, text: "elsewhere").digest)
      }
      let state = alertState(span.state, text: "since \(begin)")
      for second in begin..<begin + span.seconds {
        let now = Instant(sinceBoot: .seconds(second))
        guard rule.evaluate(state, isSender: span.circumstance != .notSender, at: now) else { continue }
        attempts[second] = span.state
        if span.circumstance == .deliveryHangs { continue }
        if case .rateLimited(let seconds) = span.circumstance {
          rule.finishDelivery(failure: "too many requests", retryAfter: .seconds(seconds), at: now)
        } else {
          rule.finishDelivery(failure: span.circumstance == .deliveryFails ? "refused" : nil, at: now)
        }
      }
    }
    return attempts
  }

  private func alertState(_ state: State, text: String) -> AlertState {
    var local = state == .starting ? swarm1(state: .backup, holder: nil, since: .zero) : swarm1()
    if state == .critical { local.report.roles[0].setFault("proxy fails", .outage) }
    let problem = Problem(.tracker, subject: "\(state)", text)
    var second = report(priority: 150)
    second.report.health.problems = [.ok, .starting].contains(state) ? [] : [problem]
    return AlertState(clusterView(local, reports: ["swarm2": second, "swarm3": report(priority: 100)]))
  }
}
