import NetworkTypes
import Peers
import RouterTypes
import VRRP

/// Judges how well this node could hold one virtual router, and turns that into the conditions of the election.
///
/// `Participation` computes the fitness from the trackers, a drain, a pin, and a demotion. This type adds what depends
/// on the other nodes: faults that count only if a peer is better off, and the comparison of failed checks.
struct RouterHealth: Sendable {
  private(set) var participation: Participation
  private(set) var comparison = CheckComparison()
  var failbackProbation = FailbackProbation()
  var refusedSends = RefusedSends()
  /// Whether a check fails on this node, and the holder is no healthier. The `Connections` module then leaves this
  /// node's old connections alone, because their clients would gain nothing from a reset.
  private(set) var isFailureShared = false
  /// The member to which an admin on this node is moving the addresses. Hellos ask it to pin them until `end`.
  private(set) var pinRequest: (node: String, end: Instant)?

  init(_ configuration: VirtualRouterConfiguration, since now: Instant) {
    participation = Participation(configuration, since: now)
  }

  /// When an assessment may have a different result even without an event.
  var deadline: Instant? { earliest(participation.deadline, comparison.deadline, failbackProbation.waitEnd) }

  /// Updates this node's fitness, and returns everything that the election needs to know.
  ///
  /// - Parameter isResuming: whether vipd has just restarted, and is about to continue as the holder.
  mutating func assess(
    _ inputs: RouterInputs, _ history: RoleHistory, _ addresses: HeldAddresses, isHolder: Bool, isResuming: Bool,
    _ outbox: inout Outbox, at now: Instant
  ) -> ElectionConditions {
    failbackProbation.expire(at: now)
    let isDemoted = participation.demotion != nil
    let situation = Participation.Situation(
      blocker: hostBlocker(inputs, addresses, isHolder: isHolder, at: now),
      isHolder: isHolder || isResuming,
      isEligible: inputs.members.allNameThisNode(at: now),
      mayFailBack: history.memberThatMissesThisNode(among: inputs.members, at: now) == nil && inputs.routeGaps.isEmpty,
      hasHeardNobody: inputs.nodeEnvironment.hasHeardNobody,
      awaitsHolderOnOwnNetwork: failbackProbation.waitEnd != nil,
      lacksFamily: inputs.binding.familyFailure != nil,
      sharesDemotionWithHolder: isDemoted && inputs.members.isHolderDemoted(at: now))
    participation.assess(inputs.configuration, inputs.nodeEnvironment.conditions, situation, at: now)

    var result = electionConditions(inputs)
    result.withheld = membersWithheldByDrain(inputs, at: now)
    guard !inputs.configuration.trackers.isEmpty else {
      comparison = CheckComparison()
      return result
    }
    // Do not wait for a comparison if there is a plain peer, because that peer takes over as soon as it sees the lower
    // priority.
    let mayWait = participation.blocker == nil && inputs.conditions.isStarted && !result.hasPlainPeer
    let hasOldConnections = inputs.configuration.keepsConnections && history.yieldedAt != nil
    let servesClients = isHolder || hasOldConnections
    compareChecks(challengesRivals: mayWait && servesClients, inputs, &outbox, at: now)
    result.withheld += membersWithheldByChecks(inputs)
    return result
  }

  /// The unhealthy members, to which a drained holder does not hand over while it works itself. Such a member may have
  /// just booted, and its service may not run yet.
  ///
  /// A member whose vipd was stopped or killed is not withheld, because keepalived may have replaced vipd there.
  func membersWithheldByDrain(_ inputs: RouterInputs, at now: Instant) -> [IPAddress] {
    guard participation.isOnlyDrained, inputs.conditions.isStarted else { return [] }
    let unhealthy = inputs.members.states.filter { member in
      let fitness = member.report.fitness
      return member.isAlive(at: now) && !fitness.isHealthy && fitness.priority > Priority.least.rawValue
    }
    return unhealthy.map(\.address)
  }

  private func electionConditions(_ inputs: RouterInputs) -> ElectionConditions {
    var result = ElectionConditions()
    let blocker = participation.blocker
    let canServe = blocker?.allowsHandover != false || blocker?.isLastResort == true
    result.fitness = participation.fitness
    result.blocker = !inputs.conditions.isStarted && canServe ? .stopped : blocker
    result.maxAdvertisedPriority = participation.probation.limit(for: participation.priority, in: inputs.configuration)
    result.isPinned = participation.isPinned
    result.isFlapping = participation.damping.failures > 1
    result.members = inputs.members.states
    result.hasSilentPeer = inputs.nodeEnvironment.hasSilentPeer
    result.maxAbsence = inputs.maxAbsence
    if !inputs.nodeEnvironment.plainPeers.isEmpty {
      let plainPeers = inputs.configuration.families[0].peers.filter { peer in
        inputs.nodeEnvironment.plainPeers.contains(peer.node)
      }
      result.bestPlainPeer = plainPeers.compactMap(\.healthyPriority).max()?.rawValue ?? 0
    }
    return result
  }
}

// MARK: - Failed checks

extension RouterHealth {
  /// Advances the ``CheckComparison``, and reruns this node's polled checks if it needs fresh results.
  ///
  /// - Parameter challengesRivals: whether healthier members must first prove their health with fresh checks. Otherwise
  ///   this node only responds to their requests.
  private mutating func compareChecks(
    challengesRivals: Bool, _ inputs: RouterInputs, _ outbox: inout Outbox, at now: Instant
  ) {
    let fitness = participation.fitness
    let rivals = inputs.members.states.filter { member in
      challengesRivals && member.isAlive(at: now) && member.report.fitness.isHealthier(than: fitness)
    }
    let trackers = inputs.configuration.trackers
    let results = inputs.conditions.trackers
    let demotionStep = participation.demotion == nil ? nil : inputs.configuration.demotionStep
    let health = RawHealth(of: trackers, results: results, demotionStep: demotionStep)
    let mustRecheck = comparison.update(health, rivals: rivals, members: inputs.members.states, at: now)
    guard mustRecheck else { return }
    let polled = trackers.map(\.tracker).filter { results[$0]?.poll != nil }
    outbox.add(.daemon(.recheck(trackers: polled)))
  }

  /// The members to which a node with a failed check must not hand over yet.
  ///
  /// Those are the healthier members whose checks are still being compared. Meanwhile, members that are no healthier
  /// are withheld too, or the addresses could go to a node with a higher priority whose service has been down all
  /// along.
  ///
  /// The members that are no healthier are also withheld while a failed check suspends this node's pin, so that the pin
  /// survives a shared failure.
  private func membersWithheldByChecks(_ inputs: RouterInputs) -> [IPAddress] {
    let isPinSuspended = participation.isPinned && participation.blocker == nil && comparison.own.areAllFailuresPolled
    let isComparing = !comparison.unproven.isEmpty
    guard isComparing || isPinSuspended, inputs.conditions.isStarted else { return [] }
    let noHealthier = inputs.members.states.filter { !$0.report.fitness.isHealthier(than: participation.fitness) }
    return comparison.unproven + noHealthier.map(\.address)
  }

  /// Updates ``isFailureShared``, and tells the `Connections` module if it has changed.
  mutating func updateSharedFailure(_ inputs: RouterInputs, _ outbox: inout Outbox, at now: Instant) {
    let wasShared = isFailureShared
    isFailureShared = comparison.own.failures > 0 && isHolderNoHealthier(among: inputs.members, at: now)
    if isFailureShared != wasShared { outbox.request(.settings) }
  }

  /// Whether another node holds the addresses, and has not shown that it is healthier than this one.
  private func isHolderNoHealthier(among members: RouterMembers, at now: Instant) -> Bool {
    guard let holder = members.states.first(where: { $0.isActive && $0.isAlive(at: now) }) else { return false }
    return !holder.report.fitness.isHealthier(than: participation.fitness)
      || comparison.unproven.contains(holder.address)
  }
}

// MARK: - Faults of the host

extension RouterHealth {
  /// Why the configuration or the host keeps this node out of the election; nil if nothing does. Faults that only make
  /// the node the last resort are checked last, so that they cannot hide a worse one.
  private func hostBlocker(_ inputs: RouterInputs, _ addresses: HeldAddresses, isHolder: Bool, at now: Instant)
    -> ParticipationBlocker?
  {
    if inputs.isRemoved { return .removed }
    if let blocker = inputs.binding.blocker ?? inputs.nodeEnvironment.obstacle ?? addresses.failures.blocker {
      return blocker
    }
    if isBehindFirewall(inputs, at: now) { return .firewall }
    if let failure = inputs.binding.familyFailure, hasPeerWithBothFamilies(inputs, isHolder: isHolder, at: now) {
      return .networkFailed(failure.sentence)
    }
    return inputs.binding.placement?.missingNetwork(of: inputs.configuration).map(ParticipationBlocker.networkFailed)
  }

  /// Whether a peer still has both IPv4 and IPv6, and its checks are no worse than this node's. Losing one family
  /// lowers the priority only then. A plain peer does not report its state, so it is assumed to have both.
  private func hasPeerWithBothFamilies(_ inputs: RouterInputs, isHolder: Bool, at now: Instant) -> Bool {
    if inputs.nodeEnvironment.plainPeers.contains(where: inputs.isPeer) { return true }
    let checked = inputs.conditions.effectivePriority(in: inputs.configuration, isHolder: isHolder)
    let own = Fitness(checked.priority, of: inputs.configuration.healthyPriority)
    return inputs.members.states.contains { member in
      let theirs = member.report.fitness
      guard member.isAlive(at: now), theirs.participates, !theirs.isLastResort else { return false }
      // Ignore a member that lacked an address family until a moment ago. The outage may be shared, and about to end on
      // this node too.
      if let lacked = member.lackedFamilyAt, now - lacked < PeerTiming.gracePeriod { return false }
      return !own.isHealthier(than: theirs) || theirs.isOnlyDemoted
    }
  }

  /// Whether this host's firewall refuses all of vipd's IP packets, while a member that is healthy, or only demoted,
  /// has no such firewall.
  ///
  /// Hellos also travel in Ethernet frames, which pass an IP firewall, so they would keep the addresses on a host that
  /// no client reaches. But such a firewall may still pass the service, so nothing moves if all hosts have the same
  /// rules.
  ///
  /// The node leaves the election entirely. As a standby, it would not hear a plain peer, and take over repeatedly.
  private func isBehindFirewall(_ inputs: RouterInputs, at now: Instant) -> Bool {
    guard refusedSends.areLasting, inputs.conditions.isUDPRefused else { return false }
    return inputs.members.states.contains { member in
      guard member.isAlive(at: now), !member.report.isUDPRefused else { return false }
      return member.report.fitness.isHealthy || member.report.fitness.isOnlyDemoted
    }
  }
}

// MARK: - Pins and demotions

extension RouterHealth {
  /// Restores the pin and the demotion from before a restart, and ends a demotion if `failover` was removed.
  mutating func adoptConfiguration(of setup: RouterSetup, at now: Instant) {
    if let saved = setup.savedDemotion { participation.setDemotion(saved) }
    if setup.configuration.demotionStep == nil { participation.setDemotion(nil) }
    if setup.hasLeasedAddresses, setup.wasPinned { participation.pin(until: now) }
  }

  mutating func setDemotion(_ demotion: Demotion?, _ outbox: inout Outbox) {
    participation.setDemotion(demotion)
    outbox.request(.settings)
  }

  /// Handles `vipctl move` on this node: pins the addresses here, or asks the target to pin them there.
  mutating func move(to node: String, _ inputs: RouterInputs, _ outbox: inout Outbox, at now: Instant) {
    guard node != inputs.nodeName else { return pinIfHealthy(inputs, at: now) }
    pinRequest = (node, now + Timing.pinRequestLifetime)
    outbox.request(.urgentHellos)
  }

  /// Handles the part of a member's hello that concerns `vipctl move`.
  mutating func updatePin(after member: MemberState, isHolder: Bool, _ inputs: RouterInputs, at now: Instant) {
    let hasAcceptedRequest = pinRequest?.node == member.node && member.report.fitness.isPinned
    if hasAcceptedRequest { pinRequest = nil }
    let asksThisNode = member.report.isPinRequest && member.isConfigured && now - member.time < Timing.maxRequestAge
    if asksThisNode { pinIfHealthy(inputs, at: now) }
    // A pin on a standby comes from a later `vipctl move` than the pin on this holder, so it replaces that one.
    if isHolder, !member.report.isHolder, member.report.fitness.isPinned { unpin() }
  }

  /// Handles `vipctl resume`, which ends a pin and a holder's demotion.
  mutating func resume() {
    unpin()
    if participation.lastDemotion?.endsWithResume == true { participation.setDemotion(nil) }
  }

  mutating func unpin() { participation.unpin() }

  private mutating func pinIfHealthy(_ inputs: RouterInputs, at now: Instant) {
    guard participation.fitness.isHealthy else { return }
    participation.pin(until: now + inputs.configuration.maxHandoverTime)
  }
}
