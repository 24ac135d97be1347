import Failover
import Testing

@testable import Status

/// When `vipctl wait` returns.
struct WaitReasonTests {
  /// The facts from which swarm1 builds its status. By default, it is the holder, and has two healthy standbys.
  struct Facts {
    var local: LocalState = swarm1()
    var reports: [String: ClusterView.KnownReport] = ["swarm2": report(priority: 150), "swarm3": report(priority: 100)]
    var outlook: AddressSummary.Outlook = .init(peers: ["swarm2", "swarm3"], isSuccessorOnProbation: false)
    var drain: DrainStatus?
    var trackers: [TrackerStatus] = []
    /// For how long the command has run.
    var waited: Duration = .seconds(1)
    /// How long after its begin it has asked for a recheck; nil if it could not.
    var requestDelay: Duration? = .zero
    var responders = ["swarm1", "swarm2", "swarm3"]
    /// The nodes that have responded only with their probes.
    var probers: [String] = []
    var filesAge: Duration = .zero
    var plainNodes: [String] = []

    var reasons: [WaitReason] {
      status.waitReasons(since: local.uptime - waited, plainNodes: plainNodes).map(\.reason)
    }

    var status: NodeStatus {
      var local = local
      local.elections[0].outlook = outlook
      let begin = local.uptime - waited
      // The nodes have also responded to an earlier command.
      let earlier = begin - .seconds(30)
      let request = requestDelay.map { begin + $0 } ?? earlier
      func recheck(of node: String) -> Rechecks.Message {
        Rechecks.Message(
          request: request, responses: ["swarm1": responders.contains(node) ? request : earlier],
          probeResponses: ["swarm1": (responders + probers).contains(node) ? request : earlier])
      }
      local.recheck = recheck(of: "swarm1")
      var reports = reports
      for node in reports.keys { reports[node]?.recheck = recheck(of: node) }
      let view = clusterView(local, reports: reports)
      let freshness = view.freshness(maxRegularAge: .seconds(13), filesExaminedAt: local.uptime - filesAge)
      var router = VirtualRouterStatus(
        name: "ingress", family: .ipv4, vrid: 12, interface: "eth0", state: .active, since: .zero, priority: 200,
        effectivePriority: 200, reason: "", activeRouter: nil, addresses: [], transitions: 1, advertisementsSent: 0,
        advertisementsReceived: 0, discarded: [:], adjustments: [], interval: .seconds(1), protocolVersion: 3,
        checks: .passing)
      router.trackers = trackers.map(\.name)
      return NodeStatus(
        cluster: "c", node: "swarm1", version: "", uptime: local.uptime, virtualRouters: [router], trackers: trackers,
        peers: [], nodes: view.nodes, summary: view.summary, configuration: local.file, pid: 1, drain: drain,
        freshness: freshness)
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

    mutating func loseRoute(on node: String, _ gap: RouteGap) {
      reports[node]?.report.roles[0].routeGaps = [.ipv4: gap]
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

  static func ofSuccessor(_ concern: Concern) -> WaitReason { .concern(concern, of: "swarm2", isNext: true) }
  static func ofOwnNode(_ concern: Concern) -> WaitReason { .concern(concern, of: "swarm1", isNext: false) }

  static let silence: String = "swarm2 and swarm3 do not answer"
  static let rows: [Row] = [
    Row("all is well", []) { _ in },
    Row("all is well, on a standby", []) { $0.follow("swarm2", successor: "swarm1") },
    Row("this node is drained", [.drained]) { $0.drain = DrainStatus(forced: false, remaining: nil) },
    Row("a third node is drained", []) { $0.reports["swarm3"] = report(priority: 1, isDrained: true) },
    Row("a third node is dead", []) { $0.reports["swarm3"] = report(priority: 100, age: .seconds(60)) },
    Row("the successor is drained", [ofSuccessor(.unfit(fault: "it is drained"))]) {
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
    Row("a failback is pending", [.failback(to: "swarm3")]) { $0.outlook.failback = "swarm3" },
    Row("the successor is on probation", [ofSuccessor(.probation)]) { $0.outlook.isSuccessorOnProbation = true },
    Row("verify has no result", [.unverified]) { $0.verify(.unknown) },
    Row("verify fails", [.notServed(.unreachable)]) { $0.verify(.unreachable) },
    Row("verify succeeds", []) { $0.verify(.reachable) },
    Row("only the holder has verify yet", []) { $0.local.report.roles[0].reachability = Reachability() },
    Row("no standby has ever had a route", []) {
      $0.reports["swarm2"]?.report.roles[0].reachability = Reachability(detail: "it has no route")
    },
    Row("the observer has lost its route", [.unverified]) {
      $0.reports["swarm2"]?.report.roles[0].reachability = Reachability(detail: "it has no route", hasSucceeded: true)
    },
    Row("the successor has lost its route", [ofSuccessor(.lostRoute(gap: .lasting))]) {
      $0.loseRoute(on: "swarm2", .lasting)
    },
    Row("it has just lost it", [ofSuccessor(.lostRoute(gap: .brief))]) { $0.loseRoute(on: "swarm2", .brief) },
    Row("a third node has lost it", []) { $0.loseRoute(on: "swarm3", .lasting) },
    Row("the holder has lost it", [ofOwnNode(.lostRoute(gap: .lasting))]) {
      $0.local.report.roles[0].routeGaps = [.ipv4: .lasting]
    },
    Row("both have lost it", []) {
      $0.loseRoute(on: "swarm2", .lasting)
      $0.local.report.roles[0].routeGaps = [.ipv4: .lasting]
    },
    Row("they have lost different ones", [ofOwnNode(.lostRoute(gap: .lasting))]) {
      $0.loseRoute(on: "swarm2", .lasting)
      $0.local.report.roles[0].routeGaps = [.ipv6: .lasting]
    },
    Row("the successor's demotion has expired", [ofSuccessor(.unprovenRepair)]) {
      $0.reports["swarm2"]?.report.roles[0].isRepairUnproven = true
    },
    Row("a third node's demotion has expired", []) { $0.reports["swarm3"]?.report.roles[0].isRepairUnproven = true },
    Row("the file on disk is invalid", [.restartObstacle("invalid", on: nil)]) {
      $0.local.file.restartObstacle = "invalid"
    },
    Row("a third node's file is", [.restartObstacle("invalid", on: "swarm3")]) {
      $0.reports["swarm3"]?.report.restartObstacle = "invalid"
    },
    Row("a drained node has a bad file, an unchecked service, and does not respond", []) {
      $0.reports["swarm3"] = report(priority: 1, isDrained: true)
      $0.reports["swarm3"]?.report.restartObstacle = "invalid"
      $0.reports["swarm3"]?.report.roles[0].impact = .unknown
      $0.reports["swarm3"]?.report.roles[0].reachability = Reachability(result: .reachable, hasSucceeded: true)
      $0.responders = ["swarm1", "swarm2"]
    },
    Row("the file was examined before the command", [.unexaminedFiles]) { $0.filesAge = .seconds(2) },
    Row("`fall` tolerates the last run", [ofOwnNode(.failedRun(check: "db"))]) {
      $0.local.report.roles[0].failedRuns = ["db"]
    },
    Row("it has failed on the successor too", [ofOwnNode(.failedRun(check: "db"))]) {
      $0.local.report.roles[0].failedRuns = ["db"]
      $0.reports["swarm2"]?.report.roles[0].failedRuns = ["db"]
    },
    Row("this third node's port is closed", [ofOwnNode(.closedPort(port: "the port"))]) {
      $0.follow("swarm2", successor: "swarm3")
      $0.local.elections[0].failsOver = true
      $0.reports["swarm3"]?.report.roles[0].reachability = Reachability(
        result: .reachable, portSurvey: PortSurvey(openNodes: ["swarm2"], closedNodes: ["swarm1"]))
    },
    Row("this node has not rechecked", [.oldEvidence(of: "swarm1")]) { $0.responders = ["swarm2", "swarm3"] },
    Row("the successor has not, however long that takes", [.oldEvidence(of: "swarm2")]) {
      $0.responders = ["swarm1", "swarm3"]
      $0.waited = .seconds(300)
    },
    Row("a third node has not read its file again", [.oldEvidence(of: "swarm3")]) {
      $0.responders = ["swarm1", "swarm2"]
    },
    Row("its checks do not matter", []) {
      $0.responders = ["swarm1", "swarm2"]
      $0.probers = ["swarm3"]
    },
    Row("the successor's do", [.oldEvidence(of: "swarm2")]) {
      $0.responders = ["swarm1", "swarm3"]
      $0.probers = ["swarm2"]
    },
    Row("the command cannot ask", ["swarm1", "swarm2", "swarm3"].map(WaitReason.oldEvidence)) { $0.requestDelay = nil },
    Row("it has waited for the regular results", []) {
      $0.requestDelay = nil
      $0.waited = .seconds(14)
    },
    Row("a single node with verify", []) {
      $0.reports = [:]
      $0.local.peers = []
      $0.local.nodeNames = ["swarm1"]
      $0.local.report.roles[0].reachability = Reachability()
      $0.outlook.peers = []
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

  @Test("`apply` does not take a failed run for evidence that its file works", arguments: [true, false])
  func ownEvidence(isFalling: Bool) {
    var facts = Facts()
    facts.trackers = [TrackerStatus(name: "db", kind: "script", up: true, weight: nil, since: .zero, detail: "")]
    facts.trackers[0].isFalling = isFalling
    #expect(facts.status.hasOwnEvidence(since: facts.local.uptime - facts.waited) == !isFalling)
  }

  @Test("`resume` waits for a new survey, unless clients get no service", arguments: [true, false])
  func resume(isServed: Bool) {
    var facts = Facts()
    facts.follow("swarm2", successor: "swarm3")
    facts.responders = []
    facts.reports["swarm3"]?.report.roles[0].reachability = Reachability(
      result: isServed ? .reachable : .unreachable, hasSucceeded: true,
      portSurvey: PortSurvey(openNodes: ["swarm1"], closedNodes: []))
    #expect(facts.status.awaitsPortSurvey(since: facts.local.uptime - facts.waited) == isServed)
  }

  @Test("An inquiry asks at once and then every 5 s, unless another command has asked, and again after a restart")
  func requests() {
    var status = Facts().status
    status.drain = DrainStatus(forced: false, remaining: nil)
    var inquiry = Inquiry()
    let rows: [(uptime: Int, lastRequest: Int?, asks: Bool)] = [
      (100, 99, true), (101, 100, false), (105, 100, false), (106, 100, true), (112, 110, false), (2, nil, true),
      (3, 2, false),
    ]
    for row in rows {
      status.uptime = .seconds(row.uptime)
      status.freshness.requestedAt = row.lastRequest.map { .seconds($0) }
      let step = inquiry.stepOfWait(in: status, plainNodes: [])
      #expect(step.requestsRecheck == row.asks && step.wait != nil, "\(row)")
    }
  }

  @Test("`resume` gives a survey up after 8 s")
  func patienceOfResume() {
    var facts = Facts()
    facts.responders = []
    facts.reports["swarm3"]?.report.roles[0].reachability = Reachability(
      result: .reachable, hasSucceeded: true, portSurvey: PortSurvey(openNodes: ["swarm1"], closedNodes: []))
    var status = facts.status
    var inquiry = Inquiry()
    let waits = [0, 7, 1].map { seconds in
      status.uptime += .seconds(seconds)
      return inquiry.stepOfResume(in: status).wait != nil
    }
    #expect(waits == [true, true, false])
  }
}
