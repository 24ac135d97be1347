// Adds the details from the nodes' reports to the holder and the successor that the election names.

import NetworkTypes
import Peers
import ProblemTypes
import TextOutput
import VRRP

struct AddressLocator {
  private let cluster: ClusterReports
  private let election: ElectionState
  private let members: [ReportedRole]

  init(of election: ElectionState, in cluster: ClusterReports) {
    self.cluster = cluster
    self.election = election
    members = cluster.members(of: election.name)
  }

  private var router: String { election.name }

  /// The virtual router's summary, except for its `state`, which ``AddressDiagnosis`` judges.
  var summary: AddressSummary {
    // While this node is cut off, all that it has heard is out of date.
    let holders = cluster.isCutOff ? [] : election.holders
    let since = members.first { $0.node == holders.first && $0.state == .active }?.since
    var summary = AddressSummary(
      virtualRouter: router, addresses: shownAddresses, holders: holders, since: since, next: nil, isReady: false)
    summary.service = election.service
    summary.outsideView = outsideView(of: summary)
    guard let holder = holders.first else { return summary }
    if let role = cluster.member(holder, in: router)?.role {
      summary.checks = role.checks
      summary.isPinned = role.isPinned
    }
    addSuccessor(of: holder, to: &summary)
    return summary
  }

  /// The addresses without prefix lengths. Link-local ones are shown only if there are no others.
  private var shownAddresses: [String] {
    let global = election.addresses.filter { !$0.isLinkLocal }
    return (global.isEmpty ? election.addresses.uniqued : global).map(\.description)
  }

  // MARK: The outside view

  /// What the standbys see of the addresses; nil without `verify`.
  private func outsideView(of summary: AddressSummary) -> OutsideView? {
    let results = members.compactMap(\.role.reachability)
    guard !results.isEmpty else { return nil }
    var view = OutsideView(nodes: [:], hasSucceeded: results.contains(where: \.hasSucceeded))
    guard !summary.holders.isEmpty, !summary.hasJustMoved else { return view }
    let observers = members.filter { !summary.holders.contains($0.node) && isReliableObserver($0) }
    let isReached = observers.contains { $0.role.reachability?.result == .reachable }
    for observer in observers {
      // A demoted node's network may still be broken, so its failure casts no doubt on another node's success.
      if isReached, observer.isDemoted, observer.role.reachability?.isFailure == true { continue }
      view.nodes[observer.node] = observer.role.reachability
    }
    return view
  }

  /// Whether a node's result of `verify` says something about the holder. A node that has just changed its role may
  /// have lacked its link a moment ago.
  private func isReliableObserver(_ member: ReportedRole) -> Bool {
    !member.failsBecauseOfOwnNetwork && member.since >= OutsideView.settlingTime
  }

  // MARK: The successor

  /// Fills in which node is next, whether it is ready, and why not.
  private func addSuccessor(of holder: String, to summary: inout AddressSummary) {
    if cluster.lacksKey {
      summary.isNextUnknown = true
      summary.reason = "no cluster key"
    } else if election.followsPrimary {
      summary.isReady = members.contains { $0.node != holder }
      summary.reason = summary.isReady ? nil : reasonForNoSuccessor(of: holder)
    } else if let next = namedSuccessor(besides: summary.holders) {
      summary.next = next.node
      summary.reason = obstacle(for: next, toReplacing: holder, isSplitBrain: summary.holders.count > 1)
      summary.isReady = summary.reason == nil
    } else if cluster.local.peers.isEmpty {
      summary.reason = "this is the only node"
    } else {
      // A node without this cluster key takes over by plain VRRP, but reports nothing.
      let others = cluster.nodeNames.filter { $0 != holder }
      // And a holder that receives nothing names no successor, although there are standbys.
      let hasStandby = members.contains { member in
        member.node != holder && member.state == .backup && member.role.fault == nil
      }
      let mayStandbyTakeOver = hasStandby && election.quorum == nil
      if others.contains(where: cluster.mayBePlainRouter) || mayStandbyTakeOver {
        summary.isNextUnknown = true
      }
      summary.reason = reasonForNoSuccessor(of: holder)
    }
  }

  /// The successor that the election names; nil unless it is a Backup that answers.
  private func namedSuccessor(besides holders: [String]) -> ReportedRole? {
    guard let name = election.successor, !holders.contains(name) else { return nil }
    return members.first { $0.node == name && $0.state == .backup }
  }

  /// Why the successor is not ready; nil if it is ready.
  private func obstacle(for next: ReportedRole, toReplacing holder: String, isSplitBrain: Bool) -> String? {
    if let problem = next.role.fault?.text { return problem }
    if !isSplitBrain, let mismatch = mismatch(of: next, with: holder) { return mismatch }
    let quorumNeedsHolder = election.quorum?.needed.contains(holder) == true
    return quorumNeedsHolder ? "it has no majority if \(holder) fails" : nil
  }

  /// What the successor and the holder report differently; nil if they agree.
  private func mismatch(of next: ReportedRole, with holder: String) -> String? {
    // A new holder's advertisement arrives before any node has reported the move.
    let isMoveUnreported = cluster.member(holder, in: router)?.role.state == .backup
    guard cluster.haveReportsSettled, !isMoveUnreported else { return nil }
    guard receivesAdvertisements(next, holder: holder) else {
      return "it does not receive the advertisements of \(holder)"
    }
    let held = cluster.member(holder, in: router)?.role.addresses ?? []
    let lacking = held.first { !next.role.addresses.contains($0) }
    let source = election.service == nil ? "cluster file" : "configuration"
    return lacking.map { "its \(source) lacks \($0)" }
  }

  /// Whether a standby receives the advertisements of the holder, or of another node with a live report. That other
  /// node has held the addresses while the holder was paused, or the status shows it as a second holder.
  private func receivesAdvertisements(_ standby: ReportedRole, holder: String) -> Bool {
    guard let followed = standby.role.activeNode else { return false }
    return followed == holder || cluster.member(followed, in: router) != nil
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
    if silent.isEmpty, let causes = cluster.groupedCauses(of: others, in: election) { return causes }
    let reasons = others.compactMap { node -> String? in
      if silent.contains(node) { return "\(node) does not answer" }
      guard let problem = cluster.member(node, in: router)?.role.fault?.text else { return nil }
      return "\(node): \(problem)"
    }
    return reasons.isEmpty ? "none participates" : reasons.joined(separator: "; ")
  }
}
