// The receive path for advertisements: the kernel's filter, the multicast groups, and the receive checks of
// RFC 9568 §7.1.

import NetworkTypes
import RouterTypes
import VRRP

/// Decides which VRRP packets reach the virtual routers.
public struct Reception: Sendable {
  /// Discarded packets that belong to no virtual router of this node.
  public private(set) var strays: [DiscardReason: Int] = [:]
  private var filter: ReceptionFilter?
  private var groups: Set<GroupMembership> = []
  /// The groups from which only a sample of packets is read. Unicast virtual routers use it to detect peers that are
  /// configured for multicast.
  private var sampledGroups: Set<GroupMembership> = []
  private var pendingGroups: Set<GroupMembership> = []
  /// The error message for each group that could not be joined.
  private var failures: [GroupMembership: String] = [:]
  /// When to try again to join the groups in ``failures``.
  private(set) var deadline: Instant?

  private static let joinBackoff = Duration.seconds(5)

  /// An advertisement that has passed all checks.
  struct Accepted {
    var received: ReceivedAdvertisement
    var checksumForm: ChecksumForm
    var isSigned: Bool
    var signature: Signature?
    /// The index of the advertisement's virtual router in ``Routers``.
    var index: Int
  }

  // MARK: Checks

  /// Decodes a packet, and runs all receive checks, including that of the signature. Throws if the packet must be
  /// discarded.
  ///
  /// - Parameter clock: the time since 1970.
  static func check(_ datagram: ReceivedDatagram, for routers: Routers, clock: Duration) throws(DiscardedMessage)
    -> Accepted
  {
    var accepted = try read(datagram, for: routers)
    do throws(DiscardReason) {
      let signing = routers[accepted.index].configuration.signing
      accepted.signature = try routers[accepted.index].advertiser.verify(
        datagram, isSigned: accepted.isSigned, signing, clock: clock)
      return accepted
    } catch {
      throw DiscardedMessage(reason: error, vrid: routers[accepted.index].configuration.advertisedVRID)
    }
  }

  /// Why a packet would be discarded, without looking at its signature; nil if it would not.
  public static func discards(_ datagram: ReceivedDatagram, for routers: Routers) -> DiscardedMessage? {
    do throws(DiscardedMessage) {
      _ = try read(datagram, for: routers)
      return nil
    } catch {
      return error
    }
  }

  private static func read(_ datagram: ReceivedDatagram, for routers: Routers) throws(DiscardedMessage) -> Accepted {
    let decoded = try Advertisement.decode(datagram.payload, source: datagram.source, destination: datagram.destination)
    var received = ReceivedAdvertisement(
      decoded.advertisement, source: datagram.source, destination: datagram.destination, hopLimit: datagram.hopLimit)
    let vrid = received.advertisement.vrid
    // RX-6: the VRID must be configured on this node.
    guard let index = routers.index(advertisedAs: vrid, datagram) else {
      throw DiscardedMessage(reason: .vrid, vrid: vrid)
    }
    received.advertisement.vrid = routers[index].vrid
    if let reason = routers[index].configuration.discards(received) {
      throw DiscardedMessage(reason: reason, vrid: vrid)
    }
    // RX-6: the VRID must be configured on the interface that received the packet. This applies to unicast too: a node
    // that uses VRRP on a private network must ignore packets from a public one, regardless of their source address.
    if let vrrpInterfaces = routers[index].binding.placement?.vrrpInterfaces,
      vrrpInterfaces[received.family]?.index != datagram.interfaceIndex
    {
      throw DiscardedMessage(reason: .vrid, vrid: vrid)
    }
    return Accepted(received: received, checksumForm: decoded.checksumForm, isSigned: decoded.isSigned, index: index)
  }

  /// Counts a discarded packet, and logs the reason, subject to a rate limit.
  mutating func discard(
    _ datagram: ReceivedDatagram, _ message: DiscardedMessage, _ routers: inout Routers, _ host: HostInterfaces,
    _ outbox: inout Outbox,
    at now: Instant
  ) {
    let reason = message.reason
    let index = message.vrid.flatMap { routers.index(advertisedAs: $0, datagram) }
    if let index {
      routers[index].discard(datagram, for: reason, at: now)
    } else {
      strays[reason, default: 0] += 1
    }
    // Log nothing if this node has no virtual routers. Peers may still send to a node that was removed from the
    // configuration.
    guard !routers.isEmpty else { return }
    // The source address may be forged. The suffix gives these messages a separate rate limit, so that forged packets
    // cannot suppress other messages about the member.
    let sender = routers[index ?? 0].node(at: datagram.source).map { node in "\(node), discarded" }
    guard
      let suppressed = outbox.admitMessage("\(reason.rawValue) \(message.vrid?.rawValue ?? 0)", from: sender, at: now)
    else { return }
    let more = suppressed > 0 ? ", and \(suppressed) more like it" : ""
    let vrid = message.vrid.map { " for VRID \($0)" } ?? ""
    let interface = host.interface(datagram.interfaceIndex).map { " on \($0.name)" } ?? ""
    let cause = index.map { index in
      MessageFormatter(configuration: routers[index].configuration, now: now).text(for: reason, of: datagram)
    }
    outbox.log(
      .warning, "discarded a packet\(vrid) from \(datagram.source)\(interface): \(cause ?? reason.message)\(more)")
  }

  // MARK: The kernel's filter

  mutating func setFilter(
    for configurations: [VirtualRouterConfiguration], evenIfSame: Bool = false, _ outbox: inout Outbox
  ) {
    let new = ReceptionFilter(for: configurations)
    guard new != filter || evenIfSame else { return }
    filter = new
    outbox.add(.sockets(.filter(new)))
  }

  // MARK: Multicast groups

  /// Joins the groups of multicast virtual routers on the interfaces that they use, and leaves all others.
  mutating func joinGroups(of routers: [RouterSetup], _ outbox: inout Outbox) {
    func memberships(_ transport: Transport) -> Set<GroupMembership> {
      let bound = routers.filter { $0.binding.placementFailure == nil && $0.configuration.transport == transport }
      return Set(bound.flatMap(\.binding.memberships))
    }
    let wanted = memberships(.multicast)
    let sampled = memberships(.unicast)
    guard wanted != groups || sampled != sampledGroups || !failures.isEmpty else { return }
    pendingGroups = wanted.subtracting(groups)
    groups = wanted
    sampledGroups = sampled
    outbox.add(.kernel(.join(wanted, sampled: sampled)))
  }

  mutating func retry(_ outbox: inout Outbox, at now: Instant) {
    if deadline.takeIfDue(at: now) { outbox.add(.kernel(.join(groups, sampled: sampledGroups))) }
  }

  /// Records the result of joining the groups, and schedules a retry if any has failed.
  ///
  /// - Returns: Whether ``obstacle(for:mayWait:)`` may have changed.
  mutating func recordJoined(except new: [GroupMembership: String], at now: Instant) -> Bool {
    let hasChanged = new != failures || !pendingGroups.isEmpty
    failures = new
    pendingGroups = []
    deadline = new.isEmpty ? nil : now + Self.joinBackoff
    return hasChanged
  }

  /// Why a virtual router cannot receive its multicast group; nil if it can, or uses unicast.
  ///
  /// A node that cannot receive advertisements must not participate: it would become a second holder.
  ///
  /// - Parameter mayWait: whether a join that is still pending blocks the virtual router. False if the router already
  ///   participates, or continues as the holder after a restart.
  func obstacle(for router: RouterSetup, mayWait: Bool) -> ParticipationBlocker? {
    guard router.configuration.transport == .multicast else { return nil }
    let memberships = router.binding.memberships
    if let reason = memberships.lazy.compactMap({ failures[$0] }).first { return .groupJoinFailed(reason) }
    let isPending = mayWait && !pendingGroups.isDisjoint(with: memberships)
    return isPending ? .groupJoinFailed("the kernel has not joined the group yet") : nil
  }
}

extension ReceptionFilter {
  /// The packets that the kernel accepts: from peers and groups, for these virtual routers.
  public init(for configurations: [VirtualRouterConfiguration]) {
    let unicast = configurations.filter { $0.transport == .unicast }
    let sources = Set(unicast.flatMap(\.families).flatMap(\.peers).map(\.address))
    // List a group even if no VRID uses it. Its packets are then rejected, but appear in the sample of rejected
    // packets.
    let groups = IPFamily.allCases.map { family in
      let multicast = configurations.filter { $0.transport == .multicast && $0.family(family) != nil }
      let vrids = Set(multicast.map(\.advertisedVRID.rawValue))
      return ReceptionFilter.Group(address: family.vrrpGroup, vrids: vrids.sorted())
    }
    self.init(
      sources: sources.sorted(), vrids: Set(unicast.map(\.advertisedVRID.rawValue)).sorted(), groups: groups,
      versions: Set(configurations.map(\.version.rawValue)).sorted(),
      minimumHopLimit: configurations.map(\.minimumHopLimit).min() ?? 255)
  }
}
