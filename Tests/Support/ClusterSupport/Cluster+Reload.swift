// Reloads of a whole cluster.

import Glibc
import Status
import Testbed
import Testing

extension Cluster {
  enum ReloadTrigger: CaseIterable {
    case signal
    case command
  }

  /// Makes all nodes reload their files, and waits until the files are applied.
  func reloadAll(by trigger: ReloadTrigger = .signal) async throws {
    for node in testbed.nodes {
      let before = try timesApplied(on: node.name)
      switch trigger {
      case .signal: try daemon(node.name).send(SIGHUP)
      case .command: #expect(try node.run(Programs.beside("vipctl"), ["reload"]).status.isSuccess)
      }
      try await wait(until: "\(node.name) has applied the file") {
        try timesApplied(on: node.name) > before && status(node.name).configuration.rejected == nil
      }
    }
  }

  /// How often a file was applied, according to the log.
  private func timesApplied(on node: String) throws -> Int {
    try daemon(node).log.split(separator: "\n").count { $0.contains("vipd.yaml applied:") }
  }
}
