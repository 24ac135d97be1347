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
      local.report.survey(open: ["swarm3"], closed: ["swarm2"])
      successor.report.survey(open: ["swarm1", "swarm3"])
      other.report.survey(open: ["swarm1"], closed: ["swarm2"])
    }

    mutating func closeLocalPort() {
      successor.report.survey(closed: ["swarm1"])
      other.report.survey(closed: ["swarm1", "swarm2"])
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
    demoted.local.report.health.problems = [Problem(.demoted, virtualRouter: "ingress", "demoted")]
    var expiry = DemotionExpiry()
    let timeline = [(0, demoted), (599, demoted), (600, demoted), (601, row.situation), (602, demoted)]
    let expirations = timeline.map { second, situation in
      !expiry.evaluate(situation.view.expiryEvidence, at: Instant(sinceBoot: .seconds(second))).isEmpty
    }
    #expect(expirations == [false, false, row.applies, false, false])
  }
}

extension NodeReport {
  fileprivate mutating func survey(open: [String] = [], closed: [String] = []) {
    roles[0].reachability = Reachability(portSurvey: PortSurvey(openNodes: open, closedNodes: closed))
  }
}
