import NetworkTypes
import ProtocolFixtures
import RouterTypes
import Testing
import VRRP

/// The receive checks that depend on the configuration: RX-1, RX-2, RX-6, RX-10, RX-11. Discarded advertisements are
/// never passed to a virtual router.
@Suite("Receive checks")
struct ReceiveCheckTests {
  /// Changes one field of an advertisement that would otherwise have an effect in every state.
  struct Flaw: Sendable, CustomTestStringConvertible {
    var id: String
    var reason: DiscardReason
    var transport = Transport.unicast
    var change: @Sendable (inout ReceivedAdvertisement) -> Void
    var testDescription: String { id }
  }

  private static let flaws = [
    Flaw(id: "RX-1: TTL 254", reason: .ttl) { $0.hopLimit = 254 },
    Flaw(id: "RX-1: TTL 0", reason: .ttl) { $0.hopLimit = 0 },
    Flaw(id: "RX-2: VRRPv2 with version 3 configured", reason: .version) { $0.advertisement.version = .v2 },
    Flaw(id: "RX-6: a family without virtual addresses", reason: .vrid) {
      $0.source = ip("fd00::3")
      $0.destination = ip("fd00::2")
      $0.advertisement.addresses = [ip("fe80::39")]
    },
    Flaw(id: "RX-10: an unknown sender", reason: .peer) { $0.source = ip("10.0.0.66") },
    Flaw(id: "RX-10: sent by this node", reason: .peer) { $0.source = ip("10.0.0.2") },
    Flaw(id: "RX-10: multicast with unicast configured", reason: .destination) { $0.destination = ip("224.0.0.18") },
    Flaw(id: "RX-10: sent to another address of this node", reason: .destination) { $0.destination = ip("10.0.0.39") },
    Flaw(id: "RX-10: unicast with multicast configured", reason: .destination, transport: .multicast) { _ in },
    Flaw(id: "RX-10: another group", reason: .destination, transport: .multicast) { $0.destination = ip("224.0.0.1") },
    Flaw(id: "RX-10: sent to the broadcast address", reason: .destination, transport: .multicast) {
      $0.destination = ip("255.255.255.255")
    },
    Flaw(id: "RX-10: our own copy, looped back", reason: .peer, transport: .multicast) {
      $0.source = ip("10.0.0.2")
      $0.destination = ip("224.0.0.18")
    },
  ]

  @Test("The discard reason names the flaw", arguments: flaws)
  func flaw(_ flaw: Flaw) {
    let own = configuration(transport: flaw.transport)
    for field: UInt8 in [0, 1, 100, 255] {
      var received = advertisement(field)
      flaw.change(&received)
      #expect(own.discards(received) == flaw.reason)
    }
  }

  @Test("RX-11: VRRPv2 discards advertisements with a different interval")
  func version2Interval() {
    var own = configuration()
    own.version = .v2
    var received = advertisement(200, every: 200)
    received.advertisement.version = .v2
    #expect(own.discards(received) == .intervalMismatch)
    received.advertisement.interval = own.interval
    #expect(own.discards(received) == nil)
  }

  @Test("RX-1: a lowered minimum TTL is enforced", arguments: [(UInt8(63), false), (64, true), (255, true)])
  func loweredHopLimit(hopLimit: UInt8, accepted: Bool) {
    var own = configuration()
    own.minimumHopLimit = 64
    var received = advertisement(200)
    received.hopLimit = hopLimit
    #expect(own.discards(received) == (accepted ? nil : .ttl))
  }

  @Test("Not discarded: a different interval, different addresses, and priority 255 received by an owner")
  func accepted() {
    let own = configuration(priority: 255)
    var router = VirtualRouter(own.parameters, priority: own.priority)
    _ = router.handle(.startup, at: at(.zero))
    var received = advertisement(255, every: 30)
    received.advertisement.addresses = [ip("10.0.0.77")]
    #expect(own.discards(received) == nil)
    _ = router.handle(
      .advertisement(.contending(.addressOwner), every(30), sender: received.source, preemptMode: true),
      at: at(.seconds(1)))
    #expect(router.state.name == .backup, "erratum 8298: the advertisement is processed")
  }

  /// Unknown routers may send to a group. The node counts and reports them, and does not pass them on.
  @Test("RX-10: in a multicast group, only this node's own address is rejected")
  func group() {
    var received = advertisement(200)
    received.source = ip("10.0.0.66")
    received.destination = ip("224.0.0.18")
    #expect(configuration(transport: .multicast).discards(received) == nil)
  }
}
