import SimulatedScenarios
import Testing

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
}
