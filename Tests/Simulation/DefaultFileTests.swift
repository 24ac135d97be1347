import NetworkTypes
import RouterTypes
import SimulatedScenarios
import Simulator
import Testing
import VRRP

/// Two nodes with a default file, a health check, and a notify script that needs 1 s to start a service and 3 s to stop
/// it.
struct DefaultFileTests {
  private func scenario(_ events: String) throws -> Scenario {
    var scenario = try Scenario(
      text: """
        node a 10.0.0.1
        node b 10.0.0.2
        router r vrid 1 addresses 10.0.0.9/24 members a:1,b:1 track db:0 notify start 1s stop 3s
        at 0s: start a b
        \(events)
        end 60s
        """)
    scenario.blueprint = scenario.blueprint.withDefaults
    return scenario
  }

  /// The roles for which a node's script has run, after the first one.
  private func scripts(on name: String, in outcome: Outcome) -> [String] {
    let node = outcome.examination.model.nodes.first { $0.name == name }
    return Array((node?.scriptRuns.values.first ?? []).dropFirst())
  }

  @Test(
    "In a planned move, the address waits for no script",
    arguments: [("drain a", "backup"), ("stop a", "stop"), ("move a b", "backup"), ("tracker db on a down", "backup")])
  func plannedMove(event: String, role: String) throws {
    let outcome = try scenario("at 20s: \(event)\n  expect b active for r within 10ms").run()
    #expect(outcome.violations == [])
    #expect(scripts(on: "a", in: outcome).last == role)
    #expect(scripts(on: "b", in: outcome) == ["active"])
  }

  @Test(
    "After a fault, the former holder's script runs for the role that fits",
    arguments: [("crash a", []), ("kill a", ["stop"]), ("freeze a", ["fault"]), ("flush a", ["active"])])
  func fault(event: String, roles: [String]) throws {
    let outcome = try scenario("at 20s: \(event)").run()
    #expect(outcome.violations == [])
    #expect(scripts(on: "a", in: outcome) == ["active"] + roles)
  }

  @Test("A script that restarts the service for 10 s causes no second move, but a service that stays down does")
  func slowRestart() throws {
    for recovers in [true, false] {
      var scenario = try scenario(
        """
        at 20s: move a b
        at 21s: tracker db on b down
          expect b active for r within 11.9s
        \(recovers ? "at 31s: tracker db on b up" : "  expect a active for r within 12.1s")
        """)
      scenario.blueprint.routers[0].notify?.start = .seconds(10)
      let outcome = scenario.run()
      #expect(outcome.violations == [])
      #expect(scripts(on: "b", in: outcome) == (recovers ? ["active"] : ["active", "backup"]))
    }
  }

  @Test("A holder that receives nothing is replaced after 5 to 8 s")
  func deafHolder() throws {
    let events = """
      at 20s: cut b > a
        expect a active for r within 4.9s
        expect a and b active for r within 8s
      at 30s: heal
      """
    #expect(try scenario(events).run().violations == [])
  }

  @Test("The sixth failover of a drill is as fast as the first")
  func drill() throws {
    let rounds = (0..<6).map { round in
      let (holder, successor) = round.isMultiple(of: 2) ? ("a", "b") : ("b", "a")
      return """
        at \(10 + round * 8)s: tracker db on \(holder) down
          expect \(successor) active for r within 10ms
        at \(11 + round * 8)s: tracker db on \(holder) up
        """
    }
    #expect(try scenario(rounds.joined(separator: "\n")).run().violations == [])
  }

  @Test("The final check reports a cluster that does not settle, even without checkers")
  func finalCheck() throws {
    // Each node is alone in a virtual router of its own, with the same address.
    let scenario = try Scenario(
      text: """
        node a 10.0.0.1
        node b 10.0.0.2
        router r vrid 1 addresses 10.0.0.9/24 members a:200
        router s vrid 2 addresses 10.0.0.9/24 members b:200
        at 0s: start a b
        at 10s: partition a | b
        end 11s
        """)
    let violation = try #require(scenario.run(checkers: []).examination.violations.first)
    #expect(violation.time == Instant(sinceBoot: .seconds(15)))
    #expect(violation.words == #"10.0.0.9 is on ["a", "b"] instead of one host"#)
  }

  @Test("Half of the random runs have a default file that no reload changes, and each can be saved as text")
  func randomRuns() throws {
    let scenarios = (1...60).map(ScenarioGenerator.scenario(seed:))
    let defaults = scenarios.filter { $0.seed.isMultiple(of: 2) }
    for scenario in defaults {
      #expect(scenario.blueprint == scenario.blueprint.withDefaults && !scenario.text.contains("reload"))
      #expect(scenario.blueprint.routers[0].settings == VirtualRouterSettings())
      #expect(try Scenario(text: scenario.text) == scenario)
    }
    #expect(defaults.contains { $0.text.contains("notify start") })
    #expect(scenarios.contains { $0.text.contains("demotion") && $0.text.contains(": port ") })
  }
}
