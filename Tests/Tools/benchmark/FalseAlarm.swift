// What clients notice when something stands still although nothing has failed, and what patience costs them after a real death.

import HostTools
import NetworkTypes
import Testbed

/// The results of one daemon with one interval.
struct FalseAlarms: Sendable, Codable {
  var contender: Contender
  /// In milliseconds.
  var interval: Int
  /// Whether vipd's file has `connections: keep`. Everything else is the default.
  var keepsConnections = false
  var pauses: [Row] = []
  /// For each death, in milliseconds: until a new client is served, and until the last busy connection is refused.
  var outages: [Double] = []
  var refusals: [Double] = []

  struct Row: Sendable, Codable {
    var pause: Pause
    var runs = 0
    /// The runs in which a standby has had the address.
    var takeovers = 0
    /// Of ten in each run.
    var broken = 0
  }

  /// In milliseconds.
  static let lengths = [100, 500, 1000, 2000, 2500]

  static func columns(for contender: Contender) -> [FalseAlarms] {
    let usual = FalseAlarms(contender: contender, interval: contender.defaultInterval)
    guard contender == .vipd else { return [usual] }
    let keeping = FalseAlarms(contender: contender, interval: usual.interval, keepsConnections: true)
    return [usual, keeping] + [100, 30].map { FalseAlarms(contender: contender, interval: $0) }
  }

  func measured(runs: Int) async throws -> FalseAlarms {
    var result = self
    for pause in Pause.allCases { result.pauses.append(try await measure(pause, runs: runs)) }
    for _ in 0..<runs * Self.lengths.count { try await result.measureDeath() }
    return result
  }

  private func start() async throws -> BenchmarkCluster {
    let cluster = try await BenchmarkCluster(
      contender, Contender.Setup(interval: interval, keepsConnections: keepsConnections))
    for node in cluster.testbed.nodes { try node.startEchoService() }
    return cluster
  }

  private func measure(_ pause: Pause, runs: Int) async throws -> Row {
    let cluster = try await start()
    defer { cluster.close() }
    let (testbed, address) = (cluster.testbed, cluster.setup.address())
    let nodes = try PausableNodes(holder: "n1", standby: "n2", in: testbed)
    var row = Row(pause: pause)
    for length in repeatElement(Self.lengths, count: runs).joined() {
      let connections = try TenConnections(from: testbed.client, to: [address])
      try await waitForRandomPhase()
      let watch = try HolderWatch(testbed)
      try await nodes.cause(pause) { try await Task.sleep(for: .milliseconds(length)) }
      // A Backup with keepalived's timers may still take over.
      try await Task.sleep(for: .milliseconds(max(500, interval * 4 - length)))
      try await cluster.settle()
      row.runs += 1
      if watch.holdings(of: address).contains(where: { $0.node != "n1" }) { row.takeovers += 1 }
      row.broken += connections.countBroken()
    }
    return row
  }

  private mutating func measureDeath() async throws {
    let cluster = try await start()
    defer { cluster.close() }
    let (testbed, address) = (cluster.testbed, cluster.setup.address())
    let connections = try TenConnections(from: testbed.client, to: [address])
    let client = try TrafficClient(
      from: testbed.client, to: address, period: .milliseconds(5), noticed: Standstill.noticed)
    try await waitForRandomPhase()
    let death = Instant.now()
    try testbed.killHost(testbed["n1"])
    try await client.waitForAnswer(from: "n2", for: .milliseconds(100), within: .seconds(15))
    outages.append(client.stop().longestOutage(since: death).inMilliseconds)
    try await eventually(within: .seconds(30), "all busy connections are refused") { connections.refusals != nil }
    refusals.append(((connections.refusals?.max() ?? death) - death).inMilliseconds)
  }

  private func waitForRandomPhase() async throws {
    try await Task.sleep(for: .milliseconds(300 + .random(in: 0...interval)))
  }
}
