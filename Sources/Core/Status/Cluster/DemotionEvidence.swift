// Translates the nodes' reports into the input of `DemotionPolicy`, and a verdict into words.

import Failover
import VRRP

extension ClusterView {
  /// Everything in this view that `failover: true` acts on.
  public var policyEvidence: DemotionPolicy.Evidence {
    var ownPorts: [VRID: ClosedStandbyRule.Evidence] = [:]
    for election in cluster.local.elections { ownPorts[election.vrid] = cluster.ownPortEvidence(in: election) }
    return DemotionPolicy.Evidence(
      held: demotionEvidence, demoted: expiryEvidence,
      closedStandbys: cluster.local.elections.flatMap(cluster.closedStandbys), ownPorts: ownPorts)
  }

  /// The evidence for each virtual router with `failover: true` that this node alone holds.
  var demotionEvidence: [VRID: DemotionRule.Evidence] {
    var held: [VRID: DemotionRule.Evidence] = [:]
    for election in cluster.local.elections where election.holders == [cluster.local.name] {
      held[election.vrid] = cluster.demotionEvidence(in: election)
    }
    return held
  }

  /// The evidence for each virtual router in which this node is demoted.
  var expiryEvidence: [VRID: DemotionExpiry.Evidence] {
    var demotions: [VRID: DemotionExpiry.Evidence] = [:]
    for election in cluster.local.elections {
      guard let own = cluster.member(cluster.local.name, in: election.name), own.role.isDemoted else { continue }
      demotions[election.vrid] = DemotionExpiry.Evidence(
        checksPass: own.role.checks != .failing,
        isPortOpen: cluster.portState(of: own.node, in: election.name) == .open)
    }
    return demotions
  }

  /// The demotion of this holder that begins now.
  func demotionOfHolder(in election: ElectionState) -> Demotion {
    let isOwnAddressOpen = cluster.demotionEvidence(in: election)?.openNodes.contains(cluster.local.name) == true
    let kind: Demotion.Kind = isOwnAddressOpen ? .unreachableHolder : .closedHolder
    let address = summary.addresses.first { $0.virtualRouter == election.name }
    guard let address, let outside = address.outsideView else {
      return Demotion(kind, cause: "its address was unreachable")
    }
    return Demotion(kind, cause: "\(address.affectedTitle) was unreachable: \(outside.sentence)")
  }
}

extension ClusterReports {
  /// The evidence about a virtual router's holder; nil without `failover: true`, or without exactly one known holder.
  func demotionEvidence(in election: ElectionState) -> DemotionRule.Evidence? {
    guard election.failsOver, election.holders.count == 1, let holder = member(election.holders[0], in: election.name)
    else { return nil }
    var evidence = DemotionRule.Evidence(tenure: holder.since)
    evidence.isDemoted = holder.role.isDemoted
    evidence.wasClosedStandby = holder.node == local.name && election.demotion?.kind == .closedStandby
    evidence.isAddressOwner = holder.role.effectivePriority == Priority.addressOwner.rawValue
    evidence.followsPrimary = election.followsPrimary
    evidence.hasFailedCheck = holder.role.checks == .failing
    for member in reportedRoles(of: election.name) {
      // While a change of the addresses is rolled out, a standby may try an address that the holder does not have.
      let hasSameAddresses = Set(member.role.addresses) == Set(holder.role.addresses)
      if member.node != holder.node {
        var result = member.verifyResult
        if result == .cannotConnect, !hasSameAddresses { result = .unknown }
        let isLessHealthy = election.penalties[member.node, default: .max] > election.penalties[holder.node, default: 0]
        evidence.standbys.append(
          .init(
            name: member.node, result: result, reportAge: member.known.age, roleAge: member.since,
            isLessHealthy: isLessHealthy))
      }
      guard let reachability = member.role.reachability else { continue }
      if reachability.hasSucceeded, hasSameAddresses { evidence.wasEverReached = true }
      if let outageSurvey = reachability.outageSurvey, DemotionRule.isFresh(reportAge: member.known.age) {
        evidence.openNodes.formUnion(outageSurvey.openNodes)
      }
    }
    // A failed request to a cloud explains a silent virtual address, but not a closed port on the holder's own address.
    let isRetryUnrelated: Bool = holder.role.areHooksOnlyRetried && !evidence.openNodes.contains(holder.node)
    evidence.areHooksUnfinished = election.areHooksUnfinished && !isRetryUnrelated
    return evidence
  }

  /// What the surveys say about this node's own port; nil without `failover: true`.
  func ownPortEvidence(in election: ElectionState) -> ClosedStandbyRule.Evidence? {
    guard election.failsOver, !election.followsPrimary, let own = member(local.name, in: election.name) else {
      return nil
    }
    var evidence = ClosedStandbyRule.Evidence()
    evidence.isOpen = portState(of: own.node, in: election.name) == .open
    evidence.isClosed = isLiveAndClosed(own.node, in: election.name)
    evidence.shouldServe = own.state == .backup && own.role.checks == .passing
    evidence.demotion = election.demotion?.kind
    guard let held = demotionEvidence(in: election), let holder = election.holders.first else { return evidence }
    if holder == own.node {
      if held.isReached { evidence.holder = .onlyVirtual }
    } else if held.isReached {
      if portState(of: holder, in: election.name) == .open { evidence.holder = .open }
      if isLiveAndClosed(holder, in: election.name) { evidence.holder = .onlyVirtual }
    } else if held.openNodes.contains(holder), DemotionRule.verdict(on: held) == .withheld(.noOpenStandby) {
      evidence.holder = .beyondHelp
    }
    return evidence
  }

  /// Whether no node can connect to a node's own address, and one has tried since that node's vipd is running.
  private func isLiveAndClosed(_ node: String, in router: String) -> Bool {
    let surveys = reportedRoles(of: router).compactMap(\.role.reachability?.portSurvey)
    return portState(of: node, in: router) == .closed && surveys.contains { $0.liveClosedNodes?.contains(node) == true }
  }
}

extension ReportedRole {
  fileprivate var verifyResult: DemotionRule.Standby.Result {
    guard let reachability = role.reachability else { return .unknown }
    switch reachability.result {
    case .unknown: return .unknown
    case .reachable: return .reaches
    case .unreliable: return .connects
    // A standby adds an outage survey only if it cannot connect. Without one, it has connected, but its request has
    // failed.
    case .unreachable: return reachability.outageSurvey == nil ? .connects : .cannotConnect
    }
  }
}

extension DemotionRule.Reason {
  /// The words after "`failover` does not act, because".
  var clause: String {
    switch self {
    case .followsPrimary: "the address follows the primary"
    case .addressOwner: "the holder has priority 255"
    case .alreadyDemoted: "the holder is demoted already"
    case .failedCheck: "a health check fails on the holder"
    case .unfinishedHook: "a hook is running or being retried on the holder"
    case .neverReached: "no running node has ever reached the address"
    case .noOpenStandby: "no node has reached that port on a standby either"
    }
  }
}
