import NetworkTypes
import ProblemTypes
import Testing

@testable import Status

/// When alerts are sent, in virtual time, by which node, and what they say.
struct AlertTests {
  /// A healthy cluster, except that swarm2 reports these problems.
  private func view(_ problems: [Problem] = [], local: LocalState = swarm1()) -> ClusterView {
    var second = report(priority: 150)
    second.report.health.problems = problems
    return clusterView(local, reports: ["swarm2": second, "swarm3": report(priority: 100)])
  }

  /// Runs the rule once a second, and returns each attempt as its state and its time.
  ///
  /// Each word of the timeline is a state and its seconds. The state `o` is OK, `s` is starting, `c` is critical, and
  /// other letters are warnings. With `-`, the node is not the sender. With `!`, deliveries fail; with `?`, they never
  /// end; and with `z`, the node is stalled.
  private func attempts(in timeline: String) throws -> String {
    var rule = AlertRule()
    var second = 0
    var attempts: [String] = []
    for word in timeline.split(separator: " ") {
      let (_, name, length, flags) = try #require(word.wholeMatch(of: /(\w)(\d+)(.*)/)).output
      let local = name == "s" ? swarm1(state: .backup, holder: nil, since: .zero) : swarm1()
      let problem = Problem(.tracker, severity: name == "c" ? .critical : .warning, subject: "\(name)", "\(second)")
      let state = AlertState(view("os".contains(name) ? [] : [problem], local: local))
      let seconds = try #require(Int(length))
      if flags.contains("z"), .seconds(seconds) >= AlertRule.minStall { rule.recordStall() }
      for _ in 0..<seconds {
        defer { second += 1 }
        let now = Instant(sinceBoot: .seconds(second))
        guard !flags.contains("z"), rule.evaluate(state, isSender: !flags.contains("-"), at: now) else { continue }
        attempts.append("\(name)\(second)")
        if !flags.contains("?") { rule.finishDelivery(failure: flags.contains("!") ? "refused" : nil, at: now) }
      }
    }
    return attempts.joined(separator: " ")
  }

  @Test(arguments: [
    ("a new sender sends once", "o100", "o15"),
    ("other nodes send nothing", "o50- a50-", ""),
    ("a lasting change", "o20 a30 o30", "o15 a35 o65"),
    ("only the text changes", "a20 a50", "a15"),
    ("short faults", "o20 a14 o14 a14 o30", "o15"),
    ("a crash loop", "o20 a10 o3 a10", "o15 a41"),
    ("the present status is sent", "o20 a10 b10", "o15 b35"),
    ("starting is never sent", "s40 o5", "o40"),
    ("the sender restarts, and this node stands in briefly", "o20- a5 o50-", ""),
    ("a former sender reports one more change", "a20 a50- o40- b50-", "a15 o85"),
    ("a former sender corrects a passing state", "a20 o11- c7- o40- b50-", "a15 c35 o53"),
    ("its message must stay true without a break", "a20 o25- b5- o12- b20-", "a15 o35 b77"),
    ("a node that is the sender again cannot know the last message", "a20 o14- a20", "a15 a35"),
    ("retries have the present status", "o20 a35! b30", "o15 a35 a50 b65"),
    ("a failed message may have arrived, and is corrected", "o20 a20! o30", "o15 a35 o50"),
    ("a former sender retries", "a20! o50-", "a15 o30"),
    ("a delivery without a result is retried", "o40? o40", "o15 o30 o45"),
    ("a stall does not count", "o20 a1 a60z a2 o10", "o15"),
    ("a stalled sender sends again", "o20 o20z o100", "o15 o55"),
    ("but not a short fault", "o20 o20z o11 c7 o100", "o15 o73"),
    ("nor in addition to a change", "o20 o20z a100", "o15 a55"),
    ("nor after a short stall", "o20 o10z o100", "o15"),
    ("other stalled nodes send nothing", "o20- o20z o100-", ""),
  ])
  func rule(_ name: String, timeline: String, expected: String) throws {
    #expect(try attempts(in: timeline) == expected)
  }

  @Test("After ten messages in an hour, the wait is five minutes. Failed attempts do not count")
  func throttle() throws {
    let ten = String(repeating: "o20 a20 ", count: 5)
    #expect(try attempts(in: ten + "o400").hasSuffix("a195 o500"))
    #expect(try attempts(in: ten + "b310! b20").hasSuffix("a195 b500 b515"))
    #expect(try attempts(in: ten + "a3600 o20").hasSuffix("a195 o3815"))
    #expect(try attempts(in: ten + "a20z a400").hasSuffix("a195 a520"))
    #expect(try attempts(in: "a200! a20 o20").hasSuffix("a210 o235"))
  }

  @Test(arguments: [
    ("an outage", "c20", "c215"),
    ("an outage while a recovery waits", "o100 c20", "c315"),
    ("a warning after OK, and then an outage", "o310 a20 c20", "o500 a525 c545"),
    ("a short outage while a recovery waits", "o100 c14 o200", "o500"),
    ("outages in a row", "c20 o20 c20 o20 c20", "c215"),
    ("a new sender, whose own last message is obsolete", "b400- a20", "b500 a615"),
  ])
  func worseLevelIsNotThrottled(_ name: String, timeline: String, expected: String) throws {
    let ten = String(repeating: "o20 a20 ", count: 5)
    #expect(try attempts(in: ten + timeline).hasSuffix("a195 " + expected))
  }

  @Test("A node sends unless an earlier one is alive, has the same file, and can deliver")
  func sender() {
    var local = swarm1()
    #expect(view(local: local).isAlertSender)
    local.nodeNames = ["swarm2", "swarm1", "swarm3"]
    #expect(!view([drain], local: local).isAlertSender)
    var crowded = report(priority: 150)
    crowded.report.health.problems = Array(repeating: drain, count: 20) + [Problem(.failedAlert, "refused")]
    crowded.report = crowded.report.limited
    for earlier in [crowded, report(priority: 150, digest: "b2"), report(priority: 150, age: .seconds(9))] {
      #expect(clusterView(local, reports: ["swarm2": earlier]).isAlertSender)
    }
  }

  @Test("A failed alert is a warning, but not in alerts")
  func failedAlert() {
    let failing = view([Problem(.failedAlert, "refused")])
    #expect(failing.summary.level == .warning && AlertState(failing) == AlertState(view()))
    #expect(AlertMessage(failing, cluster: "web").status == "web: OK. 10.0.10.39 is on swarm1. Reported by swarm1.")
  }

  @Test("The survivor of a pair does not say that it receives no packets, but a deaf peer is reported")
  func survivor() {
    let silence = Problem(.oneWay, "this host receives no packets")
    var local = swarm1()
    local.nodeNames = ["swarm1", "swarm2"]
    local.report.health.problems = [silence]
    let alone = clusterView(local, reports: ["swarm2": report(priority: 150, age: .seconds(20))])
    #expect(
      AlertMessage(alone, cluster: "web").status
        == "web: WARNING: swarm2 does not answer. 10.0.10.39 is on swarm1. Reported by swarm1.")
    #expect(AlertMessage(view([silence]), cluster: "web").status.contains("swarm2 receives no packets"))
  }

  @Test("A message has no text of a problem, and its length is bounded")
  func message() {
    var local = swarm1()
    local.file.rejected = "unknown key 's3cret'"
    let message = AlertMessage(view([Problem(.tracker, subject: "proxy", "s3cret")], local: local), cluster: "web")
    #expect(
      message.status == "web: WARNING: swarm1 does not use its latest cluster file; "
        + "the health check proxy fails on swarm2. 10.0.10.39 is on swarm1. Reported by swarm1.")
    let long = AlertMessage(view((1...100).map { Problem(.tracker, subject: "t\($0)", "") }), cluster: "web").status
    #expect(long.count < 500 && long.hasSuffix(" more. 10.0.10.39 is on swarm1. Reported by swarm1."))
  }
}
