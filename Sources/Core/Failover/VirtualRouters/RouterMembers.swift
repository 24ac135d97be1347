// What the members have said about one virtual router: the input of its election.

import NetworkTypes
import Peers
import RouterTypes
import VRRP

/// The latest state of each member in one virtual router.
public struct RouterMembers: Sendable {
  public private(set) var states: [MemberState] = []
  /// The source of each member's advertisements over IPv6 multicast, which the cluster file does not have.
  private var linkLocals: [String: IPAddress] = [:]

  /// The sender of a hello, and the parts of the hello that apply to all virtual routers.
  struct Origin {
    var member: Member
    /// When the hello was made.
    var time: Instant
    var hearing: Hello.Hearing
  }

  public subscript(node: String) -> MemberState? { states.first { $0.node == node } }

  /// Whether every participating member has this node in its configuration. A member that does not would ignore this
  /// node as the holder.
  func allNameThisNode(at now: Instant) -> Bool {
    for index in states.indices where !states[index].report.namesReceiver {
      let participates = states[index].report.fitness.participates && states[index].isAlive(at: now)
      if participates { return false }
    }
    return true
  }

  /// Whether any member would take over if this node fell silent.
  func hasStandby(at now: Instant) -> Bool {
    states.contains { $0.isStandby(at: now) && $0.report.fitness.shouldReplace(.absent) }
  }

  /// Whether a holder is asking this node to prepare for a handover.
  func isAskedToPrepare(at now: Instant) -> Bool {
    states.contains { $0.report.request == .prepare && $0.isAlive(at: now) }
  }

  /// Whether a member has recently reported that its hooks for the Active role were still running.
  func hadUnfinishedHooks(at now: Instant) -> Bool {
    states.contains { $0.report.isUnfinished && now - $0.time < Timing.maxFarewell }
  }

  /// Whether another node holds the addresses, and is demoted.
  func isHolderDemoted(at now: Instant) -> Bool {
    states.contains { $0.isActive && $0.isAlive(at: now) && $0.report.fitness.isDemoted }
  }

  /// Stores what a member's hello says about this virtual router.
  ///
  /// - Parameter isLeaving: whether this node is handing over with priority 0. It then also accepts members that its
  ///   new configuration no longer lists in this virtual router, because one of them may be the successor.
  /// - Returns: The member's new state; nil if it has no part in this virtual router.
  mutating func record(
    _ said: Hello.RouterReport, from origin: Origin, in configuration: VirtualRouterConfiguration, isLeaving: Bool,
    at now: Instant
  ) -> MemberState? {
    let member = origin.member
    let peer = member.isConfigured ? configuration.families.first?.peers.first { $0.node == member.node } : nil
    guard peer != nil || !member.isConfigured || isLeaving else {
      states.removeAll { $0.node == member.node }
      return nil
    }
    let known = self[member.node]
    let usual = peer?.address ?? known?.address ?? member.address
    let usesLinkLocal = usual.family == .ipv6 && said.isMulticast
    let linkLocal = usesLinkLocal ? member.linkLocal : nil
    var state = MemberState(
      node: member.node, address: linkLocal ?? usual,
      report: said.limited(to: configuration.interval), time: origin.time, since: now, confirmedAt: member.confirmedAt)
    // Keep the start times only if reception was uninterrupted. A hello that is already old has waited in a queue while
    // this node was stalled, which counts as an interruption.
    if let known, known.isAlive(at: origin.time), now - origin.time < Timing.maxRequestAge {
      state.since = known.since
      if known.isActive == state.isActive { state.roleSince = known.roleSince }
    }
    state.lackedFamilyAt = said.lacksFamily ? origin.time : known?.lackedFamilyAt
    state.hearing = origin.hearing
    state.isConfigured = peer != nil
    state.hasOtherFile = said.differs(from: configuration, priority: peer?.healthyPriority)
    if let index = states.firstIndex(where: { $0.node == member.node }) {
      states[index] = state
    } else {
      states.append(state)
    }
    linkLocals[member.node] = member.linkLocal
    return state
  }

  /// Removes the members that have long been silent, and checks the others against the current configuration.
  mutating func refresh(for configuration: VirtualRouterConfiguration, at now: Instant) {
    states.removeAll { now - $0.time > PeerTiming.maxRollout }
    let peers = configuration.families.first?.peers ?? []
    for index in states.indices {
      guard let peer = peers.first(where: { $0.node == states[index].node }) else {
        states[index].isConfigured = false
        linkLocals[states[index].node] = nil
        continue
      }
      states[index].hasOtherFile = states[index].report.differs(from: configuration, priority: peer.healthyPriority)
    }
  }

  /// The name of the node that sends from this address; nil if it is not known.
  func node(at address: IPAddress, in configuration: VirtualRouterConfiguration) -> String? {
    configuration.peer(at: address)?.node ?? states.first { $0.address == address }?.node
      ?? linkLocals.first { $0.value == address }?.key
  }

  /// Whether an advertisement comes from a configured peer; the election ignores all others. Over IPv6 multicast, an
  /// unknown link-local source is accepted if it advertises this virtual router's addresses, and some peer's link-local
  /// address is not known yet.
  func isPeer(_ source: IPAddress, _ advertisement: Advertisement, in configuration: VirtualRouterConfiguration) -> Bool
  {
    guard configuration.transport == .multicast, configuration.peer(at: source) == nil else { return true }
    guard source.isLinkLocal, let family = configuration.family(.ipv6), family.sharesAddress(with: advertisement) else {
      return false
    }
    return family.peers.contains { peer in linkLocals[peer.node] == nil || linkLocals[peer.node] == source }
  }

  /// Converts an advertisement into the observed router that the election takes. The sender is identified by its
  /// address in the first family, whichever family the packet used. Otherwise IPv4 and IPv6 could break a tie
  /// differently, and two routers could each yield to the other.
  ///
  /// - Parameter holder: the router that this node follows.
  func observedRouter(
    of received: ReceivedAdvertisement, in configuration: VirtualRouterConfiguration, holder: ActiveRouter?,
    at now: Instant
  )
    -> Election.ObservedRouter
  {
    let priority = received.advertisement.priority
    var router = ActiveRouter(address: received.source, priority: priority, lastHeardAt: now)
    let peers = configuration.families[0].peers
    guard let node = node(at: received.source, in: configuration) else {
      // A plain peer's link-local address is unknown, so attribute its IPv6 multicast advertisement to the known holder
      // if it has the holder's priority, or priority 0.
      if received.family != configuration.families[0].family, let holder,
        [holder.priority, .releasing].contains(priority)
      {
        router.address = holder.address
      }
      let own = Priority(rawValue: priority.fieldValue) ?? .least
      let healthy = peers.compactMap(\.healthyPriority).filter { $0 >= own }.min() ?? own
      return Election.ObservedRouter(router, interval: received.advertisement.interval, healthyPriority: healthy)
    }
    let peer = peers.first { $0.node == node }
    let index = states.indices.first { index in
      states[index].node == node && now - states[index].time < PeerTiming.gracePeriod * 2
    }
    guard let index else {
      if !received.source.isLinkLocal || received.family != peer?.address.family {
        router.address = peer?.address ?? router.address
      }
      return Election.ObservedRouter(
        router, interval: received.advertisement.interval, healthyPriority: peer?.healthyPriority ?? .least)
    }
    // Use the interval from the member's hello, because the interval in a forged advertisement could delay a takeover
    // by two minutes.
    router.address = states[index].address
    return Election.ObservedRouter(
      router, interval: states[index].report.interval, healthyPriority: states[index].report.healthyPriority)
  }
}

extension Hello.RouterReport {
  /// See ``MemberState/hasOtherFile``.
  ///
  /// - Parameter priority: the healthy priority that this node has configured for the sender, if any.
  fileprivate func differs(from configuration: VirtualRouterConfiguration, priority: Priority?) -> Bool {
    if let priority, priority != healthyPriority { return true }
    // If each side has an address that the other lacks, nothing shows which file is newer. A full list may be cut off.
    let own: [IPAddress] = configuration.addresses.map(\.ip).filter { !$0.isLinkLocal }
    return addresses.count < min(own.count, Self.maxAddresses)
      && Set(addresses).isSubset(of: own.map(AddressDigest.init))
  }

  /// This report, with an interval of at most `own`.
  ///
  /// This keeps a member from setting a longer timer than this node's configuration allows. If the member advertises
  /// less often, this node requests hellos in between. The reported silence is reduced to the time by which the
  /// member's advertisement is overdue, so that its normal gaps do not cause a takeover.
  fileprivate func limited(to own: AdvertisementInterval) -> Hello.RouterReport {
    guard interval > own else { return self }
    var report = self
    report.interval = own
    report.silence = max(.zero, silence - interval.duration)
    return report
  }
}
