// Sends hellos: to every member once a second on each network of the cluster, and immediately when something has changed.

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

  /// A second, or the shortest advertisement interval if that is longer.
  static func interval(for intervals: some Sequence<AdvertisementInterval>) -> Duration {
    max(.seconds(1), intervals.min()?.duration ?? .zero)
  }

  private static let repetitionDelay = Duration.milliseconds(200)
  /// Hundreds of virtual routers may change together, each in an event of its own.
  private static let leastDistance = Duration.milliseconds(10)

  var due: Instant? { earliest(next, repetition) }

  mutating func sendSoon(asQuestions: Bool = false, at now: Instant) {
    areQuestions = areQuestions || asQuestions
    let soonest = max(now, last.map { $0 + Self.leastDistance } ?? now)
    next = next.map { min($0, soonest) }
  }

  mutating func send(at time: Instant) { next = next.map { min($0, time) } }

  /// Whether a second since the last ones will have passed within about one default advertisement interval.
  func isNearlyDue(at now: Instant) -> Bool { last.map { now - $0 > .milliseconds(910) } ?? false }

  /// For requests and their answers: until then, no node has the addresses.
  mutating func sendNow(asQuestions: Bool = false, at now: Instant) {
    areQuestions = areQuestions || asQuestions
    next = next.map { min($0, now) }
  }

  mutating func repeatLater(at now: Instant) { repetition = now + Self.repetitionDelay }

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
    // A wake-up of their own would cost more than the hellos do. Usually, this event is an advertisement.
    if hellos.isNearlyDue(at: now), isClusterSteady(at: now) { hellos.send(at: now) }
    guard let due = hellos.due, due <= now else { return }
    // A holder that stops must know whether any Backup will take over.
    let isStopping = !conditions.isStarted && isLeaving
    if isStopping { hellos.areQuestions = true }
    let interval = isStopping ? PendingRelease.questionInterval : helloInterval
    guard let (areQuestions, areAfterRelease) = hellos.take(every: interval, at: now) else { return }
    reviewMembers(at: now)
    reviewNetworks(at: now)
    reportOneWayLinks(at: now)
    reviewSteadiness(at: now)
    var frames: [EthernetFrame] = []
    let networkReports = networkReports(at: now)
    for index in members.indices {
      let isQuestion = areQuestions || members[index].clock.needsAnswer(at: now) || !members[index].isHeard(at: now)
      let hello = hello(to: members[index], networkReports, isQuestion: isQuestion, at: now)
      for network in networks(towards: members[index]) {
        frames += self.frames(hello, to: members[index], on: network, signedWith: members[index].sendingSecret)
      }
    }
    if !frames.isEmpty { output.append(.sendFrames(frames, isAfterRelease: areAfterRelease)) }
  }

  var helloInterval: Duration {
    HelloSchedule.interval(for: routers.indices.map { routers[$0].core.configuration.interval })
  }

  /// The interfaces on which a member may receive hellos. Hosts that the file does not name are known only on VRRP's own network.
  func networks(towards member: Member) -> [Int] {
    let own = member.interfaceIndex.map { [$0] } ?? []
    return member.isNamed ? own + carriers.filter { $0 != member.interfaceIndex } : own
  }

  /// A Backup asks in the last interval before it would take over.
  private var leastAnswerDistance: Duration { min(.milliseconds(20), (shortestInterval ?? .seconds(1)) / 2) }

  /// Answers a member on the network where it has asked.
  mutating func answer(
    _ index: Int, on network: Int, signedWith secret: Secret? = nil, echo: UInt64? = nil, at now: Instant
  ) {
    if members[index].hardwareAddress == nil, network == members[index].interfaceIndex {
      // The answer follows when its address is known.
      return probe([index], unlessWithin: .milliseconds(5), at: now)
    }
    if let last = members[index].replied[network], now - last < leastAnswerDistance {
      return hellos.send(at: last + leastAnswerDistance)
    }
    members[index].replied[network] = now
    let isQuestion = members[index].secret == nil || members[index].clock.needsAnswer(at: now)
    var hello = hello(to: members[index], networkReports(at: now), isQuestion: isQuestion, at: now)
    if let echo { hello.echo = echo }
    let frames = frames(hello, to: members[index], on: network, signedWith: secret ?? members[index].sendingSecret)
    if !frames.isEmpty { output.append(.sendFrames(frames, isAfterRelease: false)) }
  }

  private func hello(to member: Member, _ networks: [Hello.Network], isQuestion: Bool, at now: Instant) -> Hello {
    Hello(
      from: member.ownAddress, to: member.address, time: helloClock.time(at: now), echo: member.clock.latest,
      isQuestion: isQuestion, isSteady: steadiness.isSteady, interval: helloInterval, linkLocal: linkLocalSource,
      networks: networks,
      routers: reports(to: member, at: now))
  }

  func frames(_ hello: Hello, to member: Member, on network: Int, signedWith secret: Secret?) -> [EthernetFrame] {
    guard let interface = interfaces.first(where: { $0.index == network }), interface.isUp,
      let hardwareSource = interface.hardwareAddress
    else { return [] }
    let isOwn = network == member.interfaceIndex
    // VRRP's own network, and only the member itself, gets the secret.
    guard let destination = isOwn ? member.hardwareAddress : .broadcast, isOwn || member.sendingSecret != nil else {
      return []
    }
    var hello = hello
    if isOwn { hello.secret = member.ownSecret }
    return hello.frames(signedWith: secret, from: hardwareSource, to: destination)
      .map { EthernetFrame(bytes: $0, interfaceIndex: network) }
  }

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
