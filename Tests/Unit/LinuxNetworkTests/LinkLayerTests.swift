import NetworkTypes
import TestTraits
import Testing

@testable import LinuxNetwork

/// VRRP packets at the link layer: received even if a firewall drops them.
@Suite("VRRP at the link layer", .needsNamespaces, .usesRealTime)
struct LinkLayerTests {
  @Test("Packets that the firewall drops reach a listener, but not vipd", arguments: [IPFamily.ipv4, .ipv6])
  func firewall(family: IPFamily) throws {
    let pair = try TestPair()
    try pair.acceptFromLeft()
    try pair.rightNamespace.inside {
      _ = try run(["nft", "add table inet f; add chain inet f i { type filter hook input priority 0; policy drop; }"])
    }
    let (source, destination) =
      family == .ipv4 ? (TestPair.left4, TestPair.right4) : (TestPair.left6, TestPair.right6)
    let listener = try pair.rightNamespace.inside { try LinkListener(for: .advertisements, on: "right") }
    try pair.forge(advertisement(vrid: 12), from: source, to: destination)
    try #require(LinkListener.wait(for: [listener], until: .now + .seconds(30)))
    let received = try #require(listener.nextDatagram())
    #expect(received.payload == advertisement(vrid: 12))
    #expect(received.source == source && received.destination == destination && received.hopLimit == 255)
    #expect(received.interfaceIndex == pair.rightLink.index)
    #expect(pair.right.nextDatagram() == nil)
  }
}
