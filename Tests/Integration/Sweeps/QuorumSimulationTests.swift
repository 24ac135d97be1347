// `when_cut_off: release` in the simulator: never two kernels with the address, and how long there is none.

import SimulatedScenarios
import Simulator
import Testing
import VRRP

struct QuorumSimulationTests {
  private static let failures: [[ExternalEvent]] = [
    [.crash("n1")], [.kill("n1")], [.freeze("n1")], [.linkDown("n1")], [.partition([["n1"], ["n2", "n3"]])],
    [.cut(from: "n1", to: "n2", nil), .cut(from: "n1", to: "n3", nil)],
    [.cut(from: "n2", to: "n1", nil), .cut(from: "n3", to: "n1", nil)],
  ]
  private static let intervals = [given(AdvertisementInterval(centiseconds: 30)), .oneSecond]

  @Test("A failed holder is replaced within 5 s, also with a witness", arguments: failures, intervals)
  func failure(_ events: [ExternalEvent], _ interval: AdvertisementInterval) {
    for witness in [nil, 3] {
      var cluster = QuorumCluster(witness: witness, interval: interval)
      expect("n1", cluster)
      cluster.play(events, for: .seconds(5))
      expect("n2", cluster)
      cluster.play([.heal, .thaw("n1"), .linkUp("n1"), .start("n1")], for: .seconds(8))
      expect("n1", cluster, gap: .milliseconds(200))
    }
  }

  @Test(
    "In a planned move, no node has the address for at most 0.2 s",
    arguments: [
      ExternalEvent.stop("n1"), .drain("n1", isForced: false), .drain("n1", isForced: true), .move("n3", to: "n2"),
      .tracker("db", on: "n1", isUp: false),
    ], intervals)
  func plannedMove(_ event: ExternalEvent, _ interval: AdvertisementInterval) {
    var cluster = QuorumCluster(interval: interval)
    cluster.play([event], for: .seconds(4))
    expect("n2", cluster, gap: .milliseconds(200))
  }

  @Test(
    "A holder that keeps a majority keeps the address",
    arguments: [
      [ExternalEvent.crash("n2")], [.partition([["n2"], ["n1", "n3"]])], [.cut(from: "n1", to: "n2", nil)],
      [.cut(from: "n1", to: "n2", nil), .cut(from: "n2", to: "n1", nil)], [.kill("n1"), .start("n1")],
      [.kill("n2"), .start("n2"), .kill("n3"), .start("n3")], [.stall("n1", .seconds(1))],
    ], intervals)
  func undisturbed(_ events: [ExternalEvent], _ interval: AdvertisementInterval) {
    var cluster = QuorumCluster(interval: interval)
    for events in [events, [.heal, .start("n2")]] {
      cluster.play(events, for: .seconds(8))
      expect("n1", cluster, gap: .zero)
    }
  }

  @Test("The first holder is the best node", arguments: intervals)
  func firstHolder(_ interval: AdvertisementInterval) {
    var cluster = QuorumCluster(count: 3, witness: 3, interval: interval)
    cluster.play(
      cluster.names.map(ExternalEvent.crash) + [.start("n1"), .start("n2"), .cut(from: "n1", to: "n2", nil)],
      for: .seconds(6))
    cluster.play([.heal, .start("n3")], for: .seconds(3))
    expect("n1", cluster)
    #expect(!cluster.history.contains { if case .installed("n2", _, _) = $0.trace[0] { true } else { false } })
  }

  @Test("Neither half of a split cluster holds the address")
  func noHolder() {
    var halves = QuorumCluster(count: 4)
    halves.play([.partition([["n1", "n2"], ["n3", "n4"]])], for: .seconds(10))
    #expect(halves.holders.isEmpty)
  }

  @Test("A witness does not hold the address, even if all other nodes are drained")
  func witnessNeverHolds() {
    var drained = QuorumCluster(witness: 3)
    drained.play([.drain("n2", isForced: true), .drain("n1", isForced: true)], for: .seconds(10))
    #expect(drained.holders.isEmpty)
  }

  @Test(
    "Two of three nodes are replaced, one file after another, and then the old ones are not needed",
    arguments: [[1, 2, 3], [3, 2, 1]])
  func otherVoters(_ order: [Int]) {
    var cluster = QuorumCluster(spares: 2)
    for (new, file) in [(4, [1, 2, 4]), (5, [1, 4, 5])] {
      cluster.play([cluster.reload(new, with: file), .start("n\(new)")], for: .seconds(5))
      for node in order + [4] {
        cluster.play([cluster.reload(node, with: file)], for: .seconds(5))
        expect("n1", cluster, gap: .zero)
      }
    }
    cluster.play([.crash("n1"), .crash("n2"), .crash("n3")], for: .seconds(5))
    expect("n4", cluster)
  }

  @Test("A node with a new file gets no majority from new nodes alone")
  func twoFiles() {
    var cluster = QuorumCluster(spares: 2)
    let reloads = [3, 4, 5].map { cluster.reload($0, with: [3, 4, 5]) }
    cluster.play(
      [.partition([["n1", "n2"], ["n3", "n4", "n5"]])] + reloads + [.start("n4"), .start("n5")], for: .seconds(15))
    expect("n1", cluster, gap: .zero)
  }

  @Test("A rare order of events does not give two holders", arguments: RareOrder.allCases)
  func rare(_ order: RareOrder) { #expect(order.violation == nil) }

  private func expect(
    _ holder: String, _ cluster: QuorumCluster, gap: Duration? = nil,
    sourceLocation: SourceLocation = #_sourceLocation
  ) {
    let isRight = cluster.holders == [holder] && cluster.violation == nil && cluster.gap <= gap ?? cluster.gap
    #expect(
      isRight, "\(cluster.holders), none for \(cluster.gap)\n\(cluster.transcript)", sourceLocation: sourceLocation)
  }
}
