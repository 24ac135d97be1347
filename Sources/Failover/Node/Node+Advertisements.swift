// Passes received advertisements to the protocol, and turns the protocol's actions into directives.

import NetworkTypes
import TextOutput
import VRRP

// MARK: - Receiving

extension Node {
  mutating func receive(_ datagram: ReceivedDatagram, at now: Instant) {
    do throws(DiscardedMessage) {
      let (received, form, signature, index) = try check(datagram, at: now)
      accept(received, form, signature, of: index, at: now)
    } catch {
      discard(error, datagram, at: now)
    }
  }

  /// Handles an advertisement that passed all checks.
  private mutating func accept(
    _ received: ReceivedAdvertisement, _ form: ChecksumForm, _ signature: Signature?, of index: Int, at now: Instant
  ) {
    routers[index].statistics[received.family].received += 1
    record(received, form, signature, of: index, at: now)
    guard isMember(received.source, received.advertisement, of: index) else { return }
    let competes = routers[index].isActive
    pass(.advertisement(completed(received, for: index, at: now)), to: index, at: now)
    guard competes, routers[index].isActive, case .contending(let priority) = received.advertisement.priority else {
      return
    }
    noteSplitBrain(with: received.source, priority, of: index, at: now)
    countCompetitor(of: index, at: now)
  }

  /// Adds what the sender's hellos say. They also tell its interval: a forged one could delay a takeover by two minutes.
  private func completed(
    _ received: ReceivedAdvertisement, for index: Int, at now: Instant
  ) -> ReceivedAdvertisement {
    guard let member = member(received.source, in: index), let standing = member.standings[routers[index].vrid] else {
      return received
    }
    var received = received
    received.sendsHellos = member.isCurrent(at: now)
    received.healthyPriority = standing.report.healthyPriority
    received.advertisement.interval = standing.report.interval
    return received
  }

  /// Counts a packet that the kernel's filter rejected. It may be old, so it is otherwise ignored, even if it
  /// would be accepted now.
  mutating func countRejected(_ datagram: ReceivedDatagram, at now: Instant) {
    if let message = discards(datagram) { discard(message, datagram, at: now) }
  }

  /// Why this node would discard a packet; nil if it would not.
  public func discards(_ datagram: ReceivedDatagram) -> DiscardedMessage? {
    do throws(DiscardedMessage) {
      _ = try read(datagram)
      return nil
    } catch {
      return error
    }
  }

  /// All receive checks.
  func check(
    _ datagram: ReceivedDatagram, at now: Instant
  ) throws(DiscardedMessage) -> (ReceivedAdvertisement, ChecksumForm, Signature?, index: Int) {
    let (received, decoded, index) = try read(datagram)
    do throws(DiscardReason) {
      let signature = try verify(datagram, isSigned: decoded.isSigned, for: index, at: now)
      return (received, decoded.checksumForm, signature, index)
    } catch {
      throw DiscardedMessage(reason: error, vrid: decoded.advertisement.vrid)
    }
  }

  /// All receive checks, except that of the signature. RFC 9568 §7.1
  private func read(
    _ datagram: ReceivedDatagram
  ) throws(DiscardedMessage) -> (ReceivedAdvertisement, DecodedAdvertisement, index: Int) {
    let decoded = try Advertisement.decode(
      datagram.payload, source: datagram.source, destination: datagram.destination)
    var received = ReceivedAdvertisement(
      decoded.advertisement, source: datagram.source, destination: datagram.destination, hopLimit: datagram.hopLimit)
    let vrid = received.advertisement.vrid
    // RX-6
    guard let index = index(advertisedAs: vrid, datagram) else { throw DiscardedMessage(reason: .vrid, vrid: vrid) }
    received.advertisement.vrid = routers[index].vrid
    if let reason = routers[index].core.configuration.discards(received) {
      throw DiscardedMessage(reason: reason, vrid: vrid)
    }
    // RX-6: the VRID must be configured on the interface that received the packet. This applies to unicast too: a node that uses
    // VRRP on a private network must ignore packets from a public one, regardless of their source address.
    if let placement = routers[index].placement, placement.speaking[received.family]?.index != datagram.interfaceIndex {
      throw DiscardedMessage(reason: .vrid, vrid: vrid)
    }
    return (received, decoded, index)
  }

  /// The virtual router with this VRID on the network where the packet arrived. If two networks are connected by mistake, the sender
  /// shows which one is meant.
  private func index(advertisedAs vrid: VRID, _ datagram: ReceivedDatagram) -> Int? {
    func isCandidate(_ index: Int) -> Bool { routers[index].core.configuration.advertisedVRID == vrid }
    func isHere(_ index: Int) -> Bool {
      isCandidate(index) && routers[index].placement?.speaking[datagram.source.family]?.index == datagram.interfaceIndex
    }
    func isFromPeer(_ index: Int) -> Bool { routers[index].core.configuration.peer(at: datagram.source) != nil }
    // Nearly always, a VRID is used once.
    if let usual = index(of: vrid), isHere(usual), isFromPeer(usual) { return usual }
    let all = routers.indices.filter(isCandidate)
    return all.first { isHere($0) && isFromPeer($0) } ?? all.first(where: isHere) ?? all.first
  }

  private mutating func discard(_ message: DiscardedMessage, _ datagram: ReceivedDatagram, at now: Instant) {
    let reason = message.reason
    let index = message.vrid.flatMap { self.index(advertisedAs: $0, datagram) }
    if let index {
      routers[index].statistics[datagram.source.family].discarded[reason, default: 0] += 1
      routers[index].recordDiscarded(datagram, for: reason, at: now)
    } else {
      strays[reason, default: 0] += 1
    }
    // Peers may still send to a node that was removed from the file. These packets are not logged.
    guard !routers.isEmpty else { return }
    let key = "\(reason.rawValue) \(message.vrid?.rawValue ?? 0)"
    guard let suppressed = self.suppressed(key, from: datagram.source, to: index ?? 0, isDiscarded: true, at: now)
    else { return }
    let more = suppressed > 0 ? ", and \(suppressed) more like it" : ""
    let vrid = message.vrid.map { " for VRID \($0)" } ?? ""
    let interface = interfaces.first { $0.index == datagram.interfaceIndex }.map { " on \($0.name)" } ?? ""
    let cause = index.map { messages(about: $0, at: now).text(for: reason, of: datagram) } ?? reason.message
    log(.warning, "discarded a packet\(vrid) from \(datagram.source)\(interface): \(cause)\(more)")
  }

  package func messages(about index: Int, at now: Instant) -> MessageFormatter {
    MessageFormatter(configuration: routers[index].core.configuration, now: now)
  }
}

// MARK: - Sending

extension Node {
  /// Turns the protocol's actions for one virtual router into directives.
  mutating func perform(_ actions: [VirtualRouter.Action], of index: Int, at now: Instant) {
    var hasReleased = false
    for action in actions {
      switch action {
      case .sendAdvertisement(let advertisement, let recipients):
        send(advertisement, to: recipients, isAfterRelease: hasReleased, of: index, at: now)
      case .installAddresses(let addresses):
        // A silent holder may only be paused. Until that is known, this host's kernel must not refuse its connections.
        if case .transition(let transition)? = actions.last, case .silence(let holder) = transition.reason {
          forwardConnections(to: addresses, predecessor: holder.address, of: index)
        }
        install(addresses, of: index, at: now)
        routers[index].handoverEnd = nil
      case .renewAddresses where routers[index].isActive: renewal = now
      case .renewAddresses: leaveToLease(index, at: now)
      case .removeAddresses(let addresses):
        hasReleased = true
        remove(addresses, of: index)
      case .removeKeepingConnections(let addresses):
        hasReleased = true
        keepConnections(to: addresses, of: index, at: now)
        remove(addresses, of: index)
      case .forwardConnections(let addresses, let predecessor):
        forwardConnections(to: addresses, predecessor: predecessor, of: index)
      case .announceAddresses(let addresses): announce(addresses, of: index)
      case .announceForPeer(let addresses, let peer): announce(addresses, for: peer, of: index)
      case .request: hellos.sendNow(asQuestions: true, at: now)
      case .consent(let successor): consent(to: successor, in: index, at: now)
      case .transition(let transition): record(transition, of: index, at: now)
      }
    }
    if hasReleased { hellos.areAfterRelease = true }
  }

  private mutating func send(
    _ advertisement: Advertisement, to recipients: VirtualRouter.Recipients, isAfterRelease: Bool, of index: Int,
    at now: Instant
  ) {
    if recipients == .everyone { tellMembers(advertisement, of: index, at: now) }
    let wanted = advertisement.addresses.first?.family
    guard let family = routers[index].core.configuration.families.first(where: { $0.family == wanted }),
      let interface = routers[index].placement?.speaking[family.family]?.index
    else { return }
    let destinations =
      switch (recipients, routers[index].core.configuration.transport) {
      case (.everyone, .unicast): family.peers.map(\.address)
      case (.everyone, .multicast): [family.family.vrrpGroup]
      case (.only(let peer), _): [peer]
      }
    guard !destinations.isEmpty else { return }
    var wire = advertisement
    wire.vrid = routers[index].core.configuration.advertisedVRID
    let signature = nextSignature(for: index, at: now)
    let datagrams = destinations.map { destination in
      let payload = wire.encode(
        from: family.primaryAddress, to: destination, checksum: routers[index].checksumForm(towards: destination),
        signature: signature)
      return Transmission.Datagram(destination: destination, payload: payload)
    }
    routers[index].statistics[family.family].sent += 1
    routers[index].statistics[family.family].sendFailure = nil
    output.append(
      .send(
        Transmission(
          advertisement: advertisement, source: family.primaryAddress, interfaceIndex: interface,
          datagrams: datagrams, isAfterRelease: isAfterRelease)))
  }

  /// Sends hellos if this advertisement says something new.
  private mutating func tellMembers(_ advertisement: Advertisement, of index: Int, at now: Instant) {
    let news = (advertisement.priority, advertisement.interval)
    if let said = routers[index].said, said == news { return }
    routers[index].said = news
    routers[index].hasSuccessor = false
    hellos.sendSoon(at: now)
  }

  mutating func notSent(_ vrid: VRID, _ family: IPFamily, _ problem: Problem, isTotal: Bool) {
    guard let index = index(of: vrid) else { return }
    routers[index].statistics[family].sendFailure = problem
    if isTotal { routers[index].statistics[family].sent -= 1 }
  }

  mutating func announce(_ addresses: [VirtualAddress], of index: Int) {
    guard let placement = routers[index].placement else { return }
    let announcements = addresses.compactMap { address -> Announcement? in
      guard let interface = placement.carrying[address], let hardware = interface.hardwareAddress else { return nil }
      return Announcement(
        address: address.address.address, hardwareAddress: hardware, interfaceIndex: interface.index,
        interface: interface.name)
    }
    guard !announcements.isEmpty else { return }
    for announcement in announcements { routers[index].statistics[announcement.address.family].announcements += 1 }
    output.append(.announce(routers[index].vrid, announcements))
  }

  private mutating func record(_ transition: Transition, of index: Int, at now: Instant) {
    routers[index].statistics.since = now
    routers[index].statistics.transitions += 1
    routers[index].statistics.lastTransition = transition
    reviewRoutes(of: index, at: now)
    reviewRepetitions(of: index, at: now)
    hellos.sendSoon(at: now)
    let isBlind = transition.to == .active && routers[index].core.isBlind
    routers[index].blindness = isBlind ? Blindness() : routers[index].blindness.map { _ in Blindness(end: now) }
    if transition.to == .active {
      routers[index].consent = nil
      hellos.repeatLater(at: now)
    }
    output.append(.transition(transition, of: routers[index].core.configuration))
    if transition.to == .active { (routers[index].choiceEnd, routers[index].hasOldChoice) = (nil, false) }
    if transition.from == .active { endChoice(of: index, at: now) }
  }
}

extension Router {
  /// VRRP implementations compute the checksum over IPv4 in two ways. Each peer gets the form that it uses itself, and a
  /// group gets the last form received there.
  @inline(__always)  // Otherwise Swift copies the virtual router for each call. A closure would have the same effect.
  func checksumForm(towards destination: IPAddress) -> ChecksumForm {
    switch (core.configuration.checksum, core.configuration.transport) {
    case (.auto, .unicast):
      for index in senders.indices where senders[index].address == destination {
        if let form = senders[index].heard?.checksumForm { return form }
      }
      return .pseudoHeader
    case (.auto, .multicast): return groupForm ?? .pseudoHeader
    case (.rfc9568, _): return .rfc9568
    case (.pseudoHeader, _): return .pseudoHeader
    }
  }
}
