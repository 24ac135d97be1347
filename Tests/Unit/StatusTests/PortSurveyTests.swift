import Failover
import NetworkTypes
import ProblemTypes
import Testing

@testable import Status

/// What follows from the nodes' regular connections to each other's own addresses.
struct PortSurveyTests {
  /// swarm1 holds the address, and swarm2 is next. Only the port of swarm2 is closed.
  struct Situation: Sendable {
    var local = swarm1()
    var successor = report(priority: 150)
    var other = report(priority: 100)

    init() {
      local.elections[0].failsOver = true
      local.elections[0].verifiedPort = 443
      local.report.survey(open: ["swarm3"], closed: ["swarm2"])
      successor.report.survey(open: ["swarm1", "swarm3"])
      other.report.survey(open: ["swarm1"], closed: ["swarm2"])
    }

    mutating func closeLocalPort() {
      successor.report.survey(closed: ["swarm1"])
      other.report.survey(closed: ["swarm1", "swarm2"])
    }

    /// swarm3 is down, and swarm2 has held the address for this long without a survey.
    mutating func lackSurvey(seconds: Int) {
      other.age = .seconds(9)
      local.elections[0].memberRoles["swarm2"] = MemberRole(state: .active, since: .seconds(seconds))
      successor.report.roles[0].reachability?.portSurvey = nil
    }

    var reports: [String: ClusterView.KnownReport] { ["swarm2": successor, "swarm3": other] }
    var view: ClusterView { clusterView(local, reports: reports) }
  }

  struct Row: Sendable, CustomTestStringConvertible {
    let testDescription: String
    let applies: Bool
    var situation = Situation()

    init(_ description: String, applies: Bool = false, _ change: (inout Situation) -> Void) {
      testDescription = description
      self.applies = applies
      change(&situation)
    }
  }

  @Test("A survey reaches the other nodes")
  func wire() { #expect(Situation().other.report.received == Situation().other.report) }

  static let expiryRows: [Row] = [
    Row("the holder", applies: true) { _ in },
    Row("a standby", applies: true) { $0.local = swarm1(state: .backup, holder: "swarm2") },
    Row("no health check", applies: true) { $0.local.report.roles[0].checks = .absent },
    Row("only one node can connect", applies: true) { $0.other.report.survey(closed: ["swarm1"]) },
    Row("an outage", applies: true) { $0.other.report.roles[0].reachability?.result = .unreachable },
    Row("a check fails") { $0.local.report.roles[0].checks = .failing },
    Row("the port is closed") { $0.closeLocalPort() },
    Row("one node is dead, and the other has no result") { situation in
      situation.successor.age = .seconds(9)
      situation.other.report.roles[0].reachability?.portSurvey = nil
    },
  ]

  @Test("Each demotion expires after ten minutes, if the checks pass and the port is open", arguments: expiryRows)
  func expiry(_ row: Row) {
    var demoted = row.situation
    demoted.local.report.roles[0].isDemoted = true
    var policy = DemotionPolicy()
    let timeline = [(0, demoted), (599, demoted), (600, demoted), (601, row.situation), (602, demoted)]
    let expirations = timeline.map { second, situation in
      policy.evaluate(situation.view.policyEvidence, at: Instant(sinceBoot: .seconds(second))) == [
        .expire(demoted.local.elections[0].vrid)
      ]
    }
    #expect(expirations == [false, false, row.applies, false, false])
  }

  /// The status in a situation, after the watch has seen the situations of a timeline at their seconds.
  private func summary(in present: Situation, after timeline: [(Int, Situation)]) -> ClusterSummary {
    var policy = DemotionPolicy()
    for (second, situation) in timeline {
      _ = policy.evaluate(situation.view.policyEvidence, at: Instant(sinceBoot: .seconds(second)))
    }
    return clusterView(present.local, reports: present.reports, closedPorts: policy.closedPorts.confirmed).summary
  }

  @Test("A standby whose port has been closed for a minute is a warning, and is not ready")
  func warning() {
    let closed = Situation()
    #expect(summary(in: closed, after: [(0, closed), (59, closed)]).level == .ok)
    let status = summary(in: closed, after: [(0, closed), (60, closed)])
    #expect(status.firstLine == "WARNING: port 443 is closed on swarm2; 10.0.10.39 passes its checks; swarm1 holds it")
    #expect(status.problems.map(\.kind) == [.closedPort])
    #expect(status.addresses[0].nextInWords == "swarm2, not ready: port 443 is closed")
  }

  @Test("A closed successor is at once not ready, and a risk, while the status stays OK")
  func firstMinute() {
    let view = Situation().view
    #expect(view.summary.level == .ok)
    #expect(view.summary.addresses[0].nextInWords == "swarm2, not ready: port 443 is closed")
    let readiness = view.summary.addresses[0].readiness
    #expect(readiness.concerns == ["swarm2": [.closedPort(port: "port 443")]] && readiness.alternatives == ["swarm3"])
  }

  static let riskRows: [Row] = [
    Row("its report does not show its resume yet", applies: true) {
      $0.successor = report(priority: 1, isDrained: true)
    },
    Row("the holder's port is closed too") { $0.closeLocalPort() },
    Row("one node can connect") { $0.other.report.survey(open: ["swarm1", "swarm2"]) },
    Row("a database's address") { $0.local.elections[0].followsPrimary = true },
  ]

  @Test("A closed port is a risk only if the holder's is open", arguments: riskRows)
  func risk(_ row: Row) {
    #expect(row.situation.view.refusedNodes == (row.applies ? ["swarm2"] : []))
  }

  @Test("The line about a drained node says if its port is closed, which is neither a new problem nor an alert")
  func drainedAndClosed() {
    var closed = Situation()
    closed.successor = report(priority: 1, isDrained: true)
    var open = closed
    open.other.report.survey(open: ["swarm1", "swarm2"])
    #expect(
      closed.view.summary.problems.map(\.text) == [
        "drained by an admin; port 443 is closed there, so clients may get no answer if it takes over"
      ])
    #expect(open.view.summary.problems.map(\.text) == ["drained by an admin"])
    #expect(AlertState(closed.view) == AlertState(open.view))
  }

  /// The address has failed back to swarm2, and only the port of swarm1 is open.
  private static func afterFailback(_ description: String, applies: Bool = false, _ change: (inout Situation) -> Void)
    -> Row
  {
    Row(description, applies: applies) { situation in
      situation.local.elections[0].holders = ["swarm2"]
      situation.local.report.roles[0].state = .backup
      situation.successor.report.roles[0].state = .active
      situation.local.report.survey(closed: ["swarm2", "swarm3"])
      situation.successor.report.survey(open: ["swarm1"], closed: ["swarm3"])
      situation.local.report.roles[0].reachability?.hasSucceeded = true
      change(&situation)
    }
  }

  static let lastOpenRows: [Row] = [
    afterFailback("`verify` has no result yet", applies: true) { _ in },
    afterFailback("`verify` fails", applies: true) { $0.local.report.roles[0].reachability?.result = .unreachable },
    afterFailback("both hold the address for a moment", applies: true) { situation in
      situation.local.elections[0].holders = ["swarm1", "swarm2"]
      situation.local.report.roles[0].state = .active
    },
    afterFailback("the open standby is drained", applies: true) { situation in
      situation.successor.report.survey(open: ["swarm1", "swarm3"])
      situation.other = report(priority: 1, isDrained: true)
    },
    afterFailback("only another node has reached the address", applies: true) { situation in
      situation.local.report.roles[0].reachability?.hasSucceeded = false
      situation.other.report.roles[0].reachability?.hasSucceeded = true
    },
    afterFailback("the holder's first survey is about to arrive", applies: true) { $0.lackSurvey(seconds: 2) },
    afterFailback("the holder's first survey is overdue") { $0.lackSurvey(seconds: 3) },
    afterFailback("another standby is open") { $0.successor.report.survey(open: ["swarm1", "swarm3"]) },
    afterFailback("the holder is open") { $0.other.report.survey(open: ["swarm1", "swarm2"]) },
    afterFailback("this node is closed too") { $0.closeLocalPort() },
    afterFailback("this node is unhealthy") { $0.local.report.roles[0].checks = .failing },
    afterFailback("`verify` succeeds") { $0.local.report.roles[0].reachability?.result = .reachable },
    afterFailback("`verify` mostly succeeds") { $0.local.report.roles[0].reachability?.result = .unreliable },
    afterFailback("`verify` has never succeeded") { $0.local.report.roles[0].reachability?.hasSucceeded = false },
    afterFailback("no `failover`") { $0.local.elections[0].failsOver = false },
    afterFailback("a database's address") { $0.local.elections[0].followsPrimary = true },
  ]

  @Test("Clients may depend on the last healthy node whose port is open", arguments: lastOpenRows)
  func lastOpenNode(_ row: Row) {
    let closed = row.situation.view.summary.addresses[0].readiness.closedPeers
    #expect(closed?.nodes.first == (row.applies ? "swarm2" : nil))
  }

  @Test(
    "A missing survey is awaited for 3 s after the start of either node of a pair",
    arguments: ["swarm1", "swarm2"], [2, 3])
  func missingSurvey(node: String, seconds: Int) {
    var pair = Situation()
    pair.other.age = .seconds(9)
    if node == "swarm1" {
      pair.local.uptime = .seconds(seconds)
      pair.local.report.roles[0].reachability?.portSurvey = nil
    } else {
      pair.local.elections[0].memberRoles[node] = MemberRole(state: .backup, since: .seconds(seconds))
      pair.successor.report.roles[0].reachability?.portSurvey = nil
    }
    let concerns = pair.view.summary.addresses[0].readiness["swarm2"]
    #expect(concerns == (seconds < 3 ? [.unsurveyedPort(port: "port 443")] : []))
  }

  @Test("An address that `verify` has never reached is only unverified, unless something else is wrong with it")
  func onlyUnverified() {
    var allowList = Situation()
    allowList.successor.report.roles[0].reachability?.result = .unreachable
    var reachedBefore = allowList
    reachedBefore.successor.report.roles[0].reachability?.hasSucceeded = true
    var unhealthy = allowList
    unhealthy.local.report.roles[0].setFault("proxy fails", .outage)
    var conflict = allowList
    conflict.local.report.health.problems = [Problem(.addressConflict, address: "10.0.10.39", "another host has it")]
    let summaries = [allowList, reachedBefore, unhealthy, conflict].map(\.view.summary)
    #expect(summaries.map { $0.isOnlyUnverified($0.addresses[0]) } == [true, false, false, false])
  }

  @Test(
    "Of the results of `verify`, only an outage is reported beside a failing check, and without advice",
    arguments: [Reachability.Result.unreachable, .unreliable, .reachable, .unknown], [true, false])
  func outageOfUnhealthyHolder(result: Reachability.Result, hasSucceeded: Bool) {
    var situation = Situation()
    situation.local.report.roles[0].setFault("proxy fails", .outage)
    situation.successor.report.roles[0].reachability = Reachability(result: result, hasSucceeded: hasSucceeded)
    let summary = situation.view.summary
    let isOutage = result == .unreachable && hasSucceeded
    #expect(summary.problems.map(\.kind) == (isOutage ? [.unhealthyHolder, .unreachable] : [.unhealthyHolder]))
    #expect(summary.problems.allSatisfy { $0.fix.advice == nil })
    #expect(summary.firstLine.contains("unreachable") == isOutage)
  }

  @Test("The holder surveys the standbys for as long as one of them cannot connect")
  func surveyDuringOutage() {
    var outage = Situation()
    outage.other.report.roles[0].reachability?.result = .unreachable
    outage.other.report.roles[0].reachability?.outageSurvey = OutageSurvey(openNodes: [])
    var policy = DemotionPolicy()
    let actions = [Situation(), outage, Situation(), Situation()].map { situation in
      policy.evaluate(situation.view.policyEvidence, at: Instant(sinceBoot: .zero))
    }
    #expect(actions == [[], [.surveyOutages([outage.local.elections[0].vrid])], [.surveyOutages([])], []])
  }

  static let warningRows: [Row] = [
    Row("it is not next", applies: true) { $0.local.elections[0].successor = "swarm3" },
    Row("one node has no result", applies: true) { $0.other.report.roles[0].reachability?.portSurvey = nil },
    Row("one node can connect") { $0.other.report.survey(open: ["swarm1", "swarm2"]) },
    Row("the holder's port is closed too") { $0.closeLocalPort() },
    Row("a database's address") { $0.local.elections[0].followsPrimary = true },
    Row("its proxy is being updated") { $0.successor = report(priority: 50, problem: "proxy fails") },
    Row("it is drained") { $0.successor = report(priority: 1, isDrained: true) },
    Row("it reboots") { $0.successor.age = .seconds(9) },
  ]

  @Test("The warning ends with any of its conditions, and the minute then begins again", arguments: warningRows)
  func warningConditions(_ row: Row) {
    let closed = Situation()
    let during = summary(in: row.situation, after: [(0, closed), (60, closed)])
    let afterward = summary(in: closed, after: [(0, closed), (60, row.situation), (61, closed)])
    for status in [during, afterward] { #expect(status.problems.map(\.kind).contains(.closedPort) == row.applies) }
  }
}

extension NodeReport {
  fileprivate mutating func survey(open: [String] = [], closed: [String] = []) {
    roles[0].reachability = Reachability(portSurvey: PortSurvey(openNodes: open, closedNodes: closed))
  }
}
