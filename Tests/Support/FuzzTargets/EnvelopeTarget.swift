import Configuration
import Connections
import Failover
import HostTools
import NetworkTypes
import Peers
import RouterTypes
import Status
import TextOutput
import VRRP

/// The messages between nodes. None may crash a node, even if its sender has the key.
///
/// An input reaches a real node four times: as an envelope from any host, and sealed by a member as a message, as a
/// status, and as a list of connections. The node then runs on, and its summary, history, and metrics are made.
public enum EnvelopeTarget: FuzzTarget {
  public static let name = "envelope"
  public static let words = kinds + ["active", "backup", "initialize", "10.0.0.39", time]

  private static let time = "2026-01-01T00:00:00.000Z"
  /// Those that the summary treats in their own way.
  private static let kinds = [
    "one_way", "firewall", "split_brain", "several_holders", "address_conflict", "missing_address", "unready_standby",
    "failed_hook", "plain_vrrp", "cut_off", "tracker",
  ]

  public static var seeds: [[UInt8]] { messages + kinds.map(status) + [list] }

  public static func check(_ input: [UInt8]) throws(Violation) {
    // A socket passes no more.
    let body = Array(input.prefix(2048))
    try checkRoundTrips(body)
    guard var victim else { throw Violation(description: "the fixture is invalid") }

    let answers = victim.deliver(body)
    try require(
      answers.isEmpty && victim.node.members[0].lastHeardAt == nil, "an envelope without the key has had an effect")

    for part in PeerMessage.bodies(of: Hello(), status: StatusPart.all(of: input)) { victim.deliver(sealing: part) }
    try require(victim.node.members[0].status.encoded == input, "the status has not arrived")
    victim.deliver(sealing: body)
    victim.deliver(list: body)
    try victim.showStatus()
    victim.run(for: .seconds(3))
    try victim.showStatus()
  }

  /// What was read is written and read again without a change.
  private static func checkRoundTrips(_ bytes: [UInt8]) throws(Violation) {
    let message = PeerMessage(decoding: bytes)
    if let hello = message?.hello {
      let again = PeerMessage.bodies(of: hello).compactMap { PeerMessage(decoding: $0)?.hello }
      try require(again.flatMap(\.routers) == hello.routers && again[0].networks == hello.networks, "\(hello) changes")
    }
    if let list = ListMessage(decoding: bytes) {
      try require(ListMessage(decoding: list.encoded) == list, "\(list) changes")
    }
    if let report = ReportMessage(decoding: bytes) {
      try require(ReportMessage(decoding: report.encoded) == report, "\(report) changes")
    }
  }

  private static let victim = Victim()
}

// MARK: - Seeds

extension EnvelopeTarget {
  private static var messages: [[UInt8]] {
    [12, 13].compactMap(VRID.init(rawValue:)).flatMap { vrid in
      var router = Hello.RouterReport(
        vrid: vrid, fitness: Fitness(priority: 255), healthyPriority: .standard, interval: .oneSecond)
      router.isHolder = true
      router.request = .takeOver
      router.cause = "a check"
      router.addresses = [AddressDigest(Victim.virtual)]
      let network = AddressDigest(Victim.virtual)
      let hello = Hello(requestsReply: true, networks: [network], routers: [router])
      return PeerMessage.bodies(of: hello)
    }
  }

  private static func status(withProblem kind: String) -> [UInt8] {
    let text = """
      version: "1" file_digest: "d" trackers { name: "t" detail: "x" }
      problems { kind: "\(kind)" virtual_router: "r" address: "10.0.0.39" subject: "a" text: "x" advice: "y" }
      problems { kind: "one_way" subject: "b" peer: "a" }
      roles { virtual_router: "r" state: "active" priority: 9 began: 1 holder: "b" problem: "x" impact: IMPACT_OUTAGE }
      roles { virtual_router: "q" state: "backup" holder: "c" }
      moves { time: "\(Duration.wallClock.timestamp())" virtual_router: "r" from: "a" to: "b" silence_milliseconds: 9 }
      moves { time: "\(time)" virtual_router: "r" cause: "x" is_healthy: false outage_milliseconds: 4294967295 observers: "a" }
      transitions { time: "\(time)" message: "x" virtual_router: "r" family: "ipv4" from: "backup" to: "active" }
      """
    do { return try WireStatus(textFormatString: text).encoded } catch { fatalError("\(error)") }
  }

  private static var list: [UInt8] {
    let connection = ClientConnection(from: (Victim.member, 1), to: (Victim.virtual, 2))
    let entries: [ListMessage.Entry] = [
      .serves(Victim.virtual, .init(isHolder: true, nextHop: Victim.member)), .began(connection),
      .reset(Victim.virtual), .complete, .abandoned(Victim.virtual),
    ]
    return ListMessage(stream: 0, wantedStream: 1, sequence: 0, validity: .seconds(1), entries: entries).encoded
  }
}

// MARK: - The node

/// A node that holds two virtual routers. The fuzzer plays its member `b`.
private struct Victim {
  static let own = IPAddress.v4(IPv4Address(rawValue: 0x0a00_0001))
  static let member = IPAddress.v4(IPv4Address(rawValue: 0x0a00_0002))
  static let virtual = IPAddress.v4(IPv4Address(rawValue: 0x0a00_0027))
  private static let file = """
    cluster: c
    nodes: [{name: a, address: 10.0.0.1}, {name: b, address: 10.0.0.2}, {name: c, address: 10.0.0.3}]
    virtual_routers:
      - {name: r, vrid: 12, addresses: [10.0.0.39/24], connections: keep}
      - {name: q, vrid: 13, addresses: [10.0.0.40/24]}
    """

  private(set) var node: Node
  /// What the member must echo to be believed.
  private var echo: PeerMessage.Echo?
  private var observer = NodeObserver()
  private var connections: Connections
  private let configuration: ClusterConfiguration
  private let key: ClusterKey
  private var now = Instant(sinceBoot: .seconds(1))
  private var stamp = PeerMessage.Stamp(incarnation: 2, microseconds: 0)

  init?() {
    guard let configuration = ClusterFile.parse(text: Self.file, fileName: "f").configuration,
      let key = ClusterKey(hexadecimal: String(repeating: "5a", count: 32)),
      let address = InterfaceAddress(address: Self.own, prefixLength: 24)
    else { return nil }
    self.configuration = configuration
    self.key = key
    let routers = configuration.virtualRouters(for: configuration.nodes[0].name)
    node = Node(name: "a", configurations: routers, keys: ClusterKeys(key), persistedState: .init(), seed: 1)
    connections = Connections(seed: 1, at: now)
    let interface = NetworkInterface(
      index: 2, name: "eth0", hardwareAddress: nil, isUp: true,
      addresses: [HeldAddress(address: address, isOurs: false)])
    handle(.start([interface]))
    for envelope in run(for: .seconds(6)) {
      let content = Envelope(envelope.bytes)?.open(with: EnvelopeKey(key, trafficClass: .hellos, to: Self.member))
      guard let message = content.flatMap(PeerMessage.init(decoding:)) else { continue }
      echo = PeerMessage.Echo(message.stamp)
    }
  }

  /// - Returns: The envelopes that the node sends.
  @discardableResult
  private mutating func handle(_ event: NodeEvent) -> [OutgoingEnvelope] {
    var sent: [OutgoingEnvelope] = []
    let directives = node.handle(event, at: now)
    for event in observer.events(for: directives, of: node, at: now) { connections.handle(event, at: now) }
    for directive in directives {
      switch directive {
      case .sockets(.sendEnvelopes(let envelopes)): sent += envelopes
      case .kernel(.want(let wanted)): sent += handle(.confirmed(KernelReport(number: wanted.number)))
      default: break
      }
    }
    return sent
  }

  @discardableResult
  mutating func run(for duration: Duration) -> [OutgoingEnvelope] {
    let end = now + duration
    var sent: [OutgoingEnvelope] = []
    while let deadline = node.nextDeadline, deadline < end, now < end {
      now = max(now + .milliseconds(1), deadline)
      sent += handle(.deadline)
    }
    _ = connections.work(at: now)
    return sent
  }

  @discardableResult
  mutating func deliver(_ bytes: [UInt8]) -> [OutgoingEnvelope] {
    handle(.envelope(ReceivedEnvelope(bytes, from: .udp, interfaceIndex: 2)))
  }

  /// The body may have a stamp and an echo of its own, which then count.
  mutating func deliver(sealing body: [UInt8]) {
    stamp.microseconds += 1
    let content = PeerMessage.encode(body, stamp: stamp, echo: echo)
    deliver(Envelope.seal(content, from: Self.member, with: EnvelopeKey(key, trafficClass: .hellos, to: Self.own)))
  }

  /// The list is in the stream that the node asks for, unless it names another one.
  mutating func deliver(list: [UInt8]) {
    let memberKey = EnvelopeKey(key, trafficClass: .connections, to: Self.member)
    let request = connections.work(at: now).envelopes.compactMap { Envelope($0.bytes)?.open(with: memberKey) }.last
    let stream = request.flatMap(ListMessage.init(decoding:))?.wantedStream ?? 0
    let start = ListMessage(stream: stream, wantedStream: 0, sequence: 0, validity: .zero, entries: [])
    let ownKey = EnvelopeKey(key, trafficClass: .connections, to: Self.own)
    connections.handle(.envelope(Envelope.seal(start.encoded + list, from: Self.member, with: ownKey)), at: now)
    _ = connections.work(at: now)
  }

  /// Does what the status thread does with the members' reports.
  func showStatus() throws(Violation) {
    let file = ConfigurationStatus("vipd.yaml", digest: "", loaded: now.sinceBoot, rejected: nil)
    let snapshot = StatusSnapshot(
      of: node, among: configuration.nodes.map(\.name.rawValue), version: "1", uptime: now.sinceBoot, file: file,
      at: now, wallClock: .wallClock)
    var monitor = ClusterMonitor()
    let (view, history) = monitor.view(from: snapshot, history: HistoryLog())
    _ = monitor.update(with: snapshot, history: HistoryLog())
    let status = snapshot.status(with: view, in: configuration, statistics: DaemonStatistics(pid: 1))
    do { _ = try JSON.line(status) + JSON.line(history.record) } catch { throw Violation(description: "\(error)") }
    let lines = PrometheusMetrics.text(for: status).split(separator: "\n")
    try require(lines.allSatisfy { $0.hasPrefix("vipd_") || $0.hasPrefix("# ") }, "a text has broken the metrics")
  }
}
