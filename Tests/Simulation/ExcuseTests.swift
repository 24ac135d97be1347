import NetworkTypes
import Testing

@testable import SimulatedScenarios
@testable import Simulator

/// A node's damping, route, or Swarm excuses a missing failback only as far as the model's facts bear it out.
struct ExcuseTests {
  @Test(
    "A failback delay may be as long as the node's failures allow",
    arguments: [(1, 10, true), (1, 11, false), (3, 40, true), (3, 41, false), (20, 600, true), (20, 601, false)])
  func damping(failures: Int, seconds: Int, isAllowed: Bool) throws {
    var harness = try CheckerHarness(preempt: "10s")
    let flap: [TraceEvent] = [.noticed("a", .tracker("t", isUp: false)), .noticed("a", .tracker("t", isUp: true))]
    let claim = TraceEvent.noticed("a", .damped([harness.vrid: Instant(sinceBoot: .seconds(100 + seconds))]))
    let steps = [(0, harness.starts("a")), (100, (0..<failures).flatMap { _ in flap } + [claim])]
    #expect(harness.violations(of: DampingChecker(), steps).isEmpty == isAllowed)
  }

  @Test("A failback delay may not begin again without a cause")
  func renewedDamping() throws {
    var harness = try CheckerHarness(preempt: "10s")
    let claim = TraceEvent.noticed("a", .damped([harness.vrid: Instant(sinceBoot: .seconds(110))]))
    #expect(harness.violations(of: DampingChecker(), [(0, harness.starts("a")), (100, [claim])]).count == 1)
  }

  @Test(
    "A route gap excuses a node only while its route is gone, and no admin has overruled that",
    arguments: [nil, .route("a", isThere: true), .overrule("a")] as [ExternalEvent?])
  func routeGap(end: ExternalEvent?) throws {
    var harness = try CheckerHarness()
    let loss: [TraceEvent] = [.incident(.route("a", isThere: false)), .noticed("a", .unrouted([harness.vrid]))]
    let steps = [
      (0, harness.starts("a") + harness.starts("b") + loss), (3, harness.rises("b")),
      (4, end.map { [.incident($0)] } ?? []), (60, []),
    ]
    #expect(harness.violations(of: AgreementChecker(), steps).isEmpty == (end == nil))
  }

  @Test(
    "Only a manager may wait 30 s before its failback",
    arguments: [(true, 30, true), (true, 31, false), (false, 11, false)])
  func rejoinDelay(isSwarm: Bool, seconds: Int, isAllowed: Bool) throws {
    var harness = try CheckerHarness(preempt: "default", more: membership(isSwarm: isSwarm))
    let rejoin: [TraceEvent] = [false, true].map { .noticed("a", .tracker("membership", isUp: $0)) }
    let claim = TraceEvent.noticed("a", .damped([harness.vrid: Instant(sinceBoot: .seconds(100 + seconds))]))
    let steps = [(0, harness.starts("a")), (100, rejoin + [claim])]
    #expect(harness.violations(of: DampingChecker(), steps).isEmpty == isAllowed)
  }

  @Test(
    "A check excuses a node only if it asks for the Swarm, and only while it is down",
    arguments: [(true, false, true), (true, true, false), (false, false, false)])
  func outsideSwarm(isSwarm: Bool, hasRejoined: Bool, isAllowed: Bool) throws {
    var harness = try CheckerHarness(more: membership(isSwarm: isSwarm))
    let results: [TraceEvent] = [
      .noticed("a", .tracker("membership", isUp: false)), .noticed("b", .tracker("membership", isUp: true)),
    ]
    let steps = [
      (0, harness.starts("a") + harness.starts("b") + results), (3, harness.rises("b")),
      (4, [.noticed("a", .tracker("membership", isUp: hasRejoined))]), (60, []),
    ]
    #expect(harness.violations(of: AgreementChecker(), steps).isEmpty == isAllowed)
  }

  /// A polled check whose weight leaves a as the better node.
  private func membership(isSwarm: Bool) -> String {
    "track membership:-10\ncheck membership every 5s rise 1 fall 1\n" + (isSwarm ? "quorum membership" : "")
  }
}
