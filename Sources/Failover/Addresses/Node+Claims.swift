// Address conflicts: other hosts that claim this node's own address, or a virtual address that it holds. VRRP does not detect
// them if advertisements are lost, so this node watches ARP and neighbor advertisements, and sends a probe every minute.

import NetworkTypes
import TextOutput
import VRRP

/// Another host that claims an address of this node.
package struct AddressClaim: Sendable, Hashable {
  package var address: IPAddress
  package var hardwareAddress: MACAddress
  /// The name of the interface that the claim was received on.
  package var interface: String
  /// The virtual router that has the address; nil for this node's own address.
  var virtualRouter: String?
  /// The member whose host has that hardware address; nil for an unknown host.
  package var node: String?

  /// The message for the log and for events.
  package var text: String { problem.sentence }

  var problem: Problem {
    let (text, advice): (String, String)
    if let virtualRouter, let node {
      text =
        "\(virtualRouter): \(address), which this node holds, is also claimed by the host of \(node), so clients may reach that one"
      advice = "run `vipctl doctor` on \(node)"
    } else if let virtualRouter {
      text =
        "\(virtualRouter): \(address), which this node holds, is also claimed by \(hardwareAddress) on \(interface), "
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
package struct AddressClaims: Sendable {
  package struct Sightings: Sendable, Hashable {
    package var first: Instant
    package var last: Instant
    /// Number of frames that were read. During a flood only a sample is read.
    package var count: Int

    /// When the claim is forgotten: 10 s after the host should have answered the next probe. The first probe follows a new claim
    /// soon. A host that lost an election no longer answers it.
    var end: Instant {
      let next = last - first >= AddressClaims.confirmation ? AddressClaims.probeInterval : AddressClaims.confirmation
      return last + next + .seconds(10)
    }
  }

  private(set) var known: [AddressClaim: Sightings] = [:]
  /// When this node probes after a new claim.
  static let confirmation = Duration.seconds(1)
  /// Maximum number of claims. Limited because hardware addresses can be forged.
  static let capacity = 16

  /// The addresses for which to receive claims: ``own`` and ``asked``.
  var watched: Set<WatchedAddress> = []
  /// Those that this node has now.
  var own: Set<WatchedAddress> = []
  /// Those that this node asks for as a Backup.
  var asked: [WatchedAddress: VRID] = [:]
  /// Maximum number of claims per second. If there are more, reception pauses for a second.
  package static let mostPerSecond = 64
  fileprivate var limit = RateLimit(perSecond: Self.mostPerSecond)
  /// The limit for all frames. Hundreds of virtual routers may each ask for a holder, and get answers, several times.
  fileprivate var frameLimit = RateLimit(perSecond: 4000)
  /// When reception resumes; nil if it is not paused.
  var pause: Instant?
  /// When to probe again for other hosts with this node's addresses. Without probes, hosts that only answer ARP
  /// requests are not found.
  var nextProbe: Instant?
  /// Members are asked about claims at most this often.
  fileprivate var questionLimit = RateLimit(perSecond: 5)
  static let probeInterval = Duration.seconds(60)
  package internal(set) var malformed: [FrameFlaw: Int] = [:]

  /// - Returns: Whether the claim is new.
  package mutating func record(_ claim: AddressClaim, at now: Instant) -> Bool {
    if let sightings = known[claim] {
      known[claim] = Sightings(first: sightings.first, last: now, count: sightings.count + 1)
      return false
    }
    guard known.count < Self.capacity else { return false }
    known[claim] = Sightings(first: now, last: now, count: 1)
    return true
  }

  /// Removes claims that were not repeated in time.
  ///
  /// - Returns: The removed claims.
  package mutating func forget(at now: Instant) -> [AddressClaim] {
    guard !known.isEmpty else { return [] }
    let gone = known.filter { $0.value.end <= now }.map(\.key)
    for claim in gone { known[claim] = nil }
    return gone.sorted { $0.text < $1.text }
  }

  /// A claim to an address that this node no longer has is no conflict: it may come from the new holder.
  fileprivate mutating func forgetAll(except addresses: Set<IPAddress>) {
    if !known.isEmpty { known = known.filter { claim, _ in addresses.contains(claim.address) } }
  }

  package var nextDeadline: Instant? {
    let forgotten = known.isEmpty ? nil : known.values.map(\.end).min()
    return earliest(forgotten, pause, nextProbe)
  }

  /// The known claims, oldest first.
  package var sorted: [(claim: AddressClaim, sightings: Sightings)] {
    known.map { ($0.key, $0.value) }.sorted { ($0.1.first, $0.0.text) < ($1.1.first, $1.0.text) }
  }
}

// MARK: - Listening

extension Node {
  /// Receives other hosts' claims to this node's own addresses, and to the virtual addresses.
  mutating func watchClaims(at now: Instant) {
    let held = routers.filter(\.isActive).flatMap(\.core.configuration.addresses)
    let own = ownAddresses.union(held.map(\.address.address))
    claims.forgetAll(except: own)
    var present: Set<WatchedAddress> = []
    for interface in interfaces {
      for address in own where self.present.holds(address, on: interface.index) {
        if let watched = WatchedAddress(address, on: interface) { present.insert(watched) }
      }
    }
    claims.asked = [:]
    var watched = present
    for index in routers.indices where !routers[index].isRemoved {
      for address in questions(for: index) {
        watched.insert(address)
        claims.asked[address] = routers[index].vrid
      }
    }
    watched.formUnion(members.compactMap(ownAddress))
    if watched != claims.watched {
      claims.watched = watched
      if claims.pause == nil { output.append(.watch(sorted(watched))) }
    }
    guard present != claims.own else { return }
    claims.own = present
    probe(at: now)
    // The previous holder may still answer for an address that has just moved, so probe again in a second.
    if !held.isEmpty { claims.nextProbe = now + .seconds(1) }
  }

  private func sorted(_ addresses: Set<WatchedAddress>) -> [WatchedAddress] {
    addresses.sorted { ($0.interfaceIndex, $0.address) < ($1.interfaceIndex, $1.address) }
  }

  private mutating func probe(at now: Instant) {
    claims.nextProbe = claims.own.isEmpty ? nil : now + AddressClaims.probeInterval
    ask(for: sorted(claims.own))
  }

  /// Asks which hosts have these addresses.
  mutating func ask(for addresses: [WatchedAddress]) {
    let probes = addresses.compactMap { watched in
      request(for: watched).map { OutgoingProbe(probe: $0, interfaceIndex: watched.interfaceIndex) }
    }
    if !probes.isEmpty { output.append(.probe(probes)) }
  }

  /// A member's own address is asked for with an ordinary request. If the member is booting, it would take an anonymous one for a
  /// conflict, and give up its address.
  private func request(for watched: WatchedAddress) -> AddressProbe? {
    let anonymous = AddressProbe(anonymouslyFor: watched.address, hardwareAddress: watched.hardwareAddress)
    let isOfMember = members.contains { $0.address == watched.address }
    // Proxy ARP answers ordinary requests for an address that no host has.
    if watched.address.family == .ipv4, !isOfMember { return anonymous }
    let sources = (interfaces.first { $0.index == watched.interfaceIndex }?.addresses ?? []).filter { held in
      let source = held.address.address
      return held.isUsable && source.family == watched.address.family
        && (ownAddresses.contains(source) || !virtualAddresses.contains(source))
    }
    let ordinary = AddressProbe(
      for: watched.address, from: sources.map(\.address), hardwareAddress: watched.hardwareAddress)
    // No node checks a virtual address for duplicates.
    let isVirtual = !isOfMember && !ownAddresses.contains(watched.address)
    return ordinary ?? (isVirtual ? anonymous : nil)
  }

  mutating func receiveNeighborFrame(_ frame: ReceivedFrame, at now: Instant) {
    // Ignores frames that were already queued when the pause began.
    guard claims.pause == nil else { return }
    guard claims.frameLimit.takesOne(at: now) else { return pauseClaims(at: now) }
    do throws(FrameFlaw) {
      // A host may answer on one interface for an address of another one.
      guard let claim = try NeighborClaim.decode(frame.bytes),
        !interfaces.contains(where: { $0.hardwareAddress == claim.hardwareAddress })
      else { return }
      noteTraffic(on: frame.interfaceIndex, at: now)
      if memberAnswered(claim, on: frame.interfaceIndex, at: now) { return }
      // The kernel's filter may pass more than what is watched.
      guard let interface = interfaces.first(where: { $0.index == frame.interfaceIndex }),
        let watched = WatchedAddress(claim.address, on: interface), claims.watched.contains(watched)
      else { return }
      if let index = claims.asked[watched].flatMap(index(of:)), case .backup = routers[index].core.state {
        routers[index].answered = now
        return considerLease(of: index, at: now)
      }
      guard claims.limit.takesOne(at: now) else { return pauseClaims(at: now) }
      handleClaim(claim, on: interface, at: now)
    } catch {
      claims.malformed[error, default: 0] += 1
    }
  }

  /// Called during a flood, so that it does not keep this node busy.
  private mutating func pauseClaims(at now: Instant) {
    claims.pause = now + .seconds(1)
    output.append(.watch([]))
  }

  private mutating func handleClaim(_ received: NeighborClaim, on interface: NetworkInterface, at now: Instant) {
    // If it is a member, both nodes will agree on one holder.
    if claims.questionLimit.takesOne(at: now) { hellos.sendSoon(asQuestions: true, at: now) }
    var claim = AddressClaim(
      address: received.address, hardwareAddress: received.hardwareAddress, interface: interface.name)
    if !ownAddresses.contains(received.address) {
      guard let index = holder(of: received.address, on: interface, at: now) else { return }
      let member = members.first { $0.paths.has(received.hardwareAddress) }
      let standing = member?.isCurrent(at: now) == true ? member?.standings[routers[index].vrid] : nil
      // The successor's announcement may overtake its advertisement.
      if let standing, routers[index].isLeaving || standing.requestSince != nil { return }
      claim.node = member?.node
      claim.virtualRouter = routers[index].core.configuration.name
      pass(.addressConflict, to: index, at: now)
      // This node has stood still, and the claim is its successor's.
      guard routers[index].isActive, !routers[index].core.mayHaveSuccessor(at: now) else { return }
      // Its vipd is Active too, which is reported as a split brain.
      if let standing, standing.activeSince != nil || routers[index].splitBrain.present != nil { return }
    }
    guard claims.record(claim, at: now) else { return }
    if let next = claims.nextProbe { claims.nextProbe = min(next, now + AddressClaims.confirmation) }
    reportUnknownHost(claim.text, .address, at: now)
  }

  /// The virtual router that has this address, if this node has been Active for more than 200 ms. Before that, the claim may be
  /// the previous holder's last announcement.
  private func holder(of address: IPAddress, on interface: NetworkInterface, at now: Instant) -> Int? {
    routers.indices.first { index in
      routers[index].isActive && now - routers[index].statistics.since > .milliseconds(200)
        && routers[index].has(address, on: interface.index)
    }
  }

  mutating func reviewClaims(at now: Instant) {
    for claim in claims.forget(at: now) {
      publish(.address, "\(claim.address) is no longer claimed by \(claim.hardwareAddress) on \(claim.interface)")
    }
    if claims.pause.takeIfDue(at: now) { output.append(.watch(sorted(claims.watched))) }
    if let due = claims.nextProbe, due <= now { probe(at: now) }
  }

  /// Announces the hardware address of another Active Router to neighbors. Its hellos show that address on each network.
  mutating func announce(_ addresses: [VirtualAddress], for peer: IPAddress, of index: Int) {
    let paths = member(peer, in: index)?.paths
    let announcements = addresses.compactMap { address -> Announcement? in
      guard let interface = routers[index].placement?.carrying[address],
        let hardware = paths?.hardwareAddress(on: interface.index)
      else { return nil }
      return Announcement(
        address: address.address.address, hardwareAddress: hardware, interfaceIndex: interface.index,
        interface: interface.name)
    }
    if !announcements.isEmpty { output.append(.announce(routers[index].vrid, announcements)) }
  }
}

// MARK: - For status

extension Node {
  /// Other hosts that have, or seem to have, this node's addresses.
  var claimProblems: [Problem] { claims.sorted.map(\.claim.problem) + failedDetections }

  /// Own addresses that the kernel does not use, because another host answered for them. RFC 4862 §5.4.5
  private var failedDetections: [Problem] {
    interfaces.flatMap { interface in
      let duplicates = interface.addresses.filter(\.isDuplicate).map(\.address.address)
      return duplicates.filter(ownAddresses.contains).map { address in
        Problem(
          .addressConflict, address: "\(address)",
          "\(address), this node's address, failed duplicate address detection on \(interface.name): another host has it",
          advice: "change the address of one host, then set the link down and up")
      }
    }
  }
}

extension WatchedAddress {
  /// Nil if the interface has no hardware address.
  init?(_ address: IPAddress, on interface: NetworkInterface) {
    guard let hardwareAddress = interface.hardwareAddress else { return nil }
    self.init(address: address, interfaceIndex: interface.index, hardwareAddress: hardwareAddress)
  }
}
