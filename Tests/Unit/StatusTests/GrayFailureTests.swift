import Failover
import NetworkTypes
import ProblemTypes
import Testing

@testable import Status

/// A holder that loses packets, or whose hook keeps failing.
struct GrayFailureTests {
  /// Each letter is an attempt: an answer (.), a timeout of either address (x, y), or an error (e).
  private func percent(after attempts: String) -> Int? {
    var log = AttemptLog()
    let now = Instant(sinceBoot: .zero)
    for attempt in attempts {
      let timedOut = attempt == "x" ? [ip(39)] : attempt == "y" ? [ip(40)] : []
      _ = log.record(attempt == "." ? .answered : .failed("it fails"), timedOut: timedOut, at: now, wallClock: .zero)
    }
    return log.reachability(at: now).lossPercent
  }

  static let lossy = String(repeating: "..x", count: 10)
  static let clean = String(repeating: ".", count: 20)

  @Test(
    "Only many separate timeouts of one address are a loss, and it outlasts a lucky streak",
    arguments: [
      (lossy, 30), (lossy + clean, 10), (lossy + clean + "....", nil), (lossy + "xxxxxxxxx", nil),
      (clean + "xxxxxxxx.", nil), ("..x....x....x.....x.....x.....", nil),
      (lossy.replacing("x", with: "e"), nil), (String(repeating: "..x..y", count: 5), nil),
      (String(repeating: ".x.y.", count: 6), 20), (lossy + "eeeeeeeee", nil),
    ] as [(String, Int?)])
  func share(attempts: String, expected: Int?) { #expect(percent(after: attempts) == expected) }

  private func summary(losses: [String: Int?], tenure: Duration = .seconds(60), drained: String? = nil)
    -> ClusterSummary
  {
    var local = swarm1(since: tenure)
    local.report.roles[0].reachability = Reachability(hasSucceeded: true)
    var reports: [String: ClusterView.KnownReport] = [:]
    for (node, loss) in losses {
      reports[node] = report(priority: 150, isDrained: node == drained)
      reports[node]?.report.roles[0].reachability = Reachability(
        result: .reachable, hasSucceeded: true, lossPercent: loss)
    }
    return clusterView(local, reports: reports).summary
  }

  private func page(_ summary: ClusterSummary) -> Problem? { summary.problems.first { $0.severity == .critical } }

  @Test("A loss that all observers see is critical, with the share and a step")
  func pages() throws {
    let problem = try #require(page(summary(losses: ["swarm2": 30, "swarm3": 40])))
    #expect(problem.text.hasSuffix("about 30 % of the probes from swarm2 and swarm3 fail"))
    #expect(problem.fix.advice?.contains(/if `ping` .*`vipctl drain`/) == true)
    let inPair = try #require(page(summary(losses: ["swarm2": 30])))
    #expect(inPair.text.hasSuffix("either node may be at fault"))
    #expect(inPair.fix.advice?.contains("the load of both swarm1 and swarm2") == true)
  }

  @Test("A lossy standby beside a good one, a drained observer, and the previous holder's loss page nobody")
  func quiet() {
    #expect(page(summary(losses: ["swarm2": 30, "swarm3": nil])) == nil)
    #expect(page(summary(losses: ["swarm2": 30, "swarm3": nil], drained: "swarm3")) == nil)
    #expect(page(summary(losses: ["swarm2": 30], drained: "swarm2")) == nil)
    #expect(page(summary(losses: ["swarm2": 30, "swarm3": 30], tenure: .seconds(20))) == nil)
  }

  @Test(
    "A retried hook holds a demotion back only while the holder's own port is open",
    arguments: [(true, ["swarm3"], false), (true, ["swarm1", "swarm3"], true), (false, ["swarm3"], true)])
  func retriedHook(isOnlyRetried: Bool, openNodes: [String], holdsBack: Bool) {
    var local = swarm1()
    local.elections[0].failsOver = true
    local.elections[0].areHooksUnfinished = true
    local.report.roles[0].areHooksOnlyRetried = isOnlyRetried
    var standby = report(priority: 150)
    standby.report.roles[0].reachability = Reachability(
      result: .unreachable, hasSucceeded: true, outageSurvey: OutageSurvey(openNodes: openNodes))
    let evidence = clusterView(local, reports: ["swarm2": standby]).demotionEvidence
    #expect(evidence.values.map(\.areHooksUnfinished) == [holdsBack])
  }

  @Test("After the drain of a lossy node, its own failed probes cast no doubt on the new holder")
  func afterDrain() {
    var local = swarm1()
    local.report.roles[0].reachability = Reachability(hasSucceeded: true)
    var reports = ["swarm2": report(priority: 1, isDrained: true), "swarm3": report(priority: 100)]
    reports["swarm2"]?.report.roles[0].reachability = Reachability(result: .unreliable, lossPercent: 30)
    reports["swarm3"]?.report.roles[0].reachability = Reachability(result: .reachable)
    #expect(clusterView(local, reports: reports).summary.addresses[0].state == .reachable)
  }
}
