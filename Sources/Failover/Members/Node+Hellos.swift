// Sends hellos: to every member once a second and immediately when something has changed.

import NetworkTypes
import VRRP

/// When to send hellos to all members.
struct HelloSchedule: Sendable {
  /// Nil if there are no members.
  var next: Instant?
  /// Whether the next ones ask for an answer.
  var areQuestions = false
  /// Whether the addresses must be gone from this host before they are sent.
  var areAfterRelease = false
  /// A new holder repeats its hellos once, in case the first ones were lost.
  var repetition: Instant?
  private var last: Instant?

  var due: Instant? { earliest(next, repetition) }

  mutating func sendSoon(asQuestions: Bool = false, at now: Instant) {
    areQuestions = areQuestions || asQuestions
    let soonest = max(now, last.map { $0 + ChannelTimes.leastHelloDistance } ?? now)
    next = next.map { min($0, soonest) }
  }

  mutating func send(at time: Instant) { next = next.map { min($0, time) } }

  /// Whether the next ones may leave now, if the thread is awake anyway.
  func isNearlyDue(at now: Instant) -> Bool {
    last.map { last in now - last > ChannelTimes.helloInterval - ChannelTimes.earliness } ?? false
  }

  /// For requests and their answers: until then, no node has the addresses.
  mutating func sendNow(asQuestions: Bool = false, at now: Instant) {
    areQuestions = areQuestions || asQuestions
    next = next.map { min($0, now) }
  }

  mutating func repeatLater(at now: Instant) { repetition = now + ChannelTimes.helloRepetition }

  /// - Returns: Whether they are questions, and whether they wait for the release; nil if none are due.
  mutating func take(every interval: Duration, at now: Instant) -> (areQuestions: Bool, areAfterRelease: Bool)? {
    guard let due, due <= now else { return nil }
    if let repetition, repetition <= now { self.repetition = nil }
    last = now
    next = now + interval
    defer { (areQuestions, areAfterRelease) = (false, false) }
    return (areQuestions, areAfterRelease)
  }
}

extension Node {
  mutating func sendDueHellos(at now: Instant) {
    if hellos.isNearlyDue(at: now) { hellos.send(at: now) }
    guard let due = hellos.due, due <= now else { return }
    // A holder that stops must know whether any Backup will take over.
    let isStopping = !conditions.isStarted && isLeaving
    if isStopping { hellos.areQuestions = true }
    let interval = isStopping ? PendingRelease.questionInterval : ChannelTimes.helloInterval
    guard let (areQuestions, areAfterRelease) = hellos.take(every: interval, at: now) else { return }
    reviewMembers(at: now)
    reviewNetworks(at: now)
    reportOneWayLinks(at: now)
    let networks = networkReports(at: now)
    var envelopes: [OutgoingEnvelope] = []
    for index in members.indices {
      let hello = hello(to: index, networks, isQuestion: areQuestions || !members[index].isCurrent(at: now), at: now)
      envelopes += members.envelopes(with: hello, to: index, at: now)
    }
    send(envelopes, isAfterRelease: areAfterRelease)
  }

  /// A Backup asks in the last interval before it would take over.
  private var leastAnswerDistance: Duration {
    min(ChannelTimes.leastAnswerDistance, (shortestInterval ?? ChannelTimes.helloInterval) / 2)
  }

  /// Sends a hello to one member, now or in a moment.
  mutating func answer(_ index: Int, at now: Instant) {
    if let last = members[index].replied, now - last < leastAnswerDistance {
      return hellos.send(at: last + leastAnswerDistance)
    }
    members[index].replied = now
    let hello = hello(to: index, networkReports(at: now), isQuestion: !members[index].isCurrent(at: now), at: now)
    send(members.envelopes(with: hello, to: index, at: now))
  }

  /// Answers an envelope that this node did not believe. Any host can send those, but `FloodGuard` limits them.
  mutating func answer(_ challenge: Delivery.Challenge, of index: Int, at now: Instant) {
    if members[index].paths.hardwareAddress == nil { probe([index], unlessWithin: .milliseconds(5), at: now) }
    // The copy on the other carrier.
    guard members[index].challenged?.stamp != challenge.stamp else { return }
    members[index].challenged = (challenge.stamp, now)
    let hello = hello(to: index, networkReports(at: now), isQuestion: challenge.isQuestion, at: now)
    send(members.envelopes(with: hello, answering: challenge, of: index, at: now))
  }

  mutating func send(_ envelopes: [OutgoingEnvelope], isAfterRelease: Bool = false) {
    if !envelopes.isEmpty { output.append(.sendEnvelopes(envelopes, isAfterRelease: isAfterRelease)) }
  }

  private func hello(to index: Int, _ networks: [Hello.Network], isQuestion: Bool, at now: Instant) -> Hello {
    var hello = Hello(isQuestion: isQuestion, networks: networks, routers: reports(to: members[index], at: now))
    hello.clock = wallClock(at: now)
    hello.linkLocal = linkLocalSource
    return hello
  }

  /// In seconds since 1970.
  func wallClock(at now: Instant) -> UInt32 { UInt32(clamping: (bootTime + now.sinceBoot).components.seconds) }

  /// The source of advertisements over IPv6 multicast.
  private var linkLocalSource: IPAddress? {
    for index in routers.indices {
      for family in routers[index].core.configuration.families where family.primaryAddress.isLinkLocal {
        return family.primaryAddress
      }
    }
    return nil
  }

  private func reports(to member: Member, at now: Instant) -> [Hello.Router] {
    routers.indices.compactMap { index in
      guard let role = routers[index].role(at: now) else { return nil }
      // Once there is a successor, a third node must not take the release for its turn.
      if role == .active(.releasing), !routers[index].isActive, routers[index].hasSuccessor,
        member.standings[routers[index].vrid]?.activeSince == nil
      {
        return nil
      }
      return routers[index].report(role, to: member, at: now)
    }
  }
}

extension Router {
  /// For a second, a node says that it has released the addresses, like the priority 0 that may have been lost.
  fileprivate func role(at now: Instant) -> MemberRole? {
    let hasReleased =
      !isActive && core.activeRouter == nil && said?.priority == .releasing && now - statistics.since < .seconds(1)
    return hasReleased ? .active(.releasing) : core.role(at: now)
  }

  fileprivate func report(_ role: MemberRole, to member: Member, at now: Instant) -> Hello.Router {
    let configuration = core.configuration
    var silence = Duration.zero
    if case .active(let active) = core.state { silence = now - active.advertised }
    return Hello.Router(
      vrid: vrid, role: role, healthyPriority: isBlind ? .least : configuration.healthyPriority,
      interval: configuration.interval,
      // A node that leaves this virtual router no longer has to know its members.
      silence: silence, namesReceiver: isRemoved || address(of: member) != nil,
      lacksAdvertisements: lacksAdvertisements(of: member, at: now), isRequest: requests(from: member),
      isConsent: consents(to: member, at: now),
      isOffer: offer.map { $0.member == member.node && now < $0.end } ?? false,
      isMulticast: configuration.transport == .multicast, isUnfinished: followers.areUnfinished,
      addresses: configuration.addresses.filter { !$0.address.address.isLinkLocal }
        .map { AddressDigest($0.address.address) })
  }

  /// The member's primary address in this virtual router; nil if the file does not have it there.
  func address(of member: Member) -> IPAddress? {
    guard member.isNamed, let family = core.configuration.families.first,
      let peer = family.peers.first(where: { $0.node == member.node })
    else { return nil }
    return family.family == .ipv6 && core.configuration.transport == .multicast
      ? member.linkLocal ?? peer.address : peer.address
  }

  private func requests(from member: Member) -> Bool {
    guard case .backup(let backup) = core.state, let request = backup.request, request.sent != nil else { return false }
    return request.holder.address == address(of: member)
  }

  func consents(to member: Member, at now: Instant) -> Bool {
    // Without VRRP's network, only this tells the successor that it must announce the addresses again. Its answer ends the consent.
    let validity = Duration.seconds(!isActive && vrrpFailure != nil ? 10 : 1)
    guard let consent, now - consent.time < validity else { return false }
    return consent.successor == address(of: member)
  }
}
