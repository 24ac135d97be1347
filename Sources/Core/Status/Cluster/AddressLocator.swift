import Failover
import NetworkTypes
import TextOutput
import VRRP

/// Finds where a virtual router's addresses are. The election names the holder and the successor, and the nodes'
/// reports add the details.
struct AddressLocator {
  private let cluster: ClusterReports
  private let election: ElectionState
  private let members: [ReportedRole]
  private let readiness: Readiness

  init(of election: ElectionState, in cluster: ClusterReports, readiness: Readiness) {
    self.cluster = cluster
    self.election = election
    self.readiness = readiness
    members = cluster.reportedRoles(of: election.name)
  }

  private var router: String { election.name }

  /// Where the addresses are. ``ClusterView`` adds their state, and what it knows from the history.
  var location: AddressSummary {
    // Name no holder while this node is cut off, because everything that it has heard is out of date.
    let holders = cluster.isCutOff ? [] : election.holders
    let since = members.first { $0.node == holders.first && $0.state == .active }?.since
    let holderRole = holders.first.flatMap { cluster.member($0, in: router)?.role }
    return AddressSummary(
      virtualRouter: router, addresses: shownAddresses, holders: holders, since: since,
      successor: successorStatus(holders: holders), state: .unknown, checks: holderRole?.checks,
      outsideView: outsideView(holders: holders, tenure: since), isPinned: holderRole?.isPinned ?? false,
      movesLastHour: 0, areHooksUnfinished: election.areHooksUnfinished,
      outlook: election.outlook, readiness: readiness)
  }

  /// The addresses without prefix lengths. Link-local ones are shown only if there are no others.
  private var shownAddresses: [String] {
    let global = election.addresses.filter { !$0.isLinkLocal }
    return (global.isEmpty ? election.addresses.uniqued : global).map(\.description)
  }

  // MARK: The outside view

  /// What the standbys see of the addresses; nil without `verify`.
  private func outsideView(holders: [String], tenure: Duration?) -> OutsideView? {
    let results = members.compactMap(\.role.reachability)
    guard !results.isEmpty else { return nil }
    var view = OutsideView(nodes: [:], hasSucceeded: results.contains(where: \.hasSucceeded))
    guard !holders.isEmpty else { return view }
    // Right after a move, the results may still describe the previous holder.
    if let tenure, tenure < OutsideView.settlingTime { return view }
    // A node that has just changed its role may have lacked its link a moment ago.
    let observers = members.filter { !holders.contains($0.node) && $0.since >= OutsideView.settlingTime }
    let isReached = observers.contains { $0.role.reachability?.result == .reachable }
    for observer in observers {
      // The network of a demoted or drained node may still be broken, so its failure casts no doubt on another's success.
      let isSuspect: Bool = observer.role.isDemoted || observer.known.report.isDrained
      if isReached, isSuspect, observer.role.reachability?.isFailure == true { continue }
      view.nodes[observer.node] = observer.role.reachability
    }
    // Older attempts went to the previous holder. A drained observer alone may be the one that loses packets.
    if (tenure ?? .zero) >= PacketLoss.window, let loss = OutsideView.Loss(seenBy: view.nodes),
      observers.contains(where: { loss.observers.contains($0.node) && !$0.known.report.isDrained })
    {
      view.loss = loss
    }
    return view
  }

  // MARK: The successor

  private func successorStatus(holders: [String]) -> SuccessorStatus {
    guard let holder = holders.first else { return .noHolder }
    if cluster.local.lacksKey { return .unknown(reason: "no cluster key") }
    if election.followsPrimary {
      let hasOtherCandidate = members.contains { $0.node != holder }
      return hasOtherCandidate ? .nextPrimary : .nobody(reason: reasonForNoSuccessor(of: holder))
    }
    if let next = namedSuccessor(besides: holders) {
      guard let obstacle = readiness.obstacles(of: next.node, to: .status).first else { return .ready(node: next.node) }
      return .notReady(node: next.node, reason: obstacle.words(about: next.node).cause)
    }
    if cluster.local.peers.isEmpty { return .nobody(reason: "this is the only node") }
    let reason = reasonForNoSuccessor(of: holder)
    return mayUnnamedNodeTakeOver(from: holder) ? .unknown(reason: reason) : .nobody(reason: reason)
  }

  /// Whether some node may take over although the election names no successor.
  private func mayUnnamedNodeTakeOver(from holder: String) -> Bool {
    // A node without this cluster key takes over by plain VRRP, but reports nothing.
    let others = cluster.nodeNames.filter { $0 != holder }
    if others.contains(where: cluster.mayBePlainRouter) { return true }
    // A holder that receives nothing names no successor, even if there are healthy standbys.
    return members.contains { member in
      member.node != holder && member.state == .backup && member.role.fault == nil
    }
  }

  /// The successor that the election names; nil unless it is a live Backup.
  private func namedSuccessor(besides holders: [String]) -> ReportedRole? {
    guard let name = election.successor, !holders.contains(name) else { return nil }
    return members.first { $0.node == name && $0.state == .backup }
  }

  /// Why no other node can take over.
  private func reasonForNoSuccessor(of holder: String) -> String {
    let others = cluster.nodeNames.filter { $0 != holder }
    if others.allSatisfy(cluster.hasKeyMismatch) { return "no other node has this node's cluster key" }
    let silent = others.filter(cluster.isSilent)
    if silent.count == others.count {
      let verb = silent.count == 1 ? "does" : "do"
      return "\(silent.inWords) \(verb) not answer"
    }
    let reasons = others.compactMap { node -> String? in
      if silent.contains(node) { return "\(node) does not answer" }
      guard let problem = cluster.member(node, in: router)?.role.fault else { return nil }
      return "\(node): \(problem)"
    }
    return reasons.isEmpty ? "none participates" : reasons.joined(separator: "; ")
  }
}
