// Two nodes with a default file, a health check, and a unit that needs 1 s to start and 3 s to stop.

import NetworkTypes
import SimulatedScenarios
import Simulator
import Testing
import VRRP

struct DefaultFileTests {
  private func scenario(_ events: String, start: String = "at 0s: start a b") throws -> Scenario {
    var scenario = try Scenario(
      text: """
        node a 10.0.0.1
        node b 10.0.0.2
        router r vrid 1 addresses 10.0.0.9/24 members a:1,b:1 track db:0 unit start 1s stop 3s
        \(start)
        \(events)
        end 60s
        """)
    scenario.blueprint = scenario.blueprint.withDefaults
    return scenario
  }

  /// The moments at which two nodes had the unit. Expects that nothing else was wrong.
  private func overlaps(in outcome: Outcome) -> [Violation] {
    #expect(outcome.examination.violations.filter { $0.rule != "UnitChecker" } == [])
    return outcome.examination.violations
  }

  /// The nodes whose unit runs at the end.
  private func running(in outcome: Outcome) -> [String] {
    outcome.examination.picture.nodes.filter { $0.units.values.contains(.running) }.map(\.name)
  }

  @Test(
    "In a planned move, the address waits for the stop",
    arguments: ["drain a", "stop a", "move a b", "tracker db on a down"])
  func plannedMove(event: String) throws {
    let outcome = try scenario(
      """
      at 20s: \(event)
        expect a active for r within 2.9s
        expect b active for r within 3.1s
      """
    ).run()
    #expect(outcome.complaints == [])
    #expect(running(in: outcome) == ["b"])
  }

  @Test(
    "After a fault, the unit runs on one node",
    arguments: [("crash a", "b"), ("kill a", "b"), ("freeze a", "b"), ("units a crash", "a")])
  func fault(event: String, holder: String) throws {
    let outcome = try scenario("at 20s: \(event)").run()
    #expect(outcome.complaints == [])
    #expect(running(in: outcome) == [holder])
  }

  @Test("A drain waits for a unit that takes 10 s to stop")
  func slowStop() throws {
    var scenario = try scenario("at 20s: drain a\n  expect b active for r within 10.1s")
    scenario.blueprint.routers[0].unit?.stop = .seconds(10)
    #expect(scenario.run().complaints == [])
  }

  @Test("Units do not overlap after a failed check with weight 0")
  func weightZero() throws {
    let outcome = try scenario(
      """
      at 10s: reload a r track db:0
      at 10s: reload b r track db:0
      at 20s: tracker db on a down
      """
    ).run()
    #expect(running(in: outcome) == ["b"])
    let overlaps = overlaps(in: outcome)
    withKnownIssue("A node that may not participate leaves before its units have stopped") {
      #expect(overlaps == [])
    }
  }

  @Test("A unit that does not stop is not started elsewhere")
  func failedStop() throws {
    let outcome = try scenario("at 10s: units a fail-to-stop\nat 20s: drain a").run()
    let overlaps = overlaps(in: outcome)
    withKnownIssue("A handover goes on after a failed stop") { #expect(overlaps == []) }
  }

  @Test("The address does not stay on a node whose unit does not start")
  func failedStart() throws {
    let outcome = try scenario("at 5s: units a fail-to-start\nat 5s: start a", start: "at 0s: start b").run()
    withKnownIssue("A failed unit does not count against its node") { #expect(running(in: outcome) == ["b"]) }
  }

  @Test("Nodes that start within 0.3 s of each other cause no second move")
  func commonStart() throws {
    let outcome = try scenario("at 250ms: start a", start: "at 0s: start b").run()
    #expect(outcome.complaints == [])
    let starts = outcome.examination.transcript.lines.filter { $0.hasSuffix("its unit is starting") }
    withKnownIssue("Of nodes that start together, the wrong one can win") { #expect(starts.count == 1) }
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
    #expect(defaults.contains { $0.text.contains("fail-to-start") })
  }
}
