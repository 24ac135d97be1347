// Receives hellos, and decides what to believe. A hello counts if it is signed with the secret that this node has given to the
// member, at the member's address on VRRP's own network. So a cluster works without a configured key, and a host that does not receive
// packets to a member's address cannot speak for that member.
//
// At the first contact, neither node has the other's secret. Then a question without a signature is answered to the address that it
// names, signed with the secret that it carries.

import NetworkTypes
import VRRP

// MARK: - Who the members are

extension Node {
  /// Updates the members after a change of the file or of the host's interfaces.
  mutating func updateMembers(at now: Instant) {
    var next: [Member] = []
    for index in routers.indices where !routers[index].isRemoved {
      for family in routers[index].core.configuration.families {
        // A node that cannot serve the addresses now still talks to the members.
        let interface =
          routers[index].placement?.speaking[family.family]?.index ?? interfaceIndex(of: family.localAddress)
        for peer in family.peers {
          guard let known = next.firstIndex(where: { $0.node == peer.node }) else {
            next.append(member(peer.node, at: peer.address, from: family.localAddress, interface))
            continue
          }
          // Both nodes must choose the same pair of addresses: the one with the lowest address.
          if min(peer.address, family.localAddress) < min(next[known].address, next[known].ownAddress) {
            next[known] = member(peer.node, at: peer.address, from: family.localAddress, interface)
          }
        }
      }
    }
    updateOwnAddresses()
    areConnectionSettingsOld = true
    // A node that was removed from the file may not know it yet.
    let unknownHosts = members.filter { member in !next.contains { $0.address == member.address } }
    let isBack = next.contains { member in
      member.interfaceIndex != nil && members.contains { $0.node == member.node && $0.interfaceIndex == nil }
    }
    members = next + unknownHosts.suffix(Self.mostUnknownHosts).map { $0.asUnknownHost(at: now) }
    // A node without virtual routers keeps the keys that it had.
    if !routers.isEmpty, case let signing = signing { for index in members.indices { members[index].use(signing) } }
    // VRRP's own network works again: ask for the members there.
    if isBack { hellos.sendSoon(asQuestions: true, at: now) }
    carriers = Set(routers.filter { !$0.isRemoved }.flatMap { ($0.placement?.carrying ?? [:]).values.map(\.index) })
      .sorted()
    let hasLink = routers.contains { $0.displacement == nil && $0.placement?.speaking.isEmpty == false }
    // A member may have started while this node had no link.
    if hasLink, linkedSince == nil { for index in members.indices { members[index].probed = nil } }
    linkedSince = hasLink ? linkedSince ?? now : nil
    carrierSince = carrierSince.filter { carriers.contains($0.key) }
    for carrier in carriers where carrierSince[carrier] == nil { carrierSince[carrier] = now }
    if hellos.next == nil, conditions.isStarted, !members.isEmpty { hellos.next = now }
    if members.isEmpty { hellos.next = nil }
  }

  private func interfaceIndex(of own: IPAddress) -> Int? {
    interfaces.first { $0.isUp && $0.hardwareAddress != nil && $0.holds(own) }?.index
  }

  mutating func updateOwnAddresses() {
    ownAddresses = Set(routers.lazy.flatMap { $0.core.configuration.families.map(\.localAddress) })
  }

  private func member(_ node: String, at address: IPAddress, from own: IPAddress, _ interface: Int?) -> Member {
    var member =
      members.first { $0.node == node && $0.address == address && $0.isNamed }
      ?? Member(
        node: node, address: address, ownAddress: own, isNamed: true, ownSecret: memory.key.derived(for: address),
        secret: memory.secrets[address])
    member.ownAddress = own
    if member.interfaceIndex != interface { member.hardwareAddress = nil }
    member.interfaceIndex = interface
    return member
  }

  /// Hosts whose file names this node, although this node's file does not name them. Limited, because any host can claim it.
  private static let mostUnknownHosts = 8

  /// The member with this address. A new one gets an entry, if it is on VRRP's own network.
  private mutating func member(
    at address: IPAddress, to own: IPAddress, on interface: Int, at now: Instant
  ) -> Int? {
    if let index = members.firstIndex(where: { $0.address == address }) { return index }
    guard
      let home = interfaces.first(where: { $0.index == interface })?.addresses.first(where: {
        $0.address.address == own
      }),
      home.address.network(contains: address), !isOwn(address), !virtualAddresses.contains(address)
    else { return nil }
    if members.count(where: { !$0.isNamed }) >= Self.mostUnknownHosts {
      // Invented addresses must neither keep this node busy nor replace a node that was removed from the file.
      let oldest = members.firstIndex { !$0.isNamed && $0.appeared.map { now - $0 > .seconds(1) } ?? false }
      guard let oldest else { return nil }
      members.remove(at: oldest)
    }
    var unknownHost = Member(
      node: address.description, address: address, ownAddress: own, isNamed: false, interfaceIndex: interface,
      ownSecret: memory.key.derived(for: address))
    unknownHost.appeared = now
    unknownHost.use(signing)
    members.append(unknownHost)
    watchClaims(at: now)
    if hellos.next == nil { hellos.next = now }
    return members.count - 1
  }

  private func isOwn(_ address: IPAddress) -> Bool { interfaces.contains { $0.holds(address) } }

  var virtualAddresses: Set<IPAddress> {
    Set(routers.flatMap { $0.core.configuration.addresses.map(\.address.address) })
  }
}

// MARK: - Hellos

extension Node {
  mutating func receiveHello(_ sealed: SealedHello, _ frame: ReceivedFrame, at now: Instant) {
    guard ownAddresses.contains(sealed.hello.receiver),
      let index = member(at: sealed.hello.sender, to: sealed.hello.receiver, on: frame.interfaceIndex, at: now)
    else { return }
    let hello = sealed.hello
    let isOwnNetwork = members[index].interfaceIndex == frame.interfaceIndex
    let key = members[index].keyed.accepted.first { sealed.isSigned(with: $0.secret) }?.key
    let isEnforced = members[index].keyed.isEnforced
    guard key != nil || !isEnforced && sealed.isSigned(with: members[index].ownSecret) else {
      unsignedHellos += 1
      // First contact. Nothing that the hello says is believed.
      if !isEnforced, hello.isQuestion, isOwnNetwork, let secret = hello.secret {
        answer(index, on: frame.interfaceIndex, signedWith: secret, echo: hello.time, at: now)
      }
      return
    }
    if let ballot = hello.ballot { return receive(ballot, from: members[index], at: now) }
    let echo = hello.echo == 0 ? nil : helloClock.instant(of: hello.echo, at: now)
    guard let date = members[index].clock.date(hello.time, echo: echo, at: now) else {
      // It does not show when it was sent.
      if hello.isQuestion { answer(index, on: frame.interfaceIndex, echo: hello.time, at: now) }
      return
    }
    if isOwnNetwork, let secret = hello.secret { learn(secret, of: index) }
    if hello.isQuestion { answer(index, on: frame.interfaceIndex, echo: hello.time, at: now) }
    guard members[index].heard.map({ date >= $0 }) ?? true else { return }
    members[index].heard = date
    members[index].note(isSteady: hello.isSteady, sentAt: date)
    members[index].key = key
    members[index].hasLeft = members[index].removed != nil && hello.routers.isEmpty
    members[index].clock.latest = hello.time
    if let echo { members[index].received = max(echo, members[index].received ?? echo) }
    members[index].linkLocal = hello.linkLocal
    members[index].noteSource(of: hello, frame)
    // It may have changed, and hellos to the old one would be lost. Only its kernel's answer counts, because frames are not signed.
    if isOwnNetwork, members[index].sources[frame.interfaceIndex]?.hardwareAddress != members[index].hardwareAddress {
      probe([index], unlessWithin: .milliseconds(10), at: now)
    }
    noteTraffic(on: frame.interfaceIndex, at: now)
    if members[index].isNamed {
      believe(hello, of: index, sentAt: date, at: now)
    } else if let removed = members[index].removed, now - removed < Self.longestRollout {
      spare(index, hello.routers, sentAt: date, at: now)
    }
  }

  private static let longestRollout = Duration.seconds(60)

  /// A node that was removed from the file holds the addresses until it has read the file too. Backups wait for that, but not for long.
  /// Then it hands over to a node that is no longer a member for it either.
  private mutating func spare(_ member: Int, _ reports: [Hello.Router], sentAt date: Instant, at now: Instant) {
    for report in reports where report.role.isActive && !report.isUnhealthyHolder {
      guard let index = index(of: report.vrid),
        routers[index].isRemoved || routers[index].isLeaving || !routers[index].isActive,
        routers[index].core.configuration.addresses.shares(report.addresses)
      else { continue }
      pass(
        .member(
          MemberReport(
            address: members[member].address, role: report.role, healthyPriority: report.healthyPriority,
            interval: report.interval, advertised: date - report.silence, time: date, received: nil)), to: index,
        at: now)
    }
  }

  private mutating func learn(_ secret: Secret, of index: Int) {
    guard members[index].secret != secret else { return }
    members[index].secret = secret
    guard members[index].isNamed else { return }
    areConnectionSettingsOld = true
    memory.secrets[members[index].address] = secret
    memory.others.remove(members[index].address)
    output.append(.remember(memory))
  }

  private mutating func believe(_ hello: Hello, of member: Int, sentAt date: Instant, at now: Instant) {
    learnNetworks(hello.networks, of: member, at: now)
    members[member].helloInterval = max(hello.interval, .seconds(1))
    // A long hello has several frames.
    let validity = members[member].helloInterval * 3 / 2
    members[member].reports = members[member].reports.filter { date - $0.value.time < validity }
    for report in hello.routers {
      members[member].reports[report.vrid] = Member.Standing(report: report, time: date)
      guard let index = index(of: report, in: hello) else { continue }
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
      answer(member, on: members[member].interfaceIndex ?? carriers.first ?? 0, at: now)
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
      guard let latest = other.standings[vrid], latest.time == other.heard, other.isHeard(at: now),
        case .backup(let theirs) = latest.report.role
      else { return false }
      // An unhealthy one may have no right to ask.
      return theirs > priority && theirs >= latest.report.healthyPriority
    }
  }

  private mutating func noteNames(of index: Int, at now: Instant) {
    let vrid = routers[index].vrid
    let isNamedByAll = members.allSatisfy { member in
      member.standings[vrid].map { $0.report.namesReceiver || !member.isHeard(at: now) } ?? true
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
  /// Asks for the hardware addresses of members that are not known, or that are silent. Once a second, with the hellos.
  mutating func reviewMembers(at now: Instant) {
    if members.contains(where: { $0.removed != nil }) { areConnectionSettingsOld = true }
    // Unknown hosts that no longer send anything.
    members.removeAll { !$0.isNamed && now - ($0.heard ?? $0.appeared ?? $0.removed ?? now) > .seconds(60) }
    for index in members.indices {
      if !members[index].isHeard(at: now) { members[index].reports = [:] }
      // A member that no longer participates says nothing about a virtual router. A takeover still needs what it said last.
      for (vrid, standing) in members[index].standings
      where now - standing.time >= max(.seconds(10), standing.report.interval.duration * 5) {
        members[index].standings[vrid] = nil
      }
    }
    for index in routers.indices { noteNames(of: index, at: now) }
    let unknown = members.indices.filter { !members[$0].isHeard(at: now) || members[$0].hardwareAddress == nil }
    probe(unknown, unlessWithin: .milliseconds(900), at: now)
    rememberOthers(at: now)
  }

  mutating func probe(_ indices: [Int], unlessWithin pause: Duration, at now: Instant) {
    let due = indices.filter { index in
      members[index].interfaceIndex != nil && members[index].probed.map { now - $0 >= pause } ?? true
    }
    for index in due { members[index].probed = now }
    ask(for: due.compactMap { ownAddress(of: members[$0]) })
  }

  /// A member's own address, on VRRP's own network.
  func ownAddress(of member: Member) -> WatchedAddress? {
    interfaces.first { $0.index == member.interfaceIndex }.flatMap { WatchedAddress(member.address, on: $0) }
  }

  /// A host has answered for a member's own address.
  mutating func memberAnswered(_ claim: NeighborClaim, on interface: Int, at now: Instant) -> Bool {
    guard let index = members.firstIndex(where: { $0.address == claim.address && $0.interfaceIndex == interface })
    else {
      return false
    }
    members[index].answered = now
    if members[index].hardwareAddress != claim.hardwareAddress {
      members[index].hardwareAddress = claim.hardwareAddress
      if members[index].isNamed { areConnectionSettingsOld = true }
      hellos.sendSoon(asQuestions: true, at: now)
    }
    return true
  }

  /// Recognizes members that run another VRRP implementation: they answer for their address, but not to hellos.
  private mutating func rememberOthers(at now: Instant) {
    guard let since = linkedSince, now - since >= .milliseconds(2500) else { return }
    let others = members.filter { $0.isNamed && $0.secret == nil && $0.answered != nil }.map(\.address)
    guard !memory.isComplete || !memory.others.isSuperset(of: others) else { return }
    memory.isComplete = true
    memory.others.formUnion(others)
    output.append(.remember(memory))
  }

  /// Whether hellos can replace VRRP while its own network has no link. All members must understand them.
  func canUseHellosAlone(_ index: Int) -> Bool {
    let others = members.filter { $0.isNamed && routers[index].address(of: $0) != nil }
    return (memory.isComplete || others.isEmpty || others.contains { $0.secret != nil })
      && !others.contains { memory.others.contains($0.address) || $0.secret == nil && $0.answered != nil }
  }
}
