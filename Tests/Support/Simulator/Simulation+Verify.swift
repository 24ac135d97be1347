// `verify: {failover: true}` in virtual time. Connections and status reports are modeled, and `DemotionPolicy` is
// the real one.

import Failover
import NetworkTypes
import Peers
import RouterTypes
import VRRP

/// One node's attempts to connect to the addresses of one virtual router.
struct VerifyAttempts: Sendable {
  private(set) var result = DemotionRule.Standby.Result.unknown
  private(set) var hasSucceeded = false
  private var failuresInARow = 0

  /// As in the daemon, one failure decides nothing.
  mutating func record(isAnswered: Bool) {
    failuresInARow = isAnswered ? 0 : failuresInARow + 1
    if isAnswered {
      hasSucceeded = true
      result = .reaches
    } else if failuresInARow >= 2 {
      result = .cannotConnect
    }
  }

  /// Drops the result when the node gets the addresses, or its vipd exits. An earlier success stays known.
  mutating func forget() {
    failuresInARow = 0
    result = .unknown
  }
}

extension Simulation {
  mutating func verify() {
    queue.add(.verify, at: now + .seconds(1))
    let running = hosts.indices.filter { hosts[$0].vipd != nil && !hosts[$0].isFrozen }
    for node in running { tryAddresses(from: node) }
    for node in running { runDemotionPolicy(on: node) }
  }

  private mutating func tryAddresses(from node: Int) {
    for vrid in hosts[node].configurations.map(\.vrid) {
      let holders = hosts.indices.filter { hosts[$0].held[vrid]?.places.isEmpty == false }
      if holders.contains(node) {
        hosts[node].verifyAttempts[vrid]?.forget()
      } else {
        let isAnswered = holders.contains { canConnect(from: node, to: $0) }
        hosts[node].verifyAttempts[vrid, default: VerifyAttempts()].record(isAnswered: isAnswered)
      }
    }
  }

  private func canConnect(from source: Int, to target: Int) -> Bool {
    let haveNetwork = [source, target].allSatisfy { hasLink($0, on: 1) && !hosts[$0].hasFirewall }
    guard source != target, haveNetwork, hosts[target].isPortOpen else { return false }
    return networks.segments[0].reaches(target, from: source) && networks.segments[0].reaches(source, from: target)
  }

  private mutating func runDemotionPolicy(on node: Int) {
    guard let vipd = hosts[node].vipd else { return }
    var held: [VRID: DemotionRule.Evidence] = [:]
    for router in vipd.routers where router.configuration.demotionStep != nil {
      if router.holders(at: now) == [hosts[node].name] { held[router.vrid] = evidence(in: router, of: vipd, on: node) }
    }
    // Closed standbys matter only to the status, which is not simulated.
    let evidence = DemotionPolicy.Evidence(held: held, demoted: expiryEvidence(of: vipd, on: node), closedStandbys: [])
    for action in hosts[node].demotions.evaluate(evidence, at: now) {
      switch action {
      case .demote(let vrid): deliver(.demotion(Demotion(cause: "it was unreachable"), in: vrid), to: node)
      case .restore(let vrid): deliver(.demotion(nil, in: vrid), to: node)
      // The modeled evidence always has the open ports.
      case .surveyOutages: break
      }
    }
  }

  private func expiryEvidence(of vipd: Node, on node: Int) -> [VRID: DemotionExpiry.Evidence] {
    var demotions: [VRID: DemotionExpiry.Evidence] = [:]
    for router in vipd.routers where router.participation.demotion != nil {
      let livePeers = vipd.members.filter { $0.isConfigured && $0.isAlive(at: now) }
      let observers = livePeers.map { networks.number(of: $0.node) }.filter { peer in
        hosts[peer].configurations.contains { $0.vrid == router.vrid }
      }
      demotions[router.vrid] = DemotionExpiry.Evidence(
        checksPass: vipd.conditions.failedTrackers(of: router.configuration).isEmpty,
        isPortOpen: observers.contains { canConnect(from: $0, to: node) })
    }
    return demotions
  }

  private func evidence(in router: RouterController, of vipd: Node, on holder: Int) -> DemotionRule.Evidence {
    let standbys = router.members.states.filter { $0.isAlive(at: now) }
    let liveNodes = [holder] + standbys.map { networks.number(of: $0.node) }
    var evidence = DemotionRule.Evidence(tenure: now - router.roleHistory.since)
    evidence.isDemoted = router.participation.demotion != nil
    evidence.isAddressOwner = router.configuration.priority == .addressOwner
    evidence.hasFailedCheck = !vipd.conditions.failedTrackers(of: router.configuration).isEmpty
    evidence.areHooksUnfinished = router.hooks.areUnfinished
    evidence.wasEverReached = liveNodes.contains { hosts[$0].verifyAttempts[router.vrid]?.hasSucceeded == true }
    for standby in standbys {
      let node = networks.number(of: standby.node)
      let result = hosts[node].verifyAttempts[router.vrid]?.result ?? .unknown
      evidence.standbys.append(
        .init(name: standby.node, result: result, reportAge: now - standby.time, roleAge: now - standby.roleBegin))
      if liveNodes.contains(where: { canConnect(from: $0, to: node) }) { evidence.openNodes.insert(standby.node) }
    }
    return evidence
  }
}
