// What the nodes' port surveys say about the standbys, for the status and for the commands that move addresses.

import Failover
import TextOutput

extension ClusterReports {
  /// The healthy standbys whose port is closed at the moment.
  func closedStandbys(in election: ElectionState) -> [ClosedPortWatch.Standby] {
    closedNodes(in: election)
      .filter { member($0, in: election.name)?.isHealthyStandby == true }
      .map { ClosedPortWatch.Standby(node: $0, virtualRouter: election.name) }
  }

  /// The nodes whose port is closed at the moment, while the holder's is open.
  func closedNodes(in election: ElectionState) -> [String] {
    guard election.failsOver, !election.followsPrimary, isHolderOpen(in: election) else { return [] }
    return nodeNames.filter { portState(of: $0, in: election.name) == .closed }
  }

  /// Unless the holder's own address accepts connections, the service may listen only on the virtual address.
  func isHolderOpen(in election: ElectionState) -> Bool {
    election.holders.allSatisfy { portState(of: $0, in: election.name) == .open }
  }

  /// The nodes whose port is closed, if this node is the last healthy one whose port is open; otherwise nil.
  ///
  /// The result does not depend on this node's role, so that it stays valid while the addresses fail back.
  func closedPeers(in election: ElectionState) -> Readiness.ClosedPeers? {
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
    return Readiness.ClosedPeers(port: election.verifiedPortInWords, nodes: closed)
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
