import NetworkTypes
import Peers
import RouterTypes
import TextOutput
import VRRP

/// Judges a command that gives addresses away: it asks the election who would get them, and the policy about that node.
///
/// Whether that node is fit comes from its hellos, which are ahead of the reports just after a `vipctl resume`.
public struct HandoverGate {
  public enum Command: Sendable {
    case drain
    case move([VRID], to: String)
    /// A cluster file takes this node out of these virtual routers, and leaves these nodes in each.
    ///
    /// - Parameter isRollout: whether `vipctl apply` asks, which removes the standbys before the holder.
    case removal([VRID: Set<String>], isRollout: Bool)
  }

  private typealias Reason = HandoverVerdict.Reason

  private let node: Node
  private let readiness: [VRID: Readiness]
  private let now: Instant

  /// - Parameter readiness: it may be older than the node's roles, if the addresses have just moved.
  public init(of node: Node, given readiness: [VRID: Readiness], at now: Instant) {
    self.node = node
    self.readiness = readiness
    self.now = now
  }

  public func verdict(on command: Command) -> HandoverVerdict {
    switch command {
    case .drain:
      return HandoverVerdict(
        reasons: node.routers.flatMap(reasonsAgainstDrain),
        hasUnknownSuccessor: node.routers.contains { $0.isActive && successorIfDrained(in: $0) == .plainVRRP })
    case .move(let vrids, let target):
      return HandoverVerdict(reasons: vrids.flatMap { reasonsAgainstMove(of: $0, to: target) })
    case .removal(let remaining, let isRollout):
      let reasons: [Reason] = node.routers.filter(\.isActive).flatMap { router -> [Reason] in
        guard let staying = remaining[router.vrid] else { return [] }
        return reasonsAgainstLeaving(router, to: staying, isRollout: isRollout)
      }
      return HandoverVerdict(reasons: reasons)
    }
  }

  // MARK: The commands

  private func reasonsAgainstDrain(of router: RouterController) -> [Reason] {
    let closedPeers: Readiness.ClosedPeers? = readiness[router.vrid]?.closedPeers
    let asLastOpenNode: [Reason] = closedPeers.map { [reasonOfLastOpenNode(in: router, beside: $0)] } ?? []
    guard router.isActive else { return asLastOpenNode }

    let name: String
    switch successorIfDrained(in: router) {
    case .member(let address): name = router.name(of: address)
    case .plainVRRP:
      // Another VRRP implementation does not report its health. If it does not take over, a healthy member does.
      guard case .member(let address) = successorIfDrained(in: router, except: [.plainVRRP]),
        fault(of: router.name(of: address), in: router) == nil
      else { return router.election.phase.handover == nil ? [] : asLastOpenNode }
      name = router.name(of: address)
    case nil:
      let finding: String = router.awaitsHealthySuccessor(at: now) ? Self.unhealthySuccessor : Self.noSuccessor
      guard case .member(let address) = router.election.chooseSuccessor(for: .absent, at: now) else {
        return [reasonOfUnfitPeers(finding, in: router, forceAdvice: nil)]
      }
      return reasonsAgainstDrain(finding, ifForcedTo: router.name(of: address), in: router)
    }
    guard unfitness(of: name, in: router, at: .handover) == nil else {
      return reasonsAgainstDrain(Self.unhealthySuccessor, ifForcedTo: name, in: router)
    }
    let reasons: [Reason] = reportedReasons(against: name, in: router, at: .handover, suggestsDrain: true)
    let isOnlyReason: Bool = reasons.allSatisfy(\.isMissingEvidence) && closedPeers?.nodes.contains(name) == true
    return isOnlyReason ? reasons + asLastOpenNode : reasons
  }

  private func successorIfDrained(in router: RouterController, except passedOver: Set<Successor> = []) -> Successor? {
    var drained = Fitness(.least, of: router.configuration.healthyPriority)
    drained.isHealthy = false
    return router.election.chooseSuccessor(for: drained, except: passedOver, at: now)
  }

  /// The finding that no node is fit, and all else that is known against the one that a forced drain would choose.
  private func reasonsAgainstDrain(_ finding: String, ifForcedTo name: String, in router: RouterController) -> [Reason]
  {
    // A drained node may answer now, and reboot in a moment.
    let isDrained: Bool = router.members[name]?.report.fitness.isLastResort == true
    let advice: String =
      "run `vipctl drain --force` only if \(name) answers a client directly; otherwise, clients may get no answer"
    let others: [Reason] = reportedReasons(against: name, in: router, at: .handover, suggestsDrain: false)
    return [reasonOfUnfitPeers(finding, in: router, forceAdvice: isDrained ? nil : advice)]
      + others.filter { !$0.isMissingEvidence }
  }

  private func reasonsAgainstMove(of vrid: VRID, to target: String) -> [Reason] {
    guard let router = node.routers[vrid] else { return [Reason("there is no such virtual router", .certain)] }
    if let obstacle = obstacleToPin(on: target, in: router) ?? unfitness(of: target, in: router, at: .handover) {
      return [Reason("\(router.configuration.name): \(obstacle)", .certain)]
    }
    // The addresses are only pinned where they are.
    guard router.holders(at: now) != [target] else { return [] }
    return reportedReasons(against: target, in: router, at: .handover, suggestsDrain: false)
  }

  private func reasonsAgainstLeaving(_ router: RouterController, to staying: Set<String>, isRollout: Bool) -> [Reason] {
    let leaving: [MemberState] = router.members.states.filter { isRollout && !staying.contains($0.node) }
    let passedOver: Set<Successor> = Set(leaving.map { .member($0.address) })
    let first: Successor? = router.election.chooseSuccessor(for: .absent, except: passedOver, at: now)
    // A host that sends no hellos may run keepalived. But `apply` changes only nodes of vipd, which should be running.
    if first == .plainVRRP, isRollout, router.election.conditions.hasPlainPeer {
      let cause: String = "its successor sends no vipd messages, so its health is unknown"
      let remedy: String = "if that node answers a client directly, run `vipctl drain` on \(router.nodeName) first"
      return [Reason("\(router.configuration.name): \(cause) (\(remedy))", .certain)]
    }
    let member: Successor? = router.election.chooseSuccessor(
      for: .absent, except: passedOver.union([.plainVRRP]), at: now)
    guard case .member(let address) = member else {
      if router.election.conditions.hasPlainPeer { return [] }
      let areAllNew: Bool = !peers(in: router).contains { staying.contains($0.node) }
      guard areAllNew else { return [reasonOfUnfitPeers(Self.noSuccessor, in: router, forceAdvice: nil)] }
      return [reasonOfNewNodes(staying.sorted(), in: router)]
    }
    let name: String = router.name(of: address)
    // A successor that has the file already no longer reports to this node, and takes the addresses anyway.
    guard router.members[name]?.report.namesReceiver == true else { return [] }
    let reasons: [Reason] = reportedReasons(against: name, in: router, at: .removal, suggestsDrain: true)
    guard unfitness(of: name, in: router, at: .removal) != nil else { return reasons }
    let findings: [Reason] = reasons.filter { !$0.isMissingEvidence }
    if first == .plainVRRP || isNoWorseThanHolder(name, in: router) { return findings }
    return [reasonOfUnfitPeers(Self.unhealthySuccessor, in: router, forceAdvice: nil)] + findings
  }

  /// Waiting does not help, because a node joins a virtual router only with the new file.
  private func reasonOfNewNodes(_ names: [String], in router: RouterController) -> Reason {
    let cause: String = "\(names.inWords) cannot take over before the file is there too"
    let remedy: String = "first apply a file that also keeps \(router.nodeName) in this virtual router"
    return Reason(
      "\(router.configuration.name): \(cause) (\(remedy))", .certain,
      forceAdvice: "if clients can do without the address until then, add `--force`")
  }

  /// A fault on all nodes must not block a file, which may be its repair.
  private func isNoWorseThanHolder(_ name: String, in router: RouterController) -> Bool {
    guard let readiness = readiness[router.vrid], router.members[name]?.report.fitness.isLastResort == false else {
      return false
    }
    return readiness.isOutage || readiness[name].contains { $0.isUnfit && readiness[router.nodeName].contains($0) }
  }

  /// Why `vipctl move` cannot pin the addresses to a node, however fit that is.
  private func obstacleToPin(on target: String, in router: RouterController) -> String? {
    if router.role == .initialize { return router.unhealthyCause ?? "\(router.nodeName) does not participate" }
    let priorities: [Priority] = router.configuration.families.flatMap(\.peers).compactMap(\.healthyPriority)
    if max(priorities.max() ?? .least, router.configuration.priority) >= .pinned {
      return "a node with priority 254 or 255 would take it back (use lower ones in the cluster file)"
    }
    guard target != router.nodeName else { return nil }
    guard let member = peers(in: router).first(where: { $0.node == target }) else {
      return "\(target) is not one of the nodes that can hold it"
    }
    guard node.members.keys != nil else { return "without the cluster key, this node cannot contact \(target)" }
    return member.hasKeyMismatch(at: now) ? "\(target) has a different cluster key" : nil
  }

  // MARK: What the reports show

  /// - Parameter suggestsDrain: whether the command would find another successor if this one were drained.
  private func reportedReasons(
    against successor: String, in router: RouterController, at gate: Concern.Gate, suggestsDrain: Bool
  ) -> [Reason] {
    guard let readiness = readiness[router.vrid] else { return [] }
    let gate: Concern.Gate = readiness.isOutage ? .rescue : gate
    let obstacles: [Concern] = readiness.obstacles(of: successor, to: gate).filter { !$0.isUnfit }
    let hasAlternative: Bool = suggestsDrain && readiness.alternatives.contains { $0 != successor }
    let lastFinding: Concern? = obstacles.last { !$0.isMissingEvidence }
    return obstacles.map { concern in
      if case .noIPContact(let holder, let diagnosis, _) = concern, !hasThirdLiveNode {
        // Two nodes cannot tell which one is at fault, and a holder that is must be able to leave.
        let advice: String =
          "connect to each node's own address from a client; if only \(successor) answers, "
          + "run `vipctl drain --force` on \(holder); otherwise repair the network, because a move may cut off all clients"
        return Reason("\(router.configuration.name): \(diagnosis)", .lasting, forceAdvice: advice)
      }
      let words: Concern.Words = concern.words(about: successor)
      let detour: String =
        hasAlternative && concern == lastFinding ? "; or run `vipctl drain` on \(successor) first" : ""
      let remedy: String = words.remedy.map { " (\($0)\(detour))" } ?? ""
      let outlook: Reason.Outlook =
        if concern.isMissingEvidence {
          .unknown(until: words.awaited)
        } else if concern.effect(on: gate) == .delay {
          .passing(until: words.awaited)
        } else {
          .lasting
        }
      return Reason("\(router.configuration.name): \(words.explanation)\(remedy)", outlook)
    }
  }

  private func reasonOfLastOpenNode(in router: RouterController, beside closed: Readiness.ClosedPeers) -> Reason {
    let warning: String = "\(router.configuration.name): \(router.nodeName) may be the last node that can serve clients"
    // A demotion may bring the addresses here at any moment, and clients then get their answers from this node.
    return Reason(
      "\(warning), because \(closed.port) is closed on \(closed.nodes.inWords) (check the service and the firewall there)",
      .passing(until: "\(closed.port) is open on \(closed.nodes.joined(separator: " or "))"),
      forceAdvice: "if clients do get answers while another node is the holder, run `vipctl drain --force`")
  }

  private var hasThirdLiveNode: Bool { node.members.count { $0.isConfigured && $0.isAlive(at: now) } >= 2 }

  // MARK: What the hellos show

  private static let unhealthySuccessor: String = "its successor is not healthy"
  private static let noSuccessor: String = "no other node can take over"

  /// The fault that keeps a gate closed to a node; nil if the node is fit.
  private func unfitness(of name: String, in router: RouterController, at gate: Concern.Gate) -> String? {
    // A demotion for a closed port ends as soon as that port opens, so the port alone decides.
    let isClosed: Bool = readiness[router.vrid]?[name].contains { $0.closedPort != nil } == true
    if isClosed, router.members[name]?.report.fitness.isOnlyDemoted == true { return nil }
    guard let fault = fault(of: name, in: router) else { return nil }
    return Concern.unfit(fault: fault).effect(on: gate) == .none ? nil : fault
  }

  private func fault(of name: String, in router: RouterController) -> String? {
    if name == router.nodeName {
      return router.participation.fitness.isHealthy ? nil : router.unhealthyCause ?? "\(name) is not healthy"
    }
    guard let state = router.members[name], state.isAlive(at: now) else {
      let runsVipd: Bool = node.members.contains { $0.node == name && $0.runsVipd }
      return "\(name) does not answer" + (runsVipd ? "" : ", or runs another VRRP implementation")
    }
    if state.report.lacksFamily, !router.lacksFamily { return "\(name) lacks an address family" }
    if state.report.fitness.isOnlyDemoted { return "\(name) is demoted" }
    guard !state.report.fitness.isHealthy else { return nil }
    for case .unfit(let reported) in readiness[router.vrid]?[name] ?? [] { return "\(name) is not ready: \(reported)" }
    return "\(name) is drained or unhealthy"
  }

  private func reasonOfUnfitPeers(_ finding: String, in router: RouterController, forceAdvice: String?) -> Reason {
    let faults: [String] = peers(in: router).compactMap { fault(of: $0.node, in: router) }
    let details: String = faults.isEmpty ? "" : " (\(faults.joined(separator: ", ")))"
    return Reason(
      "\(router.configuration.name): \(finding)\(details); wait for a ready node (see `vipctl status`)", .certain,
      forceAdvice: forceAdvice)
  }

  /// The members that the configuration lets hold the addresses.
  private func peers(in router: RouterController) -> [Member] {
    node.members.filter { member in
      member.isConfigured && router.configuration.families[0].peers.contains { $0.node == member.node }
    }
  }
}
