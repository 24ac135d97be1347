// Three nodes, each with a service and vipd. A client sends requests all the time, and a watch records which
// kernels have the address.

import Glibc
import HostTools
import NetworkTypes

package final class FaultTestCluster {
  package static let address = "10.0.10.39"
  static let filePath = "/run/rehearsal/vipd.yaml"
  /// The daemon's limit of open files: a few more than it needs.
  private static let maxDescriptors = 80

  private let file: String
  private let interval: Duration
  let testbed: Testbed
  private let watch: HolderWatch
  private(set) var daemon: [String: NodeProcess] = [:]

  /// - Parameter file: has one virtual router, with ``address`` and this interval.
  package init(file: String, interval: Duration) async throws {
    self.file = file
    self.interval = interval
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

  func start(_ node: TestbedNode) throws {
    let path = try node.write(file, toRun: "rehearsal/vipd.yaml")
    let command = [try Programs.beside("vipd"), "--config", path, "--node", node.name]
    daemon[node.name] = try node.spawn("prlimit", ["--nofile=\(Self.maxDescriptors)"] + command)
  }

  func ended(_ node: TestbedNode) async throws { try await daemon[node.name]?.wait() }

  /// The end of the log of n1's daemon.
  package var logs: String {
    (daemon[holder.name]?.log ?? "").split(separator: "\n").suffix(20).joined(separator: "\n")
  }

  /// Sends a signal to all processes of the daemon on a node.
  func signal(_ signal: String, _ node: TestbedNode) throws {
    try node.require("pkill", ["-\(signal)", "-x", "vipd"])
  }

  /// Waits until only n1 has held the address for three intervals, at least 300 ms, in which the other nodes become Backups.
  func settle() async throws {
    try await holds(for: max(.milliseconds(300), interval * 3)) { $0 == ["n1"] }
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
  ///
  /// - Returns: How often the address has moved.
  package func run(_ faultCase: FaultCase) async throws -> Int {
    let client = try TrafficClient(from: testbed.client, to: Self.address, period: .milliseconds(5))
    try await client.waitForAnswer(from: "n1", for: .milliseconds(100))
    let begin = Instant.now()
    try await happen(faultCase)
    try await settle()
    try await client.waitForAnswer(from: "n1", for: .milliseconds(100))
    client.stop()
    return moves(since: begin)
  }

  /// How often the address moved to another node.
  private func moves(since begin: Instant) -> Int {
    let takers = watch.holdings(of: Self.address).filter { $0.from > begin }.map(\.node)
    return zip(["n1"] + takers, takers).count { $0 != $1 }
  }
}
