// The rules of version 2 that differ from version 3: RFC 3768, and keepalived's `auth_type PASS`.

import NetworkTypes
import ProtocolFixtures
import Testing
import VRRP

@Suite("Version 2")
struct Version2Tests {
  private func version2(password: String? = nil, every interval: Int = 100) -> VirtualRouterConfiguration {
    var own = configuration(every: interval)
    own.version = .v2
    own.password = password.flatMap { SimplePassword($0) }
    return own
  }

  @Test("RFC 3768 §6.1: Skew_Time is in 256ths of a second for any interval")
  func skewTime() {
    expectTranscript(
      of: version2(every: 300),
      """
      0s startup
        initialize → backup: startup
        = backup, Active_Down_Timer 9.609375s at 3s   # 3 × 3 s + 156/256 s
      """)
  }

  @Test(
    "RX-11: the type and data of the authentication must match ours",
    arguments: [
      // their password, our password, whether the advertisement is accepted
      (nil, nil, true), ("secret", "secret", true), ("secret12", "secret12", true), (nil, "secret", false),
      ("secret", nil, false), ("secret", "Secret", false), ("secret", "secre", false),
    ] as [(String?, String?, Bool)])
  func authentication(theirs: String?, ours: String?, counts: Bool) {
    var received = advertisement(200)
    received.advertisement.version = .v2
    received.advertisement.password = theirs.flatMap { SimplePassword($0) }
    #expect(version2(password: ours).discards(received) == (counts ? nil : .authentication))
  }

  @Test("Advertisements carry our version and password")
  func sends() {
    var router = VirtualRouter(configuration: version2(password: "secret"))
    _ = router.handle(.startup, at: at(.zero))
    let actions = router.handle(.deadline, at: at(.seconds(4)))
    guard case .sendAdvertisement(let sent, _) = actions.first else {
      Issue.record("nothing was sent: \(actions)")
      return
    }
    #expect(sent.version == .v2)
    #expect(sent.password == SimplePassword("secret"))
  }

  @Test("A password is one to eight bytes of UTF-8, and does not appear in descriptions")
  func passwords() throws {
    #expect(SimplePassword("") == nil && SimplePassword("123456789") == nil && SimplePassword("pässwört") == nil)
    for text in ["x", "12345678", "pässwö"] {
      let password = try #require(SimplePassword(text))
      #expect(password.text == text)
      #expect(SimplePassword(field: password.field) == password)
      #expect(!"\(password) \(Optional(password) as Any)".contains(text))
    }
    #expect(SimplePassword(field: 0x7800_0000_0000_0000).text == "x")
    #expect(SimplePassword(field: 0).text.isEmpty)
  }
}

@Suite("Configuration mismatches")
struct ConfigMismatchTests {
  @Test("Identical configurations have none")
  func none() {
    #expect(configuration().mismatches(with: advertisement(200).advertisement).isEmpty)
    let other = advertisement(0, over: .ipv6).advertisement
    #expect(configuration(families: [.ipv4, .ipv6]).mismatches(with: other).isEmpty)
  }

  @Test("A different interval, and addresses that only one side has; the order does not matter")
  func differences() {
    let own = configuration(addresses: ["10.0.0.39/24", "10.0.0.40/24"])
    var received = advertisement(200, every: 30)
    received.advertisement.addresses = [ip("10.0.0.41"), ip("10.0.0.39")]
    #expect(
      own.mismatches(with: received.advertisement) == [
        .interval(every(30)), .addresses(missingThere: [ip("10.0.0.40")], missingHere: [ip("10.0.0.41")]),
      ])
    received = advertisement(200)
    received.advertisement.addresses = [ip("10.0.0.40"), ip("10.0.0.39")]
    #expect(own.mismatches(with: received.advertisement).isEmpty)
  }

  @Test(
    "Erratum 8298: an address owner reports any other Active Router",
    arguments: [
      (255, [.secondOwner]), (254, [.activeDespiteOwner(priority(254))]), (0, []),
    ] as [(UInt8, [ConfigMismatch])])
  func owner(field: UInt8, expected: [ConfigMismatch]) {
    #expect(configuration(priority: 255).mismatches(with: advertisement(field).advertisement) == expected)
    #expect(configuration(priority: 254).mismatches(with: advertisement(field).advertisement).isEmpty)
  }

  @Test("Erratum 8298: of two owners, the higher address stays Active, and the other one takes over when it stops")
  func twoOwners() {
    var router = VirtualRouter(configuration: configuration(priority: 255))
    _ = router.handle(.startup, at: at(.zero))
    #expect(router.state.name == .active)
    _ = router.handle(.advertisement(advertisement(255, from: "low")), at: at(.seconds(1)))
    #expect(router.state.name == .active)
    _ = router.handle(.advertisement(advertisement(255, from: "high")), at: at(.seconds(2)))
    #expect(router.state.name == .backup)
    _ = router.handle(.deadline, at: at(.seconds(5) + .milliseconds(4)))
    #expect(router.state.name == .active)
  }
}

@Suite("Multicast")
struct MulticastTests {
  /// Our configuration, with fe80::2 as the source of IPv6 advertisements.
  private func group(_ families: [IPFamily]) -> VirtualRouterConfiguration {
    var own = configuration(families: families, transport: .multicast)
    for index in own.families.indices where own.families[index].family == .ipv6 {
      own.families[index].primaryAddress = ip("fe80::2")
    }
    return own
  }

  private func heard(_ field: UInt8, from source: String) -> ReceivedAdvertisement {
    let family: IPFamily = source.contains(":") ? .ipv6 : .ipv4
    var received = advertisement(field, over: family)
    received.source = ip(source)
    received.destination = family.vrrpGroup
    return received
  }

  private func active(_ families: [IPFamily]) -> VirtualRouter {
    var router = VirtualRouter(configuration: group(families))
    _ = router.handle(.startup, at: at(.zero))
    _ = router.handle(.deadline, at: at(.seconds(4)))
    return router
  }

  @Test(
    "FSM-11: over IPv6 only, link-local addresses break the tie (TX-3), not the addresses in the file",
    arguments: [("fe80::1", false), ("fe80::3", true)])
  func tie(source: String, yields: Bool) {
    var router = active([.ipv6])
    _ = router.handle(.advertisement(heard(100, from: source)), at: at(.seconds(5)))
    #expect((router.state.name == .backup) == yields)
  }

  @Test("With both families, only the first one breaks a tie, so that two nodes never yield to each other")
  func tieOfBothFamilies() {
    var router = active([.ipv4, .ipv6])
    let answer = router.handle(.advertisement(heard(100, from: "fe80::3")), at: at(.seconds(5)))
    #expect(router.state.name == .active)
    #expect(answer.contains { if case .sendAdvertisement = $0 { true } else { false } }, "FSM-12: it gets a response")
    _ = router.handle(.advertisement(heard(100, from: "10.0.0.3")), at: at(.seconds(5)))
    #expect(router.state.name == .backup)
  }

  @Test("RX-10: our own packet, looped back, is recognized by its source address")
  func ownPacket() {
    #expect(group([.ipv6]).discards(heard(200, from: "fe80::2")) == .peer)
    #expect(group([.ipv6]).discards(heard(200, from: "fe80::3")) == nil)
  }

  /// A Backup whose peers `low` and `high` have the priorities 40 and 80 while they are healthy.
  private func backup(_ families: [IPFamily]) -> VirtualRouter {
    var own = configuration(
      preempt: .never, families: families, healthy: ["low": 40, "high": 80], transport: .multicast)
    for index in own.families.indices where own.families[index].family == .ipv6 {
      own.families[index].primaryAddress = ip("fe80::2")
    }
    var router = VirtualRouter(configuration: own)
    _ = router.handle(.startup, at: at(.zero))
    return router
  }

  private func preempts(_ router: VirtualRouter) -> Bool {
    guard case .backup(let backup) = router.state, case .preemption = backup.expectation else { return false }
    return true
  }

  @Test(
    "Over IPv6 only, a sender counts as healthy with the healthy priority of any node, or one above all of them",
    arguments: [(39, true), (40, false), (79, true), (80, false), (81, false)])
  func unfit(priority: UInt8, isReplaced: Bool) {
    var router = backup([.ipv6])
    _ = router.handle(.advertisement(heard(priority, from: "fe80::3")), at: at(.seconds(1)))
    #expect(preempts(router) == isReplaced)
  }

  @Test("With both families, the IPv4 advertisements decide whether the node is healthy, in any order")
  func unfitInBothFamilies() {
    let sources = ["fe80::3", "10.0.0.3"]  // from `high`, whose priority has dropped to 40
    for order in [sources, sources.reversed()] {
      var router = backup([.ipv4, .ipv6])
      for source in order + order {
        _ = router.handle(.advertisement(heard(40, from: source)), at: at(.seconds(1)))
      }
      #expect(preempts(router), "\(order)")
    }
  }

  @Test("A link-local sender with the priority of the Active Router is treated as the Active Router")
  func identity() {
    var router = VirtualRouter(configuration: group([.ipv4, .ipv6]))
    _ = router.handle(.startup, at: at(.zero))
    _ = router.handle(.advertisement(heard(200, from: "10.0.0.3")), at: at(.seconds(1)))
    _ = router.handle(.advertisement(heard(200, from: "fe80::77")), at: at(.seconds(1)))
    #expect(router.activeRouter?.address == ip("10.0.0.3"))
    // Priority 0 over IPv6 alone is enough, in case the IPv4 packet is lost.
    _ = router.handle(.advertisement(heard(0, from: "fe80::77")), at: at(.seconds(2)))
    #expect(router.nextDeadline == at(.seconds(2) + .seconds(1) * 156 / 256))
  }

  @Test("A new link-local address is a new primary address, so the node leaves the election and starts again")
  func newPrimaryAddress() {
    let old = group([.ipv6])
    var new = old
    new.families[0].primaryAddress = ip("fe80::22")
    #expect(!new.canReconfigureInPlace(from: old))
  }
}
