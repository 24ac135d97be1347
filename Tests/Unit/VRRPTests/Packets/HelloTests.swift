// Hellos on the wire: what is read is what was written, and only the right secret fits.

import NetworkTypes
import ProtocolFixtures
import Testing
import VRRP

@Suite("Hellos")
struct HelloTests {
  private static let secret = Secret(bytes: Array(1...16))!
  private static let source = MACAddress(bytes: [2, 0, 0, 0, 0, 1])!

  private func hello(routers: Int = 1, addresses: Int = 1) -> Hello {
    Hello(
      from: ip("10.0.0.31"), to: ip("fd00::32"), time: 1 << 63 | 5, echo: 7, secret: Self.secret, isQuestion: true,
      linkLocal: ip("fe80::31"),
      networks: [Hello.Network(digest: AddressDigest(ip("10.0.0.0")), silence: .milliseconds(1230))],
      routers: (1...routers).map { number in
        Hello.Router(
          vrid: VRID(rawValue: UInt8(number))!, role: number.isMultiple(of: 2) ? .backup(.least) : .active(.releasing),
          healthyPriority: .standard, interval: .standard, silence: .milliseconds(40), namesReceiver: false,
          lacksAdvertisements: true, isRequest: true, isConsent: false,
          addresses: (0..<addresses).map { AddressDigest(IPAddress.v6(IPv6Address(rawValue: UInt128($0)))) })
      })
  }

  @Test("A hello is read as it was written, and fits only the secret that it was signed with")
  func roundTrip() throws {
    let frame = hello().frames(signedWith: Self.secret, from: Self.source, to: .broadcast)[0]
    #expect(frame.starts(with: MACAddress.broadcast.bytes + Self.source.bytes + [0x88, 0xb5]))
    let sealed = try #require(SealedHello(frame))
    #expect(sealed.hello == hello())
    #expect(sealed.isSigned(with: Self.secret))
    #expect(!sealed.isSigned(with: Self.secret.derived(for: ip("10.0.0.31"))))
  }

  @Test("A ballot is read as it was written, and only if it is complete")
  func ballot() throws {
    var hello = Hello(from: ip("10.0.0.31"), to: ip("10.0.0.32"), time: 0)
    for promisee in [nil, ip("fd00::32")] {
      let ballot = Ballot(
        stamp: .init(run: .max, microseconds: 2), echo: .init(run: 3, microseconds: .max), flags: [.ask, .removed],
        priority: .standard, promisedTo: promisee, term: .milliseconds(4250), list: 5)
      hello.ballot = RouterBallot(ballot, for: VRID(rawValue: 12)!)
      let frame = hello.frames(signedWith: Self.secret, from: Self.source, to: .broadcast)[0]
      #expect(SealedHello(frame)?.hello == hello)
      #expect(frame.indices.allSatisfy { SealedHello(Array(frame[..<$0])) == nil })
    }
  }

  @Test("A change of any byte breaks the signature, and a truncated frame is not a hello")
  func damage() throws {
    let frame = hello().frames(signedWith: Self.secret, from: Self.source, to: .broadcast)[0]
    for index in 18..<frame.count {
      var damaged = frame
      damaged[index] ^= 1
      #expect(SealedHello(damaged)?.isSigned(with: Self.secret) != true, "byte \(index)")
      #expect(SealedHello(Array(frame[..<index])) == nil)
    }
    #expect(SealedHello(frame + [0]) == nil)
  }

  @Test("Without a secret, a hello is not signed")
  func unsigned() throws {
    let frame = hello().frames(signedWith: nil, from: Self.source, to: .broadcast)[0]
    #expect(try #require(SealedHello(frame)).isSigned(with: Self.secret) == false)
  }

  @Test("Many virtual routers are spread over frames that every Ethernet carries", arguments: [(200, 1), (3, 255)])
  func many(routers: Int, addresses: Int) throws {
    let hello = hello(routers: routers, addresses: addresses)
    let frames = hello.frames(signedWith: Self.secret, from: Self.source, to: .broadcast)
    #expect(frames.count > 1 && frames.allSatisfy { $0.count <= 1514 })
    let read = try frames.map { try #require(SealedHello($0)).hello }
    #expect(read.flatMap(\.routers) == hello.routers && read.allSatisfy { $0.networks == hello.networks })
  }
}
