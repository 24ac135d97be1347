import Failover
import NetworkTypes
import ProtocolFixtures
import Testing
import VRRP

/// How a node counts and reports another Active Router, and how clients find the one that remains.
@Suite("Split brain")
struct SplitBrainTests {
  private func reports(_ directives: [Directive]) -> [String] {
    directives.compactMap { directive -> String? in
      if case .daemon(.publish(let notice)) = directive, notice.text.contains("Active") { notice.text } else { nil }
    }
  }

  @Test("Advertisements of one router in both families are one split brain, which ends when they stop")
  func bothFamilies() {
    var node = TestNode.started([configuration(priority: 200, families: [.ipv4, .ipv6])])
    var reported: [String] = []
    for second in 6...9 {
      reported += reports(node.handle(.deadline, at: at(.seconds(second))))
      for family in IPFamily.allCases {
        reported += reports(node.hear(advertisement(150, from: "low", over: family), at: at(.seconds(second))))
      }
    }
    #expect(node.states == [.active], "advertisements do not show that the other router receives nothing")
    #expect(node.node.routers[0].splitBrain.count == 1)
    reported += reports(node.handle(.deadline, at: at(.seconds(13))))
    #expect(reported.count == 2, "\(reported)")
    #expect(reported.first?.contains("low (10.0.0.1) is Active too") == true)
    #expect(reported.last?.contains("low (10.0.0.1) is no longer Active too") == true)
  }

  /// Without the cluster key, the nodes send no hellos, so each is a plain peer to the other. A scenario cannot show
  /// this case, because the simulator's plain peer announces only at a takeover.
  @Test("A winner that gets no hellos announces again, although the loser has yielded to its first advertisement")
  func farewellWithoutHellos() throws {
    let (winner, loser) = (0, 1)
    var harness = ChannelHarness()
    for number in 1...2 { harness.start(ChannelHarness.file(of: number), keys: nil) }
    harness.run(for: .seconds(10))
    try #require(harness.isActive(winner) && harness.isActive(loser))

    // The partition heals just before the winner's next advertisement.
    let advertisement = try #require(harness.hosts[winner].node?.routers[0].election.stateMachine.deadline)
    harness.run(for: advertisement - harness.now - .milliseconds(2))
    harness.hosts[winner].directives = []
    harness.deliversVRRP = true
    harness.run(for: .seconds(1))

    #expect(harness.isActive(winner) && !harness.isActive(loser))
    let hasAnnounced = harness.hosts[winner].directives.contains { directive in
      if case .kernel(.announce) = directive { true } else { false }
    }
    #expect(hasAnnounced, "clients keep the loser's MAC address")
  }
}
