// The helper's part of `verify`, in virtual time. Only the connections are modeled, and they take no time.

import Configuration
import Failover
import NetworkTypes
import RouterTypes
import Status
import VRRP

extension Simulation {
  /// The port of `verify` in all simulated files.
  private static let port: UInt16 = 443

  /// Lets each running node make its attempts and surveys of this second.
  mutating func verify() {
    queue.add(.verify, at: now + ClusterConfiguration.Verification.interval)
    for node in hosts.indices where !hosts[node].isFrozen {
      guard let vipd = hosts[node].vipd else { continue }
      let old = exchange(&hosts[node].monitoring.verifyLogs, with: [:])
      for router in vipd.routers where router.configuration.demotionStep != nil && !router.isRemoved {
        let name = router.configuration.name
        var log = log(for: router.configuration, on: node, previous: old[name])
        let before = log.reachability(at: now)
        attempt(router, from: node, &log)
        survey(router, from: node, &log)
        hosts[node].monitoring.verifyLogs[name] = log
        if log.reachability(at: now) != before { wakeMonitor(on: node) }
      }
      if hosts[node].monitoring.nextPortSurvey <= now {
        hosts[node].monitoring.nextPortSurvey = now + PortSurvey.interval
      }
      let liveMembers = vipd.members.count { $0.isAlive(at: now) }
      if exchange(&hosts[node].monitoring.liveMembers, with: liveMembers) != liveMembers { wakeMonitor(on: node) }
    }
  }

  private func log(for router: VirtualRouterConfiguration, on node: Int, previous: VerifyLog?) -> VerifyLog {
    let addresses = router.addresses.map(\.ip).filter { !$0.isLinkLocal }
    var verification = ClusterConfiguration.Verification(check: .tcp(port: Self.port), addresses: addresses)
    verification.candidates = router.firstAddresses
    if let previous, previous.verification == verification { return previous }
    let wasReached = hosts[node].reachedTargets.contains(addresses)
    return VerifyLog(verification, wasReachedBeforeStart: wasReached, previous: previous)
  }

  private mutating func attempt(_ router: RouterController, from node: Int, _ log: inout VerifyLog) {
    let addresses = log.verification.addresses
    let name = router.configuration.addresses.compactMap(\.interface).first
    let interface = name.map(networks.interface) ?? 1
    let failed = addresses.filter { address in
      let holders = hosts.indices.filter { hosts[$0].holds(address) && !hosts[$0].hasSpoofingFilter }
      return !holders.contains { canConnect(from: node, to: $0, on: interface, in: [address.family]) }
    }
    var attempt: ConnectionAttempt = failed.isEmpty ? .answered : .failed("port \(Self.port) times out")
    if addresses.contains(where: hosts[node].holds) { attempt = .impossible("it has the address itself") }
    if attempt == .answered { hosts[node].reachedTargets.insert(addresses) }
    let survey = attempt.isFailure ? OutageSurvey(openNodes: surveyPorts(of: log, from: node).openNodes) : nil
    _ = log.attempts.record(
      attempt, outageSurvey: survey, failedAddresses: failed, timedOut: failed, at: now, wallClock: wallClock)
    let isTolerated: Bool = attempt.isFailure && !log.reachability(at: now).isFailure
    log.attemptBegin = isTolerated ? nil : now
  }

  private func survey(_ router: RouterController, from node: Int, _ log: inout VerifyLog) {
    let survey = surveyPorts(of: log, from: node)
    let surveysOutage = hosts[node].monitoring.outageSurveys.contains(router.vrid)
    log.outageSurvey = surveysOutage ? (OutageSurvey(openNodes: survey.openNodes), now) : nil
    let liveNodes = hosts[node].monitoring.liveNodes
    if log.portSurvey == nil || hosts[node].monitoring.nextPortSurvey <= now {
      log.portSurvey = (survey.updated(liveNodes: liveNodes), now)
      log.portSurveyBegin = now
    } else if let last = log.portSurvey?.result, let closed = last.liveClosedNodes {
      let retry = PortSurvey(openNodes: closed.filter(survey.openNodes.contains), closedNodes: [])
      log.portSurvey = (last.updated(with: retry, liveNodes: liveNodes), now)
    }
  }

  private func surveyPorts(of log: VerifyLog, from node: Int) -> PortSurvey {
    let candidates: [String: [IPAddress]] = log.verification.candidates
    let others = candidates.keys.filter { $0 != hosts[node].name }.sorted()
    let open = others.filter { name in
      canConnect(from: node, to: networks.number(of: name), on: 1, in: candidates[name, default: []].map(\.family))
    }
    return PortSurvey(openNodes: open, closedNodes: others.filter { !open.contains($0) })
  }

  func canConnect(from source: Int, to target: Int, on interface: Int, in families: [IPFamily]) -> Bool {
    let haveNetwork = [source, target].allSatisfy { hasLink($0, on: interface) && !hosts[$0].hasFirewall }
    guard source != target, haveNetwork, hosts[target].isPortOpen else { return false }
    let segment = networks.segments[interface - 1]
    return segment.reaches(target, from: source, in: families) && segment.reaches(source, from: target, in: families)
  }
}
