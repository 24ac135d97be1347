// Runs each row of the fault table once. The address must move to the right node and back.

import TestTraits
import Testbed
import Testing

private let restarts: [FaultCase] = [.killAndRestart, .upgrade]

@Suite("The fault table", .runsClusters)
struct FaultTableTests {
  @Test(
    "Each fault moves the address the expected number of times, there and back",
    arguments: FaultCase.allCases.filter { !restarts.contains($0) })
  func row(_ faultCase: FaultCase) async throws { try await expectMoves(of: faultCase) }
}

/// A restart must be over before a standby takes over. A dozen other clusters on the same cores can delay it for
/// longer than that, so these rows have the machine to themselves.
@Suite(
  "The restarts of the fault table", .integration(.slow), .needsNamespaces, .usesRealTime, .serialized,
  .printsDaemonLogs)
struct FaultTableRestartTests {
  @Test("A restart moves no address", arguments: restarts)
  func row(_ faultCase: FaultCase) async throws { try await expectMoves(of: faultCase) }
}

private func expectMoves(of faultCase: FaultCase) async throws {
  var file = ClusterFile(interval: "500ms")
  // The priorities are far apart, so that n3 does not take over before n2 on a busy machine.
  file.priorities = [250, 200, 50]
  let cluster = try await FaultTestCluster(file: file.text(for: .lan()), interval: .milliseconds(500))
  defer { cluster.close() }
  do {
    let moves = try await cluster.run(faultCase)
    #expect(moves == faultCase.expectedMoves, "\(cluster.logs)")
  } catch {
    Issue.record(error, "\(cluster.logs)")
  }
}

extension FaultCase: CustomTestStringConvertible {
  public var testDescription: String { words }
}
