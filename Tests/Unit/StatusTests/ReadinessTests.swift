import Failover
import ProblemTypes
import Testing
import TextOutput

@testable import Status

/// What the reports say against swarm2, the successor of swarm1, when a command asks for new evidence.
struct ReadinessTests {
  struct Facts: Sendable {
    var local = swarm1()
    var reports = ["swarm2": report(priority: 150), "swarm3": report(priority: 100)]
    /// The nodes that have responded to the command's request: in full, and only with their probes.
    var checked = ["swarm2"]
    var probed: [String] = []

    var view: ClusterView {
      func recheck(of node: String) -> Rechecks.Message {
        Rechecks.Message(
          request: .seconds(100), responses: ["swarm1": .seconds(checked.contains(node) ? 100 : 50)],
          probeResponses: ["swarm1": .seconds(probed.contains(node) ? 100 : 50)])
      }
      var local = local
      var reports = reports
      local.recheck = recheck(of: "swarm1")
      for node in reports.keys { reports[node]?.recheck = recheck(of: node) }
      return clusterView(local, reports: reports)
    }

    /// With `failover: true`, these nodes have last found the port of swarm2 closed, and all other ports are open.
    mutating func survey(closedFor observers: [String] = [], probed: [String]) {
      self.probed = probed
      local.elections[0].failsOver = true
      local.elections[0].verifiedPort = 443
      func result(of node: String) -> Reachability {
        let closed = observers.contains(node) ? ["swarm2"] : []
        let open = ["swarm1", "swarm2", "swarm3"].filter { $0 != node && !closed.contains($0) }
        return Reachability(result: .reachable, portSurvey: PortSurvey(openNodes: open, closedNodes: closed))
      }
      local.report.roles[0].reachability = result(of: "swarm1")
      for node in reports.keys { reports[node]?.report.roles[0].reachability = result(of: node) }
    }

    /// The new runs of these checks have failed on swarm2, and on the holder.
    mutating func fail(_ checks: [String], onHolder: [String]) {
      checked = ["swarm1", "swarm2"]
      reports["swarm2"]?.report.roles[0].failedRuns = checks
      local.report.roles[0].failedRuns = onHolder
    }

    /// The new run of app has failed on both, and on these nodes by a timeout.
    mutating func timeOut(on nodes: [String]) {
      fail(["app"], onHolder: ["app"])
      if nodes.contains("swarm1") { local.report.roles[0].timedOutRuns = ["app"] }
      if nodes.contains("swarm2") { reports["swarm2"]?.report.roles[0].timedOutRuns = ["app"] }
    }

    mutating func loseVLAN(on nodes: [String]) {
      for node in nodes {
        var loss = Problem(.silentNetwork, virtualRouter: "ingress", subject: node, "lost")
        loss.peer = "swarm1"
        reports[node]?.report.health.problems.append(loss)
      }
    }
  }

  struct Row: Sendable, CustomTestStringConvertible {
    let testDescription: String
    let expected: [Concern]
    var facts = Facts()

    init(_ name: String, _ expected: [Concern], _ change: (inout Facts) -> Void) {
      testDescription = name
      self.expected = expected
      change(&facts)
    }
  }

  static let closed = Concern.closedPort(port: "port 443")
  static let unsurveyed = Concern.unsurveyedPort(port: "port 443")
  static let rows: [Row] = [
    Row("only the successor has responded", []) { _ in },
    Row("all but the successor have", [.oldEvidence]) { $0.checked = ["swarm1", "swarm3"] },
    Row("its probes alone do not count", [.oldEvidence]) {
      $0.checked = []
      $0.probed = ["swarm2"]
    },
    Row("its last run has failed", [.failedRun(check: "app")]) {
      $0.fail(["app"], onHolder: [])
      $0.checked = []
    },
    Row("so has the holder's new run", []) { $0.fail(["app"], onHolder: ["app"]) },
    Row("the holder's has only timed out", [.failedRun(check: "app")]) { $0.timeOut(on: ["swarm1"]) },
    Row("both have timed out", []) { $0.timeOut(on: ["swarm1", "swarm2"]) },
    Row("it has timed out, and the holder's has failed outright", []) { $0.timeOut(on: ["swarm2"]) },
    Row("the holder's failed run is old", [.oldEvidence]) {
      $0.fail(["app"], onHolder: ["app"])
      $0.checked = ["swarm2"]
    },
    Row("only the holder's failed run is new", [.oldEvidence]) {
      $0.fail(["app"], onHolder: ["app"])
      $0.checked = ["swarm1"]
    },
    Row("a shared failure hides no other", [.failedRun(check: "web")]) { $0.fail(["app", "web"], onHolder: ["app"]) },
    Row("it does not list all of its failed runs", [.failedRun(check: "app")]) {
      $0.fail([], onHolder: ["app"])
      $0.reports["swarm2"]?.report.roles[0].unlistedFailedRun = "app"
    },
    Row("the holder does not list them", [.failedRun(check: "app")]) {
      $0.fail(["app"], onHolder: [])
      $0.local.report.roles[0].unlistedFailedRun = "app"
    },
    Row("its port was open before the command", [unsurveyed]) { $0.survey(probed: []) },
    Row("a holder with a failing check finds it open", []) { $0.survey(probed: ["swarm1"]) },
    Row("only a third node has looked yet", []) { $0.survey(closedFor: ["swarm1"], probed: ["swarm3"]) },
    Row("one finds it closed, and one is still to look", [unsurveyed]) {
      $0.survey(closedFor: ["swarm1"], probed: ["swarm1"])
    },
    Row("the old survey of a drained node neither helps nor delays", [closed]) {
      $0.reports["swarm3"] = report(priority: 1, isDrained: true)
      $0.survey(closedFor: ["swarm1"], probed: ["swarm1"])
    },
    Row("a third node still hears the holder", [.silentNetwork(holder: "swarm1")]) { $0.loseVLAN(on: ["swarm2"]) },
    Row("no standby does", []) { $0.loseVLAN(on: ["swarm2", "swarm3"]) },
    Row("in a pair, nobody can tell", []) {
      $0.loseVLAN(on: ["swarm2"])
      $0.reports["swarm3"]?.age = .seconds(60)
    },
    Row("it has lost a route that the holder has not had since its boot", []) {
      $0.reports["swarm2"]?.report.roles[0].routeGaps = [.ipv4: .lasting]
      $0.local.report.roles[0].unroutedFamilies = [.ipv4]
    },
    Row("the holder lacks only the other family's route", [.lostRoute(gap: .lasting)]) {
      $0.reports["swarm2"]?.report.roles[0].routeGaps = [.ipv4: .lasting]
      $0.local.report.roles[0].unroutedFamilies = [.ipv6]
    },
    Row("no concern hides another", [.lostRoute(gap: .lasting), closed, .unprovenRepair]) {
      $0.survey(closedFor: ["swarm1", "swarm3"], probed: ["swarm1", "swarm3"])
      $0.reports["swarm2"]?.report.roles[0].routeGaps = [.ipv4: .lasting]
      $0.reports["swarm2"]?.report.roles[0].isRepairUnproven = true
    },
  ]

  @Test(arguments: rows)
  func concerns(row: Row) {
    #expect(row.facts.view.readiness(since: .seconds(100)).values.first?["swarm2"] == row.expected)
  }

  @Test("A successor without its VLAN is not ready, and the headline does not deny that a third node is")
  func lostVLAN() {
    var facts = Facts()
    facts.loseVLAN(on: ["swarm2"])
    let summary = facts.view.summary
    #expect(summary.addresses[0].nextInWords == "swarm2, not ready: its switch port may lack the VLAN")
    #expect(summary.problems.map(\.kind) == [.oneWay] && !summary.firstLine.contains("no standby"))
  }

  @Test(
    "In an outage, the advice names a drained standby, and what else speaks against it", arguments: [true, false])
  func adviceToResume(hasRoute: Bool) {
    var facts = Facts()
    facts.reports["swarm3"] = report(priority: 1, isDrained: true)
    facts.reports["swarm3"]?.report.roles[0].routeGaps = hasRoute ? [:] : [.ipv4: .lasting]
    facts.reports["swarm2"]?.report.roles[0].setFault("app fails", .outage)
    facts.reports["swarm2"]?.report.roles[0].reachability = Reachability(result: .unreachable, hasSucceeded: true)
    let advice = facts.view.summary.problems.first { $0.severity == .critical }?.fix.advice
    #expect(advice?.contains("`vipctl resume` on swarm3") == true, "\(advice ?? "none")")
    #expect(advice?.contains("default route") == !hasRoute, "\(advice ?? "none")")
  }

  @Test("The JSON has the concerns, and one from a later version is skipped")
  func json() throws {
    var facts = Facts()
    facts.reports["swarm2"]?.report.roles[0].routeGaps = [.ipv4: .brief]
    facts.reports["swarm2"]?.report.roles[0].isRepairUnproven = true
    let text = try JSON.document(facts.view.summary.addresses[0]).replacing("unproven_repair", with: "later")
    #expect(try JSON.decode(AddressSummary.self, from: text.utf8).readiness["swarm2"] == [.lostRoute(gap: .brief)])
  }

  @Test("The facts that are not in the JSON reach the other nodes")
  func wire() {
    var sent = report(priority: 150).report
    sent.roles[0].failedRuns = ["app", "web"]
    sent.roles[0].timedOutRuns = ["web"]
    sent.roles[0].unroutedFamilies = [.ipv6]
    sent.roles[0].areHooksOnlyRetried = true
    sent.roles[0].reachability = Reachability(result: .unreliable, lossPercent: 30)
    sent.restartObstacle = "vipd.yaml is invalid"
    #expect(sent.received == sent)
  }
}
