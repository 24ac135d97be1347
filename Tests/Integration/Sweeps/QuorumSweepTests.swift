// `when_cut_off: release` with random faults, and with all orders of events: never two kernels with the address.

import SimulatedScenarios
import Testing

struct QuorumSweepTests {
  @Test("Random clusters never have two holders; `Tests/Tools/explore/run majority SEED` repeats one")
  func drawn() {
    for seed: UInt64 in 1...10 { #expect(QuorumCluster.drawn(seed: seed).violation == nil, "majority \(seed)") }
  }

  @Test("Random votes never give two holders; `Tests/Tools/explore/run votes SEED` repeats one")
  func drawnVotes() {
    for seed in Array(1001...1100) + Self.decisive { #expect(DrawnVote.violation(seed: seed) == nil, "votes \(seed)") }
  }

  /// Each of these seeds gives two holders if one of the rules is removed.
  private static let decisive: [UInt64] = [4, 10, 62, 85, 281, 349, 1727]

  @Test("No order of events, to a depth of four, gives two holders")
  func allOrders() { #expect(AllOrders(depth: 4).violation == nil) }
}
