// A cluster whose standbys test the virtual address from outside.

import Testbed

extension ClusterFile {
  static let verifying = ClusterFile(trackers: ["proxy": "tcp: 80, timeout: 10s"], more: ["verify: {tcp: 80}"])
}

extension Cluster {
  /// Runs `body` once n1 holds the address, and all standbys have reached it.
  static func withReachableAddress(
    _ file: ClusterFile = .verifying, on layout: TestbedLayout = .lan(), _ body: (Cluster) async throws -> Void
  ) async throws {
    try await with(file, on: layout) { cluster in
      try await cluster.holder(is: "n1")
      let standbys = layout.nodes.dropFirst().map(\.name).joined(separator: " and ")
      try await cluster.awaitStatus(on: "n1", saying: "OK, ", "reachable from \(standbys)")
      try await body(cluster)
    }
  }
}
