// Connects ``Members`` with the rest of the node: tells it about the file and the host, and passes what members say to the virtual routers.

import NetworkTypes
import VRRP

// MARK: - Who the members are

extension Node {
  /// Updates the members after a change of the file or of the host's interfaces.
  mutating func updateMembers(at now: Instant) {
    updateOwnAddresses()
    areConnectionSettingsOld = true
    servedInterfaces = Set(
      routers.filter { !$0.isRemoved }.flatMap { ($0.placement?.carrying ?? [:]).values.map(\.index) }
    )
    .sorted()
    var roster = members.roster
    roster.read(configurations, leaving: routers.filter(\.isRemoved).map(\.configuration), of: name)
    let unreachable = Set(members.filter { $0.interfaceIndex == nil }.map(\.node))
    members.update(to: roster, on: ChannelHost(interfaces, served: servedInterfaces), saved: memory.publicKeys, at: now)
    // The network of the first addresses works again: ask for the members there.
    if members.contains(where: { $0.interfaceIndex != nil && unreachable.contains($0.node) }) {
      hellos.sendSoon(asQuestions: true, at: now)
    }
    let hasLink = routers.contains { $0.displacement == nil && $0.placement?.speaking.isEmpty == false }
    // A member may have started while this node had no link.
    if hasLink, linkedSince == nil { for index in members.indices { members[index].probed = nil } }
    linkedSince = hasLink ? linkedSince ?? now : nil
    carrierSince = carrierSince.filter { servedInterfaces.contains($0.key) }
    for carrier in servedInterfaces where carrierSince[carrier] == nil { carrierSince[carrier] = now }
    if hellos.next == nil, conditions.isStarted, !members.isEmpty { hellos.next = now }
    if members.isEmpty { hellos.next = nil }
  }

  mutating func updateOwnAddresses() {
    ownAddresses = Set(routers.lazy.flatMap { $0.core.configuration.families.map(\.localAddress) })
  }

  var virtualAddresses: Set<IPAddress> {
    Set(routers.flatMap { $0.core.configuration.addresses.map(\.address.address) })
  }

  /// The name of a sender of advertisements. Over IPv6 multicast, only its hellos tell it.
  package func name(of sender: IPAddress, in configuration: VirtualRouterConfiguration) -> String? {
    configuration.peer(at: sender)?.node ?? members.first { $0.isNamed && $0.linkLocal == sender }?.node
  }

  /// Comes last in each event: turns what has changed in ``members`` into directives.
  mutating func publishMembers(at now: Instant) {
    let changes = members.takeChanges()
    for (node, old, new) in changes.replacedKeys {
      let text =
        "\(node): its key is now \(new.fingerprint), and \(old.fingerprint) is void"
        + " (this is normal if its host was replaced, or has lost vipd's state directory)"
      logOccasionally(text, at: now)
      publish(.peer, text)
    }
    if changes.isStatusNew { output.append(.membersChanged) }
    guard changes.isChannelNew else { return }
    areConnectionSettingsOld = true
    // First, so that the kernel passes the answers to this event's envelopes.
    output.insert(.listen(members.filter(at: now), members.ports), at: 0)
    let keys = members.pinnedKeys
    guard keys != memory.publicKeys else { return }
    memory.publicKeys = keys
    memory.others.subtract(keys.keys)
    output.append(.remember(memory))
  }
}

// MARK: - Envelopes

extension Node {
  mutating func receive(_ envelope: ReceivedEnvelope, at now: Instant) {
    noteTraffic(on: envelope.interfaceIndex, at: now)
    guard let delivery = members.receive(envelope, at: now) else { return }
    let index = delivery.member
    if members[index].appeared == now {
      watchClaims(at: now)
      if hellos.next == nil { hellos.next = now }
    }
    if let challenge = delivery.challenge { answer(challenge, of: index, at: now) }
    for ballot in delivery.ballots { receive(ballot, from: index, at: now) }
    guard let (hello, date) = delivery.hello else { return }
    if hello.isQuestion { answer(index, at: now) }
    members[index].clockOffset = Int(hello.clock) - Int(wallClock(at: date))
    members[index].hasLeft = members[index].removed != nil && hello.routers.isEmpty
    members[index].linkLocal = hello.linkLocal
    if members[index].isNamed {
      believe(hello, of: index, sentAt: date, at: now)
    } else if let removed = members[index].removed, now - removed < ChannelTimes.longestRollout {
      spare(index, hello.routers, sentAt: date, at: now)
    }
  }

  /// A node that was removed from the file holds the addresses until it has read the file too. Backups wait for that, but not for long.
  /// Then it hands over to a node that is no longer a member for it either.
  private mutating func spare(_ member: Int, _ reports: [Hello.Router], sentAt date: Instant, at now: Instant) {
    for report in reports where report.role.isActive && !report.isUnhealthyHolder {
      guard let index = index(of: report.vrid),
        routers[index].isRemoved || routers[index].isLeaving || !routers[index].isActive,
        routers[index].core.configuration.addresses.shares(report.addresses)
      else { continue }
      let report = report.limited(to: routers[index].core.configuration.interval)
      pass(
        .member(
          MemberReport(
            address: members[member].address, role: report.role, healthyPriority: report.healthyPriority,
            interval: report.interval, advertised: date - report.silence, time: date, received: nil)), to: index,
        at: now)
    }
  }

  private mutating func believe(_ hello: Hello, of member: Int, sentAt date: Instant, at now: Instant) {
    learnNetworks(hello.networks, of: member, at: now)
    for said in hello.routers {
      guard let index = index(of: said, in: hello) else { continue }
      let report = said.limited(to: routers[index].core.configuration.interval)
      guard let address = routers[index].address(of: members[member]) else {
        // It was removed from this virtual router after this node had asked it to take over.
        if routers[index].isLeaving { spare(member, [report], sentAt: date, at: now) }
        continue
      }
      let vrid = routers[index].vrid
      let known = members[member].standings[vrid]
      var standing = Member.Standing(report: report, time: date)
      if report.isRequest { standing.requestSince = known?.requestSince ?? now }
      if case .active(.contending) = report.role {
        standing.activeSince = known?.activeSince ?? date
        routers[index].hasSuccessor = true
        // Once it knows of the consent.
        if let consent = routers[index].consent, consent.successor == address,
          members[member].received.map({ $0 >= consent.time }) ?? false
        {
          routers[index].consent = nil
        }
        if routers[index].offer?.member == members[member].node { routers[index].offer = nil }
      }
      members[member].standings[vrid] = standing
      noteNames(of: index, at: now)
      compareChoices(index, with: report, at: now)
      if report.isOffer, now - date < .milliseconds(500) { choose(index, at: now) }
      let wasActive = routers[index].isActive
      let isRequest =
        report.isRequest && now - date < .milliseconds(500) && !awaitsBetterRequest(than: standing, in: index, at: now)
      pass(
        .member(
          MemberReport(
            address: address, role: report.role, healthyPriority: report.healthyPriority, interval: report.interval,
            advertised: date - report.silence, time: date, received: members[member].received,
            namesThisNode: report.namesReceiver, winsTies: winsTies(report, members[member], in: routers[index]),
            isRequest: isRequest, isConsent: report.isConsent)), to: index,
        at: now)
      if report.isConsent { noteYield(in: index, at: now) }
      guard wasActive, routers[index].isActive, case .active(.contending(let priority)) = report.role else { continue }
      // It may not have received this node's advertisements.
      noteSplitBrain(with: address, priority, of: index, at: now)
      answer(member, at: now)
    }
  }

  /// Whether a Backup's request must wait, because a better Backup will ask soon, and the addresses would move twice.
  ///
  /// At short intervals, Skew_Times differ by only a few milliseconds. And a better Backup that has started a moment later ends its
  /// delay a moment later. Only a healthy holder waits for that.
  private func awaitsBetterRequest(than asker: Member.Standing, in index: Int, at now: Instant) -> Bool {
    let (vrid, interval) = (routers[index].vrid, asker.report.interval.duration)
    guard let since = asker.requestSince, case .backup(let priority) = asker.report.role else { return false }
    let forSkewTime = interval <= .milliseconds(100) ? interval / 2 : .zero
    let forDelay = routers[index].isFit ? routers[index].configuration.preemption.delay : .zero
    guard now - since < max(forSkewTime, forDelay) else { return false }
    return members.contains { other in
      guard let latest = other.standings[vrid], latest.time == other.heard, other.isCurrent(at: now),
        case .backup(let theirs) = latest.report.role
      else { return false }
      // An unhealthy one may have no right to ask.
      return theirs > priority && theirs >= latest.report.healthyPriority
    }
  }

  private mutating func noteNames(of index: Int, at now: Instant) {
    let vrid = routers[index].vrid
    let isNamedByAll = members.allSatisfy { member in
      member.standings[vrid].map { $0.report.namesReceiver || !member.isCurrent(at: now) } ?? true
    }
    if routers[index].core.isNamedByAll != isNamedByAll { routers[index].core.isNamedByAll = isNamedByAll }
  }

  /// Who wins at equal priority while the transport is changed on one node after another. Over IPv6, primary addresses depend on it.
  private func winsTies(_ report: Hello.Router, _ member: Member, in router: Router) -> Bool? {
    report.isMulticast == (router.core.configuration.transport == .multicast)
      ? nil : member.address > member.ownAddress
  }

  /// The virtual router that a report is about. While a VRID is changed on one node after another, the addresses show it.
  private func index(of report: Hello.Router, in hello: Hello) -> Int? {
    if let index = index(of: report.vrid) {
      let addresses = routers[index].core.configuration.addresses
      // Reports leave out link-local addresses. If there are no others, the VRID alone names the virtual router.
      let areAllLinkLocal = report.addresses.isEmpty && addresses.allSatisfy(\.address.address.isLinkLocal)
      if areAllLinkLocal || addresses.shares(report.addresses) { return index }
    }
    return routers.indices.first { index in
      routers[index].core.configuration.addresses.shares(report.addresses)
        && !hello.routers.contains { $0.vrid == routers[index].vrid }
    }
  }

  /// Whether the virtual router's advertisements or hellos show that the sender can be asked for the addresses.
  func member(_ address: IPAddress, in index: Int) -> Member? {
    guard let node = routers[index].core.configuration.peer(at: address)?.node else {
      return members.first { $0.linkLocal == address && $0.isNamed }
    }
    return members.first { $0.node == node }
  }
}

extension Hello.Router {
  /// A member's word never sets a timer longer than this node's file allows. If its own file has a longer interval, this node asks for a
  /// hello when an advertisement would be due, and the member counts as silent only for as long as it is late.
  fileprivate func limited(to own: AdvertisementInterval) -> Hello.Router {
    guard interval > own else { return self }
    var report = self
    report.interval = own
    report.silence = max(.zero, silence - interval.duration)
    return report
  }

  fileprivate var isUnhealthyHolder: Bool {
    if case .active(.contending(let priority)) = role { priority < healthyPriority } else { false }
  }
}

extension [VirtualAddress] {
  fileprivate func shares(_ digests: [AddressDigest]) -> Bool {
    contains {
      !$0.address.address.isLinkLocal && digests.contains(AddressDigest($0.address.address))
    }
  }
}

// MARK: - What the members' kernels answer

extension Node {
  /// Asks for the hardware addresses of members that are silent on the network of the first addresses. Once a second, with the hellos.
  mutating func reviewMembers(at now: Instant) {
    members.review(at: now)
    for index in members.indices {
      // A member that no longer participates says nothing about a virtual router. A takeover still needs what it said last.
      for (vrid, standing) in members[index].standings
      where now - standing.time >= max(.seconds(10), standing.report.interval.duration * 5) {
        members[index].standings[vrid] = nil
      }
    }
    for index in routers.indices { noteNames(of: index, at: now) }
    let unknown = members.indices.filter { members[$0].paths.incoming(at: now).isEmpty }
    probe(unknown, unlessWithin: ChannelTimes.helloInterval - ChannelTimes.earliness, at: now)
    rememberOthers(at: now)
  }

  mutating func probe(_ indices: [Int], unlessWithin pause: Duration, at now: Instant) {
    let due = indices.filter { index in
      members[index].interfaceIndex != nil && members[index].probed.map { now - $0 >= pause } ?? true
    }
    for index in due { members[index].probed = now }
    ask(for: due.compactMap { ownAddress(of: members[$0]) })
  }

  /// A member's first address, on that network.
  func ownAddress(of member: Member) -> WatchedAddress? {
    interfaces.first { $0.index == member.interfaceIndex }.flatMap { WatchedAddress(member.address, on: $0) }
  }

  /// A host has answered for a member's own address.
  mutating func memberAnswered(_ claim: NeighborClaim, on interface: Int, at now: Instant) -> Bool {
    guard let index = members.firstIndex(where: { $0.address == claim.address && $0.interfaceIndex == interface })
    else {
      return false
    }
    if members.noteAnswer(from: claim.hardwareAddress, for: index, at: now) {
      hellos.sendSoon(asQuestions: true, at: now)
    }
    return true
  }

  /// Recognizes members that run another VRRP implementation: they answer for their address, but not to hellos.
  private mutating func rememberOthers(at now: Instant) {
    guard let since = linkedSince, now - since >= .milliseconds(2500) else { return }
    let others = members.filter { $0.isNamed && !$0.runsVipd && $0.answered != nil }.map(\.address)
    guard !memory.isComplete || !memory.others.isSuperset(of: others) else { return }
    memory.isComplete = true
    memory.others.formUnion(others)
    output.append(.remember(memory))
  }

  /// Whether hellos can replace VRRP while its own network has no link. All members must understand them.
  func canUseHellosAlone(_ index: Int) -> Bool {
    let others = members.filter { $0.isNamed && routers[index].address(of: $0) != nil }
    return (memory.isComplete || others.isEmpty || others.contains { $0.runsVipd })
      && !others.contains { memory.others.contains($0.address) || !$0.runsVipd && $0.answered != nil }
  }
}
