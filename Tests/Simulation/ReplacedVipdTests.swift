import NetworkTypes
import SimulatedScenarios
import Simulator
import Testing

/// A plain peer preempts a drained holder whether or not that holder waits for it, so no transcript shows the wait. But
/// the status and `vipctl drain` would tell the admin that the successor is not healthy.
struct ReplacedVipdTests {
  @Test(
    "A drained holder waits for an unhealthy vipd, but not for one that a plain peer has replaced",
    arguments: [
      ([], 5, true),
      // The last hello is still recent, and has priority 0.
      ([.stop("b"), .startPlain("b")], 5, false),
      // The last hello is unhealthy, and has expired.
      ([.kill("b"), .startPlain("b")], 8, false),
    ] as [([ExternalEvent], Int, Bool)])
  func drain(after replacement: [ExternalEvent], at second: Int, waits: Bool) throws {
    let scenario = try Scenario(
      text: """
        node a 10.0.0.1
        node b 10.0.0.2
        router r vrid 1 addresses 10.0.0.9/24 members a:150,b:140 track proxy:-42
        """)
    var simulation = Simulation(scenario.blueprint.cluster, random: SplitMix64(seed: 1))
    let start: [ExternalEvent] = [.tracker("proxy", on: "b", isUp: false), .start("a"), .start("b")]
    for event in start { simulation.schedule(event, at: simulation.now) }
    for event in replacement { simulation.schedule(event, at: Instant(sinceBoot: .seconds(4))) }
    let drainTime = Instant(sinceBoot: .seconds(second))
    simulation.schedule(.drain("a", isForced: false), at: drainTime)
    while simulation.next(until: drainTime) != nil {}

    let holder = try #require(simulation.hosts[0].vipd?.routers.first)
    #expect(holder.isActive)
    #expect(holder.awaitsHealthySuccessor(at: drainTime) == waits)
  }
}
