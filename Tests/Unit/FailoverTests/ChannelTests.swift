// Whom a node believes on the channel between nodes, and what attackers and other versions can do there.

import NetworkTypes
import ProtocolFixtures
import Testing
import VRRP

@testable import Failover

@Suite("The channel between nodes")
struct ChannelTests {
  private typealias Bench = ChannelBench

  private static func signing(_ mode: Signing.Mode = .enforce, _ bytes: Range<UInt8> = 0..<32) -> Signing {
    let key = Signing.Key(id: 1, text: bytes)!
    return Signing(keys: [key], activeKey: key, mode: mode, window: 5)
  }

  /// Both of its interfaces are on the outer network.
  private static let outside = [Bench.inner: Bench.outer, Bench.outer: Bench.outer]

  @Test("Two nodes meet without a configured key, and no secret or status is ever on the wire")
  func firstContact() throws {
    var bench = Bench.pair()
    let text = Array("the proxy fails".utf8)
    bench.tell(0, .status([Record(.problem, value: text)]))
    bench.run(for: .milliseconds(5))
    #expect(bench.believes(0, 1) && bench.believes(1, 0) && bench.isActive(0) && !bench.isActive(1))
    #expect(bench.member(of: 1)?.status.records == [Record(.problem, value: text)])
    let secrets = bench.hosts.map(\.memory.privateKey.bytes) + [text]
    #expect(!bench.sent.contains { sent in secrets.contains { sent.envelope.bytes.contains($0) } })
  }

  @Test("While nothing changes, hellos are small: a long status is sent only once")
  func quiet() {
    var bench = Bench.pair()
    let status = (0..<100).map { Record(.role, value: Array(repeating: $0, count: 200)) }
    bench.tell(0, .status(status))
    bench.run(for: .seconds(2))
    #expect(bench.member(of: 1)?.status.records == status)
    let before = bench.sent.count
    bench.run(for: .seconds(9))
    let sent = bench.sent[before...].filter { $0.host == 0 }.map(\.envelope.bytes)
    #expect(sent.count >= 27 && sent.allSatisfy { $0.count < 240 })
  }

  @Test("A node of the next version, with unknown records and longer ones, takes part as any other")
  func newerVersion() throws {
    var bench = Bench.pair()
    let secret = try #require(
      SharedSecret(bench.hosts[0].memory.privateKey, bench.hosts[1].memory.privateKey.publicKey))
    let key = secret.key(from: ip("10.0.0.1"), to: ip("10.0.0.2"), in: .states)
    bench.rewrite = { _, bytes in
      guard let envelope = Envelope(bytes), var content = envelope.open(with: key) else { return bytes }
      content.records = content.records.flatMap {
        [Record(.init(99), value: [1]), Record($0.kind, value: $0.value + [7, 7])]
      }
      return envelope.header.seal(content, with: key)
    }
    bench.tell(0, .status([Record(.node, value: [1])]))
    bench.run(for: .seconds(10))
    #expect(bench.believes(1, 0) && bench.isActive(0) && !bench.isActive(1))
    #expect(bench.member(of: 1)?.status.records == [Record(.node, value: [1])])
    bench.tell(0, .drain(Drain(isForced: false)))
    bench.run(for: .seconds(1))
    #expect(!bench.isActive(0) && bench.isActive(1))
  }

  @Test("While a member is alive, a host on its network that sees all its frames cannot speak for it, and is reported")
  func impostor() {
    var bench = Bench.pair()
    var file = Bench.file(of: 2)
    file.priority = priority(254)
    bench.start(file)
    for _ in 0..<30 {
      bench.run(for: .seconds(1))
      #expect(bench.believes(0, 1) && bench.isActive(0))
    }
    #expect(bench.problems(of: 0).map { $0.hasPrefix("two hosts say that they are n2") } == [true])
  }

  @Test("A restart of this node, or a pause of the member, does not let an impostor in")
  func impostorAfterRestart() {
    var bench = Bench.pair()
    bench.hosts[0].node = nil
    let paused = bench.hosts[1].node.take()
    bench.start(Bench.file(of: 2))
    bench.start(Bench.file(of: 1), memory: bench.hosts[0].memory)
    bench.run(for: .seconds(3))
    bench.hosts[1].node = paused
    bench.run(for: .seconds(10))
    #expect(bench.believes(3, 1))
  }

  @Test("A member that is alive only on the outer network keeps its key, and is heard there during a flood")
  func innerLinkDown() throws {
    var bench = Bench.pair()
    let seen = try #require(bench.sent.last { $0.host == 0 && $0.envelope.interfaceIndex == Bench.outer })
    let copy = ReceivedEnvelope(seen.envelope.bytes, from: .ethernet(.broadcast), interfaceIndex: Bench.outer)
    for step in 0..<15_000 {
      if step == 1000 {
        bench.hosts[0].wiring[Bench.inner] = nil
        bench.start(Bench.file(of: 1), wiring: [Bench.inner: Bench.inner])
      }
      for _ in 0..<(step < 5500 ? 10 : 1) { bench.deliver(copy, to: 1) }
      bench.run(for: .milliseconds(1))
    }
    #expect(bench.believes(1, 0))
  }

  @Test("Trust does not begin on the outer network, even if the member has never been seen")
  func outerNetwork() {
    var bench = Bench()
    bench.start(Bench.file(of: 2))
    bench.start(Bench.file(of: 1), wiring: Self.outside)
    // Without the kernel's filter too.
    for _ in 0..<20 {
      bench.run(for: .milliseconds(500))
      for (host, envelope) in bench.sent.suffix(4) where host == 1 {
        bench.tell(
          0,
          .envelope(
            ReceivedEnvelope(envelope.bytes, from: .udp(ip("10.0.0.1"), hopLimit: 255), interfaceIndex: Bench.outer)))
      }
    }
    #expect(bench.member(of: 0)?.runsVipd == false && bench.isActive(0))
    #expect(bench.sent.allSatisfy { $0.host == 1 || Envelope($0.envelope.bytes)?.mark == 0 }, "it gets no answer")
  }

  @Test(
    "A replaced machine is believed after some seconds, and its old disk is void, even if that was in use all the time")
  func oldDisk() {
    var bench = Bench.pair()
    bench.hosts[0].node = nil
    bench.start(Bench.file(of: 1), memory: bench.hosts[0].memory, wiring: Self.outside)
    bench.start(Bench.file(of: 1))
    bench.run(for: .seconds(1))
    #expect(bench.believes(3, 1), "the new machine believes its member at once")
    bench.run(for: .seconds(8))
    #expect(bench.believes(1, 3))
    #expect(bench.hosts[1].log.contains { $0.hasPrefix("n1: its key is now") })
    bench.hosts[3].node = nil
    bench.run(for: .seconds(10))
    #expect(bench.isActive(1) && bench.member(of: 1)?.isCurrent(at: bench.now) == false)
  }

  @Test("A member that receives nothing stays current, and is reported")
  func oneWay() {
    var bench = Bench.pair()
    #expect(bench.hosts[0].node?.members.deafnessProblems(at: bench.now) == [])
    bench.rewrite = { host, bytes in host == 0 ? [] : bytes }
    bench.run(for: .seconds(8))
    #expect(bench.believes(0, 1))
    #expect(bench.hosts[0].node?.members.deafnessProblems(at: bench.now).map(\.subject) == ["n2"])
  }

  @Test("The key of a member that leaves the file is forgotten")
  func removal() {
    var bench = Bench.pair()
    #expect(Array(bench.hosts[0].memory.publicKeys.keys) == [ip("10.0.0.2")])
    bench.tell(0, .file([Bench.file(of: 1, among: [1])]))
    #expect(bench.hosts[0].memory.publicKeys == [:])
    bench.run(for: .seconds(62))
    #expect(bench.hosts[0].node?.connectionSettings?.partners == [], "although it goes on sending")
  }

  @Test("A node of another cluster at a member's address is not taken for the member")
  func otherCluster() {
    var bench = Bench()
    bench.start(Bench.file(of: 2))
    bench.start(Bench.file(of: 1, cluster: "other"))
    bench.run(for: .seconds(10))
    #expect(bench.isActive(0) && bench.hosts[0].memory.publicKeys == [:])
  }

  @Test("A host that the file does not name gets answers, but does not move the address")
  func unknownHost() {
    var bench = Bench()
    bench.start(Bench.file(of: 2, among: [2, 3]))
    bench.run(for: .seconds(2))
    bench.start(Bench.file(of: 1))
    bench.run(for: .seconds(10))
    #expect(bench.believes(1, 0) && bench.isActive(0) && !bench.isActive(1))
    #expect(bench.hosts[0].memory.publicKeys == [:])
  }

  @Test("Repeated envelopes of a dead holder do not delay the takeover, or undo it")
  func replay() {
    var bench = Bench.pair()
    let old = bench.sent.filter { $0.host == 0 }.suffix(6).map(\.envelope)
    bench.hosts[0].node = nil
    for step in 1...50 {
      for envelope in old {
        bench.deliver(
          ReceivedEnvelope(envelope.bytes, from: .ethernet(.broadcast), interfaceIndex: envelope.interfaceIndex), to: 1)
      }
      bench.run(for: .milliseconds(100))
      if step > 12 { #expect(bench.isActive(1)) }
    }
  }

  @Test(
    "A flood of frames that were copied on the outer network is dropped by the kernel, and the member stays current")
  func copiedFlood() throws {
    var bench = Bench.pair()
    let seen = try #require(bench.sent.last { $0.host == 0 && $0.envelope.interfaceIndex == Bench.outer })
    let copy = ReceivedEnvelope(seen.envelope.bytes, from: .ethernet(.broadcast), interfaceIndex: Bench.outer)
    var passed = 0
    for _ in 0..<5000 {
      for _ in 0..<45 where bench.deliver(copy, to: 1) { passed += 1 }
      bench.run(for: .milliseconds(1))
    }
    #expect(passed < 600 && bench.believes(1, 0) && !bench.isActive(1))
  }

  @Test("A member's interval never sets a longer timer than this node's file")
  func longInterval() {
    var bench = Bench()
    bench.start(Bench.file(of: 1, every: 4095))
    bench.run(for: .seconds(140))
    bench.start(Bench.file(of: 2))
    for _ in 0..<50 {
      bench.run(for: .milliseconds(200))
      #expect(bench.isActive(0) && !bench.isActive(1))
    }
    bench.hosts[0].node = nil
    bench.run(for: .milliseconds(1100))
    #expect(bench.isActive(1))
  }

  @Test("With an enforced key, a host without it cannot take a dead member's place; a new machine with it can at once")
  func signing() {
    var bench = Bench.pair(signing: Self.signing())
    bench.hosts[0].node = nil
    bench.start(Bench.file(of: 1), memory: bench.hosts[0].memory)
    bench.start(Bench.file(of: 1, signing: Self.signing(.enforce, 1..<33)))
    bench.run(for: .seconds(10))
    #expect(bench.isActive(1))
    #expect(bench.problems(of: 1) == ["the messages of n1 arrive, but no key of this node opens them"])
    bench.start(Bench.file(of: 1, signing: Self.signing()))
    bench.run(for: .milliseconds(100))
    #expect(bench.believes(1, 4))
  }

  @Test("A ballot that asks for a promise of 49 days gets one of the term in this node's file")
  func longPromise() throws {
    let voters = (1...3).map { Voter(node: "n\($0)", address: ip("10.0.0.\($0)")) }
    var voter = Majority(
      MajorityRule(voters: voters), own: voters[0].address, saved: nil, hasAddresses: false, run: 1, at: at(.zero))
    func isPromised(to number: Int, at seconds: Int) throws -> Bool {
      let now = at(.seconds(seconds))
      let question = try #require(voter.questions(at: now).first).ballot
      let ask = Ballot(
        stamp: .init(run: 2, microseconds: UInt64(seconds)), echo: question.stamp, flags: [.question, .ask],
        priority: priority(100), promisedTo: nil, term: .seconds(49 * 86_400), list: 0)
      return voter.receive(ask, from: voters[number].address, at: now)?.flags.contains(.yes) == true
    }
    #expect(
      try [isPromised(to: 1, at: 10), isPromised(to: 2, at: 14), isPromised(to: 2, at: 15)] == [true, false, true])
  }
}
