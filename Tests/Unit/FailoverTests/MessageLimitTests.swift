import NetworkTypes
import ProtocolFixtures
import Testing
import VRRP

@testable import Failover

/// Messages that packets cause are limited for each sender, so that no host can suppress other messages.
@Suite("Limits for messages")
struct MessageLimitTests {
  private func warnings(_ directives: [Directive]) -> [String] {
    directives.compactMap { if case .daemon(.log(let message)) = $0 { message.text } else { nil } }
  }

  @Test(
    "Thousands of different packets from unknown hosts cause few messages, and suppress none about members or this host"
  )
  func flood() {
    var node = TestNode.started([configuration(transport: .multicast)])
    let now = at(.seconds(1))
    var count = 0
    for number in 0..<5000 {
      var packet = advertisement(
        250, every: 1 + number % 4000, vrid: vrid(number % 2 == 0 ? 12 : UInt8(1 + number % 255)))
      packet.source = .v4(IPv4Address(rawValue: 0x0a00_0100 + UInt32(number)))
      count += warnings(node.hear(packet, at: now)).count
    }
    #expect((1...32).contains(count), "\(count)")

    var late = TestNode.datagram(advertisement(250))
    late.hopLimit = 1
    #expect(warnings(node.handle(.datagram(late), at: now)).count == 1)
    let failure = node.handle(.notSent(vrid(12), .ipv4, reason: "sending failed", isTotal: true), at: now)
    #expect(warnings(failure) == ["sending failed"])
  }

  @Test("A repeated message returns after a minute, with the number of suppressed ones")
  func suppressedCount() {
    var limiter = LogRateLimiter<String>()
    let messages = [0, 1, 59, 60, 120].map { limiter.message("failed", at: at(.seconds($0))) }
    #expect(messages == ["failed", nil, nil, "failed (2 more times since last logged)", "failed"])
  }
}
