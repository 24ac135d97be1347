import NetworkTypes
import Testing

@testable import SimulatedScenarios
@testable import Simulator

/// Random clusters with two polled checks. In each of these, the holder's check fails while the best standby tolerates a
/// failed run of the other one. The second tier runs many more seeds.
struct PolledCheckTests {
  @Test(
    "A failover keeps its deadline despite a tolerated failure of another check",
    arguments: [72, 180, 252, 450] as [UInt64])
  func toleratedFailure(seed: UInt64) {
    let outcome = ScenarioGenerator.scenario(seed: seed).run(detail: .nothing)
    #expect(outcome.violations == [])
    #expect(outcome.examination.checkers.contains { $0.name == "HandOverChecker" && $0.verdicts > 0 })
  }

  @Test(
    "The checkers excuse a holder whose rerun has passed, unless vipd would not wait",
    arguments: [
      ([], true), ([.noticed("a", .drained(isForced: false))], false), ([.noticed("a", .stopped)], false),
      ([.noticed("a", .tracker("other", isUp: false))], false), ([.incident(.startPlain("b"))], false),
      ([.noticed("a", .tracker("other", isUp: false)), .polled("a", check: "other", hasPassed: false)], false),
      ([.noticed("a", .tracker("other", isUp: false)), .polled("a", check: "other", hasPassed: true)], true),
      ([.noticed("a", .tracker("vital", isUp: false)), .polled("a", check: "vital", hasPassed: true)], false),
    ] as [([TraceEvent], Bool)])
  func exemption(events: [TraceEvent], mayWait: Bool) throws {
    var harness = try CheckerHarness(more: "track other:-20 track vital:0")
    let standby: [TraceEvent] = ["other", "vital"].map { .noticed("b", .tracker($0, isUp: true)) }
    let failure: [TraceEvent] = [.noticed("a", .tracker("t", isUp: false)), .polled("a", check: "t", hasPassed: true)]
    for trace in [harness.starts("a"), harness.starts("b"), standby, harness.rises("a"), failure, events] {
      harness.model.take(Step(time: Instant(sinceBoot: .zero), trace: trace))
    }
    #expect(harness.model.mayAwaitChecks(harness.vrid) == mayWait)
  }

  @Test("Another failed check on the standby excuses the holder only if it weighs as much", arguments: [119, 120])
  func otherCheckOnStandby(weight: Int) throws {
    // The limit of 254 hides half of what the standby loses.
    var harness = try CheckerHarness(more: "track site:\(weight) track disk:-120")
    let results = [("a", "site"), ("b", "disk")].flatMap { node, failed in
      ["site", "disk"].flatMap { check -> [TraceEvent] in
        [
          .noticed(node, .tracker(check, isUp: check != failed)),
          .polled(node, check: check, hasPassed: check != failed),
        ]
      }
    }
    for trace in [harness.starts("a"), harness.starts("b"), harness.rises("b"), results] {
      harness.model.take(Step(time: Instant(sinceBoot: .zero), trace: trace))
    }
    #expect(harness.model.mayAwaitChecks(harness.vrid) == (weight == 120))
  }
}
