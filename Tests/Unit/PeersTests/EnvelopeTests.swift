import NetworkTypes
import Peers
import ProtocolFixtures
import RouterTypes
import Testing
import VRRP

@testable import Peers

/// Envelopes and their messages on the wire: what is read is what was written, only the right key opens it, and what a
/// newer version adds is skipped.
@Suite("Envelopes")
struct EnvelopeTests {
  private static let digits = "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"
  private static let clusterKey = ClusterKey(hexadecimal: digits)!
  private static let sender = ip("10.0.0.31")
  private static let key = EnvelopeKey(clusterKey, trafficClass: .hellos, to: ip("10.0.0.32"))

  private static func bytes(_ hexadecimal: String) -> [UInt8] {
    let digits = hexadecimal.compactMap(\.hexDigitValue)
    return stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) }
  }

  private static func hello(routers: Int = 1, addresses: Int = 1, networks: Int = 1) -> Hello {
    var hello = Hello(
      requestsReply: true,
      networks: Array(
        repeating: AddressDigest(ip("10.0.0.0")), count: networks),
      routers: (1...routers).map { number in
        var router = Hello.RouterReport(
          vrid: vrid(UInt8(number)), fitness: Fitness(priority: 80, penalty: 20, failback: .later),
          healthyPriority: priority(100), interval: every(30))
        router.isHolder = !number.isMultiple(of: 2)
        router.request = .takeOver
        router.silence = .milliseconds(40)
        router.namesReceiver = false
        router.lacksAdvertisements = true
        router.isPinRequest = true
        if addresses > 100 {
          router.rawPenalty = 32 * 254
          router.toleratedFailures = ToleratedFailures(trackersDigest: .max, mask: .max)
          router.recheckRequest = .max
          router.recheckResponse = .max
        }
        router.cause = String(repeating: "x", count: addresses > 100 ? 120 : 1)
        router.addresses = (0..<addresses).map { AddressDigest(.v4(IPv4Address(rawValue: UInt32($0)))) }
        return router
      })
    hello.transports = [.udp]
    hello.clock = 2
    hello.signingKey = 4
    hello.lacksKey = true
    hello.knownStatus = 3
    hello.hardwareAddress = MACAddress(bytes: [2, 0, 0, 0, 0, 1])
    hello.linkLocal = ip("fe80::31")
    return hello
  }

  private static let list = {
    let connection = ClientConnection(from: (ip("10.0.0.7"), 4711), to: (ip("10.0.0.39"), 443))
    let role = ListMessage.AddressRole(isHolder: true, nextHop: ip("10.0.0.31"))
    return ListMessage(
      stream: 1, wantedStream: 2, sequence: 3, validity: .seconds(3),
      entries: [
        .serves(ip("10.0.0.39"), role), .began(connection), .ended(connection), .abandoned(ip("10.0.0.39")),
        .reset(ip("fd00::39")), .complete,
      ])
  }()

  @Test("A key file has one key on each line, and the first one seals")
  func keyFile() throws {
    let other = String(repeating: "C3", count: 32)
    let keys = try ClusterKeys(text: "\n \(Self.digits) \r\n\(other)")
    #expect(keys.sealing == Self.clusterKey && keys.alsoAccepted.map(\.hexadecimal) == [other.lowercased()])
  }

  @Test(
    "Any other text is refused, and not quoted",
    arguments: [
      "", "hex:\(digits)", "\(digits)0", "\(digits.dropLast())", "\(digits.dropLast())１", "\(digits) \(digits)",
      String(repeating: digits + "\n", count: 9),
    ])
  func invalidKeyFile(text: String) {
    let error = #expect(throws: ClusterKeys.InvalidText.self) { try ClusterKeys(text: text) }
    #expect(error?.description.contains("0001") == false)
  }

  @Test("The bytes of an envelope never change, because other versions must read them")
  func goldenEnvelope() throws {
    let content = Array("hello".utf8)
    let sealed = Envelope.seal(content, from: Self.sender, with: Self.key, ticket: Self.key.ticket(at: 1_800_000_000))
    // Computed from the reference page, with another implementation of HKDF and AES-SIV.
    let expected = """
      bd8e89a5 00 00 0041 5a982ed4 00000000000000000000ffff0a00001f 00000000000000000000ffff0a000020
      469da4716cb5667d351a450220a612f6 270bd1e8b1
      """
    #expect(sealed == Self.bytes(expected) && Self.clusterKey.fingerprint == "3fd8261a")
    let envelope = try #require(Envelope(sealed + [0, 0]), "a network card may pad it")
    #expect(envelope.sender == Self.sender && envelope.open(with: Self.key) == content)
  }

  @Test("The numbers of a hello's fields never change")
  func goldenHello() {
    let expected = """
      2234 0801 1801 2802 310300000000000000 3a06020000000001 4210fe800000000000000000000000000031
           4a05 0d0000000a 5004 5801
      2a28 0801 1050 1864 2014 2801 3001 381e 4001 4801 5028 5a0400000000 620178 7001 880101 a80101 980201
      """
    #expect(PeerMessage.bodies(of: Self.hello()) == [Self.bytes(expected)])
  }

  @Test("Tolerated failures have the digest and the bits that peers.proto describes")
  func goldenToleratedFailures() {
    var hello = Self.hello()
    let trackers = [TrackerWeight(tracker: "disk", weight: 30), TrackerWeight(tracker: "web", weight: -60)]
    hello.routers[0].toleratedFailures = ToleratedFailures(at: [1], among: trackers)
    let body = PeerMessage.bodies(of: hello)[0]
    #expect(Array(body.suffix(15)) == Self.bytes("8d02cc1083df 950202000000 980201"))
    #expect(PeerMessage(decoding: body)?.hello == hello)
  }

  @Test("A hello with an unknown field is understood")
  func helloWithUnknownField() {
    let body = """
      2237 0801 1801 2802 310300000000000000 3a06020000000001 4210fe800000000000000000000000000031
           4a08 0d0000000a 10904e 5004 5801
      2a2b 0801 1050 1864 2014 2801 3001 381e 4001 4801 5028 5a0400000000 620178 7001 880101 a80101 800200 980201
      """
    #expect(PeerMessage(decoding: Self.bytes(body))?.hello == Self.hello())
  }

  @Test("An envelope does not open with a changed or missing byte, another receiver, or another traffic class")
  func damage() {
    let sealed = Envelope.seal([1, 2, 3], from: Self.sender, with: Self.key)
    for index in sealed.indices {
      var damaged = sealed
      damaged[index] ^= 1
      #expect(Envelope(damaged)?.open(with: Self.key) == nil, "byte \(index)")
      #expect(Envelope(Array(sealed[..<index])) == nil)
    }
    let others = [
      EnvelopeKey(Self.clusterKey, trafficClass: .hellos, to: Self.sender),
      EnvelopeKey(Self.clusterKey, trafficClass: .connections, to: Self.key.receiver),
    ]
    #expect(others.allSatisfy { $0.cipherKey != Self.key.cipherKey && Envelope(sealed)?.open(with: $0) == nil })
  }

  @Test("Each message is read as it was written, also with a field of a newer version", arguments: [[], [15 << 3, 1]])
  func messages(newField: [UInt8]) {
    let status = StatusPart.all(of: [1, 2, 3])
    let stamp = PeerMessage.Stamp(incarnation: 1, microseconds: 2)
    let echo = PeerMessage.Echo(.init(incarnation: 3, microseconds: 4), delay: .microseconds(5))
    let body = PeerMessage.bodies(of: Self.hello(routers: 2), status: status)[0]
    let message = PeerMessage(decoding: PeerMessage.encode(body, stamp: stamp, echo: echo) + newField)
    #expect(message?.stamp == stamp && message?.echo == echo)
    #expect(message?.hello == Self.hello(routers: 2) && message?.statusParts == status)
    #expect(ListMessage(decoding: Self.list.encoded + newField) == Self.list)
  }

  @Test("A router with an impossible value is skipped, and the others count")
  func invalidRouter() throws {
    var wire = try WireMessage(serializedBytes: PeerMessage.bodies(of: Self.hello(routers: 3))[0])
    wire.routers[0].vrid = 257
    wire.routers[2].intervalCentiseconds = 0
    #expect(PeerMessage(decoding: wire.encoded)?.hello.routers.map(\.vrid) == [vrid(2)])
  }

  @Test("A hello that needs many envelopes requests only one reply")
  func oneRequest() {
    let hellos = PeerMessage.bodies(of: Self.hello(routers: 250)).compactMap { PeerMessage(decoding: $0)?.hello }
    #expect(hellos.count > 5)
    #expect(hellos.count(where: \.requestsReply) == 1)
  }

  @Test("The longest hello, status, and list fit into datagrams on every IPv6 link")
  func sizes() {
    let status = StatusPart.all(of: Array(repeating: 1, count: StatusPart.maxStatusSize))
    let stamp = PeerMessage.Stamp(incarnation: .max, microseconds: .max)
    let bodies = PeerMessage.bodies(of: Self.hello(routers: 255, addresses: 255, networks: 40), status: status)
    let contents = bodies.map { PeerMessage.encode($0, stamp: stamp, echo: .init(stamp, delay: .seconds(Int.max))) }
    let messages = contents.compactMap(PeerMessage.init(decoding:))
    #expect(messages.map(\.hello).flatMap(\.routers).map(\.vrid.rawValue) == Array(1...255))
    #expect(messages.flatMap(\.statusParts) == status)

    let connection = ClientConnection(from: (ip("fd00::7"), .max), to: (ip("fd00::39"), .max))
    let list = ListMessage(
      stream: .max, wantedStream: .max, sequence: .max, validity: .seconds(Int.max),
      entries: Array(repeating: .began(connection), count: ListMessage.maxEntries))
    #expect(
      (contents + [list.encoded]).allSatisfy { Envelope.seal($0, from: Self.sender, with: Self.key).count <= 1232 })
  }

  @Test("An unknown message is ignored, and does not count as rejected, unlike a damaged one")
  func unknownMessage() {
    var inbox = Inbox()
    inbox.use(ClusterKeys(Self.clusterKey), ownAddresses: [Self.key.receiver])
    let message = PeerMessage.encode(Self.bytes("3a02 0801"), stamp: .init(incarnation: 1, microseconds: 2), echo: nil)
    var sealed = Envelope.seal(message, from: Self.sender, with: Self.key)
    for rejected in [0, 1] {
      let verdict = inbox.open(ReceivedEnvelope(sealed, from: .udp, interfaceIndex: 2), at: Instant(sinceBoot: .zero))
      if case .authentic = verdict { Issue.record("the message was delivered") }
      #expect(inbox.rejected == rejected)
      sealed[sealed.count - 1] ^= 1
    }
  }

  @Test("A truncated envelope is invalid, and does not suggest a different cluster key", arguments: [true, false])
  func truncatedWithUnknownKey(isTruncated: Bool) {
    var inbox = Inbox()
    let sealed = Envelope.seal([1], from: Self.sender, with: Self.key)
    let bytes = isTruncated ? Array(sealed.prefix(16)) : sealed
    switch inbox.open(ReceivedEnvelope(bytes, from: .udp, interfaceIndex: 2), at: at(.zero)) {
    case .invalid: #expect(isTruncated)
    case .unknownKey: #expect(!isTruncated)
    case .authentic: Issue.record("the message was delivered")
    }
    #expect(inbox.rejected == 1)
  }

  @Test("A frame shows a member's hardware address only for the network on which it arrived")
  func hardwareAddressPerNetwork() throws {
    let hardware = try #require(MACAddress(bytes: [2, 0, 0, 0, 0, 9]))
    let frame = ReceivedEnvelope([], from: .ethernet(hardware), interfaceIndex: 2)
    var paths = MemberPaths()
    _ = paths.record(PeerMessage.Stamp(incarnation: 1, microseconds: 2), in: frame, at: at(.zero))
    #expect(paths.hardwareAddress(on: 2) == hardware)
    #expect(paths.hardwareAddress(on: 3) == nil)
  }
}
