import NetworkTypes
import ProtocolFixtures
import RouterTypes
import Testing
import VRRP

/// The rules of version 2 that differ from version 3: RFC 3768, and keepalived's `auth_type PASS`.
@Suite("Version 2")
struct Version2Tests {
  private func version2(password: String? = nil, every interval: Int = 100) -> VirtualRouterConfiguration {
    var own = configuration(every: interval)
    own.version = .v2
    own.password = password.flatMap { SimplePassword($0) }
    return own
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
  @Test("Identical configurations have no mismatch")
  func none() {
    #expect(configuration().mismatches(with: advertisement(200).advertisement).isEmpty)
    let other = advertisement(0, over: .ipv6).advertisement
    #expect(configuration(families: [.ipv4, .ipv6]).mismatches(with: other).isEmpty)
  }

  @Test("Another interval or set of addresses is a mismatch, but another order is not")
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
}
