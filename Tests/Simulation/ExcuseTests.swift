import NetworkTypes
import Testing

@testable import SimulatedScenarios
@testable import Simulator

/// A node's word about its damping or its route excuses a missing failback only as far as the model's facts bear it out.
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
}
