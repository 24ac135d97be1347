import HostTools
import NetworkTypes
import Status
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// Migrates a cluster from keepalived to vipd and back. Three nodes are replaced one at a time, the holder last, under
/// traffic, in each form of VRRP that both support.
@Suite("Rolling migration", .secondTier, .runsClusters)
struct MigrationTests {
  /// A form of VRRP, configured in both daemons.
  struct Dialect: Sendable {
    var name: String
    var version = 3
    var isMulticast = false
    var password: String?
    var addresses = ["10.0.10.39/24"]
    /// In milliseconds.
    var interval = 900
    /// keepalived's `nopreempt` and vipd's `preempt: false`. Without preemption, a step moves the address at most once.
    var preempts = true
    /// The hop limit of keepalived's unicast IPv6 packets. vipd's `minimum_ttl` is set to it.
    var hopLimit: Int?
  }

  private static let ipv6 = ["fe80::39/64", "fd10::39/64"]
  private static let dialects = [
    Dialect(name: "version 2, multicast, password", version: 2, isMulticast: true, password: "s3cret", interval: 1000),
    Dialect(name: "version 2, unicast, password", version: 2, password: "s3cret", interval: 1000),
    Dialect(name: "version 3, unicast"),
    Dialect(name: "version 3, unicast, without preemption", preempts: false),
    Dialect(name: "version 3, multicast", isMulticast: true),
    Dialect(name: "version 3, unicast IPv6, hop limit 64", addresses: ipv6, hopLimit: 64),
    Dialect(name: "version 3, multicast IPv6", isMulticast: true, addresses: ipv6),
  ]

  @Test("Nodes change from keepalived to vipd one at a time, and back: at most one move per step, always one holder")
  func keepalived() async throws {
    // The dialects run at the same time on separate hosts, because most of the time is spent waiting.
    let steps = try await withThrowingTaskGroup(of: [MigrationStep].self) { group in
      for dialect in Self.dialects { group.addTask { try await Migration.run(dialect) } }
      return try await group.reduce(into: []) { $0 += $1 }
    }
    #expect(steps.count == Self.dialects.count * 12)
    for step in steps {
      #expect(step.moves <= step.expectedMoves, "\(step)")
      // A daemon that stops sends priority 0. Otherwise the others would wait for three intervals.
      #expect(step.longestWithTwo < step.interval * 3 && step.longestWithNone < step.interval * 3, "\(step)")
    }
  }
}

/// One daemon is stopped or started, and the address may move.
struct MigrationStep: Sendable, CustomStringConvertible {
  var dialect: String
  var deed: String
  var interval: Duration
  var expectedMoves: Int
  var moves = 0
  var longestWithTwo = Duration.zero
  var longestWithNone = Duration.zero
  /// Who held the address, in milliseconds since the deed.
  var holdings = ""

  var description: String {
    "\(dialect): \(deed): \(moves) moves, no holder for \(longestWithNone.inMilliseconds) ms, "
      + "two holders for \(longestWithTwo.inMilliseconds) ms (\(holdings))"
  }
}

/// A cluster that changes from one daemon to another.
private struct Migration {
  let dialect: MigrationTests.Dialect
  let testbed: Testbed
  let watch: HolderWatch
  let client: TrafficClient
  private var running: [String: NodeProcess] = [:]
  private var holder = "n1"
  private let keepalived: DaemonUnderTest
  private let vipd: DaemonUnderTest

  /// After priority 0, n2 has only the difference of the Skew_Times to take over before n3. These priorities make that
  /// nearly a whole interval.
  private static let priorities = ["n1": 250, "n2": 245, "n3": 5]

  /// Runs all steps there and back, and evaluates them.
  static func run(_ dialect: MigrationTests.Dialect) async throws -> [MigrationStep] {
    var steps: [MigrationStep] = []
    try await Testbed.with { testbed in
      for node in testbed.nodes { try await node.startHTTPService() }
      var migration = try Migration(dialect, testbed)
      try await migration.begin()
      steps = try await migration.goThereAndBack()
    }
    return steps
  }

  private init(_ dialect: MigrationTests.Dialect, _ testbed: Testbed) throws {
    self.dialect = dialect
    self.testbed = testbed
    watch = try HolderWatch(testbed)
    let address = String((dialect.addresses.last ?? "").prefix { $0 != "/" })
    client = try TrafficClient(from: testbed.client, to: address, period: .milliseconds(5))
    var instance = KeepalivedInstance(priorities: Self.priorities, addresses: dialect.addresses)
    instance.interval = dialect.interval == 1000 ? "1" : "0.\(dialect.interval / 100)"
    instance.version = dialect.version
    instance.password = dialect.password
    instance.isMulticast = dialect.isMulticast
    var keys = dialect.version == 2 ? ["version: 2"] : []
    if dialect.isMulticast { keys.append("transport: multicast") }
    if let password = dialect.password { keys.append("password: \(password)") }
    if !dialect.preempts {
      instance.more = ["nopreempt"]
      keys.append("preempt: false")
    }
    if let hopLimit = dialect.hopLimit { keys.append("minimum_ttl: \(hopLimit)") }
    var file = ClusterFile(interval: "\(dialect.interval)ms", addresses: dialect.addresses, more: keys)
    file.priorities = Self.priorities.sorted { $0.key < $1.key }.map(\.value)
    vipd = .vipd(file: file.text(for: .lan()))
    // vipd has real-time priority too. Without it, a busy machine can delay keepalived for longer than an interval.
    var keepalivedFile = KeepalivedFile([instance])
    keepalivedFile.globals = ["vrrp_rt_priority 10", "vrrp_rlimit_rttime 1000000"]
    let hosts = testbed.nodes.map(\.layout)
    keepalived = .keepalived { [keepalivedFile] node in keepalivedFile.text(for: node.name, among: hosts) }
  }

  private var address: String { String((dialect.addresses.last ?? "").prefix { $0 != "/" }) }

  private mutating func begin() async throws {
    // The holder starts first. Without preemption, another node that starts faster would keep the address.
    for node in ["n1", "n2", "n3"] {
      running[node] = try keepalived.start(testbed[node])
      try await settle()
    }
  }

  private mutating func goThereAndBack() async throws -> [MigrationStep] {
    var steps: [(MigrationStep, begin: Instant)] = []
    for (daemon, name) in [(vipd, "vipd"), (keepalived, "keepalived")] {
      // The holder is replaced last, as an admin would do it.
      for node in ["n3", "n2", "n1"].filter({ $0 != holder }) + [holder] {
        let moves = node == holder
        if moves { holder = best(among: running.keys.filter { $0 != node }) }
        steps.append((step("stop \(node) to start \(name)", moves: moves), .now()))
        running[node]?.terminate()
        try await running[node]?.wait()
        running[node] = nil
        try await settle()
        let returns = dialect.preempts && best(among: [node, holder]) == node
        if returns { holder = node }
        steps.append((step("start \(name) on \(node)", moves: returns), .now()))
        running[node] = try daemon.start(testbed[node])
        try await settle()
      }
    }
    // There are no gaps between the steps, so a late move counts for the next step.
    let ends = steps.dropFirst().map(\.begin) + [.now()]
    return zip(steps, ends).map { step, end in evaluated(step.0, from: step.begin, to: end) }
  }

  private func best(among nodes: [String]) -> String {
    nodes.max { (Self.priorities[$0] ?? 0) < (Self.priorities[$1] ?? 0) } ?? ""
  }

  private func step(_ deed: String, moves: Bool) -> MigrationStep {
    MigrationStep(
      dialect: dialect.name, deed: deed, interval: .milliseconds(dialect.interval), expectedMoves: moves ? 1 : 0)
  }

  private func evaluated(_ step: MigrationStep, from begin: Instant, to end: Instant) -> MigrationStep {
    var step = step
    let holdings = watch.holdings(of: address).filter { $0.from < end && $0.to ?? end >= begin }
    step.moves = holdings.count { begin <= $0.from }
    step.holdings = holdings.map { holding in
      let (from, to) = (holding.from - begin, holding.to.map { $0 - begin })
      return "\(holding.node) from \(from.inMilliseconds)" + (to.map { " to \($0.inMilliseconds)" } ?? "")
    }.joined(separator: ", ")
    step.longestWithTwo = watch.spans(of: address, from: begin, to: end) { $0 > 1 }.max() ?? .zero
    step.longestWithNone = watch.spans(of: address, from: begin, to: end) { $0 == 0 }.max() ?? .zero
    return step
  }

  /// Waits until only the right node holds the address, clients reach it, and all other nodes are Backups.
  private func settle() async throws {
    try await eventually(
      within: .seconds(30), "\(dialect.name): only \(holder) holds \(address), the others are Backups"
    ) {
      // The watch must know the holder too. Otherwise it might count the move for the next step.
      watch.holdings(of: address).filter { $0.to == nil }.map(\.node) == [holder]
        && testbed.holders(of: address).map(\.name) == [holder] && client.responder == holder
        && running.allSatisfy { $0.key == holder || standsBy($0.key, $0.value) }
    }
  }

  private func standsBy(_ node: String, _ process: NodeProcess) -> Bool {
    if process.log.contains("Keepalived") { return process.log.contains("Entering BACKUP STATE") }
    guard let answer = try? testbed[node].ask("/v1/status"), answer.status == 200,
      let status = try? JSON.decode(NodeStatus.self, from: answer.body)
    else { return false }
    return status.virtualRouters.allSatisfy { $0.state == .backup && $0.activeRouter != nil }
  }
}
