// Three nodes, each with a service and the daemon under test. A client sends requests all the time, and a watch records which
// kernels have the address.

import Glibc
import HostTools
import NetworkTypes

/// A daemon that the fault table is run with.
package struct Candidate: Sendable {
  /// The name of its processes.
  package var processName: String
  /// Writes a node's configuration and starts the daemon.
  package var daemon: DaemonUnderTest
  package var filePath: String
  package var interval: Duration
  package var isVipd: Bool

  /// The daemon's limit of open files: a few more than it needs.
  package static let descriptors = 80

  /// - Parameter file: has one virtual router, with `FaultTestCluster.address`.
  package static func vipd(file: String, interval: Duration) -> Candidate {
    let daemon = DaemonUnderTest("vipd") { node in
      let path = try node.write(file, toRun: "rehearsal/vipd.yaml")
      return try node.spawn(
        "prlimit", ["--nofile=\(descriptors)", Programs.beside("vipd"), "--config", path, "--node", node.name])
    }
    return Candidate(
      processName: "vipd", daemon: daemon, filePath: "/run/rehearsal/vipd.yaml", interval: interval, isVipd: true)
  }

  /// - Parameter configuration: the file of each node.
  package static func keepalived(
    interval: Duration, _ configuration: @escaping @Sendable (TestbedNode) -> String
  ) -> Candidate {
    Candidate(
      processName: "keepalived", daemon: .keepalived(configuration), filePath: "/run/keepalived.conf",
      interval: interval, isVipd: false)
  }

  package init(processName: String, daemon: DaemonUnderTest, filePath: String, interval: Duration, isVipd: Bool) {
    self.processName = processName
    self.daemon = daemon
    self.filePath = filePath
    self.interval = interval
    self.isVipd = isVipd
  }
}

package final class FaultTestCluster {
  package static let address = "10.0.10.39"

  let candidate: Candidate
  let testbed: Testbed
  private let watch: HolderWatch
  private(set) var daemon: [String: NodeProcess] = [:]

  package init(_ candidate: Candidate) async throws {
    self.candidate = candidate
    testbed = try Testbed()
    do {
      watch = try HolderWatch(testbed)
      for node in testbed.nodes {
        try await node.startHTTPService()
        // A small file system, which a test can fill.
        try node.require("sh", ["-c", "mkdir -p /run/vipd && mount -t tmpfs -o size=256k,mode=755 tmpfs /run/vipd"])
        try start(node)
      }
      try await settle()
    } catch {
      testbed.close()
      throw error
    }
  }

  package func close() { testbed.close() }

  var holder: TestbedNode { testbed["n1"] }

  func start(_ node: TestbedNode) throws { daemon[node.name] = try candidate.daemon.start(node) }

  func ended(_ node: TestbedNode) async throws { try await daemon[node.name]?.wait() }

  /// The end of the log of n1's daemon.
  package var logs: String {
    (daemon[holder.name]?.log ?? "").split(separator: "\n").suffix(20).joined(separator: "\n")
  }

  /// Sends a signal to all processes of the daemon on a node.
  func signal(_ signal: String, _ node: TestbedNode) throws {
    try node.require("pkill", ["-\(signal)", "-x", candidate.processName])
  }

  /// Waits until only n1 has held the address for three intervals, at least 300 ms, in which the other nodes become Backups.
  func settle() async throws {
    try await holds(for: max(.milliseconds(300), candidate.interval * 3)) { $0 == ["n1"] }
  }

  /// Waits until the right nodes have held the address for this time.
  func holds(for span: Duration, _ isMeant: ([String]) -> Bool) async throws {
    var since: Instant?
    var holders: [String] = []
    try await eventually(within: .seconds(40), "the right node holds the address, not \(holders)") {
      holders = testbed.holders(of: Self.address).map(\.name)
      guard isMeant(holders) else {
        since = nil
        return false
      }
      let begin = since ?? .now()
      since = begin
      return Instant.now() - begin >= span
    }
  }

  /// Runs one row once. The cluster is settled before and after.
  package func run(_ faultCase: FaultCase) async throws -> FaultResult {
    let client = try TrafficClient(from: testbed.client, to: Self.address, period: .milliseconds(5))
    try await client.waitForAnswer(from: "n1", for: .milliseconds(100))
    let begin = Instant.now()
    let healed = try await happen(faultCase)
    try await settle()
    try await client.waitForAnswer(from: "n1", for: .milliseconds(100))
    let end = Instant.now()
    let record = client.stop()
    let result = FaultResult(
      outage: record.longestOutage(since: begin),
      twoHolders: watch.timeWithTwoHolders(of: Self.address, from: healed ?? begin, to: end),
      moves: moves(since: begin))
    try await forget(faultCase)
    return result
  }

  /// How often the address moved to another node.
  private func moves(since begin: Instant) -> Int {
    let takers = watch.holdings(of: Self.address).filter { $0.from > begin }.map(\.node)
    return zip(["n1"] + takers, takers).count { $0 != $1 }
  }
}
