import TestTraits
import Testing

/// The checks of a cluster file try each failure on each node, which must stay feasible at the limits.
@Suite(.secondTier, .usesRealTime)
struct LargestClusterTests {
  @Test func theLargestClusterIsAccepted() async throws {
    let nodes = (0..<32).map { "  - {name: n\($0), address: 10.0.0.\($0 + 1), priority: \(254 - $0)}" }
    let trackers = (0..<32).map { "  t\($0): {process: p\($0), weight: \($0 % 2 == 0 ? -3 : 2)}" }
    let track = (0..<32).map { "t\($0)" }.joined(separator: ", ")
    let routers = (1...255).map { "  - {name: v\($0), vrid: \($0), addresses: [10.0.1.\($0)/32], track: [\(track)]}" }
    let sections = [["cluster: large", "nodes:"], nodes, ["trackers:"], trackers, ["virtual_routers:"], routers]
    let text = sections.joined().joined(separator: "\n")
    try await ShippedProgram.vipctl.expectSuccess("check", file: text)
  }
}
