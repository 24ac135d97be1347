// Whom a node believes on the channel between nodes, and what attackers and other versions can do there.

import NetworkTypes
import Peers
import ProtocolFixtures
import RouterTypes
import Testing
import VRRP

@testable import Failover

@Suite("The channel between nodes")
struct ChannelTests {
  private typealias Bench = ChannelBench

  private static let otherKey = ClusterKey(hexadecimal: String(repeating: "c3", count: 32))!

  @Test("Two nodes meet although their clocks differ by years, and their status is not readable on the wire")
  func firstContact() {
    var bench = Bench()
    bench.start(Bench.file(of: 1), bootTime: .seconds(1_800_000_000))
    bench.start(Bench.file(of: 2))
    let text = Array("the proxy fails".utf8)
    bench.tell(0, .status(text))
    bench.run(for: .seconds(6))
    #expect(bench.believes(0, 1) && bench.believes(1, 0) && bench.isActive(0) && !bench.isActive(1))
    #expect(bench.member(of: 1)?.status.encoded == text)
    #expect(!bench.sent.contains { $0.envelope.bytes.contains(text) })
  }

  @Test("While nothing changes, hellos are small: a long status is sent only once")
  func quiet() {
    var bench = Bench.pair()
    let status = (0..<20_000).map { UInt8(truncatingIfNeeded: $0) }
    bench.tell(0, .status(status))
    bench.run(for: .seconds(2))
    #expect(bench.member(of: 1)?.status.encoded == status)
    let before = bench.sent.count
    bench.run(for: .seconds(9))
    let sent = bench.sent[before...].filter { $0.host == 0 }.map(\.envelope.bytes)
    #expect(sent.count >= 27 && sent.allSatisfy { $0.count < 240 })
  }

  @Test("When a link returns, the first hello brings the status that was lost meanwhile", arguments: [0, 1])
  func statusAfterOutage(unplugged: Int) {
    var bench = Bench.pair()
    bench.tell(0, .status(Array("before".utf8)))
    bench.run(for: .seconds(2))
    bench.setLinks(of: unplugged, up: false)
    bench.run(for: .seconds(5))
    bench.tell(0, .status(Array("after".utf8)))
    bench.run(for: .milliseconds(300))

    bench.setLinks(of: unplugged, up: true)
    for _ in 1...1000 where !bench.believes(1, 0) { bench.run(for: .milliseconds(1)) }
    #expect(bench.believes(1, 0))
    #expect(bench.member(of: 1)?.status.encoded == Array("after".utf8))
  }

  /// Two nodes with 250 virtual routers, which the first one holds.
  private func crowdedPair(every centiseconds: Int = 30) -> Bench {
    var bench = Bench.pair()
    for host in 0...1 {
      let routers = (1...250 as ClosedRange<UInt8>).map { number in
        var router = Bench.file(of: host + 1, every: centiseconds)
        router.name = "r\(number)"
        router.vrid = vrid(number)
        router.advertisedVRID = router.vrid
        router.families[0].addresses = [VirtualAddress(InterfaceAddress("198.51.100.\(number)/32")!)]
        return router
      }
      bench.tell(host, .file(routers))
      bench.run(for: .seconds(2))
    }
    #expect(bench.hosts[0].node?.routers.count(where: \.isActive) == 250)
    return bench
  }

  @Test("Long hellos replace blocked advertisements, also at an interval of 100 ms")
  func manyRoutersWithoutVRRP() {
    var bench = crowdedPair(every: 10)
    for _ in 1...200 {
      bench.run(for: .milliseconds(10))
      #expect(bench.hosts[1].node?.routers.count(where: \.isActive) == 0)
    }
  }

  @Test("After a reload has removed most virtual routers, a handover is as fast as if they had never existed")
  func fewerRouters() {
    var bench = crowdedPair()
    for host in [1, 0] { bench.tell(host, .file([Bench.file(of: host + 1)])) }
    bench.run(for: .seconds(4))
    #expect(bench.isActive(0) && !bench.isActive(1))

    bench.tell(0, .drain(Drain(isForced: false)))
    bench.run(for: .milliseconds(50))
    #expect(bench.isActive(1))
  }

  @Test("A handover of 250 virtual routers takes a few hellos, and not one for each envelope that arrives")
  func manyRouters() {
    var bench = crowdedPair()
    let before = bench.sent.count
    bench.tell(0, .drain(Drain(isForced: false)))
    bench.run(for: .milliseconds(500))
    #expect(bench.hosts[1].node?.routers.count(where: \.isActive) == 250)
    let envelopes = Set(bench.sent[before...].map(\.envelope.bytes))
    #expect(envelopes.count < 220)
  }

  @Test("A host without the key never takes a dead member's place, and a new machine with the key does so at once")
  func impostor() {
    var bench = Bench.pair()
    bench.hosts[0].node = nil
    bench.start(Bench.file(of: 1), keys: ClusterKeys(Self.otherKey), memory: bench.hosts[0].memory)
    bench.run(for: .seconds(70))
    #expect(bench.isActive(1) && bench.member(of: 1)?.hasKeyMismatch(at: bench.now) == true)
    bench.start(Bench.file(of: 1))
    bench.run(for: .milliseconds(10))
    #expect(bench.believes(1, 3) && bench.member(of: 1)?.hasKeyMismatch(at: bench.now) == false)
  }

  @Test("After a change of the key, a host with the old key is not believed")
  func oldDisk() {
    var bench = Bench.pair()
    bench.tell(1, .keys(ClusterKeys(Self.otherKey)))
    bench.run(for: .seconds(3))
    #expect(!bench.believes(1, 0) && !bench.believes(0, 1))
  }

  @Test("If the standbys seal with a key that the holder does not have yet, they do not take it for deaf")
  func skippedRound() {
    var bench = Bench()
    for number in 1...3 { bench.start(Bench.file(of: number, among: [1, 2, 3])) }
    bench.run(for: .seconds(6))
    for standby in 1...2 { bench.tell(standby, .keys(ClusterKeys(Self.otherKey, alsoAccepted: [TestNode.key]))) }
    bench.run(for: .seconds(6))
    let states = bench.hosts[1].node?.routers[0].members["n1"]
    #expect(states?.hearing == .members && bench.member(of: 1)?.hasKeyMismatch(at: bench.now) == true)
  }

  @Test("Without a key, a node sends nothing, receives nothing, and takes each member for a plain VRRP router")
  func withoutKey() {
    var bench = Bench.pair()
    bench.hosts[0].node = nil
    bench.start(Bench.file(of: 1), keys: nil, memory: bench.hosts[0].memory)
    bench.run(for: .seconds(5))
    #expect(!bench.sent.contains { $0.host == 2 } && bench.hosts[2].filter == EnvelopeFilter(marks: []))
    #expect(bench.member(of: 2)?.runsVipd == false)
  }

  @Test("A member that receives nothing stays alive, and is reported")
  func oneWay() {
    var bench = Bench.pair()
    #expect(bench.member(of: 0)?.isDeaf(at: bench.now) == false)
    bench.rewrite = { host, bytes in host == 0 ? [] : bytes }
    bench.run(for: .seconds(8))
    #expect(bench.believes(0, 1) && bench.member(of: 0)?.isDeaf(at: bench.now) == true)
  }

  @Test("A member that leaves the file is forgotten")
  func removal() {
    var bench = Bench.pair()
    #expect(bench.hosts[0].memory.vipds == [ip("10.0.0.2")])
    bench.tell(0, .file([Bench.file(of: 1, among: [1])]))
    #expect(bench.hosts[0].memory.vipds == [])
    bench.run(for: .seconds(62))
    #expect(bench.hosts[0].node?.members.listLinks(at: bench.now) == [], "although it goes on sending")
  }

  @Test("A host with the key that the file does not name gets answers, but does not move the address")
  func unknownHost() {
    var bench = Bench()
    bench.start(Bench.file(of: 2, among: [2, 3]))
    bench.run(for: .seconds(2))
    bench.start(Bench.file(of: 1))
    bench.run(for: .seconds(10))
    #expect(bench.believes(1, 0) && bench.isActive(0) && !bench.isActive(1))
    #expect(bench.hosts[0].memory.vipds == [])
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

  @Test("A node that has started again believes nothing of a recorded conversation")
  func replayAfterRestart() {
    var bench = Bench.pair()
    let recorded = bench.sent.filter { $0.host == 0 }.map(\.envelope.bytes)
    for host in 0...1 { bench.hosts[host].node = nil }
    bench.start(Bench.file(of: 2), memory: bench.hosts[1].memory)
    for bytes in recorded {
      bench.deliver(ReceivedEnvelope(bytes, from: .udp, interfaceIndex: Bench.inner), to: 2)
      bench.run(for: .milliseconds(100))
    }
    #expect(bench.member(of: 2)?.heard == nil && bench.isActive(2))
  }

  @Test("The kernel drops a flood of one copied envelope on all paths, and still passes the member, whatever its clock")
  func copiedFlood() throws {
    var bench = Bench()
    bench.start(Bench.file(of: 1), bootTime: .milliseconds(86_400_700))
    bench.start(Bench.file(of: 2))
    bench.run(for: .seconds(6))
    let bytes = try #require(bench.sent.last { $0.host == 0 }).envelope.bytes
    let copies = [
      ReceivedEnvelope(bytes, from: .udp, interfaceIndex: Bench.inner),
      ReceivedEnvelope(bytes, from: .ethernet(.broadcast), interfaceIndex: Bench.inner),
      ReceivedEnvelope(bytes, from: .ethernet(.broadcast), interfaceIndex: Bench.outer),
    ]
    var passed = 0
    for _ in 0..<10_000 {
      for _ in 0..<10 { passed += copies.count { bench.deliver($0, to: 1) } }
      bench.run(for: .milliseconds(1))
      try #require(bench.believes(1, 0))
    }
    #expect(passed < 3500)
  }

  @Test("A flood that always copies the newest frame is dropped too, and does not affect UDP")
  func liveFlood() throws {
    var bench = Bench.pair()
    var passed = 0
    for _ in 0..<10_000 {
      let newest = try #require(bench.sent.last { $0.host == 0 }).envelope.bytes
      let copy = ReceivedEnvelope(newest, from: .ethernet(.broadcast), interfaceIndex: Bench.inner)
      for _ in 0..<10 where bench.deliver(copy, to: 1) { passed += 1 }
      bench.run(for: .milliseconds(1))
    }
    #expect(passed < 3000 && bench.believes(1, 0) && !bench.isActive(1))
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

  @Test("A ballot that asks for a promise of 49 days gets one of the term in this node's file")
  func longPromise() throws {
    let voters = (1...3).map { Voter(node: "n\($0)", address: ip("10.0.0.\($0)")) }
    var voter = Voting(
      QuorumRule(voters: voters), own: voters[0].address, saved: nil, hasAddresses: false, incarnation: 1, at: at(.zero)
    )
    func isPromised(to number: Int, at seconds: Int) throws -> Bool {
      let now = at(.seconds(seconds))
      let question = try #require(voter.startRoundIfDue(at: now).first).ballot
      let ask = Ballot(
        stamp: .init(incarnation: 2, microseconds: UInt64(seconds)), echo: question.stamp, flags: [.question, .ask],
        priority: priority(100), promisedTo: nil, term: .seconds(49 * 86_400), list: 0)
      return voter.receive(ask, from: voters[number].address, at: now)?.flags.contains(.yes) == true
    }
    #expect(
      try [isPromised(to: 1, at: 10), isPromised(to: 2, at: 14), isPromised(to: 2, at: 15)] == [true, false, true])
  }
}
