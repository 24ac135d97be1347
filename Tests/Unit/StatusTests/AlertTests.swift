import NetworkTypes
import ProblemTypes
import Testing

@testable import Status

/// Which node sends alerts, and what they say.
struct AlertTests {
  /// A healthy cluster, except that swarm2 reports these problems.
  private func view(_ problems: [Problem] = [], local: LocalState = swarm1()) -> ClusterView {
    var second = report(priority: 150)
    second.report.health.problems = problems
    return clusterView(local, reports: ["swarm2": second, "swarm3": report(priority: 100)])
  }

  @Test("A node sends unless an earlier one is alive, has the same file, and can deliver")
  func sender() {
    var local = swarm1()
    #expect(view(local: local).isAlertSender)
    local.nodeNames = ["swarm2", "swarm1", "swarm3"]
    #expect(!view([drain], local: local).isAlertSender)
    var crowded = report(priority: 150)
    crowded.report.health.problems = Array(repeating: drain, count: 20) + [Problem(.failedAlert, "refused")]
    crowded.report = crowded.report.limited
    for earlier in [crowded, report(priority: 150, digest: "b2"), report(priority: 150, age: .seconds(9))] {
      #expect(clusterView(local, reports: ["swarm2": earlier]).isAlertSender)
    }
  }

  @Test("A node does not rely on an earlier one that restarts again and again")
  func restartingSender() {
    var local = swarm1()
    local.nodeNames = ["swarm2", "swarm1", "swarm3"]
    local.peers[0].restartsRepeatedly = true
    #expect(view(local: local).isAlertSender)
  }

  @Test("A node answers for a later node's new alert, and for that of an earlier node once it is gone")
  func peerAlerts() {
    func peers(_ earlier: UInt64?, _ later: UInt64?, age: Duration = .zero) -> PeerAlerts {
      var local = swarm1()
      local.nodeNames = ["swarm2", "swarm1", "swarm3"]
      var reports = ["swarm2": report(priority: 150, age: age), "swarm3": report(priority: 100, age: age)]
      reports["swarm2"]?.lastAlert = earlier.map { LastAlert(digest: $0, deliveries: 1) }
      reports["swarm3"]?.lastAlert = later.map { LastAlert(digest: $0, deliveries: 1) }
      return PeerAlerts(clusterView(local, reports: reports).cluster)
    }
    let old = peers(1, 2)
    #expect(old.digests(since: old) == [] && peers(3, 4).digests(since: old) == [4])
    #expect(peers(nil, nil).digests(since: old) == [1])
    let silent = peers(1, 2, age: .seconds(9))
    #expect(silent.digests(since: old) == [1] && old.digests(since: silent) == [])
  }

  @Test("The last alert reaches the other nodes")
  func lastAlertOnTheWire() {
    var message = ReportMessage(report: swarm1().report)
    #expect(ReportMessage(decoding: message.encoded)?.lastAlert == nil)
    message.lastAlert = LastAlert(digest: 0, deliveries: 2)
    #expect(ReportMessage(decoding: message.encoded)?.lastAlert == message.lastAlert)
  }

  @Test("A failed alert is a warning, but not in alerts")
  func failedAlert() {
    let failing = view([Problem(.failedAlert, "refused")])
    #expect(failing.summary.level == .warning && AlertState(failing) == AlertState(view()))
    #expect(AlertMessage(failing, cluster: "web").status == "web: OK. 10.0.10.39 is on swarm1. Reported by swarm1.")
  }

  @Test("The survivor of a pair does not say that it receives no packets, but a deaf peer is reported")
  func survivor() {
    let silence = Problem(.oneWay, "this host receives no packets")
    var local = swarm1()
    local.nodeNames = ["swarm1", "swarm2"]
    local.report.health.problems = [silence]
    let alone = clusterView(local, reports: ["swarm2": report(priority: 150, age: .seconds(20))])
    #expect(
      AlertMessage(alone, cluster: "web").status
        == "web: WARNING: swarm2 does not answer. 10.0.10.39 is on swarm1. Reported by swarm1.")
    #expect(AlertMessage(view([silence]), cluster: "web").status.contains("swarm2 receives no packets"))
  }

  /// The alert after a move from swarm2, if the previous alert named `earlierHolder`.
  private func alert(cause: String, to: String = "swarm1", earlierHolder: String? = "swarm2", isOK: Bool = true)
    -> String
  {
    let move = HistoryEntry(time: "", virtualRouter: "ingress", kind: .move(from: "swarm2", to: to), cause: cause)
    let reports = ["swarm2": report(priority: 150, isDrained: !isOK), "swarm3": report(priority: 100)]
    let previous = earlierHolder.map { AlertState(view(local: swarm1(holder: $0))) }
    return AlertMessage(clusterView(swarm1(), reports: reports, history: [move]), cluster: "web", after: previous)
      .status
  }

  @Test(
    "An OK alert with another holder says why the address moved, without details",
    arguments: ["proxy failed on swarm2", "swarm2 is no longer the primary"], ["", ": s3cret: x", ": \u{301}s3cret"])
  func cause(summary: String, details: String) {
    #expect(
      alert(cause: summary + details)
        == "web: OK. 10.0.10.39 is on swarm1. It moved because \(summary). Reported by swarm1.")
  }

  @Test("No other alert names a cause")
  func noCause() {
    let cause = "proxy failed on swarm2"
    let alerts = [
      alert(cause: "swarm2: s3cret"), alert(cause: cause, to: "swarm3"), alert(cause: cause, earlierHolder: "swarm1"),
      alert(cause: cause, earlierHolder: nil), alert(cause: cause, isOK: false),
    ]
    for alert in alerts { #expect(!alert.contains("moved")) }
  }

  @Test(
    "Only a delivered alert counts as the previous one, so a retry still has the cause", arguments: [nil, "refused"])
  func previousAlert(failure: String?) {
    var rule = AlertRule()
    let state = AlertState(view())
    for now in (0...20).map({ Instant(sinceBoot: .seconds($0)) }) where rule.evaluate(state, isSender: true, at: now) {
      rule.finishDelivery(failure: failure, at: now)
    }
    #expect(rule.lastDelivered == (failure == nil ? state : nil))
  }

  @Test("A message has no text of a problem, and its length is bounded")
  func message() {
    var local = swarm1()
    local.file.rejected = "unknown key 's3cret'"
    let message = AlertMessage(view([Problem(.tracker, subject: "proxy", "s3cret")], local: local), cluster: "web")
    #expect(
      message.status == "web: WARNING: swarm1 does not use its latest cluster file; "
        + "the health check proxy fails on swarm2. 10.0.10.39 is on swarm1. Reported by swarm1.")
    let long = AlertMessage(view((1...100).map { Problem(.tracker, subject: "t\($0)", "") }), cluster: "web").status
    #expect(long.count < 500 && long.hasSuffix(" more. 10.0.10.39 is on swarm1. Reported by swarm1."))
  }
}
