// Translates the nodes' reports into the input of `DemotionPolicy`, and a verdict into words.

import Failover
import TextOutput
import VRRP

extension ClusterView {
  /// Everything in this view that `failover: true` acts on.
  public var policyEvidence: DemotionPolicy.Evidence {
    DemotionPolicy.Evidence(
      held: demotionEvidence, demoted: expiryEvidence,
      closedStandbys: cluster.local.elections.flatMap(cluster.closedStandbys))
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

  /// The cause of a demotion that begins now: `10.0.10.39 was unreachable: port 443 times out from web2 and web3`.
  public func causeOfDemotion(in vrid: VRID) -> String {
    let name = cluster.local.elections.first { $0.vrid == vrid }?.name
    let address = summary.addresses.first { $0.virtualRouter == name }
    guard let address, let outside = address.outsideView else { return "its address was unreachable" }
    return "\(address.affectedTitle) was unreachable: \(outside.sentence)"
  }
}

extension ClusterReports {
  /// The evidence about a virtual router's holder; nil without `failover: true`, or without exactly one known holder.
  func demotionEvidence(in election: ElectionState) -> DemotionRule.Evidence? {
    guard election.failsOver, election.holders.count == 1, let holder = member(election.holders[0], in: election.name)
    else { return nil }
    var evidence = DemotionRule.Evidence(tenure: holder.since)
    evidence.isDemoted = holder.role.isDemoted
    evidence.isAddressOwner = holder.role.effectivePriority == Priority.addressOwner.rawValue
    evidence.followsPrimary = election.followsPrimary
    evidence.hasFailedCheck = holder.role.checks == .failing
    evidence.areHooksUnfinished = election.areHooksUnfinished
    for member in reportedRoles(of: election.name) {
      // While a change of the addresses is rolled out, a standby may try an address that the holder does not have.
      let hasSameAddresses = Set(member.role.addresses) == Set(holder.role.addresses)
      if member.node != holder.node {
        var result = member.verifyResult
        if result == .cannotConnect, !hasSameAddresses { result = .unknown }
        evidence.standbys.append(
          .init(name: member.node, result: result, reportAge: member.known.age, roleAge: member.since))
      }
      guard let reachability = member.role.reachability else { continue }
      if reachability.hasSucceeded, hasSameAddresses { evidence.wasEverReached = true }
      if let outageSurvey = reachability.outageSurvey, DemotionRule.isFresh(reportAge: member.known.age) {
        evidence.openNodes.formUnion(outageSurvey.openNodes)
      }
    }
    return evidence
  }

  /// The healthy standbys whose port is closed at the moment.
  func closedStandbys(in election: ElectionState) -> [ClosedPortWatch.Standby] {
    closedNodes(in: election)
      .filter { member($0, in: election.name)?.isHealthyStandby == true }
      .map { ClosedPortWatch.Standby(node: $0, virtualRouter: election.name) }
  }

  /// The nodes whose port is closed at the moment, while the holder's is open.
  func closedNodes(in election: ElectionState) -> [String] {
    guard election.failsOver, !election.followsPrimary else { return [] }
    // Unless the holder's own address accepts connections, the service may listen only on the virtual address.
    guard election.holders.allSatisfy({ portState(of: $0, in: election.name) == .open }) else { return [] }
    return nodeNames.filter { portState(of: $0, in: election.name) == .closed }
  }

  /// The nodes whose port is closed, if this node is the last healthy one whose port is open; otherwise nil.
  ///
  /// The result does not depend on this node's role, so that it stays valid while the addresses fail back.
  func closedPeers(in election: ElectionState) -> HandoverRisks.ClosedPeers? {
    guard election.failsOver, !election.followsPrimary else { return nil }
    guard let own = member(local.name, in: election.name), own.isHealthy else { return nil }
    let ownPort = portState(of: own.node, in: election.name)
    // The addresses can fail back to a node that has just started, and has not tested this node's port yet.
    let mayTurnOutOpen = ownPort == .unknown && isSurveyAwaited(in: election)
    guard ownPort == .open || mayTurnOutOpen else { return nil }

    // The holder's own address is closed too if the service listens only on the virtual one, or behind an allow-list.
    let members = reportedRoles(of: election.name)
    let reachesAddress = [.reachable, .unreliable].contains(own.role.reachability?.result)
    let wasEverReached = members.contains { $0.role.reachability?.hasSucceeded == true }
    guard !reachesAddress, wasEverReached else { return nil }

    let candidates = election.holders + members.filter(\.isHealthy).map(\.node)
    let liveNodes = (election.holders + members.map(\.node)).uniqued
    let closed = liveNodes.filter { portState(of: $0, in: election.name) == .closed }
    guard !closed.isEmpty, candidates.allSatisfy({ $0 == own.node || closed.contains($0) }) else { return nil }
    return HandoverRisks.ClosedPeers(port: election.verifiedPortInWords, nodes: closed)
  }

  /// The nodes that may join ``closedNodes(in:)`` once a vipd that has just started has made its first survey.
  func unsurveyedNodes(in election: ElectionState) -> [String] {
    guard election.failsOver, !election.followsPrimary else { return [] }
    guard isSurveyAwaited(in: election) else { return [] }
    return nodeNames.filter { !election.holders.contains($0) && portState(of: $0, in: election.name) != .open }
  }

  private func isSurveyAwaited(in election: ElectionState) -> Bool {
    // Hellos do not say when a vipd has started, but its role began no earlier.
    var ages = election.memberRoles.mapValues { min($0.since, local.uptime) }
    ages[local.name] = local.uptime
    return ages.contains { node, age in
      age < PortSurvey.maxDelay && member(node, in: election.name)?.role.reachability?.portSurvey == nil
    }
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
