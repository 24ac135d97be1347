// Read-only queries for `vipctl` commands: whether a command should be refused, and whether it has taken effect.

import NetworkTypes
import Peers
import RouterTypes
import TextOutput
import VRRP

/// The checks for `vipctl` commands, on one node at one moment.
public struct CommandChecks {
  private let node: Node
  private let now: Instant

  public init(of node: Node, at now: Instant) {
    self.node = node
    self.now = now
  }

  // MARK: reload

  /// Why a reload must be refused; nil if it is safe. A new configuration is refused if it moves an address to another
  /// virtual router, or would take addresses from a healthy node. A misspelled interface, for example, would take them
  /// from every node that loads it.
  public func rejection(of configurations: [VirtualRouterConfiguration]) -> String? {
    for configuration in configurations {
      if let (address, old) = addressOfAnotherRouter(in: configuration, among: configurations) {
        let isOldGone = !configurations.contains { $0.vrid == old.vrid || $0.name == old.name }
        let isNew = configuration.predecessor(in: node.configurations, new: configurations) == nil
        let renaming =
          "if all nodes run vipd with the cluster key, change only the name and reload all nodes, then change the VRID "
          + "and reload them again; otherwise, "
        return
          "\(address) would change from \(old.name) to \(configuration.name), and two nodes could hold it during the change"
          + " (\(isOldGone && isNew ? renaming : "")first remove it from the file and reload all nodes, then add it to "
          + "\(configuration.name) and reload them again; a restart is no safer)"
      }
      guard let router = node.routers[configuration.vrid], router.blocker == nil else { continue }
      do throws(ParticipationBlocker) {
        let placement = try Placement(of: configuration, on: node.host.interfaces)
        if let failure = placement.familyFailure, !router.lacksFamily {
          return "\(configuration.name) would lack an address family on this node: \(failure.sentence)"
        }
      } catch {
        return "\(configuration.name) would stop on this node: \(error.sentence)"
      }
    }
    return nil
  }

  /// Finds an address of `new` that currently belongs to another virtual router, and returns it with that router.
  /// Moving it is unsafe: the nodes reload one after another, so two elections could each give it a holder.
  private func addressOfAnotherRouter(
    in new: VirtualRouterConfiguration, among newConfigurations: [VirtualRouterConfiguration]
  ) -> (IPAddress, VirtualRouterConfiguration)? {
    var others = node.configurations
    if let index = new.predecessor(in: others, new: newConfigurations) { others.remove(at: index) }
    let wanted = Set(new.addresses.map(\.ip).filter { !$0.isLinkLocal })
    for other in others {
      if let shared = other.addresses.map(\.ip).first(where: wanted.contains) {
        return (shared, other)
      }
    }
    return nil
  }

  // MARK: drain

  /// Why this node should not hand over its addresses; nil if each virtual router has a successor that is healthy, or
  /// that runs another VRRP implementation and so does not report its health.
  public func drainObstacle(given risks: [VRID: HandoverRisks]) -> String? {
    let obstacles = node.routers.filter(\.isActive).compactMap { router -> String? in
      if case .member(let address) = successorIfDrained(in: router),
        isDemotedForClosedPort(router.name(of: address), in: router, given: risks)
      {
        return nil
      }
      return drainObstacle(in: router).map { "\(router.configuration.name): \($0)" }
    }
    return obstacles.isEmpty ? nil : obstacles.joined(separator: "; ")
  }

  /// What to do about a ``drainObstacle(given:)``. It names a forced drain only if every address would then have a holder
  /// that is no last resort: a drained node may answer now, and reboot in a moment.
  public var drainAdvice: String {
    let advice = "wait for a ready node (see `vipctl status`)"
    var successors: [String] = []
    for router in node.routers where router.isActive && drainObstacle(in: router) != nil {
      guard case .member(let address) = router.election.chooseSuccessor(for: .absent, at: now) else { return advice }
      if router.members.states.current(address, at: now)?.report.fitness.isLastResort == true { return advice }
      successors.append(router.name(of: address))
    }
    let verb = successors.uniqued.count == 1 ? "answers" : "answer"
    return "\(advice); run `vipctl drain --force` only if \(successors.uniqued.inWords) \(verb) a client directly; "
      + "otherwise, clients may get no answer"
  }

  private func drainObstacle(in router: RouterController) -> String? {
    let peers = node.members.filter { mayHold($0, in: router) }
    let weaknesses = peers.compactMap { weakness(of: $0, in: router) }
    let details = weaknesses.isEmpty ? "" : " (\(weaknesses.joined(separator: ", ")))"
    switch successorIfDrained(in: router) {
    case .plainVRRP: return nil
    case .member(let address):
      let isHealthy = router.members.states.current(address, at: now)?.report.fitness.isHealthy == true
      return isHealthy ? nil : "its successor is not healthy\(details)"
    case nil where router.awaitsHealthySuccessor(at: now): return "its successor is not healthy\(details)"
    case nil: return "no other node can take over\(details)"
    }
  }

  private func successorIfDrained(in router: RouterController) -> Successor? {
    var drained = Fitness(.least, of: router.configuration.healthyPriority)
    drained.isHealthy = false
    return router.election.chooseSuccessor(for: drained, at: now)
  }

  /// A refusal for each virtual router that a drain would leave on a node that clients may not reach.
  public func drainRefusals(given risks: [VRID: HandoverRisks]) -> [HandoverRefusal] {
    node.routers.compactMap { router in
      guard let risks = risks[router.vrid] else { return nil }
      return drainRefusal(in: router, given: risks)
    }
  }

  /// The risks may be older than this node's role, if the addresses have just moved.
  private func drainRefusal(in router: RouterController, given risks: HandoverRisks) -> HandoverRefusal? {
    let asLastOpenNode = risks.closedPeers.map { refusalOfLastOpenNode(in: router, beside: $0) }
    guard router.isActive else { return asLastOpenNode }
    guard case .member(let address) = successorIfDrained(in: router) else {
      return isHandingOver(router.vrid) ? asLastOpenNode : nil
    }
    let successor = router.name(of: address)
    if let risk = risks.standbys[successor] {
      return refusal(of: successor, in: router, because: risk, suggestsDrain: !risks.alternatives.isEmpty)
    }
    return risks.closedPeers?.nodes.contains(successor) == true ? asLastOpenNode : nil
  }

  private func refusalOfLastOpenNode(in router: RouterController, beside closed: HandoverRisks.ClosedPeers)
    -> HandoverRefusal
  {
    let warning = "\(router.configuration.name): \(router.nodeName) may be the last node that can serve clients"
    // A demotion may bring the addresses here at any moment, and clients then get their answers from this node.
    let remedy =
      "check the service and the firewall there; "
      + "if clients do get answers while another node is the holder, run `vipctl drain --force`"
    return HandoverRefusal(
      message: "\(warning), because \(closed.port) is closed on \(closed.nodes.inWords) (\(remedy))",
      awaitedCondition: "\(closed.port) is open on \(closed.nodes.joined(separator: " or "))")
  }

  /// Nil unless the target of a move is a risky standby.
  public func moveRefusal(_ vrid: VRID, to successor: String, given risks: [VRID: HandoverRisks]) -> HandoverRefusal? {
    guard let router = node.routers[vrid], let risk = risks[vrid]?.standbys[successor] else { return nil }
    return refusal(of: successor, in: router, because: risk, suggestsDrain: false)
  }

  /// - Parameter suggestsDrain: whether the command would find a good successor if this one were drained.
  private func refusal(
    of successor: String, in router: RouterController, because risk: HandoverRisks.Risk, suggestsDrain: Bool
  ) -> HandoverRefusal {
    let name = router.configuration.name
    let warning = "\(name): clients may not reach \(successor)"
    let detour = suggestsDrain ? "; or run `vipctl drain` on \(successor) first" : ""
    switch risk {
    case .unsurveyedPort(let port):
      return HandoverRefusal(
        message: "\(name): a vipd has just started, and has not tested \(port) yet (try again in a few seconds)",
        awaitedCondition: "the nodes have tested \(port)")
    case .closedPort(let port):
      let remedy = "repair \(successor): \(HandoverRisks.closedPortAdvice)\(detour)"
      return HandoverRefusal(
        message: "\(warning), because \(port) is closed on \(successor) (\(remedy))",
        awaitedCondition: "\(port) is open on \(successor)")
    case .lostRoute(let gap):
      let remedy: String = "restore it; if it is gone on purpose, run `vipctl resume --force` on \(successor)\(detour)"
      return HandoverRefusal(
        message: "\(warning), because it has lost its default route (\(remedy))",
        awaitedCondition: gap == .brief ? "\(successor) has its default route again" : nil)
    case .missingAddress(let address):
      let remedy: String = "give all nodes the same file with `vipctl apply`\(detour)"
      return HandoverRefusal(
        message: "\(name): \(successor) would drop \(address), because its cluster file lacks it (\(remedy))",
        awaitedCondition: "\(successor) has the holder's addresses in its file")
    case .noIPContact(let cause) where hasThirdLiveNode:
      return HandoverRefusal(
        message: "\(warning), because \(cause) (repair \(successor)\(detour))", awaitedCondition: nil)
    case .noIPContact(let cause):
      // Two nodes cannot tell which one is at fault, and a holder that is must be able to leave.
      let holder = router.holders(at: now).first ?? "the holder"
      let remedy =
        "connect to each node's own address from a client; if only \(successor) answers, "
        + "run `vipctl drain --force` on \(holder); otherwise repair the network, because a move may cut off all clients"
      return HandoverRefusal(message: "\(name): \(cause) (\(remedy))", awaitedCondition: nil)
    }
  }

  private var hasThirdLiveNode: Bool { node.members.count { $0.isConfigured && $0.isAlive(at: now) } >= 2 }

  public func isHandingOver(_ vrid: VRID) -> Bool { node.routers[vrid]?.election.phase.handover != nil }

  /// Why a handover has been aborted since `begin`; nil if none has.
  public func handoverFailure(in vrid: VRID, since begin: Instant) -> String? {
    guard let router = node.routers[vrid] else { return nil }
    guard let abort = router.reporter.lastAbort, abort.time >= begin else { return nil }
    return router.sentence(for: abort.obstacle, of: abort.successor)
  }

  /// Whether another node has become the holder.
  public func hasSuccessor(in vrid: VRID, since begin: Instant) -> Bool {
    guard let router = node.routers[vrid] else { return false }
    return router.configuration.families.flatMap(\.peers).contains { peer in
      if router.members[peer.node]?.isAlive(at: now) == true { return isHolder(peer.node, of: vrid) }
      guard let heard = router.advertiser.sender(at: peer.address)?.heard, heard.last >= begin else { return false }
      return heard.advertisement.priority != .releasing
    }
  }

  // MARK: move and resume

  /// Why a node cannot take over; nil if it can, as far as this node knows.
  public func moveObstacle(_ vrid: VRID, to successor: String, given risks: [VRID: HandoverRisks]) -> String? {
    guard let router = node.routers[vrid] else { return "there is no such virtual router" }
    let name = router.nodeName
    if router.role == .initialize {
      return router.unhealthyCause ?? "\(name) does not participate"
    }
    let priorities = router.configuration.families.flatMap(\.peers).compactMap(\.healthyPriority)
    if max(priorities.max() ?? .least, router.configuration.priority) >= .pinned {
      return "a node with priority 254 or 255 would take it back (use lower ones in the cluster file)"
    }
    if successor == name {
      return router.participation.fitness.isHealthy ? nil : router.unhealthyCause ?? "\(name) is not healthy"
    }
    guard let member = node.members.first(where: { $0.node == successor }), mayHold(member, in: router) else {
      return "\(successor) is not one of the nodes that can hold it"
    }
    guard node.members.keys != nil else { return "without the cluster key, this node cannot contact \(successor)" }
    guard !member.hasKeyMismatch(at: now) else { return "\(successor) has a different cluster key" }
    return isDemotedForClosedPort(successor, in: router, given: risks) ? nil : weakness(of: member, in: router)
  }

  /// Whether a node holds the addresses, as far as this node knows.
  public func isHolder(_ name: String, of vrid: VRID) -> Bool {
    guard let router = node.routers[vrid] else { return false }
    if name == router.nodeName { return router.heldAddresses.kernel == .installed }
    guard !router.isActive, let member = router.members[name], member.isAlive(at: now) else { return false }
    return member.isActive && !member.report.isInstalling
  }

  /// The name of another node to which `vipctl move` has pinned a virtual router; nil if there is none.
  public var pinnedNode: String? {
    node.routers.lazy.compactMap { router -> String? in
      guard let holder = router.election.holder, router.isPinned(to: holder) else { return nil }
      return router.node(at: holder.address)
    }.first
  }

  // MARK: Members

  /// Whether a closed port is all that is wrong with a demoted member. A ``HandoverRefusal`` then lets the command wait,
  /// because the port may be about to open.
  private func isDemotedForClosedPort(_ member: String, in router: RouterController, given risks: [VRID: HandoverRisks])
    -> Bool
  {
    guard case .closedPort = risks[router.vrid]?.standbys[member] else { return false }
    return router.members[member]?.report.fitness.isOnlyDemoted == true
  }

  /// Why a member would be a poor successor; nil if it is alive and healthy.
  private func weakness(of member: Member, in router: RouterController) -> String? {
    guard let state = router.members[member.node], state.isAlive(at: now) else {
      return "\(member.node) does not answer" + (member.runsVipd ? "" : ", or runs another VRRP implementation")
    }
    if state.report.lacksFamily, !router.lacksFamily { return "\(member.node) lacks an address family" }
    if state.report.fitness.isOnlyDemoted { return "\(member.node) is demoted" }
    return state.report.fitness.isHealthy ? nil : "\(member.node) is drained or unhealthy"
  }

  /// Whether the configuration lets a member hold the addresses.
  private func mayHold(_ member: Member, in router: RouterController) -> Bool {
    member.isConfigured && router.configuration.families[0].peers.contains { $0.node == member.node }
  }
}
