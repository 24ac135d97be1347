import Failover
import NetworkTypes
import ProblemTypes
import Testing

@testable import Status

/// When a standby demotes itself, when that ends, and what the status says about standbys that clients may not reach.
struct ClosedStandbyTests {
  /// swarm2 holds the address, and answers. No node can connect to swarm1.
  struct Situation: Sendable {
    var local = swarm1(state: .backup, holder: "swarm2", successor: "swarm1")
    var holder = report(priority: 150, state: .active, holder: "swarm2")
    var other = report(priority: 100, holder: "swarm2")

    init() {
      local.elections[0].failsOver = true
      local.elections[0].verifiedPort = 443
      local.report.survey(open: ["swarm2", "swarm3"], result: .reachable)
      holder.report.survey(open: ["swarm3"], closed: ["swarm1"], result: .unknown)
      other.report.survey(open: ["swarm2"], closed: ["swarm1"], result: .reachable)
    }

    mutating func demote(_ kind: Demotion.Kind = .closedStandby) {
      local.elections[0].demotion = Demotion(kind, cause: "it is closed")
      local.report.roles[0].isDemoted = true
    }

    mutating func closeHolder() {
      local.report.survey(open: ["swarm3"], closed: ["swarm2"], result: .reachable)
      other.report.survey(closed: ["swarm1", "swarm2"], result: .reachable)
    }

    var view: ClusterView { clusterView(local, reports: ["swarm2": holder, "swarm3": other]) }
  }

  struct Row: Sendable, CustomTestStringConvertible {
    let testDescription: String
    /// When the change comes; nil for never.
    let second: Int?
    var situation = Situation()

    init(_ description: String, at second: Int? = nil, _ change: (inout Situation) -> Void) {
      testDescription = description
      self.second = second
      change(&situation)
    }
  }

  private func firstSecond(of action: DemotionPolicy.Action, in situation: Situation) -> Int? {
    var policy = DemotionPolicy()
    return (0..<10).first { second in
      policy.evaluate(situation.view.policyEvidence, at: Instant(sinceBoot: .seconds(second))).contains(action)
    }
  }

  static let beginnings: [Row] = [
    Row("all conditions hold", at: 4) { _ in },
    Row("it is drained", at: 4) { $0.local.report.isDrained = true },
    Row("it cannot connect out either", at: 4) { $0.local.report.survey(closed: ["swarm2"], result: .unreachable) },
    Row("no health check") { $0.local.report.roles[0].checks = .absent },
    Row("a check fails") { $0.local.report.roles[0].checks = .failing },
    Row("one node can connect") { $0.other.report.survey(open: ["swarm1", "swarm2"], result: .reachable) },
    Row("the holder's own port is closed too") { $0.closeHolder() },
    Row("the virtual address does not answer") { situation in
      situation.local.report.roles[0].reachability?.result = .unreachable
      situation.other.report.roles[0].reachability?.result = .unreachable
    },
    Row("the surveys are older than its start, or come from version 0.11") { situation in
      situation.holder.report.roles[0].reachability?.portSurvey?.liveClosedNodes = nil
      situation.other.report.roles[0].reachability?.portSurvey?.liveClosedNodes = nil
    },
    Row("an earlier demotion has expired without a repair") {
      $0.local.elections[0].demotion = Demotion(.expired, cause: "")
    },
    Row("a database's address") { $0.local.elections[0].followsPrimary = true },
    Row("no `failover`") { $0.local.elections[0].failsOver = false },
  ]

  @Test("A standby demotes itself only if all conditions hold for four seconds", arguments: beginnings)
  func beginning(_ row: Row) {
    #expect(firstSecond(of: .demoteStandby(row.situation.local.elections[0].vrid), in: row.situation) == row.second)
  }

  static let ends: [Row] = [
    Row("nothing has changed") { _ in },
    Row("one node can connect", at: 0) { $0.other.report.survey(open: ["swarm1", "swarm2"], result: .reachable) },
    Row("the holder answers only on the virtual address", at: 4) { $0.closeHolder() },
    Row("the holder answers on neither") { situation in
      situation.closeHolder()
      situation.local.report.roles[0].reachability?.result = .unreachable
      situation.other.report.roles[0].reachability?.result = .unreachable
    },
  ]

  @Test("That demotion ends as soon as something speaks against it", arguments: ends)
  func end(_ row: Row) {
    var situation = row.situation
    situation.demote()
    #expect(firstSecond(of: .restore(situation.local.elections[0].vrid), in: situation) == row.second)
  }

  @Test(
    "A lone survivor is critical if it is demoted, and its port was closed at the last test",
    arguments: [Demotion.Kind.closedStandby, .closedHolder, nil], [true, false])
  func loneSurvivor(kind: Demotion.Kind?, wasClosed: Bool) {
    var situation = Situation()
    situation.local = swarm1()
    if let kind { situation.demote(kind) }
    situation.holder.age = .seconds(9)
    situation.other.age = .seconds(60)
    if !wasClosed { situation.holder.report.survey(open: ["swarm1"], result: .unknown) }
    let isCritical = kind == .closedStandby || (kind != nil && wasClosed)
    #expect(situation.view.summary.level == (isCritical ? .critical : .warning))
  }

  @Test("A standby whose IP packets are lost is not ready, unless its port is open", arguments: [false, true])
  func muteStandby(isOpen: Bool) throws {
    var local = swarm1()
    local.report.roles[0].muteStandbys = ["swarm2"]
    if isOpen { local.report.survey(open: ["swarm2"], result: .unknown) }
    #expect(local.report.received == local.report)
    let view = clusterView(local, reports: ["swarm2": report(priority: 150), "swarm3": report(priority: 100)])
    #expect(view.summary.addresses[0].isReady == isOpen)
    #expect(view.refusedNodes == (isOpen ? [] : ["swarm2"]))
  }
}

extension NodeReport {
  fileprivate mutating func survey(open: [String] = [], closed: [String] = [], result: Reachability.Result) {
    let survey = PortSurvey(openNodes: open, closedNodes: closed).updated(liveNodes: closed)
    roles[0].reachability = Reachability(result: result, hasSucceeded: true, portSurvey: survey)
  }
}
