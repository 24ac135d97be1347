import ProblemTypes
import Testing

@testable import Status

/// When `vipctl wait` returns.
struct WaitReasonTests {
  /// The facts from which swarm1 builds its status. By default, it is the holder, and has two healthy standbys.
  struct Facts {
    var local: LocalState = swarm1()
    var reports: [String: ClusterView.KnownReport] = ["swarm2": report(priority: 150), "swarm3": report(priority: 100)]
    var outlook: AddressSummary.Outlook? = .init(peers: ["swarm2", "swarm3"], isSuccessorOnProbation: false)
    var drain: DrainStatus?
    var trackers: [TrackerStatus] = []
    var maxAge: Duration = .seconds(1)
    var plainNodes: [String] = []

    var reasons: [WaitReason] {
      var local = local
      local.elections[0].outlook = outlook
      let view = clusterView(local, reports: reports)
      var router = VirtualRouterStatus(
        name: "ingress", family: .ipv4, vrid: 12, interface: "eth0", state: .active, since: .zero, priority: 200,
        effectivePriority: 200, reason: "", activeRouter: nil, addresses: [], transitions: 1, advertisementsSent: 0,
        advertisementsReceived: 0, discarded: [:], adjustments: [], interval: .seconds(1), protocolVersion: 3,
        checks: .passing)
      router.trackers = trackers.map(\.name)
      let status = NodeStatus(
        cluster: "c", node: "swarm1", version: "", uptime: local.uptime, virtualRouters: [router], trackers: trackers,
        peers: [], nodes: view.nodes, summary: view.summary, configuration: local.file, pid: 1, drain: drain)
      return status.waitReasons(maxAge: maxAge, plainNodes: plainNodes).map(\.reason)
    }

    mutating func follow(_ holder: String, successor: String) {
      local = swarm1(state: .backup, holder: holder, successor: successor)
      for node in reports.keys {
        reports[node] = report(priority: 100, state: node == holder ? .active : .backup, holder: holder)
      }
    }

    mutating func failOwnCheck(isPrimaryCheck: Bool) {
      follow("swarm2", successor: "swarm3")
      local.report.roles[0].fault = "db fails"
      trackers = [TrackerStatus(name: "db", kind: "script", up: false, weight: nil, since: .zero, detail: "")]
      trackers[0].primary = isPrimaryCheck
    }

    mutating func silencePeers(_ contact: PeerState.Contact, plainNodes: [String] = []) {
      reports = [:]
      for index in local.peers.indices { local.peers[index].contact = contact }
      self.plainNodes = plainNodes
    }

    mutating func verify(_ result: Reachability.Result) {
      reports["swarm2"]?.report.roles[0].reachability = Reachability(result: result, hasSucceeded: true)
    }
  }

  struct Row: Sendable, CustomTestStringConvertible {
    let testDescription: String
    let expected: [WaitReason]
    let change: @Sendable (inout Facts) -> Void

    init(_ name: String, _ expected: [WaitReason], _ change: @escaping @Sendable (inout Facts) -> Void) {
      testDescription = name
      self.expected = expected
      self.change = change
    }
  }

  static let silence: String = "swarm2 and swarm3 do not answer"
  static let rows: [Row] = [
    Row("all is well", []) { _ in },
    Row("all is well, on a standby", []) { $0.follow("swarm2", successor: "swarm1") },
    Row("this node is drained", [.drained]) { $0.drain = DrainStatus(forced: false, remaining: nil) },
    Row("a third node is drained", []) { $0.reports["swarm3"] = report(priority: 1, isDrained: true) },
    Row("a third node is dead", []) { $0.reports["swarm3"] = report(priority: 100, age: .seconds(60)) },
    Row("the successor is drained", [.noStandby(.notReady(node: "swarm2", reason: "it is drained"))]) {
      $0.reports["swarm2"] = report(priority: 1, isDrained: true)
    },
    Row("a third node is not heard yet", [.noReport(from: "swarm3")]) {
      $0.reports["swarm3"] = nil
      $0.local.peers[1].isReportAwaited = true
    },
    Row("a third node is not checked yet", [.noReport(from: "swarm3")]) {
      $0.reports["swarm3"]?.report.roles[0].impact = .unknown
    },
    Row("a hello is older than the command", [.noReport(from: "swarm2")]) {
      $0.reports["swarm2"]?.age = .seconds(2)
    },
    Row("the first election runs", [.notServed(.starting)]) {
      $0.local = swarm1(state: .backup, holder: nil, since: .zero)
    },
    Row("two holders", [.notServed(.inDoubt)]) { $0.local.elections[0].holders = ["swarm1", "swarm2"] },
    Row("a hook runs", [.unfinishedHooks]) { $0.local.elections[0].areHooksUnfinished = true },
    Row("this node's service is down", [.ownFault("db fails")]) { $0.failOwnCheck(isPrimaryCheck: false) },
    Row("this node is a replica", []) { $0.failOwnCheck(isPrimaryCheck: true) },
    Row("a failback is pending", [.failback(to: "swarm3")]) { $0.outlook?.failback = "swarm3" },
    Row("the successor is on probation", [.probation(of: "swarm2")]) { $0.outlook?.isSuccessorOnProbation = true },
    Row("verify has no result", [.unverified]) { $0.verify(.unknown) },
    Row("verify fails", [.notServed(.unreachable)]) { $0.verify(.unreachable) },
    Row("verify succeeds", []) { $0.verify(.reachable) },
    Row("a vipd of version 0.11", [.oldVersion]) { $0.outlook = nil },
    Row("a single node with verify", []) {
      $0.reports = [:]
      $0.local.peers = []
      $0.local.nodeNames = ["swarm1"]
      $0.local.report.roles[0].reachability = Reachability()
      $0.outlook?.peers = []
    },
    Row("the other hosts run no vipd", [.noStandby(.unknown(reason: silence))]) { $0.silencePeers(.hostOnly) },
    Row("they run keepalived", []) { $0.silencePeers(.hostOnly, plainNodes: ["swarm2"]) },
    Row("they run keepalived, but are down", [.noStandby(.nobody(reason: silence))]) {
      $0.silencePeers(.hostDown, plainNodes: ["swarm2"])
    },
    Row("keepalived holds the address", []) {
      $0.follow("swarm2", successor: "swarm1")
      $0.silencePeers(.hostOnly, plainNodes: ["swarm2"])
    },
  ]

  @Test(arguments: rows)
  func reasons(row: Row) {
    var facts = Facts()
    row.change(&facts)
    #expect(facts.reasons == row.expected)
  }
}
