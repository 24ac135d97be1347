// A holder that stands still, as in a snapshot or a live migration: whether the address moves, and what a client notices.

import HostTools
import NetworkTypes
import Testbed

struct Standstill: Sendable, Codable {
  /// In milliseconds, like the times below.
  var interval: Int
  var pause: Int
  /// Whether the kernel stands still too. Otherwise only the processes do.
  var isWholeHost: Bool
  var hasMoved: Bool
  var outage: Double
  var connection: SlowRequest.Outcome?

  static let intervals = [80, 300, 1000]
  static let pauses = [200, 500, 1000, 5000]
  /// Shorter waits do not count. A busy machine causes them all the time, and the cluster would never look calm again.
  static let noticed = Duration.milliseconds(50)

  static func measure(interval: Int) async throws -> [Standstill] {
    let cluster = try await BenchmarkCluster(.vipd, .init(interval: interval))
    defer { cluster.testbed.close() }
    var rows: [Standstill] = []
    for isWholeHost in [false, true] {
      for pause in pauses { rows.append(try await Standstill(cluster, pause: pause, isWholeHost: isWholeHost)) }
    }
    return rows
  }

  private init(_ cluster: BenchmarkCluster, pause: Int, isWholeHost: Bool) async throws {
    (interval, self.pause, self.isWholeHost) = (cluster.setup.interval, pause, isWholeHost)
    let (testbed, holder) = (cluster.testbed, cluster.testbed["n1"])
    let client = try TrafficClient(
      from: testbed.client, to: cluster.setup.address(), period: .milliseconds(5), noticed: Self.noticed)
    let request = try await SlowRequest(from: testbed.client, to: cluster.setup.address())
    let begin = Instant.now()
    try await holder.freeze()
    if isWholeHost { try testbed.partition(holder) }
    try await Task.sleep(for: .milliseconds(pause))
    if isWholeHost { try testbed.heal(holder) }
    try holder.thaw()
    try await cluster.settle()
    try await client.waitForAnswer(from: "n1", for: .milliseconds(700))
    let record = client.stop()
    hasMoved = record.responders != ["n1"]
    outage = record.longestOutage(since: begin).inMilliseconds
    connection = try await request?.finish()
  }
}
