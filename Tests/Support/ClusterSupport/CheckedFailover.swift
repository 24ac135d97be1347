import FoundationEssentials
import Testbed
import Testing

/// What `vipctl check --json` says about the first virtual router while its best node holds it.
struct CheckedFailover: Decodable {
  var holder: String
  private var next: String?
  private var trackers: [Tracker]

  /// - Parameter path: of a cluster file on `host`.
  init(ofFile path: String, on host: TestbedNode) throws {
    let output = try host.run(Programs.beside("vipctl"), ["check", "--json", path]).output
    let report = try JSONDecoder().decode(Report.self, from: Data(output.utf8))
    self = try #require(report.cluster.virtual_routers.first?.failover_cases.first)
  }

  var holderAfterFailedCheck: String {
    guard let next, trackers.first?.moves == true else { return holder }
    return next
  }

  private struct Tracker: Decodable { var moves: Bool }
  private struct Report: Decodable { var cluster: CheckedCluster }
  private struct CheckedCluster: Decodable { var virtual_routers: [CheckedRouter] }
  private struct CheckedRouter: Decodable { var failover_cases: [CheckedFailover] }
}
