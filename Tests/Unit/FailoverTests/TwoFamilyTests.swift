import Failover
import NetworkTypes
import ProtocolFixtures
import RouterTypes
import Testing
import VRRP

/// A virtual router with IPv4 and IPv6 addresses has one election. Over IPv6 multicast, the file does not have the
/// senders' addresses.
@Suite("Two address families")
struct TwoFamilyTests {
  private func active(_ own: VirtualRouterConfiguration) -> TestNode {
    var node = TestNode.started([own])
    _ = node.handle(.deadline, at: at(.seconds(4)))
    return node
  }

  private func inGroup(_ field: UInt8, over family: IPFamily, from node: String = "high") -> ReceivedAdvertisement {
    var received = advertisement(field, from: node, over: family)
    received.destination = family.vrrpGroup
    if family == .ipv6 { received.source = ip("fe80::77") }
    return received
  }

  @Test("Both families move together, and an advertisement of either one counts for both", arguments: IPFamily.allCases)
  func together(_ family: IPFamily) {
    var node = active(configuration(families: [.ipv4, .ipv6]))
    #expect(node.interfaces[0].addresses.count(where: \.isOurs) == 3)
    #expect(sent(node.handle(.deadline, at: at(.seconds(5)))) == [100, 100])
    _ = node.hear(advertisement(200, over: family), at: at(.seconds(5)))
    #expect(node.states == [.backup] && !node.interfaces[0].addresses.contains(where: \.isOurs))
    _ = node.hear(advertisement(0, over: family == .ipv4 ? .ipv6 : .ipv4), at: at(.seconds(6)))
    _ = node.handle(.deadline, at: at(.milliseconds(6610)))
    #expect(node.states == [.active])
  }

  @Test(
    "FSM-11: the first family breaks a tie, over whichever the advertisement comes", arguments: IPFamily.allCases,
    ["low", "high"])
  func tie(_ family: IPFamily, _ sender: String) {
    var both = active(configuration(families: [.ipv4, .ipv6]))
    _ = both.hear(advertisement(100, from: sender, over: family), at: at(.seconds(4)))
    #expect(both.states == [sender == "high" ? .backup : .active])
    var alone = active(configuration(families: [.ipv6]))
    _ = alone.hear(advertisement(100, from: sender, over: .ipv6), at: at(.seconds(4)))
    #expect(alone.states == [sender == "low" ? .backup : .active], "the IPv6 addresses have the opposite order")
  }

  @Test(
    "Over multicast, a link-local sender breaks no tie of two families, and is the holder if it has that one's priority"
  )
  func unknownSender() {
    var node = active(configuration(families: [.ipv4, .ipv6], transport: .multicast))
    _ = node.hear(inGroup(100, over: .ipv6), at: at(.seconds(4)))
    #expect(node.states == [.active])
    for family in IPFamily.allCases { _ = node.hear(inGroup(100, over: family), at: at(.seconds(4))) }
    #expect(node.node.routers[0].election.holder?.address == primaryAddress(of: "high", .ipv4))
  }

  @Test(
    "Over IPv6 multicast, a holder is unhealthy if no node has its priority in good health",
    arguments: [(UInt8(50), StateName.backup), (60, .active)])
  func health(_ field: UInt8, _ role: StateName) {
    var node = TestNode.started([
      configuration(preempt: .never, families: [.ipv6], healthy: ["low": 50, "high": 200], transport: .multicast)
    ])
    for second in 0..<4 {
      _ = node.handle(.deadline, at: at(.seconds(second)))
      _ = node.hear(inGroup(field, over: .ipv6), at: at(.seconds(second)))
    }
    _ = node.handle(.deadline, at: at(.milliseconds(3900)))
    #expect(node.states == [role])
  }
}
