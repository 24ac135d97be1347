// Runs each row of the fault table once. The address must move to the right node and back. `Tests/Tools/benchmark/run --fault-cases N`
// measures how long that takes.

import Testbed
import Testing

@Suite("The fault table", .runsClusters)
struct FaultTableTests {
  /// For `killAndRestart`, the lease must last longer than a restart takes. With an interval of 2 s it lasts for 5 s.
  private func candidate(for faultCase: FaultCase) -> Candidate {
    let milliseconds = faultCase == .killAndRestart ? 2000 : 500
    var file = ClusterFile(interval: "\(milliseconds)ms")
    // The priorities are far apart, so that n3 does not take over before n2 on a busy machine.
    file.priorities = [250, 200, 50]
    return Candidate.vipd(file: file.text(for: .lan()), interval: .milliseconds(milliseconds))
  }

  @Test("Each fault moves the address the expected number of times, there and back", arguments: FaultCase.allCases)
  func row(_ faultCase: FaultCase) async throws {
    let cluster = try await FaultTestCluster(candidate(for: faultCase))
    defer { cluster.close() }
    do {
      let moves = try await cluster.run(faultCase).moves
      #expect(moves == faultCase.expectedMoves, "\(cluster.logs)")
    } catch {
      Issue.record(error, "\(cluster.logs)")
    }
  }
}

extension FaultCase: CustomTestStringConvertible {
  public var testDescription: String { words }
}
