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

  /// What a hello shows beside the state of one virtual router.
  struct Origin {
    var member: Member
    /// When the hello was made.
    var time: Instant
    var hearing: Hello.Hearing
  }

  public subscript(node: String) -> MemberState? { states.first { $0.node == node } }

  /// Whether the files of all members that participate name this node. Otherwise some would not follow it.
  func allNameThisNode(at now: Instant) -> Bool {
    for index in states.indices where !states[index].report.namesReceiver {
      let participates = states[index].report.fitness.priority > 0 && states[index].isAlive(at: now)
      if participates { return false }
    }
    return true
  }

  /// Whether another node holds the addresses with a priority as low as a demotion would make it. Hellos do not say why
  /// a priority is low, so failed checks that cost at least one step count too.
  func isHolderDemoted(in configuration: VirtualRouterConfiguration, at now: Instant) -> Bool {
    guard let step = configuration.demotionStep else { return false }
    return states.contains { member in
      guard member.isActive, member.isAlive(at: now), !member.report.fitness.isHealthy else { return false }
      return member.report.fitness.priority <= member.report.healthyPriority.demoted(by: step).rawValue
    }
  }

  /// Stores what a member's hello says about this virtual router.
  ///
  /// - Parameter isLeaving: whether this node waits for a successor, which its new file may no longer name.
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
      report: said.limited(to: configuration.interval), time: origin.time, since: now, confirmed: member.received)
    // A hello that has waited in a queue shows that this node has stalled.
    if let known, known.isAlive(at: origin.time), now - origin.time < Timing.maxRequestAge {
      state.since = known.since
      if known.isActive == state.isActive { state.roleSince = known.roleSince }
    }
    state.lackedFamily = said.lacksFamily ? origin.time : known?.lackedFamily
    state.hearing = origin.hearing
    state.isConfigured = peer != nil
    state.hasSameFile = said.agrees(withConfigured: peer?.healthyPriority)
    if let index = states.firstIndex(where: { $0.node == member.node }) {
      states[index] = state
    } else {
      states.append(state)
    }
    linkLocals[member.node] = member.linkLocal
    return state
  }

  /// Removes the members that have long been silent, and compares the others with the file.
  mutating func refresh(for configuration: VirtualRouterConfiguration, at now: Instant) {
    states.removeAll { now - $0.time > PeerTiming.maxRollout }
    let peers = configuration.families.first?.peers ?? []
    for index in states.indices {
      guard let peer = peers.first(where: { $0.node == states[index].node }) else {
        states[index].isConfigured = false
        linkLocals[states[index].node] = nil
        continue
      }
      states[index].hasSameFile = states[index].report.agrees(withConfigured: peer.healthyPriority)
    }
  }

  /// The name of the node that sends from this address; nil if it is not known.
  func node(at address: IPAddress, in configuration: VirtualRouterConfiguration) -> String? {
    configuration.peer(at: address)?.node ?? states.first { $0.address == address }?.node
      ?? linkLocals.first { $0.value == address }?.key
  }

  /// Whether a sender is a node in the file: the only ones whose advertisements count. Over IPv6 multicast, it may be
  /// any node whose link-local address is not known.
  func isPeer(_ source: IPAddress, _ advertisement: Advertisement, in configuration: VirtualRouterConfiguration) -> Bool
  {
    guard configuration.transport == .multicast, configuration.peer(at: source) == nil else { return true }
    guard source.isLinkLocal, let family = configuration.family(.ipv6), family.sharesAddress(with: advertisement) else {
      return false
    }
    return family.peers.contains { peer in linkLocals[peer.node] == nil || linkLocals[peer.node] == source }
  }

  /// An advertisement as the election needs it. Both families count as one router, which its address in the first one
  /// identifies: otherwise two routers could each yield to the other.
  ///
  /// - Parameter holder: the router that this node follows.
  func sighting(
    of received: ReceivedAdvertisement, in configuration: VirtualRouterConfiguration, holder: ActiveRouter?,
    at now: Instant
  )
    -> Election.Sighting
  {
    let priority = received.advertisement.priority
    var router = ActiveRouter(address: received.source, priority: priority, heard: now)
    let peers = configuration.families[0].peers
    guard let node = node(at: received.source, in: configuration) else {
      // Over IPv6 multicast, only the priority tells who another implementation is.
      if received.family != configuration.families[0].family, let holder,
        [holder.priority, .releasing].contains(priority)
      {
        router.address = holder.address
      }
      let own = Priority(rawValue: priority.fieldValue) ?? .least
      let healthy = peers.compactMap(\.healthyPriority).filter { $0 >= own }.min() ?? own
      return Election.Sighting(router, interval: received.advertisement.interval, healthyPriority: healthy)
    }
    let peer = peers.first { $0.node == node }
    let index = states.indices.first { index in
      states[index].node == node && now - states[index].time < PeerTiming.gracePeriod * 2
    }
    guard let index else {
      if !received.source.isLinkLocal || received.family != peer?.address.family {
        router.address = peer?.address ?? router.address
      }
      return Election.Sighting(
        router, interval: received.advertisement.interval, healthyPriority: peer?.healthyPriority ?? .least)
    }
    // The interval comes from the member's hello: one from a forged advertisement could delay a takeover by two
    // minutes.
    router.address = states[index].address
    return Election.Sighting(
      router, interval: states[index].report.interval, healthyPriority: states[index].report.healthyPriority)
  }
}

extension Hello.RouterReport {
  /// Whether the sender has the healthy priority that this node's file gives it. True if the file gives none.
  fileprivate func agrees(withConfigured priority: Priority?) -> Bool { priority == nil || priority == healthyPriority }

  /// This report, with an interval of at most `own`.
  ///
  /// A member's word never sets a timer longer than this node's file allows. If its own file has a longer interval,
  /// this node asks for a hello when an advertisement would be due, and the member counts as silent only for as long as
  /// it is late.
  fileprivate func limited(to own: AdvertisementInterval) -> Hello.RouterReport {
    guard interval > own else { return self }
    var report = self
    report.interval = own
    report.silence = max(.zero, silence - interval.duration)
    return report
  }
}
