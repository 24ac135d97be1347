// When a holder drains itself: each row takes one condition away from a situation in which it does.

import Failover
import NetworkTypes
import ProblemTypes
import Testing

@testable import Status

struct SelfDrainRuleTests {
  /// swarm1 holds the address, and swarm2 is next. Both standbys cannot connect to the address, but to each other.
  struct Situation: Sendable {
    var local = swarm1()
    var successor = standby(reaching: "swarm3")
    var other = standby(reaching: "swarm2")
    var fourth: ClusterView.KnownReport?

    init() {
      local.elections[0].failsOver = true
      local.nodeNames.append("swarm4")
      local.peers.append(PeerState(name: "swarm4", address: ip(34)))
    }

    private static func standby(reaching node: String) -> ClusterView.KnownReport {
      var known = report(priority: 100)
      known.result = Reachability(
        result: .unreachable, detail: "port 443 times out", hasSucceeded: true,
        crossCheck: CrossCheck(openNodes: [node]))
      return known
    }

    mutating func addFourth(seeing result: Reachability.Result) {
      fourth = report(priority: 50)
      fourth?.result = Reachability(result: result, hasSucceeded: true)
    }

    var view: ClusterView {
      clusterView(local, reports: ["swarm2": successor, "swarm3": other, "swarm4": fourth].compactMapValues(\.self))
    }
  }

  struct Row: Sendable, CustomTestStringConvertible {
    let testDescription: String
    let drains: Bool
    var situation = Situation()

    init(_ description: String, drains: Bool = false, _ change: (inout Situation) -> Void) {
      testDescription = description
      self.drains = drains
      change(&situation)
    }
  }

  static let rows: [Row] = [
    Row("all conditions hold", drains: true) { _ in },
    Row("no health check", drains: true) { $0.local.report.roles[0].checks = .absent },
    Row("a fourth node cannot try", drains: true) { $0.addFourth(seeing: .unknown) },
    Row("no key") { $0.local.elections[0].failsOver = false },
    Row("a check fails") { $0.local.report.roles[0].checks = .failing },
    Row("a hook runs") { $0.local.elections[0].areHooksUnfinished = true },
    Row("a hook is retried") { situation in
      situation.local.elections[0].areHooksUnfinished = true
      situation.local.report.health.problems.append(Problem(.failedHook, virtualRouter: "ingress", "exit status 22"))
    },
    Row("a database's address") { situation in
      situation.local.elections[0].followsPrimary = true
      situation.local.elections[0].successor = nil
      situation.successor.report.roles[0].state = .initialize
      situation.other.report.roles[0].state = .initialize
    },
    Row("the holder is drained") { $0.local.report.isDrained = true },
    Row("a standby is drained") { $0.other.report.isDrained = true },
    Row("the holder is new") { $0.local.elections[0].since = .seconds(1) },
    Row("two holders") { $0.local.elections[0].holders.append("swarm4") },
    Row("no successor") { $0.local.elections[0].successor = nil },
    Row("the successor has never reached it") { $0.successor.result?.hasSucceeded = false },
    Row("the other standby has never reached it") { $0.other.result?.hasSucceeded = false },
    Row("the successor cannot try") { $0.successor.result = Reachability(hasSucceeded: true) },
    Row("the successor gets an HTTP error") { $0.successor.result?.crossCheck = nil },
    Row("a fourth node reaches it") { $0.addFourth(seeing: .reachable) },
    Row("a fourth node reaches it sometimes") { $0.addFourth(seeing: .unreliable) },
    Row("a fourth node gets an HTTP error") { $0.addFourth(seeing: .unreachable) },
    Row("a hello is overdue") { $0.other.age = .seconds(2) },
    Row("the other standby is dead") { $0.other.age = .seconds(9) },
    Row("the successor's port is closed") { $0.other.result?.crossCheck?.openNodes = ["swarm1"] },
    Row("only the successor reaches itself") { situation in
      situation.other.result?.crossCheck?.openNodes = []
      situation.successor.result?.crossCheck?.openNodes = ["swarm2"]
    },
  ]

  /// Evaluates twice a second: `x` is the situation, `.` a healthy cluster, and a space is no evaluation.
  private func drains(in timeline: String, of situation: Situation = Situation()) -> [Drain.Outage] {
    var rule = SelfDrainRule()
    return timeline.enumerated().compactMap { step, symbol in
      guard symbol != " " else { return nil }
      let view = symbol == "x" ? situation.view : clusterView(swarm1(), reports: [:])
      return rule.evaluate(view, at: Instant(sinceBoot: .milliseconds(500) * step))
    }
  }

  @Test("The holder drains itself only if all conditions hold", arguments: rows)
  func conditions(_ row: Row) {
    let outage = Drain.Outage(
      virtualRouters: ["ingress"], cause: "10.0.10.39 was unreachable: port 443 times out from swarm2 and swarm3")
    #expect(drains(in: "xxxxx", of: row.situation) == (row.drains ? [outage] : []))
  }

  @Test(
    "The conditions must hold for two seconds, without a break or a stall",
    arguments: [("xxxx", 0), ("xxxx.xxxx", 0), ("xxx   xxxx", 0), ("xx xx", 1), ("xxxxxxxxx", 1), ("xxxxxxxxxx", 2)])
  func time(timeline: String, count: Int) { #expect(drains(in: timeline).count == count) }

  @Test(
    "The status says why the rule does not act",
    arguments: [
      ("all conditions hold", "from swarm2 and swarm3"), ("no key", "from swarm2 and swarm3"),
      ("a standby is drained", "because swarm3 is drained"),
      ("the other standby has never reached it", "since their vipd started"),
      ("the successor's port is closed", "because no standby has reached that port on swarm2 either"),
      ("a check fails", "because a health check fails on the holder"),
      ("a hook is retried", "because a hook is being retried on the holder"),
      ("no successor", "because there is no healthy successor"),
      ("a database's address", "because the address follows the primary"),
    ])
  func obstacle(description: String, ending: String) throws {
    let row = try #require(Self.rows.first { $0.testDescription == description })
    let problem = try #require(row.situation.view.summary.problems.first { $0.kind == .unreachable })
    #expect(problem.text.hasSuffix(ending))
    #expect(problem.fix.advice?.contains("on all nodes") == ending.hasSuffix("either"))
  }

  @Test("A cross-check reaches the holder, also if no node is open", arguments: [nil, [], ["swarm2"]])
  func wire(openNodes: [String]?) {
    var known = Situation().other
    known.result?.crossCheck = openNodes.map { CrossCheck(openNodes: $0) }
    #expect(known.report.received == known.report)
  }
}

extension ClusterView.KnownReport {
  fileprivate var result: Reachability? {
    get { report.roles[0].reachability }
    set { report.roles[0].reachability = newValue }
  }
}
