import Failover
import NetworkTypes
import ProtocolFixtures
import Testing
import VRRP

/// What a node checks before it believes an advertisement, or its absence.
@Suite("Advertisements that are forged or missing")
struct ForgedOrMissingAdvertisementTests {
  private static let key = Signing.Key(id: 1, text: 0..<32)!

  @Test(
    "Forged and replayed advertisements are discarded in each mode, and unsigned ones only with `enforce`",
    arguments: Signing.Mode.allCases)
  func signedAdvertisements(_ mode: Signing.Mode) {
    var signed = configuration()
    signed.signing = Signing(keys: [Self.key], activeKey: Self.key, mode: mode, window: 5)
    var node = TestNode.started([signed])
    let (low, own) = (primaryAddress(of: "low", .ipv4), primaryAddress(of: we, .ipv4))
    let advertisement = Advertisement(
      version: .v3, vrid: vrid(12), priority: .contending(priority(254)), interval: .oneSecond,
      addresses: [ip("10.0.0.39")])
    for key in [Self.key, nil, Self.key, Signing.Key(id: 1, text: 1..<33), Signing.Key(id: 2, text: 0..<32)] {
      let signature = key.map { Signature(key: $0, sequence: .init(rawValue: 1)) }
      let payload = advertisement.encode(from: low, to: own, checksum: .pseudoHeader, signature: signature)
      _ = node.pass(
        .datagram(
          ReceivedDatagram(payload: payload, source: low, destination: own, hopLimit: 255, interfaceIndex: 1)),
        at: at(.milliseconds(10)))
    }
    var expected: [DiscardReason: Int] = [.replay: 1, .signature: 1, .unknownKey: 1]
    if mode == .enforce { expected[.unsigned] = 1 }
    #expect(node.node.routers[0].advertiser[.ipv4].discarded == expected)
  }

  @Test("A Backup that did not run in time to ask for a holder asks before it takes over")
  func stalled() {
    var node = TestNode.started([configuration(every: 10, isLeased: true)])
    _ = node.hear(advertisement(200, every: 10), at: at(.milliseconds(100)))
    _ = node.pass(.deadline, at: at(.milliseconds(470)))
    #expect(node.states == [.backup])
    while node.states == [.backup], let due = node.node.nextDeadline { _ = node.handle(.deadline, at: due) }
    #expect(node.node.routers[0].roleHistory.since < at(.milliseconds(700)), "without an answer, after an interval")
  }
}
