// The rows of the fault table in which vipd restarts.

import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// A restart must be over before a standby takes over. A dozen other clusters on the same cores can delay it for
/// longer than that, so these rows have the machine to themselves.
@Suite(
  "The restarts of the fault table", .secondTier, .needsNamespaces, .usesRealTime, .serialized,
  .printsDaemonLogs)
struct FaultTableRestartTests {
  private static let rows: [FaultTableRow] = [
    .init("SIGKILL, and a restart at once", moves: 0) { try await $0.inject(.daemonKill, on: "n1").repair() },
    .init("upgrade", moves: 0) { try await $0.inject(.restart, on: "n1") },
  ]

  @Test("A restart moves no address", arguments: rows)
  func row(_ row: FaultTableRow) async throws { try await row.expectMoves() }
}
