// The one place that builds this node's report.

import Failover
import NetworkTypes
import ProblemTypes
import RouterTypes
import TextOutput
import VRRP

extension StatusSnapshot {
  public var report: NodeReport {
    let trackers = trackers.map { tracker in
      NodeReport.Tracker(name: tracker.name, up: tracker.up, detail: tracker.up ? nil : tracker.detail)
    }
    return NodeReport(
      version: version, digest: file.digest, health: health, isDrained: node.conditions.drain != nil,
      isStopped: isStopped, roles: routers.map(role(in:)), trackers: trackers, restartObstacle: file.restartObstacle)
  }

  // MARK: The node

  /// A node is healthy if it participates in all its virtual routers, and has no problems of its own.
  private var health: NodeHealth {
    var faults = [drainProblem].compactMap(\.self) + diagnosis.problems
    faults += trackers.filter(\.isFailing).map(problem(of:))
    faults += hooks.compactMap { $0.problem(wallClock: wallClock) }
    faults += self.faults
    faults += routers.compactMap(demotionProblem(in:))
    var warnings = file.rejected == nil ? [] : [Problem.rejectedReload]
    warnings += hooks.compactMap(\.scriptProblem) + diagnosis.foreignProblems + self.warnings
    warnings += diagnosis.placementWarnings + routers.compactMap(withheldFailbackProblem(in:)) + lostRouteProblems
    let checksPass = trackers.allSatisfy { $0.up || $0.showsReplica }
    return NodeHealth(isHealthy: faults.isEmpty && checksPass, problems: faults + warnings)
  }

  private func problem(of tracker: TrackerStatus) -> Problem {
    let grace = diagnosis.isIgnored(tracker: tracker.name) ? "; that is \(MessageFormatter.graceExplanation)" : ""
    return Problem(
      .tracker, subject: tracker.name, "\(tracker.name) fails: \(tracker.detail)\(grace)", advice: tracker.advice)
  }

  /// The warning while the node is drained: `drained by an admin for another 29 min, until 2026-03-01 02:16 UTC`.
  private var drainProblem: Problem? {
    guard let drain = node.conditions.drain else { return nil }
    var text = "drained by an admin"
    if let end = drain.end {
      let remaining = end - now
      // Round up to whole minutes, so that the report does not change every second.
      let minutes = remaining.components.seconds / 60 + 1
      text += " for another \(Duration.seconds(minutes * 60).inWords), until \((wallClock + remaining).clockTime)"
    }
    let kept = routers.filter { $0.awaitsHealthySuccessor(at: now) }.map(\.configuration.name)
    if !kept.isEmpty { text += "; until another node is healthy, it keeps \(kept.inWords)" }
    return Problem(.drainedNode, text, advice: "`vipctl resume` there when its maintenance is over")
  }

  private func demotionProblem(in router: RouterController) -> Problem? {
    guard let demotion = router.participation.demotion else { return nil }
    if demotion.kind == .closedStandby {
      let port = verifyLogs[router.configuration.name].map { "port \($0.verification.check.port)" }
      return Problem(
        .closedPort, virtualRouter: router.configuration.name, subject: port,
        "demoted, because \(demotion.cause)",
        advice: "check its service and its firewall; if it serves only the virtual address, "
          + "run `vipctl resume --force` on \(name)")
    }
    return Problem(
      .demoted, virtualRouter: router.configuration.name, "demoted, because \(demotion.cause)",
      advice: "check its service and its firewall; after the repair, run `vipctl resume` on \(name), "
        + "or wait until the demotion is ten minutes old")
  }

  private func withheldFailbackProblem(in router: RouterController) -> Problem? {
    guard router.isFailbackWithheld, let demotion = router.participation.lastDemotion else { return nil }
    return Problem(
      .withheldFailback, virtualRouter: router.configuration.name,
      "it does not take the address back, because no repair was seen since \(demotion.cause)",
      advice: "check its firewall and its switch port; after the repair, run `vipctl resume` on \(name)")
  }

  private var lostRouteProblems: [Problem] {
    IPFamily.allCases.filter { family in routers.contains { $0.routeGaps[family] == .lasting } }.map { family in
      Problem(
        .lostRoute,
        "it has lost its \(family == .ipv4 ? "IPv4" : "IPv6") default route, so it cannot answer clients behind a router",
        advice: "restore the route, or run `vipctl drain` on \(name); "
          + "if the route is gone on purpose, run `vipctl resume --force` there")
    }
  }

  // MARK: Its roles

  private func role(in router: RouterController) -> NodeReport.Role {
    let configuration = router.configuration
    let participation = router.participation
    let began = wallClock - (now - router.roleHistory.since)
    let followed = router.advertisingHolder(at: now).flatMap { router.node(at: $0.address) }
    let fault = fault(in: router)
    let addresses: [IPAddress] = configuration.addresses.map(\.ip).filter { !$0.isLinkLocal }
    let reachability = verifyLogs[configuration.name]?.reachability(at: now)
    let failed: [TrackerStatus] = failedRuns(in: router)
    return NodeReport.Role(
      name: configuration.name,
      state: router.role,
      effectivePriority: Int(router.isActive ? participation.fitness.priority : participation.priority.rawValue),
      began: UInt32(exactly: began.components.seconds),
      activeNode: router.isActive ? name : followed,
      fault: fault?.text,
      impact: fault?.impact ?? .harmless,
      isPinned: participation.isPinned,
      isDemoted: participation.demotion != nil,
      isClosed: participation.demotion?.kind == .closedStandby,
      isRepairUnproven: participation.isRepairUnproven,
      failedRuns: failed.map(\.name),
      timedOutRuns: failed.filter(\.hasTimedOut).map(\.name),
      muteStandbys: router.muteStandbys(among: node.members, at: now),
      routeGaps: router.routeGaps,
      unroutedFamilies: node.routes.unroutedFamilies(of: router),
      areHooksOnlyRetried: router.hooks.areOnlyRetried,
      addresses: addresses,
      newAddresses: router.isActive ? [] : addresses.filter { !node.newAddresses.held.contains($0) },
      isInstalled: configuration.addresses.allSatisfy { diagnosis.condition(of: $0, router).isInstalled },
      checks: checks(of: router),
      reachability: router.lacksOwnNetwork ? reachability?.withoutFailure : reachability)
  }

  func failedRuns(in router: RouterController) -> [TrackerStatus] {
    trackers.filter { tracker in
      // The limit on priorities can hide the weight of a failed check.
      let isHidden: Bool = tracker.isFailing && router.participation.fitness.isHealthy
      return (tracker.isFalling || isHidden) && router.configuration.trackers.contains { $0.tracker == tracker.name }
    }
  }

  private func checks(of router: RouterController) -> CheckSummary {
    if !failedTrackers(of: router).isEmpty { return .failing }
    return router.configuration.trackers.isEmpty ? .absent : .passing
  }

  private func fault(in router: RouterController) -> Fault? {
    if let fault = electionFault(in: router) { return fault }
    // A demotion counts as harmless, because it records a past failure. Only `verify` shows whether clients reach the
    // node now.
    return router.participation.demotion.map { demotion in
      (demotion.kind == .closedStandby ? "its port is closed" : "it is demoted", .harmless)
    }
  }

  private func electionFault(in router: RouterController) -> Fault? {
    let failed = failedTrackers(of: router)
    let isFailingHolder = router.isActive && !failed.isEmpty
    if case .drained? = router.blocker, !isFailingHolder { return ("it is drained", .harmless) }
    if case .notPrimary(let name)? = router.blocker {
      var text = "it is not the primary"
      if let tracker = trackers.first(where: { $0.name == name }) { text += ": \(tracker.detail)" }
      return (text, .outage)
    }
    // Look for pending checks separately, because the election treats a holder as healthy until its first check
    // finishes.
    let isUnchecked = failed.contains { $0.pending }
    let mayBeUnhealthy = !router.participation.fitness.isHealthy || isUnchecked
    guard mayBeUnhealthy, !failed.isEmpty else { return router.blocker.map { ($0.sentence, .outage) } }

    let worst = [Impact.outage, .unknown].first(where: failed.map(\.fault.impact).contains) ?? .harmless
    return (failed.map(\.fault.text).joined(separator: ", "), worst)
  }

  /// The trackers that this virtual router uses and that are not up, including those without a result yet.
  private func failedTrackers(of router: RouterController) -> [TrackerStatus] {
    let tracked = router.configuration.trackers.map(\.tracker)
    return trackers.filter { tracked.contains($0.name) && !$0.up }
  }
}

extension Problem {
  /// The problem that peers see after a rejected reload. It omits the errors, because they quote the cluster file.
  static let rejectedReload = Problem(
    .notReloaded, "the last reload was rejected", advice: "`vipctl status` there shows why")
}

/// Why a node is not fit to hold a virtual router's addresses, and what that means for clients.
private typealias Fault = (text: String, impact: Impact)

extension TrackerStatus {
  /// Whether this is the check for a database's primary, and has found that this node is not the primary.
  fileprivate var showsReplica: Bool { primary && !up && !pending }

  /// What follows from a tracker that is not up.
  fileprivate var fault: Fault {
    if pending { return ("\(name) is not checked yet", .unknown) }
    if elsewhere { return ("\(name) runs on other nodes", .outage) }
    // Containers continue to serve while their Swarm has no quorum.
    return ("\(name) fails", lacksQuorum ? .harmless : .outage)
  }
}
