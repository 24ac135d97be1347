// Ten virtual routers at the shortest interval: counts how often a node takes over from a healthy holder.

import Status
import Testbed
import TextOutput

struct StabilityMeasurement: Sendable, Codable {
  var contender: Contender
  /// Whether other processes used every processor and much memory during the measurement.
  var isBusy: Bool
  /// Transitions on all three nodes after the first election.
  var falseTransitions: Int
  /// How often a processor of this machine stalled for as long as the strongest Backup waits, and the longest stall in
  /// milliseconds. No program can prevent these.
  var standstills: Int
  var longestStandstill: Double
  /// Share of one core that the busiest daemon used.
  var processorShare: Double

  enum CodingKeys: String, CodingKey {
    case contender
    case isBusy = "processors_busy"
    case falseTransitions = "false_transitions"
    case standstills
    case longestStandstill = "longest_standstill_ms"
    case processorShare = "processor_share"
  }

  init(_ contender: Contender, for duration: Duration, isBusy: Bool) async throws {
    let cluster = try await BenchmarkCluster(contender, .init(interval: 10, virtualRouters: 10))
    defer { cluster.testbed.close() }
    if isBusy { try cluster.testbed.client.startHogs(memory: "500M") }
    let before = try cluster.transitions(of: contender)
    let watch = try StallDetector(longerThan: .milliseconds(30))
    let shares = try await ProcessFamily.processorShares(of: cluster.daemons, during: duration)
    self.contender = contender
    self.isBusy = isBusy
    falseTransitions = try cluster.transitions(of: contender) - before
    processorShare = shares.values.max() ?? 0
    let stood = watch.stop()
    standstills = stood.count
    longestStandstill = stood.longest / .milliseconds(1)
  }
}

extension BenchmarkCluster {
  /// The number of transitions on all nodes.
  func transitions(of contender: Contender) throws -> Int {
    switch contender {
    case .vipd:
      return try testbed.nodes.reduce(0) { sum, node in
        let status = try JSON.decode(NodeStatus.self, from: node.ask("/v1/status").body)
        return sum + status.virtualRouters.map(\.transitions).reduce(0, +)
      }
    case .keepalived:
      // Its log has a line for each transition.
      return daemons.values.reduce(0) { sum, daemon in
        sum
          + daemon.log.split(separator: "\n").count {
            $0.contains("Entering MASTER STATE") || $0.contains("Entering BACKUP STATE")
          }
      }
    }
  }
}
