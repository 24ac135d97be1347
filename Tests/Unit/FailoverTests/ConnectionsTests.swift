import NetworkTypes
import Simulator
import Testing
import VRRP

@testable import Connections
@testable import Peers

/// Three nodes exchange their lists in virtual time: what each keeps, forwards, and resets.
struct ConnectionsTests {
  @Test func aKeeperServesUntilItsLastConnectionHasEnded() {
    var cluster = ListCluster(open: 1...2)
    cluster.move(to: 1)
    #expect(cluster.rules[1].predecessors == [virtual: host(0)])
    cluster.run(for: .seconds(600))
    #expect(cluster.rules[1].elsewhere == [connection(1): host(0), connection(2): host(0)])
    #expect(cluster.rules[2].elsewhere == cluster.rules[1].elsewhere && cluster.rules[0].kept.count == 1)
    for port in 1...2 { cluster.tell(0, .tracked(connection(port), isOpen: false)) }
    cluster.run(for: .seconds(1))
    #expect(cluster.rules.allSatisfy { $0 == ConnectionRules(lease: .seconds(4)) } && cluster.tickles.isEmpty)
  }

  @Test("Resets are held back until a list is repaired, even just after an earlier repair")
  func secondGap() {
    var cluster = ListCluster(open: 1...1)
    cluster.takeOver(by: 1)
    cluster.run(for: .seconds(1))
    for (port, isLost) in [(2, true), (3, false), (4, true), (5, false)] {
      cluster.loss = isLost ? 1 : 0
      cluster.tell(1, .tracked(connection(port), isOpen: true))
      cluster.run(for: .milliseconds(60))
    }
    var isKnown: Bool { cluster.nodes[0]?.members.byNode["1"]?.connections.contains(connection(4)) == true }
    #expect(!isKnown)
    cluster.run(for: NodeObserver.resetPause - .milliseconds(120))
    #expect(isKnown)
  }

  @Test func anEmptyListIsRenewedHalfAsOften() {
    var cluster = ListCluster(open: 1...1)
    func framesInTenSeconds() -> Int {
      let before = cluster.sent.count
      cluster.run(for: .seconds(10))
      return cluster.sent.count - before
    }
    #expect(framesInTenSeconds() == 40)
    cluster.tell(0, .tracked(connection(1), isOpen: false))
    #expect(framesInTenSeconds() == 20)
    cluster.tell(0, .tracked(connection(2), isOpen: true))
    #expect(framesInTenSeconds() == 40)
  }

  @Test func aDeathResetsOnlyWhatNoNodeServes() {
    var cluster = ListCluster(open: 1...1)
    cluster.move(to: 1)
    cluster.tell(1, .tracked(connection(2), isOpen: true))
    cluster.run(for: .seconds(1))
    cluster.nodes[1] = nil
    cluster.run(for: .seconds(4))
    cluster.tell(2, .willInstall([virtual]))
    #expect(cluster.tickles.isEmpty, "the answers would go to the dead host")
    cluster.tell(2, .installed)
    #expect(cluster.tickles == [Tickle(connection: connection(2), flags: .ack)])
    cluster.run(for: .seconds(1))
    // The client uses the same port again.
    cluster.tell(2, .tracked(connection(2), isOpen: true))
    cluster.run(for: .seconds(10))
    #expect(cluster.tickles.map(\.flags) == [.ack, .synAck] && cluster.rules[2].elsewhere == [connection(1): host(0)])
  }

  @Test("A flood of copied lists closes the kernel's filter for a while")
  func copiedLists() throws {
    var cluster = ListCluster(open: 1...3)
    let copy = try #require(cluster.sent.last { receiver(of: $0) == 1 })
    for _ in 0...500 { cluster.tell(1, .envelope(copy)) }
    cluster.run(for: .milliseconds(1999))
    #expect(cluster.nodes[1]?.keyIDs == [])
    cluster.run(for: .milliseconds(1))
    #expect(cluster.nodes[1]?.keyIDs.count == 1)
  }

  @Test(
    "Connections are reset if the old holder can no longer serve them",
    arguments: ["dies", "is unhealthy", "cannot keep", "is not forwarded to"])
  func clientsAreToldIfTheKeeper(_ fault: String) {
    var cluster = ListCluster(open: 1...1)
    cluster.move(to: 1)
    switch fault {
    case "dies": cluster.nodes[0] = nil
    case "is unhealthy": cluster.tell(0, .settings(settings(0, .briefly)))
    case "cannot keep": cluster.tell(0, .checked(works: false))
    default: cluster.tell(1, .checked(works: false))
    }
    cluster.run(for: .seconds(4))
    #expect(
      cluster.tickles.first == Tickle(connection: connection(1), flags: .ack) && cluster.rules[1].elsewhere.isEmpty)
  }

  @Test(
    "A silent holder gets its packets forwarded, and its connections are reset only after 3 s",
    arguments: [0, 250, 499], [(3000, false), (4100, true)])
  func pause(phase: Int, _ pause: (milliseconds: Int, isReset: Bool)) {
    var cluster = ListCluster(open: 1...1)
    cluster.run(for: .milliseconds(phase))
    let paused = cluster.nodes[0].take()
    cluster.run(for: .milliseconds(900))
    cluster.takeOver(by: 1)
    #expect(
      cluster.rules[1].elsewhere == [connection(1): host(0)] && cluster.rules[1].predecessors == [virtual: host(0)])
    cluster.run(for: .milliseconds(pause.milliseconds - 901))
    #expect(cluster.tickles.isEmpty != pause.isReset)
    cluster.nodes[0] = paused
    cluster.tell(0, .willRemove([virtual]))
    cluster.run(for: .seconds(10))
    #expect(cluster.tickles.isEmpty != pause.isReset && cluster.rules[1].elsewhere.isEmpty == pause.isReset)
  }

  /// A list's validity counts from its next renewal, which adds 500 ms after a stop or a kill.
  @Test(
    "Kept connections last 15 s after a stop, 3 s after a kill, and 1 s after a failed check",
    arguments: [("stop", 15_500), ("kill", 3500), ("failed check", 1000)])
  func timeUntilReset(after event: String, milliseconds: Int) {
    var cluster = ListCluster(open: 1...1)
    cluster.move(to: 1)
    switch event {
    case "stop":
      cluster.tell(0, .suspended)
      #expect(cluster.rules[0].lease == .seconds(16))
      cluster.nodes[0] = nil
    case "kill": cluster.nodes[0] = nil
    default: cluster.tell(0, .settings(settings(0, .briefly)))
    }
    cluster.run(for: .milliseconds(milliseconds - 1))
    #expect(cluster.tickles.isEmpty)
    cluster.run(for: .milliseconds(1))
    #expect(cluster.tickles == [Tickle(connection: connection(1), flags: .ack)])
  }

  @Test("Without a holder, connections are kept for 5 s, or for as long as the link is down", arguments: [true, false])
  func withoutHolder(hasLink: Bool) {
    var cluster = ListCluster(open: 1...1)
    var changed = settings(0)
    changed.interfaces[0].isUp = hasLink
    cluster.tell(0, .settings(changed), .willRemove([virtual]))
    cluster.run(for: .milliseconds(4999))
    #expect(!cluster.rules[0].kept.isEmpty)
    cluster.run(for: .milliseconds(1))
    #expect(cluster.rules[0].kept.isEmpty == hasLink)
  }

  @Test("The holder writes its rules every 0.5 s, which repairs a `flush ruleset`")
  func ruleRenewal() throws {
    var cluster = ListCluster(open: 1...1)
    cluster.move(to: 1)
    var holder = try #require(cluster.nodes[1])
    let rules = [499, 500].map { holder.work(at: cluster.now + .milliseconds($0)).rules }
    #expect(rules == [nil, cluster.rules[1]])
  }

  @Test("The previous vipd's rules stay for 3 s after a start", arguments: [(2999, false), (3000, true)])
  func inheritedRules(milliseconds: Int, areReplaced: Bool) {
    var node = Connections(seed: 1, at: boot)
    let work = node.work(at: boot + .milliseconds(milliseconds))
    #expect(work.rules?.isComplete == areReplaced)
  }

  @Test("A node lists at most 65,536 connections")
  func capacity() {
    var node = Connections(seed: 1, at: boot)
    node.handle(.settings(settings(0)), at: boot)
    node.handle(.willInstall([virtual]), at: boot)
    for client in 1...65_537 {
      node.handle(.tracked(ClientConnection(from: (host(client), 1), to: (virtual, 443)), isOpen: true), at: boot)
    }
    let listed = node.summary.open
    #expect(listed == 65_536)
  }

  @Test("A lost connection is tickled at once, after 600 ms, and after 3 s")
  func tickleRounds() {
    var lost = LostConnections()
    lost.add([connection(1)], at: boot)
    let times = [0, 599, 600, 2999, 3000, 60_000].filter { (time: Int) in
      !lost.tickles(isHeld: { _ in true }, isAlive: { _ in false }, at: boot + .milliseconds(time)).isEmpty
    }
    #expect(times == [0, 600, 3000])
  }

  @Test(
    "A stream that begins again causes a request for a new one, but a duplicate does not", arguments: [true, false])
  func restartedStream(beginsAgain: Bool) {
    var member = ListExchange(number: 7, at: boot)
    member.connect(to: settings(0).memberLinks[0])
    let sequences: [UInt64] = beginsAgain ? [0, 1, 0] : [0, 1, 1]
    for sequence in sequences {
      let message = ListMessage(stream: 7, wantedStream: 1, sequence: sequence, validity: .seconds(3), entries: [])
      _ = member.receive(message, at: boot)
    }
    let replies = member.messages(changes: [], list: [], isRenewal: false, validity: .seconds(3), at: boot)
    let wantedStream: UInt64 = beginsAgain ? 8 : 7
    #expect(replies.map(\.wantedStream) == [wantedStream])
  }

  @Test func aStandbyThatHasYieldedResetsNothing() {
    var cluster = ListCluster(open: 1...1)
    cluster.loss = 1
    cluster.takeOver(by: 1)
    cluster.run(for: .seconds(1))
    cluster.tell(1, .willHandOver([virtual]), .willRemove([virtual]))
    cluster.run(for: .seconds(10))
    #expect(cluster.tickles.isEmpty)
  }

  @Test(
    "A node that yields after a false alarm forwards for as long as its kernel has the address",
    arguments: [true, false])
  func forwardingUntilRemoval(isPlanned: Bool) {
    var cluster = ListCluster(open: 1...1)
    cluster.takeOver(by: 1)
    if isPlanned { cluster.tell(1, .willHandOver([virtual])) }
    cluster.tell(1, .willRemove([virtual]))
    #expect(cluster.rules[1].predecessors == [virtual: host(0)])
    #expect(cluster.rules[1].elsewhere == [connection(1): host(0)])
    cluster.run(for: .seconds(5))
    #expect(cluster.rules[1].keepers.isEmpty && cluster.tickles.isEmpty)
  }

  @Test func anAddressInAVRFIsNotKept() {
    var cluster = ListCluster(open: 1...1)
    var inVRF = settings(0)
    inVRF.addresses[virtual]?.obstacle = .vrf(virtual, interface: "eth0")
    cluster.tell(0, .settings(inVRF))
    cluster.move(to: 1)
    let summary = cluster.nodes[0]?.summary
    #expect(
      summary?.obstacle == .vrf(virtual, interface: "eth0") && summary?.old == nil && cluster.rules[0].kept.isEmpty)
  }

  @Test("Kept connections survive only a short restart of the old holder's vipd", arguments: [10, 20])
  func aKeeperRestarts(afterSeconds seconds: Int) {
    var cluster = ListCluster(open: 1...2)
    cluster.move(to: 1)
    cluster.tell(0, .suspended)
    cluster.nodes[0] = nil
    cluster.run(for: .seconds(seconds))
    cluster.start(0, kept: seconds < 15 ? [virtual] : [], open: [connection(1)])
    cluster.run(for: .seconds(30))
    #expect(cluster.tickles.isEmpty == (seconds < 15))
    #expect(cluster.rules[1].elsewhere == (seconds < 15 ? [connection(1): host(0)] : [:]))
  }

  @Test(
    "A holder that was taken for dead forgets its connections only if it has stood still", arguments: [true, false])
  func aHolderThatWasTakenForDeadReturns(hasStoodStill: Bool) {
    var cluster = ListCluster(open: 1...1)
    let frozen = hasStoodStill ? cluster.nodes[0].take() : nil
    cluster.loss = 1
    cluster.takeOver(by: 1)
    cluster.run(for: .seconds(4))
    cluster.nodes[0] = frozen ?? cluster.nodes[0]
    cluster.loss = 0
    cluster.run(for: .seconds(2))
    #expect(cluster.nodes[0]?.summary.open == (hasStoodStill ? 0 : 1))
  }

  @Test func aTakeoverDoesNotWaitForADump() {
    var cluster = ListCluster(open: 1...1)
    cluster.run(for: .seconds(100))
    cluster.move(to: 1)
    #expect(cluster.nodes[1]?.needsDump(at: cluster.now) == false)
    // The successor routes for this client, and the keeper's kernel fails once.
    cluster.tell(1, .dumped([connection(1)]))
    cluster.tell(0, .dumped(nil))
    cluster.run(for: .seconds(1))
    #expect(cluster.rules[1].elsewhere == [connection(1): host(0)])
  }

  @Test("A reload that turns on `connections: keep` covers connections that are already open")
  func aNewFileTurnsItOnForAnAddressThatIsHeld() {
    var cluster = ListCluster(open: 1...1)
    cluster.tell(0, .settings(settings(0, .never)))
    cluster.run(for: .seconds(1))
    cluster.tell(0, .settings(settings(0)))
    #expect(cluster.nodes[0]?.needsDump(at: cluster.now) == true)
    cluster.tell(0, .dumped([connection(1)]))
    cluster.move(to: 1)
    cluster.run(for: .seconds(10))
    #expect(cluster.rules[1].elsewhere == [connection(1): host(0)])
  }

  @Test func aShortRequestCostsNoFrame() {
    var cluster = ListCluster(open: 1...1)
    let frames = cluster.sent.count
    cluster.tell(0, .tracked(connection(2), isOpen: true), .tracked(connection(2), isOpen: false))
    #expect(cluster.sent.count == frames)
  }

  @Test func forgedAndRepeatedFramesChangeNoList() {
    var cluster = ListCluster(open: 1...50)
    let old = cluster.sent
    for port in 2...50 { cluster.tell(0, .tracked(connection(port), isOpen: false)) }
    for frame in old {
      var forged = frame
      forged[forged.count - 2] ^= 1
      cluster.tell(1, .envelope(forged), .envelope(frame), .envelope(Array(frame.prefix(40))))
      #expect(cluster.nodes[1]?.members.byNode["0"]?.connections == [connection(1)])
    }
  }

  @Test(
    "After random moves, connections, and lost frames, the holder forwards exactly what others serve", arguments: 1...30
  )
  func convergence(seed: UInt64) {
    var cluster = ListCluster(open: 1...100, seed: seed)
    var servers = Dictionary(uniqueKeysWithValues: (1...100).map { ($0, 0) })
    cluster.loss = 0.05
    for _ in 0..<300 {
      let port = Int(cluster.random.next() % 200) + 1
      if port <= 6, port % 3 != cluster.holder { cluster.move(to: port % 3) }
      cluster.tell(servers[port] ?? cluster.holder, .tracked(connection(port), isOpen: servers[port] == nil))
      servers[port] = servers[port] == nil ? cluster.holder : nil
      cluster.run(for: .milliseconds(50))
      // If the message about its end was lost, a connection may be tickled after that.
      #expect(cluster.tickles.allSatisfy { servers[Int($0.connection.clientPort)] == nil })
      cluster.tickles = []
    }
    cluster.loss = 0
    cluster.run(for: .seconds(3))
    let expected = servers.filter { $0.value != cluster.holder }.map { (connection($0), host($1)) }
    #expect(cluster.rules[cluster.holder].elsewhere == Dictionary(uniqueKeysWithValues: expected))
  }
}

private let virtual = IPAddress("10.0.0.39")!
private let boot = Instant(sinceBoot: .zero)

private func host(_ node: Int) -> IPAddress { .v4(IPv4Address(rawValue: 0x0a00_0001 + UInt32(node))) }

private func connection(_ port: Int) -> ClientConnection {
  ClientConnection(from: (host(79), UInt16(port)), to: (virtual, 443))
}

private func settings(_ node: Int, _ keeping: ConnectionSettings.Keeping = .untilTheyEnd) -> ConnectionSettings {
  func hardware(_ node: Int) -> MACAddress { MACAddress(bytes: [2, 0, 0, 0, 0, UInt8(node)])! }
  func key(to node: Int) -> EnvelopeKey { EnvelopeKey(TestNode.key, trafficClass: .connections, to: host(node)) }
  let own = HeldAddress(address: InterfaceAddress(address: host(node), prefixLength: 24)!, isOurs: false)
  return ConnectionSettings(
    addresses: [virtual: .init(interfaceIndex: 2, keeping: keeping)],
    memberLinks: (0..<3).filter { $0 != node }.map {
      .init(
        node: "\($0)",
        ownAddress: host(node), interfaceIndex: 2, path: .ethernet(from: hardware(node), to: hardware($0)),
        sealingKey: key(to: $0), openingKeys: [key(to: node)])
    },
    interfaces: [
      NetworkInterface(index: 2, name: "eth0", hardwareAddress: hardware(node), isUp: true, addresses: [own])
    ])
}

/// Node 0 is the first holder.
private struct ListCluster {
  var nodes: [Connections?] = [nil, nil, nil]
  var random: SplitMix64
  var loss = 0.0
  private(set) var holder = 0
  private(set) var rules = Array(repeating: ConnectionRules(lease: .zero), count: 3)
  var tickles: [Tickle] = []
  private(set) var sent: [[UInt8]] = []
  private var delivered = 0
  private(set) var now = Instant(sinceBoot: .seconds(100))

  init(open ports: ClosedRange<Int>, seed: UInt64 = 1) {
    random = SplitMix64(seed: seed)
    for node in 0..<3 { start(node) }
    tell(0, .willInstall([virtual]), .installed)
    for port in ports { tell(0, .tracked(connection(port), isOpen: true)) }
    run(for: .seconds(3))
  }

  mutating func start(_ node: Int, kept: [IPAddress] = [], open: Set<ClientConnection> = []) {
    nodes[node] = Connections(seed: random.next(), at: now)
    tell(node, .settings(settings(node)), .resumed(kept), .dumped(open))
  }

  /// The holder does not know of it.
  mutating func takeOver(by successor: Int) {
    tell(successor, .willInherit(virtual, from: "\(holder)", at: nil), .willInstall([virtual]))
    tell(successor, .installed)
  }

  mutating func move(to successor: Int) {
    takeOver(by: successor)
    tell(holder, .willHandOver([virtual]), .willRemove([virtual]))
    holder = successor
  }

  mutating func run(for duration: Duration) {
    let end = now + duration
    while let (node, due) = (0..<3).compactMap({ node in nodes[node]?.nextDeadline.map { (node, $0) } }).min(by: {
      $0.1 < $1.1
    }),
      due <= end
    {
      now = max(now, due)
      tell(node)
    }
    now = end
  }

  mutating func tell(_ node: Int, _ events: Connections.Event...) {
    for event in events { nodes[node]?.handle(event, at: now) }
    guard let work = nodes[node]?.work(at: now) else { return }
    rules[node] = work.rules ?? rules[node]
    tickles += work.tickles
    // By receiver, because their order is that of a dictionary.
    sent += work.envelopes.map(\.bytes).sorted { receiver(of: $0) < receiver(of: $1) }
    while delivered < sent.count {
      let frame = sent[delivered]
      delivered += 1
      if Double(random.next() % 100) / 100 >= loss { tell(receiver(of: frame), .envelope(frame)) }
    }
  }
}

private func receiver(of envelope: [UInt8]) -> Int {
  (0..<3).first { host($0) == Envelope(envelope)?.receiver } ?? 0
}
