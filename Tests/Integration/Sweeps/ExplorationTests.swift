import SimulatedScenarios
import TestTraits
import Testing

/// Random scenarios, each with all checkers. The seeds are the same every time. `Tests/Tools/explore/run 1-100000` runs
/// more seeds, and `Tests/Tools/explore/run 4711` repeats one.
@Suite(.secondTier, .runsClusters)
struct ExplorationTests {
  @Test("A random scenario violates no invariant", arguments: 1...120 as ClosedRange<UInt64>)
  func exploration(seed: UInt64) async throws { try await ShippedProgram.explore.expectSuccess("\(seed)") }

  @Test("Every checker gives verdicts in a sweep, so no exemption turns one off")
  func verdicts() async throws {
    let output = try await ShippedProgram.explore.expectSuccess("121-152")
    let judging = output.matches(of: /(\w+) gave [1-9]\d* verdicts/).map { String($0.1) }
    #expect(judging == CheckedSimulation.standardCheckers.map(\.name), "\(output)")
  }

  @Test("A seed that once failed violates no invariant", arguments: regressions)
  func regression(seed: UInt64) async throws { try await ShippedProgram.explore.expectSuccess("base", "\(seed)") }

  /// Seeds that once violated an invariant.
  private static let regressions: [UInt64] = [
    133351, 134174, 188628, 195647, 200590, 300840, 301302, 303807, 304991, 314996, 328462, 364413, 388811, 314362,
    330132, 337397, 347327, 355191, 360280, 362385, 363421, 374496, 388862, 389290, 395233, 395306, 403250, 368890,
    360708, 2129,
  ]
}
