import NetworkTypes
import Peers
import ProtocolFixtures
import RouterTypes
import Testing
import VRRP

@testable import Failover

@Suite("What a virtual router concludes from a member's hello")
struct RouterMembersTests {
  private static let pair = ChannelHarness.pair()

  /// What `n2` knows after a hello in which `n1` is the holder, has lost 50 of its priority, and has `fe80::1`.
  private func membersAfterHello(in file: VirtualRouterConfiguration) throws -> RouterMembers {
    let now = Self.pair.now
    var sender = try #require(Self.pair.hosts[0].node).members
    var receiver = try #require(Self.pair.hosts[1].node).members
    var report = Hello.RouterReport(
      vrid: vrid(12), fitness: Fitness(priority: 150, penalty: 50), healthyPriority: priority(200), interval: every(30))
    report.isHolder = true
    var hello = Hello(routers: [report])
    hello.linkLocal = ip("fe80::1")
    for envelope in sender.envelopes(with: hello, to: 0, at: now) {
      _ = receiver.receive(
        ReceivedEnvelope(envelope.bytes, from: .udp, interfaceIndex: envelope.interfaceIndex), at: now)
    }

    var members = RouterMembers()
    let origin = RouterMembers.Origin(member: receiver[0], time: now, hearing: .members)
    _ = members.record(report, from: origin, in: file, isLeaving: false, at: now)
    return members
  }

  @Test(
    "Without recent hellos, a link-local sender is identified by its IPv4 address if it has one",
    arguments: [([.ipv4, .ipv6], "10.0.0.1"), ([.ipv6], "fe80::1")] as [([IPFamily], String)])
  func linkLocalSender(families: [IPFamily], identity: String) throws {
    var file = configuration(families: families, transport: .multicast)
    for (index, family) in families.enumerated() {
      let address = ip(family == .ipv4 ? "10.0.0.1" : "fd00::1")
      file.families[index].peers = [Peer(node: "n1", address: address)]
    }
    let members = try membersAfterHello(in: file)
    var received = advertisement(150, over: .ipv6)
    received.source = ip("fe80::1")
    try #require(members.node(at: received.source, in: file) == "n1")

    let observed = members.observedRouter(of: received, in: file, holder: nil, at: Self.pair.now + .seconds(10))
    #expect(observed.router.address == ip(identity))
  }
}
