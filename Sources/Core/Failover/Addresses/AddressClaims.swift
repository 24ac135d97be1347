// Address conflicts: other hosts that claim this node's own address, or a virtual address that it holds. VRRP does not
// detect them if advertisements are lost, so this node watches ARP and neighbor advertisements, and sends a probe every
// minute.
//
// A "claim" is such a frame, in which a host says that it has an address. A "probe" is an ARP request or a neighbor
// solicitation, which makes each host with the address send a claim.

import NetworkTypes
import Peers
import ProblemTypes
import TextOutput
import VRRP

/// Another host that claims an address of this node.
public struct AddressClaim: Sendable, Hashable {
  public var address: IPAddress
  public var hardwareAddress: MACAddress
  /// The name of the interface that the claim was received on.
  public var interface: String
  /// The virtual router that has the address; nil for this node's own address.
  var virtualRouter: String?
  /// The member whose host has that hardware address; nil for an unknown host.
  public var node: String?

  /// The message for the log and for events.
  public var text: String { problem.sentence }

  public var problem: Problem {
    let text: String
    let advice: String
    if let virtualRouter, let node {
      text =
        "\(virtualRouter): \(address) was also claimed by the host of \(node) a moment ago, so clients may reach that host"
      advice = "if \(node) has the address although it is not the holder, remove it there"
    } else if let virtualRouter {
      text =
        "\(virtualRouter): \(address) is also claimed by \(hardwareAddress) on \(interface), "
        + "which is not a node of this cluster"
      advice = "remove the address there, or choose another one"
    } else {
      text = "\(address), this node's address, is also claimed by \(hardwareAddress) on \(interface)"
      advice = "change the address of one host"
    }
    return Problem(.addressConflict, virtualRouter: virtualRouter, address: "\(address)", text, advice: advice)
  }
}

/// The latest claims, and the addresses that are watched.
public struct AddressClaims: Sendable {
  /// When and how often one claim was received.
  public struct Observations: Sendable, Hashable {
    public var first: Instant
    public var last: Instant
    /// Number of frames that were read. During a flood only a sample is read.
    public var count: Int

    /// When the claim expires: 10 s after the next probe, to which the host replies if it still has the address. A new
    /// claim is probed after only a second, so the claim of a host that has just lost an election expires quickly.
    var end: Instant {
      let isConfirmed = last - first >= AddressClaims.confirmationDelay
      let timeToNextProbe = isConfirmed ? AddressClaims.probeInterval : AddressClaims.confirmationDelay
      return last + timeToNextProbe + AddressClaims.replyTimeout
    }
  }

  /// The current claims. The keys have no ``AddressClaim/node``, because a member may be recognized only later.
  private(set) var known: [AddressClaim: Observations] = [:]
  /// When to log each delayed claim. A claim that may come from a member is delayed, because the member's next hello
  /// may explain it.
  private var unreported: [AddressClaim: Instant] = [:]
  /// The addresses for which to receive claims: ``own``, ``probedAsBackup``, and the members' addresses.
  private var watched: Set<WatchedAddress> = []
  /// The watched addresses that this node has now.
  private var own: Set<WatchedAddress> = []
  /// The virtual addresses for which this node probes as a Backup, each with its virtual router.
  private var probedAsBackup: [WatchedAddress: VRID] = [:]
  private var conflictLimit = RateLimit(perSecond: Self.maxPerSecond)
  /// Limits how many frames are decoded. The limit is high, because hundreds of virtual routers may each probe for
  /// their holder several times a second, and every probe gets a reply.
  private var frameLimit = RateLimit(perSecond: 4000)
  /// Limits how often a conflict makes this node request hellos from the members.
  private var requestLimit = RateLimit(perSecond: 5)
  /// When reception resumes; nil if it is not paused.
  private var pauseEnd: Instant?
  /// When to probe again for other hosts with this node's addresses. Without probes, hosts that only answer ARP
  /// requests are not found.
  private var nextProbe: Instant?
  /// The number of frames that could not be decoded, for each flaw.
  public private(set) var malformed: [FrameFlaw: Int] = [:]

  /// Maximum number of claims. Limited because hardware addresses can be forged.
  static let capacity = 16
  /// Maximum number of claims per second. If there are more, reception pauses for a second.
  public static let maxPerSecond = 64
  /// The time from a new claim to the probe that checks whether the other host still has the address.
  static let confirmationDelay = Duration.seconds(1)
  static let probeInterval = Duration.seconds(60)
  /// How long a claim is kept after the probe that its host should have answered.
  private static let replyTimeout = Duration.seconds(10)
  private static let floodPause = Duration.seconds(1)

  /// How a received claim is classified, which decides the part of the node that handles it.
  enum Finding {
    /// A member's host has claimed its own address, so that host is up. The `Int` is an index into `Members`.
    case member(Int, MACAddress)
    /// A host has replied to the probe of a Backup. `router` is an index into ``Routers``.
    case probeReply(router: Int)
    case conflict(AddressClaim, interfaceIndex: Int)
  }

  /// Whether reception is paused by a flood of claims. This node then does not see the replies to its probes.
  var isPaused: Bool { pauseEnd != nil }

  /// When the next claim expires or must be logged, reception resumes, or a probe is due.
  public var nextDeadline: Instant? {
    guard !known.isEmpty else { return earliest(pauseEnd, nextProbe) }
    return earliest(known.values.map(\.end).min(), unreported.values.min(), pauseEnd, nextProbe)
  }

  /// The known claims, oldest first.
  public func sorted(_ members: Members) -> [(claim: AddressClaim, observations: Observations)] {
    known.map { (claim: $0.key.named(members), observations: $0.value) }
      .sorted { ($0.observations.first, $0.claim.text) < ($1.observations.first, $1.claim.text) }
  }

  /// Records that a claim was received. A new claim is dropped if ``capacity`` is reached.
  ///
  /// - Returns: Whether the claim is new.
  public mutating func record(_ claim: AddressClaim, at now: Instant) -> Bool {
    if let observations = known[claim] {
      known[claim] = Observations(first: observations.first, last: now, count: observations.count + 1)
      return false
    }
    guard known.count < Self.capacity else { return false }
    known[claim] = Observations(first: now, last: now, count: 1)
    return true
  }

  /// Removes claims that were not repeated in time.
  ///
  /// - Returns: The removed claims.
  public mutating func forget(at now: Instant) -> [AddressClaim] {
    guard !known.isEmpty else { return [] }
    let gone = known.filter { $0.value.end <= now }.map(\.key)
    for claim in gone { known[claim] = nil }
    return gone.sorted { $0.text < $1.text }
  }

  /// Forgets the claims of a member that has removed virtual addresses. If its host still has such an address, the next
  /// probe detects the conflict again.
  mutating func forget(of member: Member) {
    known = known.filter { claim, _ in claim.virtualRouter == nil || !member.paths.has(claim.hardwareAddress) }
  }

  // MARK: Listening

  /// Updates the set of addresses for which the sockets receive claims. If the addresses that this node has have
  /// changed, also probes for other hosts that have them.
  mutating func watch(
    _ routers: Routers, _ members: Members, _ host: HostInterfaces, _ outbox: inout Outbox, at now: Instant
  ) {
    let held = routers.filter(\.isActive).flatMap(\.configuration.addresses).map(\.ip)
    let addresses = routers.ownAddresses.union(held)
    // Forget claims to addresses that this node no longer has, because they may come from the new holder.
    known = known.filter { claim, _ in addresses.contains(claim.address) }
    unreported = unreported.filter { claim, _ in addresses.contains(claim.address) }
    var present: Set<WatchedAddress> = []
    for interface in host.interfaces {
      for address in addresses where host.present.holds(address, on: interface.index) {
        if let watched = WatchedAddress(address, on: interface) { present.insert(watched) }
      }
    }
    probedAsBackup = [:]
    for router in routers where !router.isRemoved {
      for address in router.binding.probeTargets(for: router.configuration) { probedAsBackup[address] = router.vrid }
    }
    let new = present.union(probedAsBackup.keys).union(members.compactMap(host.watchedAddress))
    if new != watched {
      watched = new
      if !isPaused { outbox.add(.sockets(.watch(watched.inOrder))) }
    }
    guard present != own else { return }
    own = present
    probeOwn(routers, members, host, &outbox, at: now)
    // The previous holder may still answer for an address that has just moved, so probe again in a second.
    if !held.isEmpty { nextProbe = now + Self.confirmationDelay }
  }

  /// Expires old claims, logs delayed ones, resumes reception, and probes, as far as each is due.
  mutating func handleDeadline(
    _ routers: Routers, _ members: Members, _ host: HostInterfaces, _ outbox: inout Outbox, at now: Instant
  ) {
    for claim in forget(at: now) {
      outbox.publish(
        .address, "\(claim.address) is no longer claimed by \(claim.hardwareAddress) on \(claim.interface)")
    }
    unreported = unreported.filter { claim, _ in known[claim] != nil }
    for (claim, due) in unreported.sorted(by: { $0.value < $1.value }) where due <= now {
      unreported[claim] = nil
      outbox.report(.warning, claim.named(members).text, .address, from: nil, at: now)
    }
    if pauseEnd.takeIfDue(at: now) { outbox.add(.sockets(.watch(watched.inOrder))) }
    if let nextProbe, nextProbe <= now { probeOwn(routers, members, host, &outbox, at: now) }
  }

  /// Decodes an ARP message or a neighbor advertisement. Returns nil if the frame is malformed, contains no claim,
  /// comes from this host, or arrives during a flood.
  mutating func read(_ frame: ReceivedFrame, _ host: HostInterfaces, _ outbox: inout Outbox, at now: Instant)
    -> NeighborClaim?
  {
    // Ignores frames that were already queued when the pause began.
    guard !isPaused else { return nil }
    guard frameLimit.tryAcquire(at: now) else {
      beginPause(&outbox, at: now)
      return nil
    }
    do throws(FrameFlaw) {
      guard let claim = try NeighborClaim.decode(frame.bytes) else { return nil }
      // Ignore this host's own claims. Its kernel may reply on one interface for an address of another interface.
      let isFromThisHost = host.interfaces.contains { $0.hardwareAddress == claim.hardwareAddress }
      return isFromThisHost ? nil : claim
    } catch {
      malformed[error, default: 0] += 1
      return nil
    }
  }

  /// What a claim means for this node; nil if its address is not watched, or if there are too many conflicts.
  mutating func classify(
    _ claim: NeighborClaim, on interface: NetworkInterface, _ routers: Routers, _ members: Members,
    _ outbox: inout Outbox, at now: Instant
  ) -> Finding? {
    if let index = members.firstIndex(where: { $0.address == claim.address && $0.interfaceIndex == interface.index }) {
      return .member(index, claim.hardwareAddress)
    }
    // Ignore addresses that are not watched, which the kernel's filter may pass too.
    guard let address = WatchedAddress(claim.address, on: interface), watched.contains(address) else { return nil }
    if let index = probedAsBackup[address].flatMap(routers.index(of:)), routers[index].role == .backup {
      return .probeReply(router: index)
    }
    guard conflictLimit.tryAcquire(at: now) else {
      beginPause(&outbox, at: now)
      return nil
    }
    // Exchange hellos in case the claim comes from a member, so that both nodes agree on one holder.
    if requestLimit.tryAcquire(at: now) { outbox.request([.hellos, .replyRequests]) }
    return .conflict(
      AddressClaim(address: claim.address, hardwareAddress: claim.hardwareAddress, interface: interface.name),
      interfaceIndex: interface.index)
  }

  /// Reports a conflict. If the address is a virtual one, its holder announces it again.
  mutating func handle(
    _ received: AddressClaim, on interface: Int, _ routers: inout Routers, _ members: Members, _ outbox: inout Outbox,
    at now: Instant
  ) {
    var claim = received
    if !routers.ownAddresses.contains(claim.address) {
      let index = routers.indices.first { index in
        routers[index].binding.has(claim.address, on: interface) && routers[index].isActive
      }
      guard let index else { return }
      // Let the election check its timers first. If this node has stalled, the claim may come from its rightful
      // successor, and this node must step down instead of defending the address.
      routers[index].handle(.wakeUp, &outbox, at: now)
      let router = routers[index]
      // Ignore claims right after a takeover, because the previous holder's last announcement may arrive late.
      guard router.isActive, now - router.roleHistory.since > Timing.claimBurst else { return }
      // Ignore claims during the transfer step, because the successor's announcement may arrive before its
      // advertisement. If the handover fails, this node announces the addresses again.
      if router.election.phase.handover?.isTransferring == true { return }
      routers[index].handle(.addressConflict, &outbox, at: now)
      let member = Self.aliveMember(with: claim.hardwareAddress, in: router.members, among: members, at: now)
      // Do not report a conflict with a member that is Active too, or was a moment ago. Split-brain detection covers
      // that case.
      if let member, member.isActive || member.report.hasYielded || router.splitBrain.present != nil { return }
      claim.virtualRouter = router.configuration.name
    }
    guard record(claim, at: now) else { return }
    nextProbe = nextProbe.map { min($0, now + Self.confirmationDelay) }
    let isFromMember = claim.named(members).node != nil
    let isAnyMemberSilent = members.contains { $0.isConfigured && !$0.isAlive(at: now) }
    let mayBeMember = isFromMember || isAnyMemberSilent
    if claim.virtualRouter != nil, mayBeMember {
      // Delay the warning until the member's next hello, which may show that the member has given up the address.
      unreported[claim] = now + Timing.nextHelloWait
      return
    }
    outbox.report(.warning, claim.named(members).text, .address, from: nil, at: now)
  }

  /// The state of the member whose host has this hardware address; nil if there is none, or it is not alive.
  private static func aliveMember(
    with hardwareAddress: MACAddress, in routerMembers: RouterMembers, among members: Members, at now: Instant
  ) -> MemberState? {
    guard let member = members.first(where: { $0.paths.has(hardwareAddress) }) else { return nil }
    guard let state = routerMembers[member.node], state.isAlive(at: now) else { return nil }
    return state
  }

  private mutating func beginPause(_ outbox: inout Outbox, at now: Instant) {
    pauseEnd = now + Self.floodPause
    outbox.add(.sockets(.watch([])))
  }

  private mutating func probeOwn(
    _ routers: Routers, _ members: Members, _ host: HostInterfaces, _ outbox: inout Outbox, at now: Instant
  ) {
    nextProbe = own.isEmpty ? nil : now + Self.probeInterval
    Self.sendProbes(for: own.inOrder, routers, members, host, &outbox)
  }

  // MARK: Probing

  /// Asks which hosts have these addresses.
  static func sendProbes(
    for addresses: [WatchedAddress], _ routers: Routers, _ members: Members, _ host: HostInterfaces,
    _ outbox: inout Outbox
  ) {
    let probes = addresses.compactMap { watched in
      request(for: watched, isOfMember: members.contains { $0.address == watched.address }, routers, host)
        .map { OutgoingProbe(probe: $0, interfaceIndex: watched.interfaceIndex) }
    }
    if !probes.isEmpty { outbox.add(.sockets(.probe(probes))) }
  }

  /// The probe for an address; nil if it needs a source address, and the interface has none.
  ///
  /// An anonymous probe has no source address, like those of duplicate address detection. It is never used for a
  /// member's own address: a member that is booting would mistake it for a conflict, and give up its address.
  private static func request(for watched: WatchedAddress, isOfMember: Bool, _ routers: Routers, _ host: HostInterfaces)
    -> AddressProbe?
  {
    let anonymous = AddressProbe(anonymouslyFor: watched.address, hardwareAddress: watched.hardwareAddress)
    // Prefer an anonymous probe in IPv4, because proxy ARP replies to ordinary requests even if no host has the
    // address.
    if watched.address.family == .ipv4, !isOfMember { return anonymous }
    let sources = (host.interface(watched.interfaceIndex)?.addresses ?? []).filter { held in
      guard held.isUsable, held.ip.family == watched.address.family else { return false }
      return routers.ownAddresses.contains(held.ip) || !routers.virtualAddresses.contains(held.ip)
    }
    let ordinary = AddressProbe(
      for: watched.address, from: sources.map(\.address), hardwareAddress: watched.hardwareAddress)
    // Without a source address, fall back to an anonymous probe only for a virtual address. That is safe, because no
    // node runs duplicate address detection on virtual addresses.
    let isVirtual = !isOfMember && !routers.ownAddresses.contains(watched.address)
    return ordinary ?? (isVirtual ? anonymous : nil)
  }
}

extension AddressClaim {
  /// This claim with its ``node``, if a member's host claims a virtual address.
  fileprivate func named(_ members: Members) -> AddressClaim {
    var claim = self
    if virtualRouter != nil { claim.node = members.first { $0.paths.has(hardwareAddress) }?.node }
    return claim
  }
}

extension Set<WatchedAddress> {
  fileprivate var inOrder: [WatchedAddress] {
    sorted { ($0.interfaceIndex, $0.address) < ($1.interfaceIndex, $1.address) }
  }
}

extension WatchedAddress {
  /// Nil if the interface has no hardware address.
  init?(_ address: IPAddress, on interface: NetworkInterface) {
    guard let hardwareAddress = interface.hardwareAddress else { return nil }
    self.init(address: address, interfaceIndex: interface.index, hardwareAddress: hardwareAddress)
  }
}
