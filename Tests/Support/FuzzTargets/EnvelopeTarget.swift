// The envelopes between nodes, and each of their records.
//
// An input is used twice: as an envelope from any host, and as the records of an envelope that a member has sealed. Both reach a real node.

import ControlAPI
import Failover
import NetworkTypes
import VRRP

enum EnvelopeTarget: FuzzTarget {
  static let name = "envelope"
  static let words: [String] = []

  static var seeds: [[UInt8]] {
    guard let vrid = VRID(rawValue: 12), let pair = Pair() else { return [] }
    let address = IPAddress.v4(IPv4Address(rawValue: 0x0a00_0027))
    var router = Hello.Router(
      vrid: vrid, fitness: Fitness(priority: 255), healthyPriority: .standard, interval: .standard)
    (router.isHolder, router.handover, router.cause, router.addresses) = (
      true, .toReceiver, "a check", [AddressDigest(address)]
    )
    let texts = { (kind: Record.Kind) in Record(kind) { fields in for _ in 0..<8 { fields.text("backup") } } }
    let status =
      [Record(.node, value: [1, 0, 1, 49, 0, 0])] + [.role, .tracker, .problem, .move, .transition].map(texts)
    let hello = Hello(
      isQuestion: true, networks: [.init(digest: AddressDigest(address), silence: .zero)], routers: [router])
    let stamp = Ballot.Stamp(run: 1, microseconds: 1)
    let ballot = Ballot(
      stamp: stamp, echo: stamp, flags: [.question, .ask], priority: .standard, promisedTo: nil, term: .zero, list: 0)
    let connection = ClientConnection(from: (address, 1), to: (address, 2))
    let list = ListMessage(
      stream: 1, wantedStream: 1, sequence: 0, validity: .zero,
      entries: [
        .serves(address, .init(isHolder: true, nextHop: address)), .began(connection), .reset(address), .complete,
      ])
    let bodies =
      hello.envelopes(with: StatusPart.all(of: status)) + [
        status, [RouterBallot(ballot, for: vrid).record], list.records,
      ]
    return bodies.map(\.bytes) + [pair.header.introduction]
  }

  static func check(_ input: [UInt8]) throws(Violation) {
    let records = [Record](reading: input.prefix(4096))
    try require(input.starts(with: records.bytes), "the records are not those of the input")
    try checkRoundTrips(records)
    guard var pair = Self.pair else { throw Violation(description: "the fixture is invalid") }
    pair.deliver(input)
    try require(pair.node.members.first?.heard == nil, "an envelope without the key was believed")
    pair.deliver(pair.header.seal(Envelope.Content(echo: pair.echo, records), with: pair.key))
    try require((pair.node.members.first?.heard != nil) == (Hello(records) != nil), "a sealed hello was not believed")
    _ = NodeReport(pair.node.members.first?.status.records ?? [])?.checked(nodes: ["a"], virtualRouters: ["r"])
  }

  /// What was read is written and read again without a change.
  private static func checkRoundTrips(_ records: [Record]) throws(Violation) {
    if let hello = Hello(records) {
      let again = hello.envelopes().compactMap(Hello.init)
      try require(again.flatMap(\.routers) == hello.routers && again[0].networks == hello.networks, "\(hello) changes")
    }
    let ballots = RouterBallot.all(in: records)
    try require(RouterBallot.all(in: ballots.map(\.record)) == ballots, "\(ballots) change")
    if let list = ListMessage(records) { try require(ListMessage(list.records) == list, "\(list) changes") }
    if let report = NodeReport(records)?.checked(nodes: ["a"], virtualRouters: ["r"]) {
      try require(NodeReport(report.records)?.virtualRouters.count == report.virtualRouters.count, "\(report) changes")
    }
  }

  private static let pair = Pair()

  /// A node that has just started, and what its member needs to be believed.
  private struct Pair {
    var node: Node
    let header: Envelope.Header
    let key: EnvelopeKey
    let echo: Envelope.Echo?
    private let now = Instant(sinceBoot: .seconds(1))

    init?() {
      guard let own = InterfaceAddress("10.0.0.1/24"), let member = IPAddress("10.0.0.2"),
        let vrid = VRID(rawValue: 12),
        let virtual = InterfaceAddress("10.0.0.39/24"), let ownKey = PrivateKey(bytes: Array(1...32)),
        let memberKey = PrivateKey(bytes: Array(2...33)), let secret = SharedSecret(memberKey, ownKey.publicKey)
      else { return nil }
      let family = FamilyConfiguration(
        localAddress: own.address, peers: [Peer(node: "b", address: member)], addresses: [VirtualAddress(virtual)])
      let voters = [Voter(node: "a", address: own.address), Voter(node: "b", address: member)]
      let router = VirtualRouterConfiguration(
        name: "r", vrid: vrid, priority: .standard, families: [family], majority: MajorityRule(voters: voters))
      var memory = MemberMemory(privateKey: ownKey)
      memory.publicKeys[member] = memberKey.publicKey
      node = Node(name: "a", configurations: [router], memory: memory, seed: 1)
      let interface = NetworkInterface(
        index: 1, name: "eth0", hardwareAddress: nil, isUp: true, addresses: [HeldAddress(address: own, isOurs: false)])
      let sent = node.handle(.start([interface]), at: now).flatMap { directive -> [OutgoingEnvelope] in
        if case .sendEnvelopes(let envelopes) = directive { envelopes } else { [] }
      }
      echo = sent.first.flatMap { Envelope($0.bytes) }.map { Envelope.Echo($0.header.stamp) }
      key = secret.key(from: member, to: own.address, in: .states)
      header = Envelope.Header(
        lane: .states, cluster: shortDigest(of: []), from: member, to: own.address, publicKey: memberKey.publicKey,
        stamp: .init(run: 1, time: 1))
    }

    mutating func deliver(_ bytes: [UInt8]) {
      _ = node.handle(
        .envelope(ReceivedEnvelope(bytes, from: .udp(header.sender, hopLimit: 255), interfaceIndex: 1)), at: now)
    }
  }
}
