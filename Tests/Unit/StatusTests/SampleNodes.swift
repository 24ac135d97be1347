// Three nodes with one virtual router, as swarm1 knows them.

import Failover
import NetworkTypes
import ProblemTypes
import RouterTypes
import VRRP

@testable import Status

/// The time since 1970 in these tests.
let wallClock = Duration.seconds(1_800_000_000)
let drain = Problem(.drainedNode, "drained by an admin")

func ip(_ host: Int) -> IPAddress {
  guard let address = IPAddress("10.0.10.\(host)") else { preconditionFailure("\(host) is not a byte") }
  return address
}

/// The view of a node that hears each node with a recent report.
func clusterView(
  _ local: LocalState, reports: [String: ClusterView.KnownReport], history: [HistoryEntry] = [],
  closedPorts: Set<ClosedPortWatch.Standby> = []
) -> ClusterView {
  var local = local
  for (index, peer) in local.peers.enumerated() {
    if let age = reports[peer.name]?.age, age < .milliseconds(2500) { local.peers[index].contact = .hellos }
  }
  return ClusterView(local, reports: reports, history: history, closedPorts: closedPorts, wallClock: wallClock)
}

/// By default, swarm1 has held `ingress` for an hour.
func swarm1(
  state: StateName = .active, holder: String? = "swarm1", since: Duration = .seconds(3600), successor: String = "swarm2"
) -> LocalState {
  let election = ElectionState(
    name: "ingress", vrid: VRID(rawValue: 12)!, addresses: [ip(39)], interval: .seconds(1), since: since,
    holders: [holder].compactMap(\.self),
    successor: successor)
  return LocalState(
    name: "swarm1", report: report(priority: 200, state: state, holder: holder).report, uptime: .seconds(3600),
    file: ConfigurationStatus(file: "/etc/vipd/vipd.yaml", digest: "a1", loaded: .seconds(3600)),
    nodeNames: ["swarm1", "swarm2", "swarm3"], elections: [election],
    peers: [2, 3].map { PeerState(name: "swarm\($0)", address: ip(30 + $0)) })
}

/// The report of a node whose role is an hour old.
func report(
  priority: Int, state: StateName = .backup, holder: String? = "swarm1", digest: String = "a1",
  problem: String? = nil, isDrained: Bool = false, isStopped: Bool = false, age: Duration = .milliseconds(400),
  unchanged: Duration = .seconds(60)
) -> ClusterView.KnownReport {
  let role = NodeReport.Role(
    name: "ingress", state: state, effectivePriority: priority, began: UInt32(wallClock.components.seconds - 3600),
    activeNode: holder, fault: isDrained ? "it is drained" : problem,
    impact: problem == nil || isDrained ? .harmless : .outage, addresses: [ip(39)], isInstalled: state == .active,
    checks: problem == nil ? .passing : .failing)
  let problems = [problem.map { Problem(.tracker, $0) }, isDrained ? drain : nil].compactMap(\.self)
  let report = NodeReport(
    version: "0.1.0", digest: digest, health: NodeHealth(isHealthy: problems.isEmpty, problems: problems),
    isDrained: isDrained, isStopped: isStopped, roles: [role])
  return ClusterView.KnownReport(report: report, age: age, unchanged: unchanged)
}

extension ClusterView {
  /// The nodes that `drain` and `move` would refuse for another reason than their health.
  var refusedNodes: [String] {
    let readiness = summary.addresses[0].readiness
    return readiness.concerns.keys.sorted().filter {
      readiness.obstacles(of: $0, to: .handover).contains { !$0.isUnfit }
    }
  }
}

extension NodeReport {
  /// The report as another node decodes it.
  var received: NodeReport? { ReportMessage(decoding: ReportMessage(report: self).encoded)?.report }
}
