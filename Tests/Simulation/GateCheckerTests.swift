import Simulator
import Testing

@testable import SimulatedScenarios

/// The gate's answers in simulated clusters, in which `a` holds the address and `b` is next.
struct GateCheckerTests {
  private static let commands: [String] = ["drain a", "move a b", "reload a r without a"]

  private func pair(options: String = "", script: String) throws -> Scenario {
    try Scenario(
      text: """
        node a 10.0.0.1
        node b 10.0.0.2
        router r vrid 1 addresses 10.0.0.9/24 members a:200,b:100 \(options)
        \(script)
        """)
  }

  /// Gives the command at 8.5 s, which is between two regular port surveys, and between two runs of the check.
  private func checker(after events: String = "", _ command: String, more: String = "") throws -> GateChecker {
    let scenario = try pair(
      options: "preempt true track site:-150 \(more)",
      script: """
        check site every 7s rise 1 fall 3
        client laptop
        at 0s: route a up
        at 0s: route b up
        at 0s: start a b
        \(events)
        at 8.5s: \(command)
        end 9s
        """)
    let outcome: Outcome = scenario.run(detail: .nothing, checkers: [GateChecker()])
    #expect(outcome.violations == [])
    return try #require(outcome.examination.checkers.first as? GateChecker)
  }

  @Test("In a healthy cluster, both rules give a verdict", arguments: zip(commands, ["", "demotion 101", ""]))
  func healthyCluster(command: String, more: String) throws {
    let checker: GateChecker = try checker(command, more: more)
    #expect(checker.admittedMoves == 1)
    #expect(checker.harmlessCommands == 1)
  }

  @Test("The gate finds a port that has closed since the last survey")
  func closedPort() throws {
    let checker: GateChecker = try checker(after: "at 8.4s: port b down", "drain a", more: "demotion 101")
    #expect(checker.refusals.first?.contains("port 443 is closed on b") == true)
  }

  @Test("The gate refuses a node that has lost its default route", arguments: commands)
  func lostRoute(command: String) throws {
    let checker: GateChecker = try checker(after: "at 8.4s: route b down", command)
    #expect(checker.refusals.first?.contains("it has lost its default route") == true)
  }

  @Test("The gate refuses a node whose check fails, although `fall` tolerates that", arguments: ["6s", "8.4s"])
  func failingCheck(since time: String) throws {
    let checker: GateChecker = try checker(after: "at \(time): fail site on b runs 1000", "drain a")
    #expect(checker.refusals.count == 1)
  }

  @Test("The gate refuses a node that doubts its Swarm's quorum, although the grace period tolerates that")
  func doubtfulQuorum() throws {
    let checker: GateChecker = try checker(after: "quorum site\nat 6s: fail site on b runs 1000", "drain a")
    #expect(checker.refusals.count == 1)
  }

  @Test("The gate admits a node whose check has failed on the holder too", arguments: ["", "quorum site\n"])
  func sharedFailure(kind: String) throws {
    let failures = "at 6s: fail site on a runs 1000\nat 6s: fail site on b runs 1000"
    #expect(try checker(after: kind + failures, "drain a").refusals == [])
  }

  @Test("After a single failed run, the gate waits for the next one, and admits the command", arguments: commands)
  func singleFailedRun(command: String) throws {
    let checker: GateChecker = try checker(after: "at 6s: fail site on b runs 1", command)
    #expect(checker.admittedMoves == 1)
    #expect(checker.harmlessCommands == 0)
  }

  @Test("A forced drain does not ask the gate")
  func forcedDrain() throws {
    let checker: GateChecker = try checker("drain a forced")
    #expect(checker.verdicts == 0 && checker.refusals.isEmpty)
  }

  @Test("Asking the gate does not change the run")
  func runIsUnchanged() throws {
    let scenario = try pair(
      script: """
        at 0s: start a b
        at 6s: drain a
        end 8s
        """)
    let asked: Outcome = scenario.run(detail: .everything, checkers: [GateChecker()])
    let unasked: Outcome = scenario.run(detail: .everything, checkers: [])
    #expect(asked.examination.transcript.text == unasked.examination.transcript.text)
  }

  /// Judges a forced drain or a reload as if the gate had admitted it.
  private struct OpenGate: Checker {
    var checker = GateChecker()
    var verdicts: Int { checker.verdicts }

    mutating func observe(_ step: Step, _ model: ClusterModel) -> [String] { checker.observe(step, model) }

    mutating func anticipate(_ incident: ExternalEvent, in simulation: Simulation, _ model: ClusterModel) -> [String] {
      switch incident {
      case .drain, .reload: break
      default: return []
      }
      var copy = simulation
      copy.cancelIncidents()
      return checker.outages(after: incident, in: copy, model)
    }
  }

  @Test(
    "A drain to a closed port is a violation, except for as long as an exemption applies",
    arguments: [
      ("", true),
      ("at 19s: attack 1 within 5s", false), ("at 10s: attack 1 within 5s", true),
      ("at 10s: partition a | b", false), ("at 10s: partition a | b\nat 15s: heal", true),
      ("at 19s: port a down\nat 19.8s: port a up", false), ("at 17s: port a down\nat 17.8s: port a up", true),
      ("at 19s: port b down\nat 19.8s: port b up", true), ("at 19.8s: port a up", true),
      ("at 19.8s: cut b > a ipv4", false), ("at 19.8s: cut b > a ipv6", true),
    ])
  func exemptions(events: String, isViolation: Bool) throws {
    let scenario = try pair(
      options: "preempt true demotion 101",
      script: """
        at 0s: start a b
        \(events)
        at 19.9s: port b down
        at 20s: drain a forced
        end 21s
        """)
    let violations = scenario.run(detail: .nothing, checkers: [OpenGate()]).examination.violations
    #expect(violations.map(\.words) == (isViolation ? ["VRID 1 ends on b, which does not serve: closedPort"] : []))
  }

  @Test(
    "A reload may leave the address to nobody only if the only standby is a host on which the holder never met vipd",
    arguments: [
      ("at 0s: kill b", false), ("at 10s: kill b", true), ("at 0s: crash b", true),
      ("at 0s: start c\nat 0s: kill b\nat 10s: crash c", false),
      ("at 0s: start c\nat 0s: kill b\nat 10s: freeze c", true),
    ])
  func unknownHost(events: String, isViolation: Bool) throws {
    let scenario = try Scenario(
      text: """
        node a 10.0.0.1
        node b 10.0.0.2
        node c 10.0.0.3
        router r vrid 1 addresses 10.0.0.9/24 members a:200,b:100,c:50
        at 0s: start a b
        \(events)
        at 20s: reload a r without a
        end 21s
        """)
    let violations = scenario.run(detail: .nothing, checkers: [OpenGate()]).examination.violations
    #expect(violations.map(\.words) == (isViolation ? ["VRID 1 ends on no node"] : []))
  }

  @Test(
    "Beside hooks, a lost route is a fault unless a hook may have added or deleted it",
    arguments: [
      ("at 0s: route b up\nat 15s: route b down", true),
      ("at 0s: route b up\nat 1s: route b down", false),
      ("at 0s: route b up\nat 6s: move a b\nat 10s: route b down\nat 12s: move b a", true),
      ("at 6s: move a b\nat 9s: route b up\nat 10s: move b a\nat 14s: route b down", false),
    ])
  func routeBesideHooks(events: String, isViolation: Bool) throws {
    let scenario = try pair(
      options: "preempt true notify start 2s stop 2s",
      script: """
        at 0s: route a up
        at 0s: start a b
        \(events)
        at 20s: drain a forced
        end 21s
        """)
    let violations = scenario.run(detail: .nothing, checkers: [OpenGate()]).examination.violations
    #expect(violations.map(\.words) == (isViolation ? ["VRID 1 ends on b, which does not serve: lostRoute"] : []))
  }
}
