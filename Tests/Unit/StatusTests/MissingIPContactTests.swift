import Failover
import ProblemTypes
import Testing

@testable import Status

/// What the status concludes from reports that only frames pass between the holder swarm1 and its standbys.
struct MissingIPContactTests {
  struct Row: Sendable, CustomTestStringConvertible {
    let testDescription: String
    /// Which node reports which standby, and with which kind.
    let reports: [(node: Int, standby: Int, kind: Problem.Kind)]
    var thirdNode = report(priority: 100)
    let blame: String
    let isRefused: Bool
  }

  static let rows: [Row] = [
    Row(
      testDescription: "the standby", reports: [(1, 2, .isolatedPeer), (2, 2, .noIPContact)], blame: "swarm2 is likely",
      isRefused: true),
    Row(
      testDescription: "only this link", reports: [(1, 2, .isolatedPeer), (2, 2, .isolatedPeer)], blame: "either node",
      isRefused: true),
    Row(
      testDescription: "a dead third node", reports: [(1, 2, .noIPContact)],
      thirdNode: report(priority: 100, age: .seconds(9)), blame: "either node", isRefused: true),
    Row(
      testDescription: "the holder", reports: [(2, 2, .isolatedPeer), (3, 3, .isolatedPeer)], blame: "swarm1 is likely",
      isRefused: false),
    Row(
      testDescription: "the holder, before the third node reports",
      reports: [(2, 2, .isolatedPeer), (1, 2, .noIPContact)],
      blame: "swarm1 is likely", isRefused: false),
    Row(
      testDescription: "all nodes", reports: [(1, 2, .noIPContact), (1, 3, .noIPContact)], blame: "either side",
      isRefused: false),
    Row(
      testDescription: "only VRRP is lost", reports: [(2, 2, .oneWay)], blame: "does not receive", isRefused: false),
  ]

  @Test("There is one problem, which names the likely node", arguments: rows)
  func verdict(_ row: Row) {
    var local = swarm1()
    var peers = ["swarm2": report(priority: 150), "swarm3": row.thirdNode]
    for (node, standby, kind) in row.reports {
      var problem = Problem(kind, subject: "swarm\(standby)", "lost")
      problem.peer = "swarm1"
      if node == 1 { local.report.health.problems.append(problem) }
      peers["swarm\(node)"]?.report.health.problems.append(problem)
    }
    let view = clusterView(local, reports: peers)
    let problems = view.summary.problems.filter { $0.kind != .silentNode }
    #expect(problems.map { $0.text.contains(row.blame) } == [true], "\(problems)")
    #expect(view.summary.addresses[0].isReady == !row.isRefused)
    #expect(view.refusedNodes == (row.isRefused ? ["swarm2"] : []))
  }

  @Test("A link between two holders is one problem")
  func twoHolders() {
    let reports = [("a", "b"), ("b", "a")].map { holder, standby in
      var problem = Problem(.noIPContact, node: holder, subject: standby, "lost")
      problem.peer = holder
      return problem
    }
    #expect(reports.oneForEachCause(addresses: []).map(\.subject) == ["a and b"])
  }
}
