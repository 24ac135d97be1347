// The fault table: each fault repeated, with vipd and with keepalived.

import Testbed

extension Contender {
  func candidate(interval: Int) throws -> Candidate {
    let setup = Setup(interval: interval)
    switch self {
    case .vipd: return .vipd(file: Self.clusterFile(setup), interval: .milliseconds(interval))
    case .keepalived:
      let testbed = try Testbed()
      defer { testbed.close() }
      let nodes = testbed.nodes
      return .keepalived(interval: .milliseconds(interval)) {
        Self.keepalivedConfiguration(setup, for: $0, among: nodes)
      }
    }
  }
}

extension Report {
  /// One row of the table for one contender. Times are in milliseconds.
  struct FaultCaseRow: Sendable, Codable {
    var contender: Contender
    var faultCase: String
    var interval: Int
    var outages: [Double] = []
    var twoHolders: [Double] = []
    var moves: [Int] = []
    var failures: [String] = []

    enum CodingKeys: String, CodingKey {
      case contender, faultCase, moves, failures
      case interval = "interval_ms"
      case outages = "outages_ms"
      case twoHolders = "two_holders_ms"
    }
  }
}

/// All runs of one row, for one contender and one interval.
struct FaultCaseSeries {
  let contender: Contender
  let faultCase: FaultCase
  let interval: Int

  func measure(runs: Int, progress: Progress) async throws -> Report.FaultCaseRow {
    var row = Report.FaultCaseRow(contender: contender, faultCase: faultCase.words, interval: interval)
    guard contender == .vipd || faultCase.isKnownToKeepalived else {
      progress.advance(by: runs)
      return row
    }
    var cluster: FaultTestCluster?
    defer { cluster?.close() }
    for run in 1...runs {
      progress.say("\(contender.rawValue): \(faultCase.words) at \(interval) ms, run \(run) of \(runs)")
      do {
        let current: FaultTestCluster
        if let cluster {
          current = cluster
        } else {
          current = try await FaultTestCluster(contender.candidate(interval: interval))
          cluster = current
        }
        try await ExclusiveMeasurement.run {
          let result = try await current.run(faultCase)
          row.outages.append(result.outage.inMilliseconds)
          row.twoHolders.append(result.twoHolders.inMilliseconds)
          row.moves.append(result.moves)
        }
      } catch let error as TestbedError {
        row.failures.append("\(error)")
        cluster?.close()
        cluster = nil
      }
      progress.advance(by: 1)
    }
    return row
  }
}
