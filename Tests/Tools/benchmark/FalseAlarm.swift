// Disturbances in which nothing has failed, with each daemon's defaults: whether the address moves, and what clients notice.

import HostTools
import NetworkTypes
import Testbed

struct FalseAlarm: Sendable, Codable {
  enum Cause: String, Sendable, Codable, CaseIterable {
    case shortPause = "host paused for 0.5 s"
    case longPause = "host paused for 2 s"
    case slowStandby = "standby's link delayed for 1 s"
  }

  var cause: Cause
  var contender: Contender
  /// Whether vipd's file has `connections: keep`. Everything else is the default.
  var keepsConnections: Bool
  /// The runs in which a standby has had the address.
  var takeovers = 0
  /// The longest time without an answer in each run, in milliseconds.
  var outages: [Double] = []
  /// Of ``connectionsPerRun`` in each run. Half of them are busy.
  var broken = 0

  static let connectionsPerRun = 10

  init(_ cause: Cause, _ contender: Contender, keepsConnections: Bool, runs: Int) async throws {
    (self.cause, self.contender, self.keepsConnections) = (cause, contender, keepsConnections)
    let setup = Contender.Setup(interval: contender.defaultInterval, keepsConnections: keepsConnections)
    for _ in 0..<runs {
      let cluster = try await BenchmarkCluster(contender, setup)
      defer { cluster.close() }
      try await measure(on: cluster)
    }
  }

  private mutating func measure(on cluster: BenchmarkCluster) async throws {
    let (testbed, address) = (cluster.testbed, cluster.setup.address())
    let link = try SlowLink(of: testbed["n2"], in: testbed)
    for node in testbed.nodes { try node.startEchoService() }
    let idle = try testbed.client.converse(with: address, count: Self.connectionsPerRun / 2)
    let busy = try idle.map { _ in try Transfers(from: testbed.client, to: address, count: 1, lasting: .seconds(600)) }
    let client = try TrafficClient(
      from: testbed.client, to: address, period: .milliseconds(5), noticed: Standstill.noticed)
    // A random phase of the advertisements.
    try await Task.sleep(for: .milliseconds(.random(in: 500...1500)))
    let (watch, begin) = (try HolderWatch(testbed), Instant.now())
    switch cause {
    case .shortPause, .longPause:
      try await testbed.pause(testbed["n1"]) { try await Task.sleep(for: .seconds(cause == .longPause ? 2 : 0.5)) }
    case .slowStandby:
      link.setDelay(.seconds(1))
      try await Task.sleep(for: .seconds(4))
      link.setDelay(.zero)
    }
    try await cluster.settle()
    try await client.waitForAnswer(from: "n1", for: .milliseconds(700))
    if watch.holdings(of: address).contains(where: { $0.node != "n1" }) { takeovers += 1 }
    outages.append(client.stop().longestOutage(since: begin).inMilliseconds)
    broken += idle.count { !$0.isWhole } + busy.count { $0.stop().broken > 0 }
  }
}
