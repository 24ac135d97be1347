// Three nodes exchange their lists in virtual time: what each keeps, forwards, and resets.

import FailoverSimulation
import NetworkTypes
import Testing
import VRRPWire

@testable import FailoverNode

struct ConnectionsTests {
  @Test func aKeeperServesUntilItsLastConnectionHasEnded() {
    var cluster = ListCluster(open: 1...2)
    cluster.move(to: 1)
    #expect(cluster.rules[1].predecessors == [virtual: host(0)])
    cluster.run(for: .seconds(600))
    #expect(cluster.rules[1].elsewhere == [connection(1): host(0), connection(2): host(0)])
    #expect(cluster.rules[2] == cluster.rules[1] && cluster.rules[0].kept.count == 1)
    for port in 1...2 { cluster.tell(0, .tracked(connection(port), isOpen: false)) }
    cluster.run(for: .seconds(1))
    #expect(cluster.rules.allSatisfy { $0 == ConnectionRules(lease: .seconds(3)) } && cluster.tickles.isEmpty)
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
    cluster.nodes[1] = nil
    cluster.tell(2, .willInstall([virtual]))
    #expect(cluster.tickles.isEmpty, "the answers would go to the dead host")
    cluster.tell(2, .installed)
    #expect(cluster.tickles == [Tickle(connection(2), .ack)])
    cluster.run(for: .seconds(1))
    // The client uses the same port again.
    cluster.tell(2, .tracked(connection(2), isOpen: true))
    cluster.run(for: .seconds(10))
    #expect(cluster.tickles.map(\.flags) == [.ack, .synAck] && cluster.rules[2].elsewhere == [connection(1): host(0)])
  }

  @Test(arguments: ["dies", "is unhealthy", "cannot keep", "is not forwarded to"])
  func clientsAreToldIfTheKeeper(_ fault: String) {
    var cluster = ListCluster(open: 1...1)
    cluster.move(to: 1)
    switch fault {
    case "dies": cluster.nodes[0] = nil
    case "is unhealthy": cluster.tell(0, .settings(settings(0, .briefly)))
    case "cannot keep": cluster.tell(0, .checked(works: false))
    default: cluster.tell(1, .checked(works: false))
    }
    cluster.run(for: .seconds(2.5))
    #expect(cluster.tickles.first == Tickle(connection(1), .ack) && cluster.rules[1].elsewhere.isEmpty)
  }

  @Test func aDrainedNodeWhoseServiceHasFailedKeepsOnlyTCP() {
    var cluster = ListCluster(open: 1...1)
    cluster.tell(0, .tracked(connection(2, .udp), isOpen: true))
    cluster.move(to: 1)
    #expect(cluster.rules[1].elsewhere.count == 2)
    cluster.tell(0, .settings(settings(0, .tcp)))
    cluster.run(for: .seconds(10))
    #expect(cluster.rules[1].elsewhere == [connection(1): host(0)])
  }

  @Test(arguments: [10, 20]) func aKeeperRestarts(afterSeconds seconds: Int) {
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

  @Test(arguments: [true, false]) func aHolderThatWasTakenForDeadReturns(hasStoodStill: Bool) {
    var cluster = ListCluster(open: 1...1)
    let frozen = hasStoodStill ? cluster.nodes[0].take() : nil
    cluster.loss = 1
    cluster.tell(1, .willInstall([virtual]), .installed)
    cluster.run(for: .seconds(1))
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

  @Test func aNewFileTurnsItOnForAnAddressThatIsHeld() {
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

  @Test func datagramsLeaveRoomForTCP() {
    var node = Connections(seed: 1, at: Instant(sinceBoot: .zero))
    let flood = (0..<Connections.capacity).map { Connections.Event.tracked(connection($0, .udp), isOpen: true) }
    for event in [.settings(settings(0)), .willInstall([virtual])] + flood + [.tracked(connection(1), isOpen: true)] {
      node.handle(event, at: node.start)
    }
    #expect(node.own[connection(1)] != nil)
  }

  @Test func forgedAndRepeatedFramesChangeNoList() {
    var cluster = ListCluster(open: 1...50)
    let old = cluster.sent
    for port in 2...50 { cluster.tell(0, .tracked(connection(port), isOpen: false)) }
    for frame in old {
      var forged = frame
      forged[forged.count - 2] ^= 1
      cluster.tell(1, .frame(forged), .frame(frame), .frame(Array(frame.prefix(40))))
      #expect(cluster.nodes[1]?.members["0"]?.connections == [connection(1)])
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

private func host(_ node: Int) -> IPAddress { .v4(IPv4Address(rawValue: 0x0a00_0001 + UInt32(node))) }

private func connection(_ port: Int, _ transport: ClientConnection.Transport = .tcp) -> ClientConnection {
  ClientConnection(transport, from: (host(79), UInt16(port)), to: (virtual, 443))
}

private func settings(_ node: Int, _ keeping: ConnectionSettings.Keeping = .all) -> ConnectionSettings {
  func hardware(_ node: Int) -> MACAddress { MACAddress(bytes: [2, 0, 0, 0, 0, UInt8(node)])! }
  func secret(_ from: Int, _ to: Int) -> Secret { TestNode.memory.key.derived(for: host(from * 3 + to)) }
  let own = HeldAddress(address: InterfaceAddress(address: host(node), prefixLength: 24)!, isOurs: false)
  return ConnectionSettings(
    addresses: [virtual: .init(interfaceIndex: 2, keeping: keeping)],
    partners: (0..<3).filter { $0 != node }.map {
      .init(
        node: "\($0)", address: host($0), ownAddress: host(node), interfaceIndex: 2, hardwareAddress: hardware($0),
        sendingSecret: secret(node, $0), acceptedSecrets: [secret($0, node)])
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

  mutating func move(to successor: Int) {
    tell(successor, .willInherit(virtual, from: "\(holder)", at: nil), .willInstall([virtual]))
    tell(successor, .installed)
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
    sent += work.frames.map(\.bytes).sorted { $0[5] < $1[5] }
    while delivered < sent.count {
      let frame = sent[delivered]
      delivered += 1
      if Double(random.next() % 100) / 100 >= loss { tell(Int(frame[5]), .frame(frame)) }
    }
  }
}
