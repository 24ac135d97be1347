// Envelopes and their records on the wire: what is read is what was written, only the right key opens it, and what a newer version
// adds is skipped.

import NetworkTypes
import ProtocolFixtures
import Testing
import VRRP

@Suite("Envelopes")
struct EnvelopeTests {
  /// RFC 7748 §6.1
  private static let alice = PrivateKey(
    bytes: bytes("77076d0a7318a57d3c16c17251b26645df4c2f87ebc0992ab177fba51db92c2a"))!
  private static let bob = PrivateKey(bytes: bytes("5dab087e624a8a4b79e17f8b83800ee66f3bb1292618b6fd1c2f8b27ff88e0eb"))!
  private static let header = Envelope.Header(
    lane: .states, cluster: 7, from: ip("10.0.0.31"), to: ip("10.0.0.32"), publicKey: alice.publicKey,
    stamp: .init(run: 1 << 63 | 5, time: 9))
  private static let key = SharedSecret(alice, bob.publicKey)!.key(
    from: header.sender, to: header.receiver, in: .states)

  private static func bytes(_ hexadecimal: String) -> [UInt8] {
    let digits = hexadecimal.compactMap(\.hexDigitValue)
    return stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) }
  }

  private static func hello(routers: Int = 1, addresses: Int = 1, networks: Int = 1) -> Hello {
    var hello = Hello(
      isQuestion: true,
      networks: Array(
        repeating: .init(digest: AddressDigest(ip("10.0.0.0")), silence: .milliseconds(1230)), count: networks),
      routers: (1...routers).map { number in
        var router = Hello.Router(
          vrid: vrid(UInt8(number)), fitness: Fitness(priority: 80, loss: 20, failback: .later),
          healthyPriority: priority(100), interval: every(30))
        (router.isHolder, router.handover, router.silence) = (!number.isMultiple(of: 2), .toReceiver, .milliseconds(40))
        (router.namesReceiver, router.lacksAdvertisements, router.isOffer) = (false, true, true)
        router.cause = String(repeating: "x", count: addresses > 100 ? 120 : 1)
        router.addresses = (0..<addresses).map { AddressDigest(.v4(IPv4Address(rawValue: UInt32($0)))) }
        return router
      })
    hello.carriers = [.udp]
    hello.clock = 2
    hello.knownStatus = 3
    hello.hardwareAddress = MACAddress(bytes: [2, 0, 0, 0, 0, 1])
    hello.linkLocal = ip("fe80::31")
    return hello
  }

  private static let ballot = RouterBallot(
    Ballot(
      stamp: .init(run: .max, microseconds: 2), echo: .init(run: 3, microseconds: 4), flags: [.ask, .removed],
      priority: priority(100), promisedTo: ip("fd00::32"), term: .milliseconds(4250), list: 5), for: vrid(12))

  private static let list = {
    let connection = ClientConnection(from: (ip("10.0.0.7"), 4711), to: (ip("10.0.0.39"), 443))
    let standing = ListMessage.Standing(isHolder: true, nextHop: ip("10.0.0.31"))
    return ListMessage(
      stream: 1, wantedStream: 2, sequence: 3, validity: .seconds(3),
      entries: [
        .serves(ip("10.0.0.39"), standing), .began(connection), .ended(connection), .abandoned(ip("10.0.0.39")),
        .reset(ip("fd00::39")), .complete,
      ])
  }()

  @Test("Both nodes compute the same key, and each direction and lane has another one")
  func keys() throws {
    #expect(Self.alice.publicKey.fingerprint == "8520f0098930a754")
    let secret = try #require(SharedSecret(Self.bob, Self.alice.publicKey))
    let (one, other) = (Self.header.sender, Self.header.receiver)
    #expect(secret.key(from: one, to: other, in: .states) == Self.key)
    #expect(secret.key(from: other, to: one, in: .states) != Self.key)
    #expect(secret.key(from: one, to: other, in: .connections) != Self.key)
    #expect(SharedSecret(Self.alice, try #require(PublicKey(bytes: Array(repeating: 0, count: 32)))) == nil)
  }

  @Test("The bytes of an envelope never change, because other versions must read them")
  func golden() throws {
    #expect(
      Self.hello().envelopes()[0].bytes
        == Self.bytes(
          """
          01 0024 0b 00000002 0000000000000003 020000000001 fe800000000000000000000000000031 00
          02 0008 0a000000 000004ce
          03 001a 01 4d 50 64 14 01 01 001e 00000028 01 00000000 0001 78 00 00000000
          """))
    let records = """
      01 0023 0b 00000002 0000000000000003 020000000001 fe800000000000000000000000000031
      02 0008 0a000000 000004ce
      03 000f 01 4d 00 64 001e 00000028 01 00000000
      """
    let content = Envelope.Content(
      echo: .init(.init(run: 1, time: 2), delay: .microseconds(3)), [Record](reading: Self.bytes(records)[...]))
    let sealed = Self.header.seal(content, with: Self.key)
    // Computed from the reference page, with another implementation of HKDF and AES-GCM.
    let expected = """
      9d504a29000000d30000000700000000000000000000ffff0a00001f00000000000000000000ffff0a0000208520f009
      8930a754748b7ddcb43ef75a0dbf3a0d26381af4eba4a98eaa9b4e6a8000000000000005000000000000000975095b13
      4acd30831339ec812d38ddf80bed331915b2b74e18a42e2445a7f6e14df4f30dadcef3ed439486d4f36366390da8bbd1
      febcc956fd58fb8b050f79912b27af635bd3aa9b94d9a7a4de8d8d326e5146297b2e940341c4b77244fbddd27f3dcfe0
      7c6730c7f7c37c6e1f64b5d0ec92d7528c059c
      """
    #expect(sealed == Self.bytes(expected))
    let envelope = try #require(Envelope(sealed + [0, 0]), "a network card may pad it")
    #expect(envelope.header == Self.header && envelope.open(with: Self.key) == content)
  }

  @Test("Two envelopes with the same stamp, as after the return to a snapshot, have different nonces")
  func nonces() {
    let sealed = [1, 2].map { Self.header.seal(.init([Record(.hello, value: [$0])]), with: Self.key) }
    #expect(sealed[0][92..<104] != sealed[1][92..<104])
  }

  @Test("A change of any byte, or a missing one, and the envelope does not open")
  func damage() {
    let sealed = Self.header.seal(.init(Self.hello().envelopes()[0]), with: Self.key)
    for index in sealed.indices {
      var damaged = sealed
      damaged[index] ^= 1
      #expect(Envelope(damaged)?.open(with: Self.key) == nil, "byte \(index)")
      #expect(Envelope(Array(sealed[..<index])) == nil)
    }
    #expect(Envelope(Self.header.introduction)?.mark == 0)
  }

  @Test(
    "Each record is read as it was written, also if a newer version has appended fields and added kinds",
    arguments: [false, true])
  func records(isNewer: Bool) {
    func sent(_ records: [Record]) -> [Record] {
      let newer = records.flatMap {
        [Record(.init(200), value: [1, 2]), Record($0.kind, value: $0.value + [0xff, 0xff])]
      }
      return [Record](reading: (isNewer ? newer : records).bytes[...])
    }
    let status = StatusPart.all(of: [Record(.node, value: [1, 2, 3])])
    let hello = sent(Self.hello(routers: 2).envelopes(with: status)[0])
    #expect(Hello(hello) == Self.hello(routers: 2) && StatusPart.all(in: hello) == status)
    #expect(RouterBallot.all(in: sent([Self.ballot.record])) == [Self.ballot])
    #expect(ListMessage(sent(Self.list.records)) == Self.list)
  }

  @Test("A record that is too short is skipped, and the others count")
  func shortRecord() {
    var records = Self.hello(routers: 2).envelopes()[0]
    // A record may end before the fields of a provisional holder, which came later.
    records[3].value.removeLast(5)
    records[2].value.removeLast(6)
    #expect(Hello(records)?.routers.map(\.vrid) == [vrid(2)])
  }

  @Test("The longest hello, status, and list fit into datagrams on every IPv6 link")
  func sizes() {
    let status = StatusPart.all(
      of: Array(repeating: Record(.problem, value: Array(repeating: 1, count: 5000)), count: 30))
    let envelopes = Self.hello(routers: 255, addresses: 255, networks: 40).envelopes(with: status)
    #expect(envelopes.compactMap(Hello.init).flatMap(\.routers).map(\.vrid.rawValue) == Array(1...255))
    #expect(envelopes.flatMap { StatusPart.all(in: $0) } == status)
    var list = Self.list
    list.entries = Array(repeating: list.entries[1], count: ListMessage.mostEntries)
    #expect((envelopes + [list.records]).allSatisfy { Self.header.seal(.init($0), with: Self.key).count <= 1232 })
  }
}
