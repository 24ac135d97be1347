import NetworkTypes
import Peers
import ProtocolFixtures
import RouterTypes
import Testing
import VRRP

@testable import Failover

/// Whom a node believes on the channel between nodes, and what attackers and other versions can do there.
@Suite("The channel between nodes")
struct ChannelTests {
  private typealias Harness = ChannelHarness

  private static let otherKey = ClusterKey(hexadecimal: String(repeating: "c3", count: 32))!

  @Test("Two nodes meet although their clocks differ by years, and their status is not readable on the wire")
  func firstContact() {
    var harness = Harness()
    harness.start(Harness.file(of: 1), bootTime: .seconds(1_800_000_000))
    harness.start(Harness.file(of: 2))
    let text = Array("the proxy fails".utf8)
    harness.tell(0, .status(text))
    harness.run(for: .seconds(6))
    #expect(harness.believes(0, 1) && harness.believes(1, 0) && harness.isActive(0) && !harness.isActive(1))
    #expect(harness.member(of: 1)?.status.encoded == text)
    #expect(!harness.sent.contains { $0.envelope.bytes.contains(text) })
  }

  @Test("While nothing changes, hellos are small: a long status is sent only once")
  func quiet() {
    var harness = Harness.pair()
    let status = (0..<20_000).map { UInt8(truncatingIfNeeded: $0) }
    harness.tell(0, .status(status))
    harness.run(for: .seconds(2))
    #expect(harness.member(of: 1)?.status.encoded == status)
    let before = harness.sent.count
    harness.run(for: .seconds(9))
    let sent = harness.sent[before...].filter { $0.host == 0 }.map(\.envelope.bytes)
    #expect(sent.count >= 27 && sent.allSatisfy { $0.count < 240 })
  }

  @Test("A cluster that has settled after a move logs nothing, and sends only its periodic messages")
  func settled() {
    var harness = Harness()
    harness.deliversVRRP = true
    for number in 1...3 { harness.start(Harness.file(of: number, among: [1, 2, 3], every: 100)) }
    func runWithUnchangedStatus(seconds: Int) {
      for _ in 0..<seconds * 2 {
        harness.run(for: .milliseconds(500))
        for host in 0...2 { harness.tell(host, .status(Array("unchanged".utf8))) }
      }
    }
    runWithUnchangedStatus(seconds: 6)
    harness.tell(0, .drain(Drain(isForced: false)))
    runWithUnchangedStatus(seconds: 15)
    for host in 0...2 { harness.hosts[host].directives = [] }
    runWithUnchangedStatus(seconds: 60)

    for host in 0...2 {
      var hellos: Set<[UInt8]> = []
      var others: [String: Int] = [:]
      for directive in harness.hosts[host].directives {
        switch directive {
        case .sockets(.sendEnvelopes(let copies)): hellos.formUnion(copies.map(\.bytes))
        case .sockets(.send): others["advertisements", default: 0] += 1
        case .sockets(.probe): others["probes", default: 0] += 1
        case .kernel(.announce): others["announcements", default: 0] += 1
        case .kernel(.want), .kernel(.countTraffic), .kernel(.lookUpRoutes): break
        default: Issue.record("host \(host): \(directive)")
        }
      }
      let hellosPerPeer = hellos.count / 2
      #expect((60...71).contains(hellosPerPeer), "each second, or up to 150 ms early")
      let expected = host == 1 ? ["probes": 1, "advertisements": 60, "announcements": 1] : ["probes": 1]
      #expect(others == expected)
    }
  }

  @Test("When a link returns, the first hello brings the status that was lost meanwhile", arguments: [0, 1])
  func statusAfterOutage(unplugged: Int) {
    var harness = Harness.pair()
    harness.tell(0, .status(Array("before".utf8)))
    harness.run(for: .seconds(2))
    harness.setLinks(of: unplugged, up: false)
    harness.run(for: .seconds(5))
    harness.tell(0, .status(Array("after".utf8)))
    harness.run(for: .milliseconds(300))

    harness.setLinks(of: unplugged, up: true)
    for _ in 1...1000 where !harness.believes(1, 0) { harness.run(for: .milliseconds(1)) }
    #expect(harness.believes(1, 0))
    #expect(harness.member(of: 1)?.status.encoded == Array("after".utf8))
  }

  @Test("A member's first status is awaited for 5 s after the start, and not again after a reload")
  func awaitedStatus() {
    var harness = Harness()
    harness.start(Harness.file(of: 1))
    harness.run(for: .seconds(4))
    #expect(harness.member(of: 0)?.isStatusAwaited(at: harness.now) == true)
    harness.run(for: .seconds(2))
    harness.tell(0, .reconfigure([Harness.file(of: 1)]))
    #expect(harness.member(of: 0)?.isStatusAwaited(at: harness.now) == false)
  }

  @Test("The status of a member's previous run is discarded, and sent again even if it is the same")
  func statusAfterRestart() {
    var harness = Harness.pair()
    let status = Array("healthy".utf8)
    harness.tell(0, .status(status))
    harness.run(for: .seconds(2))
    harness.hosts[0].node = nil
    harness.run(for: .seconds(10))
    #expect(harness.member(of: 1)?.status.encoded == status)

    harness.start(Harness.file(of: 1))
    harness.run(for: .milliseconds(100))
    #expect(harness.believes(1, 2) && harness.member(of: 1)?.isStatusAwaited(at: harness.now) == true)
    harness.tell(2, .status(status))
    harness.run(for: .seconds(3))
    #expect(harness.member(of: 1)?.status.encoded == status)
  }

  /// Two nodes with 250 virtual routers, which the first one holds.
  private func crowdedPair(every centiseconds: Int = 30) -> Harness {
    var harness = Harness.pair()
    for host in 0...1 {
      let routers = (1...250 as ClosedRange<UInt8>).map { number in
        var router = Harness.file(of: host + 1, every: centiseconds)
        router.name = "r\(number)"
        router.vrid = vrid(number)
        router.advertisedVRID = router.vrid
        router.families[0].addresses = [VirtualAddress(InterfaceAddress("198.51.100.\(number)/32")!)]
        return router
      }
      harness.tell(host, .reconfigure(routers))
      harness.run(for: .seconds(2))
    }
    #expect(harness.hosts[0].node?.routers.count(where: \.isActive) == 250)
    return harness
  }

  @Test("Long hellos replace blocked advertisements, also at an interval of 100 ms")
  func manyRoutersWithoutVRRP() {
    var harness = crowdedPair(every: 10)
    for _ in 1...200 {
      harness.run(for: .milliseconds(10))
      #expect(harness.hosts[1].node?.routers.count(where: \.isActive) == 0)
    }
  }

  @Test("After a reload has removed most virtual routers, a handover is as fast as if they had never existed")
  func fewerRouters() {
    var harness = crowdedPair()
    for host in [1, 0] { harness.tell(host, .reconfigure([Harness.file(of: host + 1)])) }
    harness.run(for: .seconds(4))
    #expect(harness.isActive(0) && !harness.isActive(1))

    harness.tell(0, .drain(Drain(isForced: false)))
    harness.run(for: .milliseconds(50))
    #expect(harness.isActive(1))
  }

  @Test("A handover of 250 virtual routers takes a few hellos, and not one for each envelope that arrives")
  func manyRouters() {
    var harness = crowdedPair()
    let before = harness.sent.count
    harness.tell(0, .drain(Drain(isForced: false)))
    harness.run(for: .milliseconds(500))
    #expect(harness.hosts[1].node?.routers.count(where: \.isActive) == 250)
    let envelopes = Set(harness.sent[before...].map(\.envelope.bytes))
    #expect(envelopes.count < 220)
  }

  @Test("A host without the key never takes a dead member's place, and a new machine with the key does so at once")
  func impostor() {
    var harness = Harness.pair()
    harness.hosts[0].node = nil
    harness.start(
      Harness.file(of: 1), keys: ClusterKeys(Self.otherKey), persistedState: harness.hosts[0].persistedState)
    harness.run(for: .seconds(70))
    #expect(harness.isActive(1) && harness.member(of: 1)?.hasKeyMismatch(at: harness.now) == true)
    harness.start(Harness.file(of: 1))
    harness.run(for: .milliseconds(10))
    #expect(harness.believes(1, 3) && harness.member(of: 1)?.hasKeyMismatch(at: harness.now) == false)
  }

  @Test("After a change of the key, a host with the old key is not believed")
  func oldDisk() {
    var harness = Harness.pair()
    harness.tell(1, .keys(ClusterKeys(Self.otherKey)))
    harness.run(for: .seconds(3))
    #expect(!harness.believes(1, 0) && !harness.believes(0, 1))
  }

  @Test("If the standbys seal with a key that the holder does not have yet, they do not take it for deaf")
  func skippedRound() {
    var harness = Harness()
    for number in 1...3 { harness.start(Harness.file(of: number, among: [1, 2, 3])) }
    harness.run(for: .seconds(6))
    for standby in 1...2 { harness.tell(standby, .keys(ClusterKeys(Self.otherKey, alsoAccepted: [TestNode.key]))) }
    harness.run(for: .seconds(6))
    let states = harness.hosts[1].node?.routers[0].members["n1"]
    #expect(states?.hearing == .members && harness.member(of: 1)?.hasKeyMismatch(at: harness.now) == true)
  }

  @Test("Without a key, a node sends nothing, receives nothing, and takes each member for a plain VRRP router")
  func withoutKey() {
    var harness = Harness.pair()
    harness.hosts[0].node = nil
    harness.start(Harness.file(of: 1), keys: nil, persistedState: harness.hosts[0].persistedState)
    harness.run(for: .seconds(5))
    #expect(!harness.sent.contains { $0.host == 2 } && harness.hosts[2].filter == EnvelopeFilter(keyIDs: []))
    #expect(harness.member(of: 2)?.runsVipd == false)
  }

  @Test("A member that receives nothing stays alive, and is reported")
  func oneWay() {
    var harness = Harness.pair()
    #expect(harness.member(of: 0)?.isDeaf(at: harness.now) == false)
    harness.rewrite = { host, bytes in host == 0 ? [] : bytes }
    harness.run(for: .seconds(8))
    #expect(harness.believes(0, 1) && harness.member(of: 0)?.isDeaf(at: harness.now) == true)
  }

  @Test("A node remembers for its next start which peers run keepalived, and which run vipd")
  func rememberedPeers() {
    var harness = Harness()
    harness.start(Harness.file(of: 2))
    harness.tell(0, .frame(claim("10.0.0.1")))
    harness.run(for: .milliseconds(2499))
    #expect(harness.hosts[0].persistedState.others.isEmpty, "the peer's first hello may still arrive")
    harness.run(for: .milliseconds(1001))
    #expect(harness.hosts[0].persistedState.others == [ip("10.0.0.1")])
    #expect(harness.hosts[0].persistedState.isComplete)

    harness.start(Harness.file(of: 1))
    harness.run(for: .seconds(1))
    #expect(harness.hosts[0].persistedState.others.isEmpty)
    var restarted = Harness()
    restarted.start(Harness.file(of: 2), persistedState: harness.hosts[0].persistedState)
    #expect(restarted.member(of: 0)?.runsVipd == true)
  }

  @Test("A member that leaves the file is forgotten")
  func removal() {
    var harness = Harness.pair()
    #expect(harness.hosts[0].persistedState.vipds == [ip("10.0.0.2")])
    harness.tell(0, .reconfigure([Harness.file(of: 1, among: [1])]))
    #expect(harness.hosts[0].persistedState.vipds == [])
    harness.run(for: .seconds(62))
    #expect(harness.hosts[0].node?.members.listLinks(at: harness.now) == [], "although it goes on sending")
  }

  /// What `n2` does when the file of `n1` stops naming it.
  enum Separation: CaseIterable { case getsOtherRouter, keepsOldFile, keepsAddress }

  @Test(
    "A node that has left the file causes a warning only if it still names this node, or has its address",
    arguments: Separation.allCases)
  func separation(_ separation: Separation) throws {
    var harness = Harness.pair()
    var file = Harness.file(of: 2, among: [2])
    if separation == .getsOtherRouter {
      file.vrid = vrid(13)
      file.families[0].addresses = [
        VirtualAddress(try #require(InterfaceAddress("203.0.113.10/28")), interface: "eth1")
      ]
    }
    harness.tell(0, .reconfigure([Harness.file(of: 1, among: [1])]))
    if separation != .keepsOldFile { harness.tell(1, .reconfigure([file])) }

    // The second check comes after the time that a rollout may take.
    for seconds in [12, 60] {
      harness.run(for: .seconds(seconds))
      let nodes = harness.hosts.compactMap(\.node)
      let causes = nodes.map { node in
        node.routers.flatMap { $0.oneWayLinks(among: node.members, at: harness.now) }.map(\.cause)
      }
      #expect(harness.believes(0, 1))
      if separation == .getsOtherRouter {
        #expect(causes == [[], []])
      } else {
        #expect(causes[0] == [.configuration(of: "n1")])
      }
    }
  }

  @Test("A host with the key that the file does not name gets answers, but does not move the address")
  func unknownHost() {
    var harness = Harness()
    harness.start(Harness.file(of: 2, among: [2, 3]))
    harness.run(for: .seconds(2))
    harness.start(Harness.file(of: 1))
    harness.run(for: .seconds(10))
    #expect(harness.believes(1, 0) && harness.isActive(0) && !harness.isActive(1))
    #expect(harness.hosts[0].persistedState.vipds == [])
  }

  @Test("Repeated envelopes of a dead holder do not delay the takeover, or undo it")
  func replay() {
    var harness = Harness.pair()
    let old = harness.sent.filter { $0.host == 0 }.suffix(6).map(\.envelope)
    harness.hosts[0].node = nil
    for step in 1...50 {
      for envelope in old {
        harness.deliver(
          ReceivedEnvelope(envelope.bytes, from: .ethernet(.broadcast), interfaceIndex: envelope.interfaceIndex), to: 1)
      }
      harness.run(for: .milliseconds(100))
      if step > 12 { #expect(harness.isActive(1)) }
    }
  }

  @Test("The reply to a replayed hello has no status")
  func replyToReplay() throws {
    var harness = Harness.pair()
    let request = try #require(harness.sent.first { $0.host == 0 }).envelope.bytes
    for host in 0...1 { harness.hosts[host].node = nil }
    harness.start(Harness.file(of: 2))
    let status = [UInt8](repeating: 1, count: 500)
    harness.tell(2, .status(status))
    let sentBefore = harness.sent.count
    harness.deliver(ReceivedEnvelope(request, from: .udp, interfaceIndex: Harness.inner), to: 2)
    let replySizes = harness.sent[sentBefore...].map(\.envelope.bytes.count)
    #expect(try #require(replySizes.max()) < status.count)

    harness.start(Harness.file(of: 1))
    harness.run(for: .seconds(2))
    #expect(harness.member(of: 3)?.status.encoded == status, "the real node gets it")
  }

  @Test("A node that has started again believes nothing of a recorded conversation")
  func replayAfterRestart() {
    var harness = Harness.pair()
    let recorded = harness.sent.filter { $0.host == 0 }.map(\.envelope.bytes)
    for host in 0...1 { harness.hosts[host].node = nil }
    harness.start(Harness.file(of: 2), persistedState: harness.hosts[1].persistedState)
    for bytes in recorded {
      harness.deliver(ReceivedEnvelope(bytes, from: .udp, interfaceIndex: Harness.inner), to: 2)
      harness.run(for: .milliseconds(100))
    }
    #expect(harness.member(of: 2)?.lastHeardAt == nil && harness.isActive(2))
  }

  @Test("The kernel drops a flood of one copied envelope on all paths, and still passes the member, whatever its clock")
  func copiedFlood() throws {
    var harness = Harness()
    harness.start(Harness.file(of: 1), bootTime: .milliseconds(86_400_700))
    harness.start(Harness.file(of: 2))
    harness.run(for: .seconds(6))
    let bytes = try #require(harness.sent.last { $0.host == 0 }).envelope.bytes
    let copies = [
      ReceivedEnvelope(bytes, from: .udp, interfaceIndex: Harness.inner),
      ReceivedEnvelope(bytes, from: .ethernet(.broadcast), interfaceIndex: Harness.inner),
      ReceivedEnvelope(bytes, from: .ethernet(.broadcast), interfaceIndex: Harness.outer),
    ]
    var passed = 0
    for _ in 0..<10_000 {
      for _ in 0..<10 { passed += copies.count { harness.deliver($0, to: 1) } }
      harness.run(for: .milliseconds(1))
      try #require(harness.believes(1, 0))
    }
    #expect(passed < 3500)

    // The filter reopens each second, so the member could have got through by luck. Check it while it drops the copies.
    for _ in 0..<200 { harness.deliver(copies[0], to: 1) }
    let filter = try #require(harness.hosts[1].filter)
    let newest = try #require(harness.sent.last { $0.host == 0 }).envelope.bytes
    #expect(!filter.passes(copies[0]))
    #expect(filter.passes(ReceivedEnvelope(newest, from: .udp, interfaceIndex: Harness.inner)))
  }

  @Test("A flood that always copies the newest frame is dropped too, and does not affect UDP")
  func liveFlood() throws {
    var harness = Harness.pair()
    var passed = 0
    for _ in 0..<10_000 {
      let newest = try #require(harness.sent.last { $0.host == 0 }).envelope.bytes
      let copy = ReceivedEnvelope(newest, from: .ethernet(.broadcast), interfaceIndex: Harness.inner)
      for _ in 0..<10 where harness.deliver(copy, to: 1) { passed += 1 }
      harness.run(for: .milliseconds(1))
    }
    #expect(passed < 3000 && harness.believes(1, 0) && !harness.isActive(1))
  }

  @Test(
    "A flood with an unknown key closes its path to such envelopes for a while", arguments: [(100, false), (101, true)])
  func unknownKeyFlood(count: Int, closesPath: Bool) throws {
    var harness = Harness.pair()
    var bytes = try #require(harness.sent.last { $0.host == 0 }).envelope.bytes
    bytes[0] ^= 1
    let forged = ReceivedEnvelope(bytes, from: .udp, interfaceIndex: Harness.inner)
    for _ in 0..<count { harness.deliver(forged, to: 1) }
    #expect(harness.hosts[1].filter?.passes(forged) == !closesPath)
    harness.run(for: .seconds(2))
    #expect(harness.hosts[1].filter?.passes(forged) == true)
  }

  @Test(
    "At most eight unknown hosts with the key are accepted, and none that has a virtual address",
    arguments: [(Array(3...11), 8), ([39], 0)] as [([Int], Int)])
  func unknownHostLimit(numbers: [Int], accepted: Int) throws {
    var harness = Harness()
    var file = Harness.file(of: 1)
    file.families[0].addresses = [virtual("10.0.0.39/24")]
    harness.start(file)
    for number in numbers {
      var unknown = Harness.file(of: 2)
      unknown.families[0].localAddress = ip("10.0.0.\(number)")
      harness.start(unknown)
    }
    harness.run(for: .milliseconds(20))
    let members = try #require(harness.hosts[0].node).members
    #expect(members.filter { !$0.isConfigured }.count == accepted)
  }

  @Test("A member's report counts only in a virtual router that lists the member", arguments: [true, false])
  func unlistedMember(isListed: Bool) throws {
    var harness = Harness.pair()
    var other = configuration(name: "other", vrid: vrid(13))
    other.families = Harness.file(of: 1).families
    other.families[0].addresses = [virtual("10.0.0.40/24")]
    harness.tell(0, .reconfigure([Harness.file(of: 1, among: isListed ? [1, 2, 3] : [1, 3]), other]))
    harness.run(for: .seconds(1))
    let router = try #require(harness.hosts[0].node?.routers[vrid(12)])
    #expect((router.members["n2"] != nil) == isListed)
  }

  @Test("A replayed request gets a response only while its sender is silent", arguments: [(0, false), (3, true)])
  func replayedRequest(silentSeconds: Int, getsResponse: Bool) throws {
    var harness = Harness()
    for number in 1...2 { harness.start(Harness.file(of: number)) }
    harness.run(for: .milliseconds(100))
    let request = try #require(harness.sent.first { $0.host == 0 }).envelope.bytes
    var members = try #require(harness.hosts[1].node).members
    let replay = ReceivedEnvelope(request, from: .udp, interfaceIndex: Harness.inner)
    switch members.receive(replay, at: harness.now + .seconds(silentSeconds))?.content {
    case .unprovenRequest: #expect(getsResponse)
    case .outdated: #expect(!getsResponse)
    case .hello, nil: Issue.record("the replay was not recognized")
    }
  }

  @Test("A standby's claim to the address is a conflict, until that member reports that it has yielded")
  func claimOfStandby() throws {
    var harness = Harness.pair()
    let hardware = try #require(harness.hosts[1].node?.host.interfaces[1].hardwareAddress)
    // The virtual address, 203.0.113.9.
    let announcement = GratuitousARP(address: IPv4Address(rawValue: 0xcb00_7109), hardwareAddress: hardware)
    harness.tell(0, .frame(ReceivedFrame(bytes: announcement.frame, interfaceIndex: Harness.outer)))
    let holder = try #require(harness.hosts[0].node)
    var claims = holder.claims
    #expect(claims.sorted(holder.members).map(\.claim.node) == ["n2"])
    claims.forget(of: holder.members[0])
    #expect(claims.sorted(holder.members).isEmpty)
  }

  @Test("A member's interval never sets a longer timer than this node's file")
  func longInterval() {
    var harness = Harness()
    harness.start(Harness.file(of: 1, every: 4095))
    harness.run(for: .seconds(140))
    harness.start(Harness.file(of: 2))
    for _ in 0..<50 {
      harness.run(for: .milliseconds(200))
      #expect(harness.isActive(0) && !harness.isActive(1))
    }
    harness.hosts[0].node = nil
    harness.run(for: .milliseconds(1100))
    #expect(harness.isActive(1))
  }
}
