// What a drain, a move, and a reload do before the node gets the command, and the facts that they should find.

import Failover
import NetworkTypes
import RouterTypes
import Status
import VRRP

extension Simulation {
  /// Drops all events that were scheduled and have not happened yet.
  public mutating func cancelIncidents() { queue.removeIncidents() }

  /// Asks a node's gate, and gets it new evidence. This takes virtual time.
  ///
  /// - Parameter repeats: whether to ask again while the refusal may end soon, as vipctl does.
  /// - Returns: the last verdict, which is of this moment; nil if that node's vipd takes no commands.
  public mutating func ask(_ command: HandoverGate.Command, on name: String, repeats: Bool) -> HandoverVerdict? {
    isInquiring = true
    defer { isInquiring = false }
    for node in hosts.indices { wakeMonitor(on: node) }
    let start: Instant = now
    while let verdict = inquire(about: command, on: networks.number(of: name)) {
      guard repeats, verdict.awaitedCondition != nil, Inquiry.repeats(after: now - start) else { return verdict }
      skip(Inquiry.backoff)
    }
    return nil
  }

  /// Performs the steps of an `Inquiry`. Simulated checks take no time.
  private mutating func inquire(about command: HandoverGate.Command, on node: Int) -> HandoverVerdict? {
    var inquiry = Inquiry()
    while let vipd = hosts[node].vipd, !hosts[node].isFrozen, !hosts[node].isStopping {
      let monitor: ClusterMonitor = hosts[node].monitoring.monitor
      let view: ClusterView = monitor.view(from: snapshot(of: vipd, on: node), history: hosts[node].history).view
      let step = inquiry.step(of: command, on: vipd, in: view, slowestRun: .zero, at: now)
      if step.requestsRecheck {
        let uptime: Duration = uptime(on: node)
        hosts[node].monitoring.monitor.requestRecheck(atUptime: uptime)
        wakeMonitor(on: node)
      }
      guard let wait = step.wait else { return step.verdict }
      skip(wait)
    }
    return nil
  }

  /// Advances by this time, and discards the trace.
  public mutating func skip(_ duration: Duration) {
    let end: Instant = now + duration
    while next(until: end) != nil {}
  }
}

extension Simulation {
  /// A reason why a host would not serve the clients of a virtual router. It is a fact of the simulated host, whether or
  /// not vipd has noticed it.
  ///
  /// Faults of which vipd can have no evidence are not among these: a closed port without `verify`, a spoofing filter,
  /// and a cut between a host and a client.
  public enum Fault: Sendable, Hashable {
    case noLink
    case firewall
    case closedPort
    case lostRoute
    case failingCheck(String)
  }

  /// The faults of each host whose vipd runs a virtual router. A plain peer has none, since it does not report them.
  ///
  /// A lost default route is no fault if the present holder has none either. Nor is a standby's closed port if no node can
  /// connect to the holder's own address, because the service may then listen only on the virtual one.
  public func faults(in vrid: VRID) -> [String: [Fault]] {
    let needsRoute: Bool = hosts.contains { $0.hasDefaultRoutes && $0.held[vrid]?.places.isEmpty == false }
    let holders: [Int] = hosts.indices.filter { hosts[$0].held[vrid]?.places.isEmpty == false }
    let needsPort: Bool = holders.contains { isPortReached(on: $0, in: vrid) }
    var all: [String: [Fault]] = [:]
    for (node, host) in hosts.enumerated() {
      guard let router = host.vipd?.routers[vrid]?.configuration else { continue }
      let interfaces: [Int] = router.addresses.map { $0.interface.map(networks.interface) ?? 1 }
      var faults: [Fault] = router.trackers.map(\.tracker).filter(host.fails).map(Fault.failingCheck)
      if !interfaces.allSatisfy({ hasLink(node, on: $0) }) { faults.append(.noLink) }
      if host.hasFirewall { faults.append(.firewall) }
      if router.demotionStep != nil, !host.isPortOpen, needsPort || holders.contains(node) {
        faults.append(.closedPort)
      }
      if needsRoute, host.routeOwnership.isOwn, !host.hasDefaultRoutes { faults.append(.lostRoute) }
      all[host.name] = faults
    }
    return all
  }

  private func isPortReached(on node: Int, in vrid: VRID) -> Bool {
    hosts.indices.contains { other in
      guard let own = hosts[other].vipd?.routers[vrid]?.configuration.firstAddresses[hosts[node].name] else {
        return false
      }
      return canConnect(from: other, to: node, on: 1, in: own.map(\.family))
    }
  }

  /// The hosts whose kernel has addresses of a virtual router.
  public func holders(of vrid: VRID) -> [String] {
    hosts.filter { $0.held[vrid]?.places.isEmpty == false }.map(\.name)
  }

  /// Whether nothing is wrong with any host's service, not even something that is no ``Fault``.
  public var areServicesIntact: Bool {
    let areHostsIntact: Bool = hosts.allSatisfy { host in
      let hasLostRoute: Bool = host.hasShownDefaultRoutes && !host.hasDefaultRoutes
      let failsCheck: Bool = host.configurations.trackerNames.contains(where: host.fails)
      return host.isPortOpen && !host.hasSpoofingFilter && !hasLostRoute && !failsCheck
    }
    return areHostsIntact && unknownHosts.isEmpty
  }
}

extension Host {
  /// Whether a check's last run has failed, its next one will, or it has not passed `rise` runs since it was down.
  fileprivate func fails(_ tracker: String) -> Bool {
    guard let check = checks[tracker] else { return trackers[tracker] == false }
    return check.failingRuns > 0 || check.hasPassed == false || check.last?.isUp == false
  }
}
