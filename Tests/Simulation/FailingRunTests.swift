import FoundationEssentials
import Repository
import SimulatedScenarios
import Simulator
import Testing

/// Runs that must fail. All other simulations expect no violations, so they would pass if none were ever recorded.
struct FailingRunTests {
  private struct FailingChecker: Checker {
    let words: String
    private(set) var verdicts = 0

    mutating func observe(_ step: Step, _ model: ClusterModel) -> [String] {
      verdicts += 1
      return verdicts == 1 ? [words] : []
    }
  }

  /// Two plain VRRP routers, which have no hellos to fall back on. They have a split brain from 3.6 s on.
  private func splitBrain(_ expectation: String = "") throws -> Scenario {
    try Scenario(
      text: """
        node a 10.0.0.1
        node b 10.0.0.2
        router r vrid 1 addresses 10.0.0.9/24 members a:200,b:100
        client laptop
        at 0s: start-plain a b
        at 0s: block a > b
        \(expectation)
        end 20s
        """)
  }

  @Test("A split brain fails a run with the standard checkers")
  func standardCheckers() throws {
    let outcome = try splitBrain().run()
    #expect(outcome.examination.violations.map(\.rule) == ["OneHolderChecker", "BlockedVRRPChecker"])
    #expect(outcome.violations.count == 2)
  }

  @Test("A run has every checker in the folder Checkers")
  func allAreConnected() throws {
    let folder = Repository.root + "/Tests/Support/SimulatedScenarios/Checkers"
    let files = try FileManager.default.contentsOfDirectory(atPath: folder).filter { $0.hasSuffix("Checker.swift") }
    let checkers = try splitBrain().run().examination.checkers
    #expect(checkers.map { "\($0.name).swift" }.sorted() == files.sorted())
  }

  @Test("A run records the violations of each of its checkers")
  func allAreRecorded() throws {
    let messages = ["first", "second", "third"]
    let outcome = try splitBrain().run(checkers: messages.map { FailingChecker(words: $0) })
    #expect(outcome.examination.violations.map(\.words) == messages)
  }

  @Test(
    "An unmet expectation fails a run",
    arguments: [
      "a active for r within 5s", "a keeps r", "r unheld for at most 3s", "r held twice for at most 16s",
      "r moves a > b", "laptop finds r at a within 5s",
    ])
  func unmetExpectation(_ expectation: String) throws {
    let violations = try splitBrain("expect \(expectation)").run(checkers: []).violations
    try #require(violations.count == 1)
    #expect(violations[0].contains("\(expectation), but "))
  }
}
