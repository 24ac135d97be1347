import SimulatedScenarios
import TestTraits
import Testing

/// Random scenarios, each with all checkers. The seeds are the same every time. `Tests/Tools/explore/run 1-100000` runs
/// more seeds, and `Tests/Tools/explore/run 4711` repeats one.
@Suite(.secondTier, .runsClusters)
struct ExplorationTests {
  @Test("A random scenario violates no invariant", arguments: 1...60 as ClosedRange<UInt64>)
  func exploration(seed: UInt64) async throws { try await ShippedProgram.explore.expectSuccess("\(seed)") }

  @Test("Every checker gives verdicts in a sweep, so no exemption turns one off")
  func verdicts() async throws {
    let output = try await ShippedProgram.explore.expectSuccess("121-152")
    let judging = output.matches(of: /(\w+) gave [1-9]\d* verdicts/).map { String($0.1) }
    #expect(judging == CheckedSimulation.standardCheckers.map(\.name), "\(output)")
  }
}
