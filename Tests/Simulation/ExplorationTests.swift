// Random scenarios, each with all checkers. The seeds are the same every time. `Tests/Tools/explore/run 1-100000` runs more seeds, and
// `Tests/Tools/explore/run 4711` repeats one.

import SimulatedScenarios
import Simulator
import Testing

struct ExplorationTests {
  @Test func exploration() throws {
    for seed in Self.seeds {
      let scenario = ScenarioGenerator.scenario(seed: seed)
      let complaints = scenario.run(detail: .nothing).complaints
      guard !complaints.isEmpty else { continue }
      let reduced = scenario.reduced()
      let outcome = reduced.run()
      Issue.record(
        """
        seed \(seed): \(complaints[0])
        To repeat: Tests/Tools/explore/run \(seed)
        Reduced, as a file for Scenarios/:
        \(reduced.text)
        \(outcome.complaints.joined(separator: "\n"))
        \(outcome.examination.transcript.text)
        """)
    }
  }

  private static let seeds = Array(1...120) + regressions
  /// Seeds that once violated an invariant.
  private static let regressions: [UInt64] = [
    133351, 134174, 188628, 195647, 200590, 300840, 301302, 303807, 304991, 314996, 328462, 364413, 388811, 314362,
    330132, 337397, 347327, 355191, 360280, 362385, 363421, 374496, 388862, 389290, 395233, 395306, 403250, 368890,
    360708,
  ]
}
