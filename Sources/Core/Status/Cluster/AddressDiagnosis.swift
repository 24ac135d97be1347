import Failover
import NetworkTypes
import Peers
import ProblemTypes
import TextOutput
import VRRP

/// Diagnoses the addresses of one virtual router for the status: what is wrong with them, and which state they are in.
struct AddressDiagnosis {
  /// A missing holder is reported only after this many advertisement intervals plus `electionMargin`, and never before
  /// `minElectionTime`. Until then, the election may still be running.
  private static let electionIntervals = 4
  private static let electionMargin = Duration.milliseconds(500)
  private static let minElectionTime = Duration.seconds(2)

  let cluster: ClusterReports
  let election: ElectionState
  let location: AddressSummary
  /// The healthy standbys whose port has been closed for a minute.
  let closedStandbys: [String]

  private var router: String { location.virtualRouter }
  private var members: [ReportedRole] { cluster.reportedRoles(of: router) }

  /// The problems of the addresses. A missing or failing holder hides all lesser problems.
  var problems: [Problem] {
    guard let holder = location.holders.first else {
      if cluster.isCutOff || isElecting { return [] }
      return [noHolder]
    }
    if let failure = splitBrain ?? missingAddress(on: holder) ?? severalPrimaries(besides: holder) { return [failure] }
    if let failure = unhealthyHolder(holder) { return [failure, outage(ofUnhealthy: holder)].compactMap(\.self) }
    // Prefer reporting an orphaned address: a standby with a different configuration verifies different addresses, so
    // its failed verification would only be a symptom.
    let lost: Problem? = orphanedAddress(unknownTo: holder, wasHeld: true)
    let unreachable = lost ?? failedVerification(of: holder) ?? closedSurvivor(holder)
    return [unreachable ?? orphanedAddress(unknownTo: holder, wasHeld: false), unreadyStandby].compactMap(\.self)
      + closedStandbys.map(closedPort)
  }

  /// A wrong check fails on a working holder too, so only `verify` shows when that holder stops serving clients.
  private func outage(ofUnhealthy holder: String) -> Problem? {
    guard let view = location.outsideView, view.state == .unreachable || view.loss != nil else { return nil }
    return view.problem(of: location, on: holder)
  }

  private func failedVerification(of holder: String) -> Problem? {
    guard var problem = location.outsideView?.problem(of: location, on: holder) else { return nil }
    if let loss = location.outsideView?.loss {
      problem.fix.advice = advice(forLossy: holder, seenBy: loss.observers)
      return problem
    }
    let withheld = withheldDemotion
    if let withheld { problem.text += "; `failover` does not act, because \(withheld.reason)" }
    if withheld?.hasBetterStandby == false {
      // The advice to move the address could cause an outage.
      problem.fix.advice =
        "check the service and the firewall on all nodes; if clients do get answers, "
        + "let the nodes in through the clients' firewall rule, or remove `verify`"
    } else if problem.kind == .unreachable {
      problem.fix.advice = advice(forUnreachable: holder)
    } else if problem.kind == .neverReached {
      problem.fix.advice =
        "if clients get answers, give `verify` their port in the cluster file, or let the nodes through the firewall"
    }
    return problem
  }

  private var withheldDemotion: (reason: String, hasBetterStandby: Bool)? {
    guard let evidence = cluster.demotionEvidence(in: election) else { return nil }
    guard case .withheld(let reason) = DemotionRule.verdict(on: evidence) else { return nil }
    let hasRunOutOfStandbys = evidence.isDemoted && standbyToResume == nil
    return (reason.clause, evidence.hasOpenStandby && !hasRunOutOfStandbys)
  }

  // MARK: Advice

  private func advice(forUnreachable holder: String) -> String {
    let repair = "check the service and the firewall on \(holder)"
    guard let escape = commands(toLeave: holder) else { return repair }
    // A standby whose own network is broken cannot reach a good holder either.
    return "\(repair); if clients get no answer either, \(escape)"
  }

  /// An overload looks the same, and would follow the address. So the admin decides.
  private func advice(forLossy holder: String, seenBy observers: [String]) -> String {
    // A single observer may lose the packets itself.
    let suspects: String = observers.count == 1 ? "both \(holder) and \(observers[0])" : holder
    let repair: String = "check the network card, the switch port, and the load of \(suspects)"
    guard let escape = commands(toLeave: holder) else { return repair }
    return
      "\(repair); if `ping` from a client to \(holder) loses packets too, and \(holder) is not overloaded, \(escape)"
  }

  /// How to move the addresses to a better node; nil if there is none.
  private func commands(toLeave holder: String) -> String? {
    if let standby = standbyToResume {
      // A holder that is drained or demoted hands over as soon as a standby is healthy.
      let needsDrain = cluster.member(holder, in: router)?.role.fault == nil
      return advice(toResume: standby) + (needsDrain ? ", and then `vipctl drain` on \(holder)" : "")
    }
    let obstacles: [Concern] = location.next.map { location.readiness.obstacles(of: $0, to: .rescue) } ?? []
    if obstacles.contains(where: { !$0.isUnfit }) {
      return location.readiness.alternatives.first.map { "`vipctl move \($0)` moves the address" }
    }
    let mayAcceptDrain = members.contains(where: \.isHealthyStandby) || location.successor.isUnknown
    return mayAcceptDrain ? "`vipctl drain` there moves the address" : nil
  }

  /// A standby that only a demotion or a drain keeps from serving; nil if there is none, or if another one is healthy.
  private var standbyToResume: ReportedRole? {
    guard !members.contains(where: \.isHealthyStandby) else { return nil }
    let working = members.filter { member in
      guard !location.holders.contains(member.node) else { return false }
      let isFit = member.role.checks != .failing && member.role.impact == .harmless
      return isFit && cluster.portState(of: member.node, in: router) != .closed
    }
    let ready: [ReportedRole] = working.filter { concern(afterResumeOf: $0) == nil }
    let candidates: [ReportedRole] = ready.isEmpty ? working : ready
    // Prefer a demoted node, because an admin may still be working on a drained one.
    let demoted = candidates.first { $0.role.isDemoted && !$0.known.report.isDrained }
    return demoted ?? candidates.first(where: \.known.report.isDrained)
  }

  /// A demotion for a closed port counts as that concern even if the port has opened since, so it is left out.
  private func concern(afterResumeOf standby: ReportedRole) -> Concern? {
    location.readiness.obstaclesAfterResume(of: standby.node).first { $0.closedPort == nil }
  }

  private func advice(toResume standby: ReportedRole) -> String {
    let caution: String =
      concern(afterResumeOf: standby).map { " (although \($0.words(about: standby.node).cause))" } ?? ""
    let command: String = "run `vipctl resume\(standby.role.isClosed ? " --force" : "")` on \(standby.node)\(caution)"
    return standby.known.report.isDrained
      ? "\(command), provided that its maintenance is over" : "\(command) to end its demotion"
  }

  // MARK: The state

  /// The state of the addresses. Evidence of a failure comes first, and each good state needs evidence of its own.
  ///
  /// - Parameter problems: all problems of the cluster, including those of its nodes.
  func state(given problems: [Problem]) -> AddressSummary.State {
    if let failure = failureState(given: problems) { return failure }
    guard let holder = location.holders.first else { return cluster.isCutOff ? .unknown : .starting }
    if problems.contains(where: { $0.castsDoubt(on: location.addresses, of: router, heldBy: holder) }) {
      return .inDoubt
    }
    if let seenFromOutside = location.outsideView?.state { return seenFromOutside }
    guard let member = cluster.member(holder, in: router), member.state == .active, member.role.isInstalled else {
      return .unknown
    }
    if member.role.impact == .unknown { return .starting }
    return member.role.checks == .passing ? .healthy : .held
  }

  /// The state that follows from this virtual router's critical problems; nil if it has none.
  private func failureState(given problems: [Problem]) -> AddressSummary.State? {
    let kinds = problems.filter { $0.severity == .critical && $0.virtualRouter == router }.map(\.kind)
    if kinds.isEmpty { return nil }
    if kinds.contains(.noHolder) || kinds.contains(.missingAddress) { return .notHeld }
    if kinds.contains(.orphanedAddress), !election.addresses.contains(where: cluster.isHeldInAnyRouter) {
      return .notHeld
    }
    if kinds.contains(.unhealthyHolder) { return .unhealthy }
    if kinds.contains(.unreachable) { return .unreachable }
    return .inDoubt
  }

  // MARK: Without a holder

  /// Whether this node has just started or got its link back, and has not waited long enough for a holder yet.
  private var isElecting: Bool {
    let isBackup = cluster.member(cluster.local.name, in: router)?.state == .backup
    let waited = isBackup ? election.since : cluster.local.uptime
    let electionTime = election.interval * Self.electionIntervals + Self.electionMargin
    return waited < max(Self.minElectionTime, electionTime)
  }

  /// The problem that no node holds the addresses, with the cause if one is known.
  private var noHolder: Problem {
    if cluster.liveNodes.allSatisfy(\.known.report.isDrained) {
      let text = "no node holds it: every node is drained"
      return location.problem(.noHolder, .critical, text, advice: "`vipctl resume` on one of them")
    }
    guard let causes = causesOfAllNodes else { return location.problem(.noHolder, .critical, "no node holds it now") }
    return location.problem(
      .noHolder, .critical, "no node holds it (\(causes))", advice: standbyToResume.map(advice(toResume:)))
  }

  /// Why each node cannot hold the addresses; nil if no node reports a cause.
  private var causesOfAllNodes: String? {
    let causes = members.compactMap { member in
      member.role.fault.map { fault in "\(member.node): \(fault)" }
    }
    return causes.isEmpty ? nil : causes.joined(separator: "; ")
  }

  // MARK: Problems of the holder

  private var splitBrain: Problem? {
    guard location.holders.count > 1 else { return nil }
    return location.problem(
      .severalHolders, .critical, "\(location.holders.inWords) hold it at the same time",
      advice: "`vipctl doctor` on each shows what it receives")
  }

  /// The problem that this node is the holder, but its kernel lacks one of the addresses.
  private func missingAddress(on holder: String) -> Problem? {
    guard holder == cluster.local.name, let missing = election.missing else { return nil }
    var text = "\(holder) holds it, but \(missing.address) is not on the host"
    if let cause = missing.cause { text += ": \(cause)" }
    var problem = location.problem(.missingAddress, .critical, text)
    problem.address = missing.address.ip.description
    return problem
  }

  /// The problem that the check for a database's primary passes on a standby too.
  private func severalPrimaries(besides holder: String) -> Problem? {
    guard election.followsPrimary else { return nil }
    // A node whose primary check fails does not participate, so each Backup is a primary too. Backups that are new do
    // not count: in a switchover, the check may pass on two nodes for a moment.
    let others = members.filter { $0.state == .backup && $0.since > PeerTiming.peerTimeout }.map(\.node)
    guard !others.isEmpty else { return nil }
    let verb = others.count == 1 ? "is" : "are"
    let text = "\(holder) holds it, but \(others.inWords) \(verb) the primary too"
    return location.problem(.severalPrimaries, .critical, text, advice: "check the database's replication now")
  }

  private func unhealthyHolder(_ holder: String) -> Problem? {
    guard let role = cluster.member(holder, in: router)?.role else { return nil }
    guard role.impact == .outage, let cause = role.fault else { return nil }
    let text = "\(holder) holds it, but \(cause)"
    guard let standby = standbyToResume else {
      return location.problem(.unhealthyHolder, .critical, "\(text); \(reasonToStay(of: role))")
    }
    let condition = standby.known.report.isDrained ? "drained" : "demoted"
    return location.problem(
      .unhealthyHolder, .critical, "\(text); \(standby.node) passes its checks, but is \(condition)",
      advice: "if clients get no answer, \(advice(toResume: standby))")
  }

  /// The problem that no node is left to test a demoted holder, whose port was closed at the last test.
  private func closedSurvivor(_ holder: String) -> Problem? {
    guard members.map(\.node) == [holder], let demotion = election.demotion else { return nil }
    let lastReport = cluster.reports.filter { $0.key != holder }.values.min { $0.age < $1.age }?.report
    let lastSurvey = lastReport?.roles.first { $0.name == router }?.reachability?.portSurvey
    guard demotion.kind == .closedStandby || lastSurvey?.closedNodes.contains(holder) == true else { return nil }
    let port = election.verifiedPortInWords
    return Problem(
      .closedPort, severity: .critical, node: holder, virtualRouter: router, subject: port,
      "it holds the address, but no other node could connect to \(port) there at the last test",
      advice: "check its service and its firewall; if clients get answers, run `vipctl resume --force` on \(holder)")
  }

  /// Why an unhealthy holder still has the addresses.
  private func reasonToStay(of holder: NodeReport.Role) -> String {
    guard case .ready = location.successor else { return "no other node is better" }
    let standbys = members.filter { $0.state == .backup }.map(\.role)
    let isOutranked = standbys.contains { $0.effectivePriority > holder.effectivePriority }
    return isOutranked ? "it has not handed over yet" : "its weight is too small to move it"
  }

  /// Reports an address that a standby's configuration has, but no node holds. Clients have lost it if it was ever held.
  /// Otherwise it is being rolled out.
  private func orphanedAddress(unknownTo holder: String, wasHeld: Bool) -> Problem? {
    guard let held = cluster.member(holder, in: router)?.role.addresses, !held.isEmpty else { return nil }
    for member in members {
      let lacking: Set<IPAddress> = Set(member.role.addresses).subtracting(held)
      let orphans: Set<IPAddress> =
        wasHeld ? lacking.subtracting(member.role.newAddresses) : lacking.intersection(member.role.newAddresses)
      guard let address = orphans.filter({ !cluster.isHeldInAnyRouter($0) }).min() else { continue }
      return Problem(
        .orphanedAddress, severity: wasHeld ? .critical : .warning, virtualRouter: router, address: address.description,
        "no host has \(address): it is in the file of \(member.node), but not in that of the holder \(holder)",
        advice: "`vipctl edit` gives all nodes the same file")
    }
    return nil
  }

  // MARK: Problems of the successor

  private func closedPort(on standby: String) -> Problem {
    let port = election.verifiedPortInWords
    return Problem(
      .closedPort, node: standby, virtualRouter: router, subject: port,
      "no other node can connect to \(port) there, so clients may get no answer if it takes over",
      advice: Concern.closedPortAdvice)
  }

  private var unreadyStandby: Problem? {
    guard case .notReady(let next, let reason?) = location.successor, !location.isSuccessorClosed else { return nil }
    // The other concerns are among the node's problems, or join them if they last. An expired demotion has ended by itself.
    switch location.readiness.obstacles(of: next, to: .status).first {
    case .noIPContact, .mute, .missesAdvertisements, .missingAddress: break
    default: return nil
    }
    var problem = location.problem(.unreadyStandby, .warning, "\(next) is next, but \(reason)")
    problem.subject = next
    return problem
  }
}

extension Problem {
  /// Whether clients may get no answer from the holder: another host has the address too, the holder receives nothing, or
  /// its Swarm service has no task.
  func castsDoubt(on addresses: [String], of router: String, heldBy holder: String) -> Bool {
    var concernsAddress: Bool { addresses.contains { $0 == address } }
    return switch kind.doubt {
    case .virtualRouter: virtualRouter == router
    case .address: concernsAddress
    case .addressOnStandby: node != holder && concernsAddress
    case .wholeHolder: node == holder && virtualRouter == nil
    case nil: false
    }
  }
}
