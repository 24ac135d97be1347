import Failover
import NetworkTypes
import ProtocolFixtures
import Testing
import VRRP

/// How a node counts and reports another Active Router.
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
}
