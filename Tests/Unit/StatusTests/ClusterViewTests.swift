import ProblemTypes
import RouterTypes
import Testing
import TextOutput
import VRRP

@testable import Status

/// Which node takes over next, and whether it is ready, from one node's status and the reports of the others.
@Suite("The cluster in a node's status")
struct ClusterViewTests {
  @Test(
    "A node that advertises, but whose messages do not arrive, is a warning that names the port",
    arguments: [true, false])
  func plainVRRP(hasReported: Bool) {
    var status = swarm1()
    status.peers[1].lastAdvertisement = .milliseconds(100)
    var reports = ["swarm2": report(priority: 150)]
    if hasReported { reports["swarm3"] = report(priority: 100, age: .seconds(40)) }
    let problems = clusterView(status, reports: reports).summary.problems
    #expect(problems.map(\.kind) == [.plainVRRP])
    #expect(
      problems.map(\.fix.advice) == ["if it runs vipd with the cluster key, allow UDP port 9112 between the nodes"])
  }

  struct Case: Sendable, CustomTestStringConvertible {
    var testDescription: String
    var status: LocalState = swarm1()
    var swarm2: ClusterView.KnownReport?
    var swarm3: ClusterView.KnownReport?
    var summary: String
  }

  /// swarm1 is drained, and already receives the advertisements of swarm3, whose last report is older.
  private static let handedOver: LocalState = {
    var status = swarm1(state: .backup, holder: "swarm3", since: .milliseconds(100))
    status.report.roles[0].effectivePriority = 1
    return status
  }()

  private static let standby: ClusterView.KnownReport = report(priority: 150)

  static let cases: [Case] = [
    Case(
      testDescription: "the Backup with the highest priority", swarm2: standby, swarm3: report(priority: 100),
      summary: "swarm2 is next, and ready"),
    Case(
      testDescription: "the holder's answer counts", status: swarm1(successor: "swarm3"), swarm2: standby,
      swarm3: standby,
      summary: "swarm3 is next, and ready"),
    Case(
      testDescription: "unhealthy, but still the highest", swarm2: report(priority: 150, problem: "docker is down"),
      swarm3: report(priority: 100), summary: "swarm2 is next, but not ready: docker is down"),
    Case(
      testDescription: "drained", swarm2: report(priority: 150, isDrained: true),
      summary: "swarm2 is next, but not ready: it is drained"),
    Case(
      testDescription: "receives no advertisements", swarm2: report(priority: 150, holder: nil),
      summary: "swarm2 is next, but not ready: it does not receive the advertisements of swarm1"),
    Case(
      testDescription: "reports cross shortly after a transition of the holder", status: swarm1(since: .seconds(1)),
      swarm2: report(priority: 150, holder: nil), summary: "swarm2 is next, and ready"),
    Case(
      testDescription: "an advertisement shows a move before any report",
      status: swarm1(state: .backup, holder: "swarm3"), swarm2: report(priority: 150, holder: nil),
      swarm3: report(priority: 100, holder: nil), summary: "swarm2 is next, and ready"),
    Case(
      testDescription: "a report from a pause of the holder names its stand-in",
      swarm2: report(priority: 150, holder: "swarm3"), swarm3: report(priority: 100),
      summary: "swarm2 is next, and ready"),
    Case(
      testDescription: "follows a node that does not report", swarm2: report(priority: 150, holder: "swarm3"),
      summary: "swarm2 is next, but not ready: it does not receive the advertisements of swarm1"),
    Case(
      testDescription: "reports cross when this node has handed over", status: handedOver, swarm2: standby,
      swarm3: report(priority: 100), summary: "swarm2 is next, and ready"),
    Case(
      testDescription: "another file", swarm2: report(priority: 150, digest: "b2"),
      summary: "swarm2 is next, and ready"),
    Case(
      testDescription: "another file since a moment",
      swarm2: report(priority: 150, digest: "b2", unchanged: .seconds(1)),
      summary: "swarm2 is next, and ready"),
    Case(
      testDescription: "a file without one of the addresses",
      status: changed(swarm1()) { $0.report.roles[0].addresses.append(ip(40)) },
      swarm2: report(priority: 150, digest: "b2"),
      summary: "swarm2 is next, but not ready: its cluster file lacks 10.0.10.40"),
    Case(
      testDescription: "an old report says nothing", status: swarm1(successor: "swarm3"),
      swarm2: report(priority: 150, age: .seconds(4)),
      swarm3: report(priority: 100), summary: "swarm3 is next, and ready"),
    Case(
      testDescription: "no reports",
      summary:
        "no other node can take over: swarm2 and swarm3 do not answer"),
    Case(
      testDescription: "the others do not participate",
      swarm2: report(priority: 150, state: .initialize, holder: nil, problem: "eth0 is down"),
      swarm3: report(priority: 100, state: .initialize, holder: nil),
      summary: "no other node can take over: swarm2: eth0 is down"),
    Case(
      testDescription: "this node is next, behind a holder without reports",
      status: swarm1(state: .backup, holder: "swarm2", successor: "swarm1"), summary: "swarm1 is next, and ready"),
    Case(
      testDescription: "no node holds it", status: swarm1(state: .backup, holder: nil),
      swarm2: report(priority: 150, holder: nil), summary: "no other node can take over: none participates"),
  ]

  @Test("The summary names the successor, and says whether it is ready", arguments: cases)
  func standby(_ situation: Case) throws {
    var reports: [String: ClusterView.KnownReport] = [:]
    reports["swarm2"] = situation.swarm2
    reports["swarm3"] = situation.swarm3
    let view = clusterView(situation.status, reports: reports)
    #expect(view.summary.addresses.map(\.successorSentence) == [situation.summary])
    #expect(view.nodes.map(\.node) == ["swarm1", "swarm2", "swarm3"])
    #expect(view.nodes.map { $0.report != nil } == [true, situation.swarm2 != nil, situation.swarm3 != nil])
  }

  struct Situation: Sendable, CustomTestStringConvertible {
    var testDescription: String
    var status: LocalState = swarm1()
    var swarm2: ClusterView.KnownReport? = ClusterViewTests.standby
    var swarm3: ClusterView.KnownReport? = report(priority: 100)
    var holders: [String] = ["swarm1"]
    var problems: [String] = []
    var level = ClusterSummary.Level.ok
  }

  private static func changed(_ status: LocalState, _ change: (inout LocalState) -> Void) -> LocalState {
    var status = status
    change(&status)
    return status
  }

  private static let drained = report(priority: 1, state: .initialize, holder: nil, isDrained: true)

  static let situations: [Situation] = [
    Situation(testDescription: "all is well"),
    Situation(
      testDescription: "the last node has another file", swarm3: report(priority: 100, digest: "b2"),
      problems: [
        "the configuration of swarm3 differs from that of swarm1 and swarm2 (`vipctl edit` shows the difference, and gives all nodes the same file)"
      ], level: .warning),
    Situation(
      testDescription: "a new file is being rolled out",
      swarm3: report(priority: 100, digest: "b2", unchanged: .seconds(1))),
    Situation(
      testDescription: "the holder's host died a moment ago, and its last report is older than the takeover",
      status: swarm1(since: .seconds(1)),
      swarm2: report(priority: 250, state: .active, holder: "swarm2", age: .seconds(3)),
      problems: [
        "swarm2: it stopped answering 3 s ago (check its host and its link; if both work, run `vipctl status` there)"
      ], level: .warning),
    Situation(
      testDescription: "an old holder's next report follows", status: swarm1(since: .milliseconds(300)),
      swarm2: report(priority: 250, state: .active, holder: "swarm2")),
    Situation(
      testDescription: "two holders",
      status: changed(swarm1()) { $0.elections[0].holders = ["swarm1", "swarm2"] },
      swarm2: report(priority: 150, state: .active, holder: "swarm2", unchanged: .seconds(5)),
      holders: ["swarm1", "swarm2"],
      problems: [
        "10.0.10.39: swarm1 and swarm2 hold it at the same time (`vipctl doctor` on each shows what it receives)"
      ], level: .critical),
    Situation(
      testDescription: "one of three nodes is dead", swarm3: report(priority: 100, age: .seconds(60)),
      problems: [
        "swarm3: it stopped answering 1 min ago (check its host and its link; if both work, run `vipctl status` there)"
      ], level: .warning),
    Situation(
      testDescription: "the holder has returned, and its first report follows",
      status: swarm1(state: .backup, holder: "swarm2"), swarm2: report(priority: 250),
      holders: ["swarm2"], level: .starting),
    Situation(
      testDescription: "this node is adding the address",
      status: changed(swarm1(since: .milliseconds(10))) { $0.report.roles[0].isInstalled = false }, level: .starting),
    Situation(
      testDescription: "vipd was stopped there", swarm3: report(priority: 100, isStopped: true, age: .seconds(5)),
      problems: ["swarm3: vipd was stopped 5 s ago (check vipd there)"], level: .warning),
    Situation(
      testDescription: "every node is drained by force",
      status: changed(swarm1(state: .initialize, holder: nil)) {
        $0.report.isDrained = true
        $0.report.health = NodeHealth(isHealthy: false, problems: [drain])
      }, swarm2: drained, swarm3: drained, holders: [],
      problems: [
        "10.0.10.39: no node holds it: every node is drained (`vipctl resume` on one of them)",
        "swarm1: drained by an admin", "swarm2: drained by an admin", "swarm3: drained by an admin",
      ], level: .critical),
    Situation(
      testDescription: "this node was unplugged",
      status: changed(swarm1(state: .initialize, holder: nil)) { $0.elections[0].isCutOff = true },
      swarm2: report(priority: 150, age: .seconds(9)), swarm3: nil, holders: [],
      problems: ["swarm1: it is cut off from the other nodes, which may still be serving (ask swarm2, 10.0.10.32)"],
      level: .critical),
    Situation(
      testDescription: "it was unplugged a moment ago, and the last reports name it as the holder",
      status: changed(swarm1(state: .initialize, holder: nil, since: .seconds(1))) {
        $0.elections[0].isCutOff = true
      },
      swarm2: report(priority: 150, age: .seconds(2)), swarm3: nil, holders: [],
      problems: ["swarm1: it is cut off from the other nodes, which may still be serving (ask swarm2, 10.0.10.32)"],
      level: .critical),
    Situation(
      testDescription: "a check fails that this address does not need",
      swarm2: {
        var known = standby
        known.report.health = NodeHealth(
          isHealthy: false, problems: [Problem(.tracker, "proxy fails: connection refused")])
        return known
      }(), problems: ["swarm2: proxy fails: connection refused"], level: .warning),
    Situation(
      testDescription: "the service has failed everywhere",
      status: changed(swarm1()) {
        $0.report.roles[0].setFault("proxy fails", .outage)
        $0.report.health = NodeHealth(isHealthy: false, problems: [Problem(.tracker, "proxy fails: refused")])
      }, swarm2: report(priority: 30, problem: "proxy fails"), swarm3: report(priority: 20, problem: "proxy fails"),
      problems: [
        "10.0.10.39: swarm1 holds it, but proxy fails; no other node is better", "swarm1: proxy fails: refused",
        "swarm2: proxy fails", "swarm3: proxy fails",
      ], level: .critical),
    Situation(
      testDescription: "a node that never answered",
      status: swarm1(), swarm3: nil,
      problems: [
        "swarm3: no vipd messages have arrived from there, so it is unknown whether it would take over (start vipd there; if it runs with the cluster key, allow UDP port 9112 between the nodes)"
      ], level: .warning),
  ]

  @Test("The summary names the holders and the problems", arguments: situations)
  func verdict(_ situation: Situation) {
    var reports: [String: ClusterView.KnownReport] = [:]
    reports["swarm2"] = situation.swarm2
    reports["swarm3"] = situation.swarm3
    let summary = clusterView(situation.status, reports: reports).summary
    #expect(summary.problems.map(\.description) == situation.problems)
    #expect(summary.level == situation.level)
    #expect(summary.addresses.map(\.holders) == [situation.holders])
  }

  @Test(
    "The holder's problem decides about the verdict",
    arguments: [
      (Impact.outage, "critical, 10.0.10.39 is unhealthy"), (.harmless, "warning, 10.0.10.39 is held"),
      (.unknown, "warning, 10.0.10.39 is not checked yet"),
    ])
  func service(_ impact: Impact, _ expected: String) throws {
    var holder = report(priority: 250, state: .active, holder: "swarm2", problem: "a check is down")
    holder.report.roles[0].impact = impact
    holder.report = try #require(holder.report.received)
    let reports = ["swarm2": holder, "swarm3": report(priority: 100, holder: "swarm2")]
    let summary = clusterView(swarm1(state: .backup, holder: "swarm2"), reports: reports)
      .summary
    #expect("\(summary.level.rawValue), \(summary.verdict)" == expected)
  }

  @Test("A node without a report is never OK, and a reload does not hide it")
  func missingReport() {
    func line(_ change: (inout LocalState) -> Void) -> String {
      clusterView(Self.changed(swarm1(), change), reports: ["swarm2": Self.standby]).summary.firstLine
    }
    #expect(line { $0.peers[1].isReportAwaited = true }.hasPrefix("STARTING: no report has arrived from swarm3 yet; "))
    #expect(line { $0.file.loaded = .zero }.hasPrefix("WARNING: no vipd messages arrive from swarm3"))
  }

  @Test("A container that is starting on the holder does not hide a dead node")
  func startingContainer() {
    let status = Self.changed(swarm1()) { $0.report.roles[0].setFault("its container is starting", .unknown) }
    var reports = ["swarm2": Self.standby, "swarm3": Self.standby]
    #expect(clusterView(status, reports: reports).summary.level == .starting)
    reports["swarm3"]?.age = .seconds(60)
    #expect(clusterView(status, reports: reports).summary.firstLine.hasPrefix("WARNING: swarm3 does not answer"))
  }

  @Test("A holder without vipd, or another host with the address, is never called held")
  func doubts() {
    var status = swarm1(state: .backup, holder: "swarm2")
    status.peers[0].lastAdvertisement = .milliseconds(100)
    #expect(
      clusterView(status, reports: [:]).summary.verdict == "10.0.10.39 is in an unknown state")
    status = swarm1()
    status.report.health.problems = [Problem(.addressConflict, address: "10.0.10.39", "another host claims it")]
    #expect(clusterView(status, reports: [:]).summary.verdict == "10.0.10.39 is in doubt")
  }

  @Test(
    "The verdict is the strongest word for which there is evidence",
    arguments: [
      (CheckSummary.absent, Reachability.Result.unknown, 60, "is held (no health check)"),
      (.failing, .unknown, 60, "is held"),
      (.passing, .unknown, 60, "passes its checks"), (.passing, .reachable, 60, "is reachable from swarm2"),
      (.passing, .unreachable, 60, "is unreachable"), (.passing, .unreliable, 60, "is in doubt"),
      // What a standby has seen of the previous holder does not count.
      (.passing, .reachable, 1, "passes its checks"), (.passing, .unreachable, 1, "passes its checks"),
    ])
  func words(checks: CheckSummary, outside: Reachability.Result, secondsHeld: Int, expected: String) throws {
    var status = swarm1(since: .seconds(secondsHeld))
    status.report.roles[0].checks = checks
    var standby = Self.standby
    standby.report.roles[0].reachability = Reachability(result: outside, hasSucceeded: true)
    standby.report = try #require(standby.report.received)
    #expect(
      clusterView(status, reports: ["swarm2": standby]).summary.verdict
        == "10.0.10.39 \(expected)")
  }

  @Test("An address conflict is named as the cause only of its own address", arguments: ["10.0.10.39", "10.0.10.40"])
  func conflictAsCause(address: String) {
    var status = swarm1(since: .seconds(60))
    status.report.health.problems = [Problem(.addressConflict, address: address, "another host claims it")]
    var standby = Self.standby
    standby.report.roles[0].reachability = Reachability(result: .unreachable, hasSucceeded: true)
    let headline = Headline(summary: clusterView(status, reports: ["swarm2": standby]).summary).text
    let cause = address == "10.0.10.39" ? ": another host claims 10.0.10.39" : ""
    #expect(headline == "10.0.10.39 is unreachable" + cause)
  }

  @Test("A standby that has lost its own link does not make the address unreachable")
  func brokenObserver() {
    var standby = Self.standby
    standby.report.roles[0].reachability = Reachability(result: .unreachable, hasSucceeded: true).withoutFailure
    standby.report.health.problems = [Problem(.blocked, virtualRouter: "ingress", "eth0 is down")]
    #expect(
      clusterView(swarm1(), reports: ["swarm2": standby]).summary.addresses.map(\.state) == [
        .healthy
      ])
  }

  @Test("The first line names the address that fails")
  func oneOfTwo() {
    var status = swarm1()
    status.elections.append(status.elections[0])
    status.elections[1].name = "mail"
    status.elections[1].addresses = [ip(40)]
    status.report.roles += report(priority: 200, state: .active, problem: "postfix fails").report.roles
    status.report.roles[1].name = "mail"
    #expect(clusterView(status, reports: [:]).summary.verdict == "10.0.10.40 is unhealthy")
  }

  @Test("The holder records each begin and end of an outage once, also behind an entry from a clock that is ahead")
  func outages() throws {
    let now = Duration.seconds(1_800_000_000)
    let future = (now + .seconds(60)).timestamp()
    var history = [
      HistoryEntry(time: future, virtualRouter: "ingress", kind: .move(from: "swarm2", to: "swarm1"), cause: "")
    ]
    var role = swarm1().report.roles[0]
    for impact in [Impact.harmless, .outage, .outage, .unknown, .harmless, .harmless] {
      role.setFault("proxy fails", impact)
      history += [HistoryEntry(healthChangeOf: role, on: "swarm1", history: history, at: now)].compactMap(\.self)
    }
    #expect(history.map(\.isHealthy) == [nil, false, true])
    #expect(history.map(\.time) == history.map(\.time).uniqued.sorted())
    let summary = clusterView(swarm1(), reports: [:], history: history).summary
    #expect(summary.addresses.map(\.movesLastHour) == [1])
  }

  @Test("A problem keeps its kind on its way from another node, whatever its text says, and brings no commands")
  func kinds() {
    var status = swarm1()
    var lookalike = Problem(
      .tracker, severity: .critical, subject: "t", "ingress: failing since today, and drained by an admin")
    lookalike.fix.commands = ["reboot"]
    status.report.health.problems = [lookalike, Problem(.failedHook, virtualRouter: "ingress", "no")]
    var standby = Self.standby
    standby.report.health = status.report.limited.health
    let problems = clusterView(
      status, reports: ["swarm2": standby, "swarm3": report(priority: 100)]
    ).summary
      .problems
    #expect(
      problems.map { "\($0.node ?? "") \($0.kind.rawValue) \($0.severity)" } == [
        "swarm1 failed_hook critical", "swarm1 tracker warning", "swarm2 tracker warning",
        "swarm2 failed_hook warning",
      ])
    #expect(problems.flatMap(\.fix.commands) == [])
  }

  @Test("Long output of trackers and hooks pushes no role or transition out of a report")
  func size() throws {
    var status = swarm1()
    let long = String(repeating: "ä", count: 10_000)
    status.report.health = NodeHealth(
      isHealthy: false, problems: Array(repeating: Problem(.tracker, subject: long, long, advice: long), count: 100))
    status.report.trackers = Array(repeating: .init(name: "t", up: false, detail: long), count: 100)
    let transitions = Array(
      repeating: ControlEvent(time: wallClock.timestamp(), kind: .transition, message: long), count: 100)
    let report = ReportMessage(limiting: status.report, transitions: transitions, moves: [], standbyChanges: [])
    // The encoder drops transitions and roles from a report that is too long.
    let received = try #require(ReportMessage(decoding: report.encoded))
    #expect(received.report.roles.map(\.name) == ["ingress"])
    #expect(received.transitions.count == report.transitions.count)
  }

  @Test("A role in a hello counts, and not the one in an older report")
  func roleFromHello() {
    var status = swarm1()
    status.elections[0].memberRoles["swarm2"] = MemberRole(state: .backup, since: .zero)
    let summary = clusterView(status, reports: ["swarm2": report(priority: 150, state: .active)]).summary
    #expect(summary.addresses.map(\.successorSentence) == ["swarm2 is next, and ready"])
  }

  @Test("The first line names the cause, and its effect")
  func firstLine() {
    func line(_ swarm2: ClusterView.KnownReport, _ swarm3: ClusterView.KnownReport) -> String {
      clusterView(swarm1(), reports: ["swarm2": swarm2, "swarm3": swarm3]).summary.firstLine
    }
    let dead = report(priority: 100, age: .seconds(60))
    #expect(line(Self.standby, Self.standby) == "OK, 10.0.10.39 passes its checks")
    #expect(
      line(Self.standby, dead) == "WARNING: swarm3 does not answer; 10.0.10.39 passes its checks; swarm1 holds it")
    #expect(
      line(report(priority: 30, problem: "proxy fails"), dead)
        == "WARNING: swarm3 does not answer; 10.0.10.39 passes its checks; swarm1 holds it; no standby is ready")
    #expect(
      line(dead, dead) == "WARNING: swarm2 and swarm3 do not answer, so 10.0.10.39 has no standby; swarm1 holds it")

    var booted = Self.standby
    booted.report.roles[0].setFault("proxy is not checked yet", .unknown)
    #expect(
      line(Self.standby, booted)
        == "STARTING: the health checks of swarm3 have no result yet; 10.0.10.39 passes its checks")
    #expect(line(booted, dead).hasPrefix("WARNING: swarm3 does not answer"))
  }

  @Test(
    "The time since the last move continues across the holder's restart",
    arguments: [(StateName.initialize, 605), (.backup, 5)])
  func sinceRestart(earlierState: StateName, seconds: Int) {
    var log = HistoryLog()
    _ = log.add(
      HistoryEntry(
        time: "2026-03-01T12:00:00.000Z", virtualRouter: "ingress", kind: .move(from: nil, to: "swarm1"), cause: ""))
    let transition = ControlEvent(
      time: "2026-03-01T12:10:00.000Z", kind: .transition, message: "", virtualRouter: "ingress", from: earlierState,
      to: .active)
    _ = log.add(HistoryEntry(transition))
    let view = ClusterView(
      swarm1(since: .seconds(5)), reports: [:], earlierTenures: log.earlierTenures(localNode: "swarm1"),
      wallClock: wallClock)
    #expect(view.summary.addresses[0].since == .seconds(seconds))
  }

  @Test("A standby whose host answers may lack only the key, so the successor is unknown")
  func standbyWithoutKey() {
    let status = Self.changed(swarm1()) { $0.peers[0].contact = .hostOnly }
    #expect(
      clusterView(status, reports: [:]).summary.addresses.map(\.successorSentence) == [
        "it is unknown which node is next"
      ])
  }

  @Test("An unhealthy holder beside a drained node brings the advice to resume that node")
  func drainedRescuer() {
    let status = Self.changed(swarm1()) { $0.report.roles[0].setFault("proxy fails", .outage) }
    let summary = clusterView(status, reports: ["swarm2": report(priority: 1, isDrained: true)]).summary
    #expect(summary.problems.first?.fix.advice?.contains("vipctl resume") == true)
  }
}
