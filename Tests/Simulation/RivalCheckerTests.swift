import NetworkTypes
import RouterTypes
import Testing

@testable import SimulatedScenarios
@testable import Simulator
@testable import VRRP

/// More tests of the checkers: several Active Routers, preemption, and nodes that discard each other's advertisements
/// because their cluster files differ.
struct RivalCheckerTests {
  /// Both nodes are Active, and the one that must yield has sent the other an advertisement.
  private func twoActive(_ harness: CheckerHarness) -> [(Int, [TraceEvent])] {
    [
      (0, harness.starts("a") + harness.starts("b")), (3, harness.rises("a") + harness.rises("b")),
      (4, [harness.sends("b", priority: 100, to: "a")]),
    ]
  }

  @Test("A split brain that ends when the worse node yields is accepted")
  func rivalLetsGo() throws {
    var harness = try CheckerHarness()
    let end = [(5, harness.yields("b", to: "a"))]
    // Steps are whole seconds apart. The checker looks at this transition before it looks for an overdue one.
    #expect(harness.violations(of: RivalryChecker(), twoActive(harness) + end) == [])
  }

  @Test("A split brain that goes on is reported")
  func rivalIsNotAnswered() throws {
    var harness = try CheckerHarness()
    #expect(harness.violations(of: RivalryChecker(), twoActive(harness) + [(5, [])]).count == 1)
  }

  @Test("A split brain in which the better node yields is reported")
  func winnerYields() throws {
    var harness = try CheckerHarness()
    let end = [(5, harness.yields("a", to: "b"))]
    #expect(harness.violations(of: RivalryChecker(), twoActive(harness) + end).count == 1)
  }

  @Test("An Active node that does not answer priority 0 is reported")
  func farewellIsNotAnswered() throws {
    var harness = try CheckerHarness()
    let release = [(4, [harness.sends("b", priority: 0, to: "a")]), (5, [])]
    let begin: [(Int, [TraceEvent])] = [
      (0, harness.starts("a") + harness.starts("b")), (3, harness.rises("a") + harness.rises("b")),
    ]
    #expect(harness.violations(of: RivalryChecker(), begin + release).count == 1)
    var other = try CheckerHarness()
    let answered = [
      (4, [other.sends("b", priority: 0, to: "a"), other.sends("a", priority: 200, to: "b")]), (5, []),
    ]
    #expect(other.violations(of: RivalryChecker(), begin + answered) == [])
  }

  @Test("An Active node that skips an advertisement is reported")
  func silentActive() throws {
    var harness = try CheckerHarness()
    let steps: [(Int, [TraceEvent])] = [
      (0, harness.starts("a")), (3, harness.rises("a") + [harness.sends("a", priority: 200, to: "b")]),
      (4, [harness.sends("a", priority: 200, to: "b")]), (6, [harness.sends("a", priority: 200, to: "b")]),
    ]
    #expect(harness.violations(of: AdvertisementChecker(), steps).count == 1)
  }

  @Test(
    "A preemption that the file does not allow is reported",
    arguments: [("true", 0), ("false", 1), ("20s", 0), ("90s", 1)])
  func preemptionAgainstTheFile(_ preempt: String, _ violations: Int) throws {
    var harness = try CheckerHarness(preempt: preempt)
    let holder = ActiveRouter(
      address: given(IPAddress("10.0.0.2")), priority: .contending(.standard), lastHeardAt: Instant(sinceBoot: .zero))
    func becomes(_ from: StateName, _ to: StateName, _ reason: Transition.Reason) -> [TraceEvent] {
      [.transition("a", harness.vrid, Transition(from: from, to: to, reason: reason))]
    }
    let steps: [(Int, [TraceEvent])] = [
      (0, harness.starts("b") + harness.rises("b")),
      (200, harness.starts("a") + becomes(.initialize, .backup, .startup)),
      (230, becomes(.backup, .active, .preemption(holder))),
    ]
    let reported = harness.violations(of: StabilityChecker(), steps).filter { $0.contains("preempts") }
    #expect(reported.count == violations)
  }
}
