import Failover
import NetworkTypes
import ProblemTypes
import Testing

@testable import Status

/// When a holder demotes itself: each row takes one condition away from a situation in which it does.
struct DemotionRuleTests {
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
        outageSurvey: OutageSurvey(openNodes: [node]))
      return known
    }

    mutating func addFourth(seeing result: Reachability.Result) {
      fourth = report(priority: 50)
      fourth?.result = Reachability(result: result, hasSucceeded: true)
    }

    mutating func changeStandbys(_ change: (inout ClusterView.KnownReport) -> Void) {
      change(&successor)
      change(&other)
    }

    mutating func demoteHolder() {
      local.report.roles[0].isDemoted = true
    }

    var view: ClusterView {
      clusterView(local, reports: ["swarm2": successor, "swarm3": other, "swarm4": fourth].compactMapValues(\.self))
    }
  }

  struct Row: Sendable, CustomTestStringConvertible {
    let testDescription: String
    let demotes: Bool
    var situation = Situation()

    init(_ description: String, demotes: Bool = false, _ change: (inout Situation) -> Void) {
      testDescription = description
      self.demotes = demotes
      change(&situation)
    }
  }

  static let rows: [Row] = [
    Row("all conditions hold", demotes: true) { _ in },
    Row("no health check", demotes: true) { $0.local.report.roles[0].checks = .absent },
    Row("a fourth node cannot try", demotes: true) { $0.addFourth(seeing: .unknown) },
    Row("no key") { $0.local.elections[0].failsOver = false },
    Row("a check fails") { $0.local.report.roles[0].checks = .failing },
    Row("a hook runs") { $0.local.elections[0].areHooksUnfinished = true },
    Row("an address owner") { $0.local.report.roles[0].effectivePriority = 255 },
    Row("the holder is demoted") { $0.demoteHolder() },
    Row("a database's address") { situation in
      situation.local.elections[0].followsPrimary = true
      situation.local.elections[0].successor = nil
      situation.successor.report.roles[0].state = .initialize
      situation.other.report.roles[0].state = .initialize
    },
    Row("a standby is drained", demotes: true) { $0.other.report.isDrained = true },
    Row("one standby is dead", demotes: true) { situation in
      situation.other.age = .seconds(9)
      situation.local.report.roles[0].reachability = Reachability(outageSurvey: OutageSurvey(openNodes: ["swarm2"]))
    },
    Row("only a dead node's port is open") { $0.other.age = .seconds(9) },
    Row("the holder is new") { $0.local.elections[0].since = .seconds(1) },
    Row("two holders") { $0.local.elections[0].holders.append("swarm4") },
    Row("one standby has never reached it", demotes: true) { $0.successor.result?.hasSucceeded = false },
    Row("no node has ever reached it") { $0.changeStandbys { standby in standby.result?.hasSucceeded = false } },
    Row("the successor cannot try", demotes: true) { $0.successor.result = Reachability(hasSucceeded: true) },
    Row("the successor gets an HTTP error") { $0.successor.result?.outageSurvey = nil },
    Row("a fourth node reaches it") { $0.addFourth(seeing: .reachable) },
    Row("a fourth node reaches it sometimes") { $0.addFourth(seeing: .unreliable) },
    Row("a fourth node gets an HTTP error") { $0.addFourth(seeing: .unreachable) },
    Row("the standbys have another address") { situation in
      situation.local.report.roles[0].reachability = Reachability(hasSucceeded: true)
      situation.changeStandbys { $0.report.roles[0].addresses.append(ip(40)) }
    },
    Row("one standby has another address", demotes: true) { $0.other.report.roles[0].addresses.append(ip(40)) },
    Row("the standbys list the addresses in another order", demotes: true) { situation in
      situation.local.report.roles[0].addresses = [ip(39), ip(40)]
      situation.changeStandbys { $0.report.roles[0].addresses = [ip(40), ip(39)] }
    },
    Row("only a survey has found an open port") { situation in
      situation.changeStandbys { standby in
        standby.result?.outageSurvey?.openNodes = []
        standby.result?.portSurvey = PortSurvey(openNodes: ["swarm2", "swarm3"], closedNodes: [])
      }
    },
    Row("all hellos are overdue") { $0.changeStandbys { standby in standby.age = .seconds(2) } },
    Row("only the last standby's port is open", demotes: true) { $0.other.result?.outageSurvey?.openNodes = [] },
    Row("only the holder's port is open") { situation in
      situation.changeStandbys { $0.result?.outageSurvey?.openNodes = ["swarm1"] }
    },
  ]

  /// Evaluates twice a second: `x` is the situation, `.` a healthy cluster, and a space is no evaluation.
  private func changes(in timeline: String, of situation: Situation = Situation()) -> [DemotionRule.Change] {
    var rule = DemotionRule()
    return timeline.enumerated().compactMap { step, symbol in
      guard symbol != " " else { return nil }
      let view = symbol == "x" ? situation.view : clusterView(swarm1(), reports: [:])
      return rule.evaluate(view.demotionEvidence, at: Instant(sinceBoot: .milliseconds(500) * step)).values.first
    }
  }

  @Test("The holder demotes itself only if all conditions hold", arguments: rows)
  func conditions(_ row: Row) {
    #expect(changes(in: "xxxxx", of: row.situation) == (row.demotes ? [.demote] : []))
  }

  @Test("Beside a failed check, the rule takes four seconds, and needs an open standby that is no less healthy")
  func failedCheck() {
    var situation = Situation()
    situation.local.report.roles[0].checks = .failing
    situation.local.elections[0].penalties = ["swarm1": 42, "swarm2": 84, "swarm3": 42]
    #expect(changes(in: "xxxxxxxx", of: situation).isEmpty)
    #expect(changes(in: "xxxxxxxxx", of: situation) == [.demote])
    situation.successor.result?.outageSurvey?.openNodes = []
    #expect(changes(in: "xxxxxxxxx", of: situation).isEmpty)
  }

  @Test("A demotion ends when a standby has reliably reached this holder for two seconds")
  func end() {
    var situation = Situation()
    situation.demoteHolder()
    situation.other.result = Reachability(result: .unreliable, hasSucceeded: true)
    #expect(changes(in: "xxxxx", of: situation).isEmpty)
    situation.other.result?.result = .reachable
    #expect(changes(in: "xxxx", of: situation).isEmpty)
    #expect(changes(in: "xxxxx", of: situation) == [.restore])
    situation.local.elections[0].since = .seconds(1)
    #expect(changes(in: "xxxxx", of: situation).isEmpty, "that result may be about the previous holder")
  }

  @Test(
    "The conditions must hold for two seconds, without a break or a stall",
    arguments: [("xxxx", 0), ("xxxx.xxxx", 0), ("xxx   xxxx", 0), ("xx xx", 1), ("xxxxxxxxx", 1), ("xxxxxxxxxx", 2)])
  func time(timeline: String, count: Int) { #expect(changes(in: timeline).count == count) }

  @Test(
    "The status says why the rule does not act",
    arguments: [
      ("all conditions hold", "from swarm2 and swarm3"), ("no key", "from swarm2 and swarm3"),
      ("no node has ever reached it", "because no running node has ever reached the address"),
      ("only the holder's port is open", "because no node has reached that port on a standby either"),
      ("a check fails", "because a health check fails on the holder"),
      ("a hook runs", "because a hook is running or being retried on the holder"),
      ("an address owner", "because the holder has priority 255"),
      ("the holder is demoted", "because the holder is demoted already"),
      ("a database's address", "because the address follows the primary"),
    ])
  func obstacle(description: String, ending: String) throws {
    let row = try #require(Self.rows.first { $0.testDescription == description })
    let problem = try #require(
      row.situation.view.summary.problems.first { [.unreachable, .neverReached].contains($0.kind) })
    #expect(problem.text.hasSuffix(ending))
    #expect(problem.fix.advice?.contains("on all nodes") == ["either", "already"].contains(where: ending.hasSuffix))
  }

  @Test("Of two addresses, the headline and the alert name the one that fails", arguments: [false, true])
  func failingAddress(hasSucceeded: Bool) throws {
    var situation = Situation()
    situation.local.elections[0].addresses.append(ip(40))
    situation.changeStandbys { standby in
      standby.result?.hasSucceeded = hasSucceeded
      standby.result?.failedAddresses = [ip(40)]
    }
    #expect(situation.other.report.received == situation.other.report)
    let headline = try #require(situation.view.summary.headline)
    let finding = hasSucceeded ? "10.0.10.40 is unreachable" : "10.0.10.40 has never answered"
    #expect(headline.hasPrefix(finding) && !headline.contains("10.0.10.39"))
    #expect(AlertMessage(situation.view, cluster: "web").status.contains(finding))
  }

  @Test("In an outage, the status advises only commands that can move the address")
  func advice() {
    var situation = Situation()
    func expectAdvice(endingIn ending: String) {
      let advice = situation.view.summary.problems.first?.fix.advice ?? ""
      #expect(advice.hasSuffix(ending))
      for clause in advice.split(separator: "; ") where clause.contains("`vipctl") {
        #expect(clause.hasPrefix("if clients get no answer"))
      }
    }
    expectAdvice(endingIn: "`vipctl drain` there moves the address")
    situation.changeStandbys { $0.report.roles[0].setFault("proxy fails", .outage) }
    expectAdvice(endingIn: "the firewall on swarm1")

    situation.changeStandbys { standby in
      standby.report.roles[0].setFault("it is demoted", .harmless)
      standby.report.roles[0].isDemoted = true
    }
    expectAdvice(endingIn: "`vipctl resume` on swarm2 to end its demotion, and then `vipctl drain` on swarm1")
    situation.demoteHolder()
    situation.local.report.roles[0].setFault("it is demoted", .harmless)
    expectAdvice(endingIn: "`vipctl resume` on swarm2 to end its demotion")
    situation.other.result?.portSurvey = PortSurvey(openNodes: [], closedNodes: ["swarm2"])
    expectAdvice(endingIn: "`vipctl resume` on swarm3 to end its demotion")

    situation.local.report.roles[0].setFault("proxy fails", .outage)
    expectAdvice(endingIn: "`vipctl resume` on swarm3 to end its demotion")
    situation.other.report.isDrained = true
    expectAdvice(endingIn: "`vipctl resume` on swarm3, provided that its maintenance is over")
  }

  @Test("An outage survey reaches the holder, also if no node is open", arguments: [nil, [], ["swarm2"]])
  func wire(openNodes: [String]?) {
    var known = Situation().other
    known.result?.outageSurvey = openNodes.map { OutageSurvey(openNodes: $0) }
    #expect(known.report.received == known.report)
  }
}

extension ClusterView.KnownReport {
  fileprivate var result: Reachability? {
    get { report.roles[0].reachability }
    set { report.roles[0].reachability = newValue }
  }
}
