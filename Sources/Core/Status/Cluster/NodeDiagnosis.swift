import NetworkTypes
import Peers
import ProblemTypes
import TextOutput

/// Collects the problems of the cluster's nodes for the status: what each one reports, or why no report of it arrives.
struct NodeDiagnosis {
  private static let firewallAdvice = "allow UDP port \(EnvelopeTransport.udpPort) between the nodes"

  let cluster: ClusterReports

  /// The problems of all nodes, or only those of this node while it is cut off.
  var problems: [Problem] {
    cluster.isCutOff ? cutOffProblems : crashLoops + cluster.nodeNames.flatMap(problems(of:)) + differentFiles
  }

  private var crashLoops: [Problem] {
    cluster.local.peers.filter(\.isInCrashLoop).map { peer in
      Problem(
        .crashLoop, node: peer.name, "vipd keeps restarting, so its health checks may not move an address",
        advice: "`journalctl --unit vipd` there shows why")
    }
  }

  private var ownName: String { cluster.local.name }

  private func problems(of node: String) -> [Problem] {
    if cluster.local.lacksKey, node != ownName { return [] }
    if cluster.hasKeyMismatch(node) {
      let text = "messages in its name have a different cluster key than that of \(ownName)"
      return [
        Problem(.wrongKey, node: node, text, advice: "compare the fingerprints in `vipctl status --details` on both")
      ]
    }
    guard let known = cluster.reports[node], !cluster.isSilent(node) else {
      guard let silence = silence(of: node) else { return [] }
      return [silence]
    }
    var problems = reportedProblems(in: known.report, of: node)
    if node == ownName, let rejection = cluster.local.file.rejected {
      problems += rejection.split(separator: "\n").map { line in
        Problem(.notReloaded, node: node, "the last reload was rejected: \(line)")
      }
    }
    if let seconds = known.clockError { problems.append(Problem(clockError: seconds, of: node)) }
    return problems
  }

  /// The problems in a node's report, with the severity and the advice that follow from the cluster's state.
  private func reportedProblems(in report: NodeReport, of node: String) -> [Problem] {
    let held = cluster.local.elections.filter { $0.holders.contains(node) }.map(\.name)
    // Drop this node's generic warning about a rejected reload, because `problems(of:)` adds the actual errors.
    let shown = report.health.problems.filter { node != ownName || $0 != .rejectedReload }
    return shown.map { reported in
      // Only what travels between the nodes counts, so that all of them come to the same summary.
      var problem = reported.asReported
      problem.node = node
      // If the same check passes on another node, its keys are right.
      if problem.kind == .tracker, passesOnAnyNode(tracker: problem.subject) { problem.fix.advice = nil }
      if problem.kind == .drainedNode { problem.text += closedPortWarning(for: node) }
      let isOnHolder = held.contains { $0 == problem.virtualRouter }
      if isOnHolder, problem.kind.isCriticalOnHolder { problem.severity = .critical }
      return problem
    }
  }

  /// The end of the sentence about a drained node to which the addresses should not fail back; empty for other nodes.
  private func closedPortWarning(for node: String) -> String {
    let affected = cluster.local.elections.filter { cluster.closedNodes(in: $0).contains(node) }
    let ports = affected.map(\.verifiedPortInWords).uniqued
    guard !ports.isEmpty else { return "" }
    let verb = ports.count == 1 ? "is" : "are"
    return "; \(ports.inWords) \(verb) closed there, so clients may get no answer if it takes over"
  }

  private func passesOnAnyNode(tracker name: String?) -> Bool {
    cluster.liveNodes.flatMap(\.known.report.trackers).contains { $0.name == name && $0.up }
  }

  /// One warning if the live nodes' configurations differ. It names the minority first, and is the same on all nodes.
  private var differentFiles: [Problem] {
    let groups = cluster.liveNodes.map(\.known.report.digest).uniqued.map { digest in
      cluster.liveNodes.filter { $0.known.report.digest == digest }.map(\.name)
    }
    guard groups.count > 1, cluster.haveReportsSettled, let majority = groups.max(by: { $0.count < $1.count }) else {
      return []
    }
    let others = cluster.liveNodes.map(\.name).filter { !majority.contains($0) }
    return [
      Problem(
        .differentFiles, "the configuration of \(others.inWords) differs from that of \(majority.inWords)",
        advice: "`vipctl edit` shows the difference, and gives all nodes the same file")
    ]
  }

  // MARK: Nodes that do not report

  /// The problem of a node whose reports do not arrive; nil if the node may only be about to start.
  private func silence(of node: String) -> Problem? {
    let isAdvertising = cluster.local.peers.contains { peer in
      guard peer.name == node, let lastHeard = peer.lastAdvertisement else { return false }
      return lastHeard < PeerTiming.peerTimeout
    }
    guard let known = cluster.reports[node] else { return noMessages(from: node, isAdvertising: isAdvertising) }
    let isLongOverdue = known.age >= PeerTiming.gracePeriod + PeerTiming.peerTimeout
    if isAdvertising, isLongOverdue { return noMessages(from: node, isAdvertising: true) }

    let age = known.age.ageInWords
    if known.report.isStopped {
      return Problem(.stoppedNode, node: node, "vipd was stopped \(age) ago", advice: "check vipd there")
    }
    return Problem(
      .silentNode, node: node, "it stopped answering \(age) ago",
      advice: "check its host and its link; if both work, run `vipctl status` there")
  }

  /// The problem of a node that seems to run no vipd; nil while its first report may still arrive.
  private func noMessages(from node: String, isAdvertising: Bool) -> Problem? {
    guard !cluster.awaitedNodes.contains(node) else { return nil }
    if isAdvertising {
      return Problem(
        .plainVRRP, node: node, "it advertises, but no vipd messages arrive from it, so its health is unknown",
        advice: "if it runs vipd with the cluster key, \(Self.firewallAdvice)")
    }
    return Problem(
      .plainVRRP, node: node, "no vipd messages have arrived from there, so it is unknown whether it would take over",
      advice: "start vipd there; if it runs with the cluster key, \(Self.firewallAdvice)")
  }

  /// This node's problems while it is cut off. If the host lacks the node's address, that is the cause.
  private var cutOffProblems: [Problem] {
    let own = problems(of: ownName)
    var cutOff = Problem(
      .cutOff, severity: .critical, node: ownName, "it is cut off from the other nodes, which may still be serving",
      advice: cluster.local.peers.first.map { peer in "ask \(peer.name), \(peer.address)" })
    if let address = own.first(where: { $0.kind == .nodeAddress })?.address {
      cutOff.kind = .nodeAddress
      cutOff.address = address
      cutOff.text = "no interface has this node's address \(address)"
      cutOff.fix.advice = "`ip -brief address` shows the links and their addresses"
    }
    return [cutOff] + own.filter { $0.kind != .nodeAddress }
  }
}

extension Problem {
  /// The warning that the times in a node's logs cannot be compared with this host's.
  public init(clockError seconds: Int, of node: String) {
    let difference = "\(Duration.seconds(seconds.magnitude).inWords) \(seconds > 0 ? "ahead of" : "behind")"
    self.init(.clockSkew, node: node, "its clock is about \(difference) this host's", advice: "`timedatectl` on both")
  }
}
