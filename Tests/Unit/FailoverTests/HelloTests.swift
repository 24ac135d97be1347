// Two nodes that exchange hellos, step by step, and what an attacker can do with them.

import Failover
import NetworkTypes
import ProtocolFixtures
import Testing
import VRRP

@Suite("Hellos between nodes")
struct HelloTests {
  /// This node, and the member `low`, whose frames the test makes itself.
  private struct Pair {
    var node: TestNode
    var now: Instant
    let hardware = MACAddress(bytes: [2, 0, 0, 0, 0, 9])!
    let low = primaryAddress(of: "low", .ipv4)
    let own = primaryAddress(of: we, .ipv4)
    /// What each node has given to the other.
    var ours: Secret?
    let theirs = Secret(bytes: Array(101...116))!

    init(_ configuration: VirtualRouterConfiguration = configuration()) {
      node = TestNode.started([configuration])
      now = at(.milliseconds(10))
    }

    mutating func pass(_ event: Node.Event, after pause: Duration = .milliseconds(1)) -> [Directive] {
      now = now + pause
      return node.pass(event, at: now)
    }

    /// The hellos to `low` in these directives.
    func hellos(_ directives: [Directive]) -> [Hello] {
      directives.flatMap { directive -> [Hello] in
        guard case .sendFrames(let frames, _) = directive else { return [] }
        return frames.compactMap { SealedHello($0.bytes)?.hello }.filter { $0.receiver == low }
      }
    }

    func frame(
      _ role: MemberRole, echo: UInt64, question: Bool = false, signed: Secret?, request: Bool = false,
      time: UInt64 = 7,
      on interface: Int = 1
    ) -> Node.Event {
      let router = Hello.Router(
        vrid: vrid(12), role: role, healthyPriority: priority(200), interval: .oneSecond, silence: .zero,
        isRequest: request, addresses: [AddressDigest(ip("10.0.0.39"))])
      let hello = Hello(
        from: low, to: own, time: time, echo: echo, secret: theirs, isQuestion: question, routers: [router])
      return .frame(
        ReceivedFrame(
          bytes: hello.frames(signedWith: signed, from: hardware, to: .broadcast)[0], interfaceIndex: interface))
    }

    /// First contact: an unsigned question is answered, and the answer has this node's secret and time.
    mutating func meet() throws {
      let claim = GratuitousARP(address: IPv4Address("10.0.0.1")!, hardwareAddress: hardware).frame
      _ = pass(.frame(ReceivedFrame(bytes: claim, interfaceIndex: 1)))
      let answer = try #require(
        hellos(pass(frame(.backup(.least), echo: 0, question: true, signed: nil), after: .seconds(1))).first {
          $0.echo != 0
        })
      let secret: Secret = try #require(answer.secret)
      ours = secret
      #expect(answer.echo == 7)
      _ = pass(frame(.backup(.least), echo: answer.time, signed: ours))
    }

    /// The time that this node's hellos name now.
    var time: UInt64 { 1 << 60 + UInt64(now.sinceBoot / .microseconds(1)) }
  }

  private static let key = Signing.Key(id: 1, text: 0..<32)!

  private static func signed(_ mode: Signing.Mode) -> VirtualRouterConfiguration {
    var signed = configuration()
    signed.signing = Signing(keys: [key], activeKey: key, mode: mode, window: 5)
    return signed
  }

  @Test("With an enforced key, a secret that was read on the network no longer speaks for a member")
  func keyReplacesSecrets() throws {
    var pair = Pair()
    try pair.meet()
    _ = pair.pass(.file([Self.signed(.enforce)]), after: .milliseconds(50))
    for (secret, isAnswered) in [
      (nil, false), (pair.ours, false), (Secret(of: Self.key, from: pair.low, to: pair.own), true),
    ] {
      let answers = pair.pass(
        pair.frame(.backup(priority(1)), echo: 0, question: true, signed: secret, time: 4711), after: .milliseconds(50))
      #expect(pair.hellos(answers).contains { $0.echo == 4711 } == isAnswered)
    }
  }

  @Test(
    "Each mode discards wrong and repeated advertisements, and only one those without a signature",
    arguments: Signing.Mode.allCases)
  func signedAdvertisements(_ mode: Signing.Mode) {
    var pair = Pair(Self.signed(mode))
    let advertisement = Advertisement(
      version: .v3, vrid: vrid(12), priority: .contending(priority(254)), interval: .oneSecond,
      addresses: [ip("10.0.0.39")])
    for key in [Self.key, nil, Self.key, Signing.Key(id: 1, text: 1..<33), Signing.Key(id: 2, text: 0..<32)] {
      let signature = key.map { Signature(key: $0, sequence: .init(rawValue: 1)) }
      let payload = advertisement.encode(from: pair.low, to: pair.own, checksum: .pseudoHeader, signature: signature)
      _ = pair.pass(
        .datagram(
          ReceivedDatagram(payload: payload, source: pair.low, destination: pair.own, hopLimit: 255, interfaceIndex: 1))
      )
    }
    var expected: [DiscardReason: Int] = [.replay: 1, .signature: 1, .unknownKey: 1]
    if mode == .enforce { expected[.unsigned] = 1 }
    #expect(pair.node.node.routers[0].statistics[.ipv4].discarded == expected)
  }

  @Test("An unsigned question is answered, but not believed; a signed hello is")
  func firstContact() throws {
    var pair = Pair(configuration(priority: 200))
    try pair.meet()
    #expect(pair.node.node.members.first { $0.node == "low" }?.sendingSecret == pair.theirs)
    while pair.node.states == [.backup], let due = pair.node.node.nextDeadline {
      pair.now = due
      _ = pair.node.pass(.deadline, at: due)
    }
    _ = pair.pass(pair.frame(.active(.contending(priority(250))), echo: pair.time, signed: nil), after: .seconds(1))
    _ = pair.pass(pair.frame(.active(.contending(priority(250))), echo: pair.time, signed: pair.theirs))
    #expect(pair.node.states == [.active], "neither without a signature, nor with the wrong secret")
    #expect(pair.node.node.unsignedHellos == 3)
    let right = pair.frame(.active(.contending(priority(250))), echo: pair.time, signed: pair.ours, time: 5_000_000)
    _ = pair.pass(right)
    #expect(pair.node.states == [.backup])
  }

  @Test("A repeated hello counts from the time when it was sent")
  func replay() throws {
    var pair = Pair(configuration(priority: 200))
    try pair.meet()
    let old = pair.frame(.active(.contending(priority(250))), echo: pair.time, signed: pair.ours, time: 2000)
    _ = pair.pass(old)
    while pair.node.states == [.backup], let due = pair.node.node.nextDeadline {
      pair.now = due
      _ = pair.node.pass(.deadline, at: due)
      // Each repetition would delay the takeover if it counted from its arrival.
      if pair.node.states == [.backup] { _ = pair.node.pass(old, at: due) }
    }
    #expect(pair.now < at(.seconds(5)))
    _ = pair.pass(old)
    #expect(pair.node.states == [.active], "the holder does not yield to it either")
  }

  @Test("A host that the file does not name gets answers, but cannot ask for the addresses")
  func unknownHost() {
    var node = TestNode.started([configuration(priority: 100)])
    _ = node.handle(.deadline, at: at(.seconds(5)))
    let unknown = Hello(
      from: ip("10.0.0.77"), to: primaryAddress(of: we, .ipv4), time: 7, secret: Secret(bytes: Array(1...16)),
      isQuestion: true)
    let bytes = unknown.frames(
      signedWith: nil, from: MACAddress(bytes: [2, 0, 0, 0, 0, 7])!, to: .broadcast)[0]
    let directives = node.handle(.frame(ReceivedFrame(bytes: bytes, interfaceIndex: 1)), at: at(.seconds(6)))
    #expect(directives.contains { if case .probe = $0 { true } else { false } }, "asks who has the address")
    #expect(node.node.members.contains { $0.address == ip("10.0.0.77") && !$0.isNamed })
    #expect(node.states == [.active])
  }

  @Test("Without `when_cut_off: release`, a holder sends each member one hello a second, and no ballot")
  func noBallots() throws {
    var pair = Pair()
    try pair.meet()
    _ = pair.node.handle(.deadline, at: at(.seconds(10)))
    let hellos = pair.hellos(pair.node.handle(.deadline, at: at(.seconds(20))))
    #expect(hellos.count == 10 && hellos.allSatisfy { $0.ballot == nil })
  }

  @Test("A Backup that did not run in time to ask for a holder asks before it takes over")
  func stalled() {
    var node = TestNode.started([configuration(every: 10, isLeased: true)])
    _ = node.hear(advertisement(200, every: 10), at: at(.milliseconds(100)))
    _ = node.pass(.deadline, at: at(.milliseconds(470)))
    #expect(node.states == [.backup])
    while node.states == [.backup], let due = node.node.nextDeadline { _ = node.handle(.deadline, at: due) }
    #expect(node.node.routers[0].statistics.since < at(.milliseconds(700)), "without an answer, after an interval")
  }
}
