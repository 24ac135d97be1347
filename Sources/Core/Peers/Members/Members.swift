// This node's end of the encrypted channel between vipd daemons. It tracks the members and how to reach them, seals all
// outgoing messages, and validates incoming ones:
//
// 1. An envelope is accepted only if a cluster key opens it. Its source address and its transport are not trusted.
// 2. A hello is accepted only if ``MemberClock`` proves that it is newer than the sender's previous one.
//
// Without a cluster key, nothing is sent or opened, and all peers are treated as plain VRRP routers.
//
// Nodes talk to each other at their *first address*, the first one that the configuration lists for them. The
// *transport* of an envelope is UDP or raw Ethernet. An *incarnation* is one run of vipd. A *probe* asks for a member's
// hardware address, by ARP or Neighbor Discovery. An *unknown host* has the cluster key, but is not in this node's
// configuration.

import NetworkTypes
import RouterTypes
import TextOutput

/// The other nodes as a collection, and this node's end of the channel to them.
public struct Members: Sendable {
  public private(set) var keys: ClusterKeys?
  public private(set) var roster = Roster()
  /// When this node sent its oldest unanswered request. A new hello from any member resets it to nil.
  public private(set) var unansweredSince: Instant?
  /// When the host booted, as time since 1970 by its current clock.
  public var bootTime = Duration.zero

  /// All members and unknown hosts. The members that the configuration names come first.
  private var all: [Member] = []
  private var host = ChannelHost()
  private var clock: OwnClock
  private var inbox = Inbox()
  /// This node's own status.
  private var status: [StatusPart] = []
  private var changes = Changes()

  /// What has changed since the last ``takeChanges(at:)``.
  public struct Changes: Sendable {
    /// Whether keys, interfaces, or paths have changed. The sockets, the state file, and the exchange of connection
    /// lists depend on them.
    public var isChannelNew = false
    /// Whether a member has appeared, or has sent another status.
    public var isStatusNew = false
    /// The new filter for the kernel; nil if the old one can stay.
    public var filter: EnvelopeFilter?
  }

  /// The maximum number of unknown hosts to track. They appear during a configuration rollout, when a host lists this
  /// node as a peer, but this node does not list that host.
  private static let maxUnknownHosts = 8

  /// - Parameter incarnation: random, and new at each start of vipd.
  public init(keys: ClusterKeys?, incarnation: UInt64) {
    self.keys = keys
    clock = OwnClock(incarnation: incarnation)
  }

  /// The number of envelopes that no key has opened.
  public var rejected: Int { inbox.rejected }

  public var hasChanges: Bool { changes.isChannelNew || changes.isStatusNew || inbox.isFilterStale }

  /// Returns the changes since the last call, and clears them.
  public mutating func takeChanges(at now: Instant) -> Changes {
    if changes.isChannelNew || inbox.isFilterStale {
      let interfaces = all.compactMap(\.interfaceIndex)
      changes.filter = inbox.makeFilter(interfaces: interfaces, wallClock: wallClock(at: now))
    }
    return exchange(&changes, with: Changes())
  }

  /// This host's wall clock at an instant, in seconds since 1970.
  private func wallClock(at time: Instant) -> Int { Int((bootTime + time.sinceBoot).components.seconds) }
}

extension Members: RandomAccessCollection {
  public var startIndex: Int { 0 }
  public var endIndex: Int { all.count }

  public subscript(index: Int) -> Member { _read { yield all[index] } }

  // Each virtual router asks these questions every second. Outside this module, each look at a member would copy it.

  /// The live members that take part in a virtual router although its configuration does not list them.
  public func nodes(missingFrom router: VirtualRouterConfiguration, at now: Instant) -> [String] {
    let unknown = all.indices.filter { !all[$0].isConfigured }.map { all[$0] }
    return unknown.filter { $0.isAlive(at: now) && $0.isMissing(from: router) }.map(\.node)
  }

  /// The members whose cluster key differs from this node's.
  public func nodesWithKeyMismatch(at now: Instant) -> [String] {
    all.indices.filter { all[$0].hasKeyMismatch(at: now) }.map { all[$0].node }
  }
}

// MARK: - Who the members are

extension Members {
  /// Updates the members after a change of the configuration or of the host's interfaces.
  ///
  /// - Parameter knownVipds: the first addresses of the peers that were known to run vipd before this process started.
  public mutating func update(to roster: Roster, on host: ChannelHost, knownVipds: Set<IPAddress>, at now: Instant) {
    self.roster = roster
    self.host = host
    let configured = roster.entries.map { entry in
      if let known = all.first(where: entry.describes) { return known }
      var member = Member(node: entry.node, address: entry.address, ownAddress: entry.ownAddress, at: now)
      member.runsVipd = knownVipds.contains(entry.address)
      return member
    }
    // Keep removed nodes as unknown hosts, because they may not have loaded the new configuration yet.
    let others = all.filter { member in !configured.contains { $0.address == member.address } }
    all = configured + others.suffix(Self.maxUnknownHosts).map { member in member.asUnknownHost(at: now) }
    connectAll()
  }

  /// Replaces the cluster keys. Nil turns the channel off.
  public mutating func use(_ keys: ClusterKeys?) {
    self.keys = keys
    connectAll()
  }

  /// Forgets unknown hosts that have fallen silent, and ends floods. Needed at least once a second.
  public mutating func expire(at now: Instant) {
    let countBefore = all.count
    all.removeAll { member in
      let lastSign = member.lastHeardAt ?? member.removedAt ?? member.appearedAt
      return !member.isConfigured && now - lastSign > PeerTiming.maxRollout
    }
    inbox.expireFloods(at: now)
    // A removed member drops out of `listLinks(at:)` after `maxRollout`, and no event signals that. So report a change
    // on every call for as long as a removed member exists.
    if all.count != countBefore || all.contains(where: { $0.removedAt != nil }) { changes.isChannelNew = true }
  }

  /// Treats a member as a plain peer if it still advertises long after its last hello, because its vipd has evidently
  /// been replaced by another VRRP implementation.
  public mutating func forgetReplacedVipds(at now: Instant, lastAdvertisement: (_ node: String) -> Instant?) {
    for index in all.indices where all[index].runsVipd && !all[index].isAlive(at: now) {
      let lastHello = all[index].lastHeardAt ?? all[index].appearedAt
      guard let advertised = lastAdvertisement(all[index].node), advertised - lastHello > PeerTiming.gracePeriod else {
        continue
      }
      all[index].runsVipd = false
      changes.isChannelNew = true
    }
  }

  /// Gives each member its key and its interface.
  private mutating func connectAll() {
    inbox.use(keys, ownAddresses: roster.ownAddresses.union(all.map(\.ownAddress)))
    for index in all.indices {
      let member = all[index]
      all[index].sealingKey = keys.map { keys in EnvelopeKey(keys.sealing, trafficClass: .hellos, to: member.address) }
      all[index].paths.use(host.interface(with: member.ownAddress)?.index, among: host.interfaces)
      if keys == nil { all[index].runsVipd = false }
    }
    changes.isChannelNew = true
  }

  private func indexOfSender(of envelope: Envelope) -> Int? {
    all.firstIndex { $0.address == envelope.sender && $0.ownAddress == envelope.receiver }
  }

  /// Adds a sender that has the cluster key but is not configured here, so that it gets responses and learns who the
  /// holder is during a configuration rollout. Returns its index; nil if it is not accepted.
  private mutating func addUnknownHost(from envelope: Envelope, at now: Instant) -> Int? {
    guard host.isNeighbor(envelope.sender, of: envelope.receiver),
      !roster.virtualAddresses.contains(envelope.sender),
      !all.contains(where: { $0.address == envelope.sender }),
      all.count(where: { !$0.isConfigured }) < Self.maxUnknownHosts
    else { return nil }
    all.append(Member(node: nil, address: envelope.sender, ownAddress: envelope.receiver, at: now))
    connectAll()
    return all.count - 1
  }
}

// MARK: - Receiving

/// The content and the sender of an authenticated envelope, for the node to act on.
public struct Delivery: Sendable {
  /// The sender's index in ``Members``.
  public let member: Int
  public let content: Content

  public enum Content: Sendable {
    /// The member's latest hello, and when it was made.
    case hello(Hello, made: Instant, hasOtherNetworks: Bool)
    /// A request that cannot be proven to be recent, because one of the two nodes has restarted or the request is a
    /// replay. This node's response echoes the stamp, and the member's response to that proves that it is alive.
    case unprovenRequest(PeerMessage.Stamp)
    /// A message that may be older than the member's latest one.
    case outdated
  }
}

extension Members {
  /// Opens an envelope, and records what it shows about its sender.
  ///
  /// - Returns: Nil if the envelope needs no reaction.
  public mutating func receive(_ received: ReceivedEnvelope, at now: Instant) -> Delivery? {
    // Each envelope is sent over several paths, so most arrivals are duplicates. Record their path without decrypting
    // them again.
    for index in all.indices {
      guard let last = all[index].lastEnvelope, last.bytes == received.bytes else { continue }
      recordPath(of: received, last.stamp, from: index, at: now)
      return nil
    }
    switch inbox.open(received, at: now) {
    case .invalid:
      return nil
    case .unknownKey(let envelope):
      if let index = indexOfSender(of: envelope) { all[index].unknownKeySeenAt = now }
      return nil
    case .authentic(let envelope, let message, let key):
      guard let index = indexOfSender(of: envelope) ?? addUnknownHost(from: envelope, at: now) else {
        inbox.countUseless(received, at: now)
        return nil
      }
      let content = apply(message, from: index, on: received.interfaceIndex, at: now)
      if case .hello = content { all[index].clusterKey = key }
      all[index].lastEnvelope = (received.bytes, message.stamp)
      recordPath(of: received, message.stamp, from: index, at: now)
      return Delivery(member: index, content: content)
    }
  }

  /// Updates the member at `index` from an authentic message, and returns what the message means for the node.
  private mutating func apply(_ message: PeerMessage, from index: Int, on interface: Int, at now: Instant)
    -> Delivery.Content
  {
    let hello = message.hello
    let isOnFirstNetwork = interface == all[index].interfaceIndex
    let wasAlive = all[index].isAlive(at: now)
    let isNewIncarnation = message.stamp.incarnation != all[index].clock.incarnation
    let isRestart = isNewIncarnation && all[index].clock.incarnation != nil
    // Record this before checking that the hello is recent. A member that lacks this node's key has no stamp to echo,
    // so its hellos may never pass that check.
    if hello.lacksKey { all[index].lackedOwnKeyAt = now }

    guard let made = advanceClock(to: message, from: index, at: now) else {
      guard hello.requestsReply, isNewIncarnation || !wasAlive else { return .outdated }
      if isOnFirstNetwork, !wasAlive { setHardwareAddress(hello.hardwareAddress, of: index) }
      return .unprovenRequest(message.stamp)
    }

    unansweredSince = nil
    if isRestart { all[index].restarts.record(at: now) }
    if isOnFirstNetwork { setHardwareAddress(hello.hardwareAddress, of: index) }
    let isFirstContact = !all[index].runsVipd
    if isFirstContact || hello.transports != all[index].paths.outgoing { changes.isChannelNew = true }
    if all[index].isConfigured {
      if isNewIncarnation { all[index].status.discardReceived(at: now) }
      let hasNewStatus = all[index].status.add(message.statusParts)
      if hasNewStatus || isNewIncarnation || !wasAlive { changes.isStatusNew = true }
    }
    let networksBefore = all[index].networks
    all[index].update(from: hello, made: made, wallClock: wallClock(at: made))
    let hasReturned = !wasAlive && all[index].isAlive(at: now)
    if isNewIncarnation || hasReturned { all[index].status.forgetSent() }
    return .hello(hello, made: made, hasOtherNetworks: all[index].networks != networksBefore)
  }

  /// Records a message as the member's latest one, if its stamp and echo prove that.
  ///
  /// - Returns: When the member made the message; nil if it may be older than the member's latest one.
  private mutating func advanceClock(to message: PeerMessage, from index: Int, at now: Instant) -> Instant? {
    let echoed = message.echo.flatMap { echo in clock.instant(of: echo.stamp, at: now) }
    let delay = message.echo?.delay ?? .zero
    guard let made = all[index].clock.advance(to: message.stamp, echoed: echoed, delay: delay, at: now) else {
      return nil
    }
    if let echoed { all[index].confirmedAt = Swift.max(echoed, all[index].confirmedAt ?? echoed) }
    return made
  }

  private mutating func recordPath(
    of received: ReceivedEnvelope, _ stamp: PeerMessage.Stamp, from index: Int, at now: Instant
  ) {
    let isOfPresentIncarnation = stamp.incarnation == all[index].clock.incarnation
    let isFirstCopy = isOfPresentIncarnation && all[index].paths.record(stamp, in: received, at: now)
    if !isFirstCopy { inbox.countUseless(received, at: now) }
  }

  /// Returns what the sender of a hello can receive, correcting its own report with what this node knows. If the sender
  /// hears no member while a third node hears this one, the fault must be at the sender. It is then treated as
  /// receiving nothing, even if its interface still counts packets.
  public func hearing(of index: Int, in hello: Hello, at now: Instant) -> Hello.Hearing {
    guard hello.hearing != .members else { return .members }
    // Do not treat a member with a different key as deaf. If an admin has skipped a step of a key rotation, the member
    // cannot open envelopes, but still serves its clients.
    guard all[index].clusterKey == keys?.sealing else { return .members }
    let isThirdNodeInContact = all.indices.contains { other in
      other != index && all[other].isConfigured && all[other].confirmedAt.isWithinPeerTimeout(of: now)
    }
    return isThirdNodeInContact ? .nothing : hello.hearing
  }
}

// MARK: - Hardware addresses

extension Members {
  /// Returns the members whose hardware address should be probed now, and records the probes as sent. A member is
  /// probed about once a second while none of its envelopes arrive on the interface with this node's first address.
  public mutating func claimDueProbes(at now: Instant) -> [Member] {
    let silent = all.indices.filter { all[$0].paths.incoming(at: now).isEmpty }
    return claimProbes(for: silent, minInterval: PeerTiming.helloInterval - PeerTiming.earliness, at: now)
  }

  /// The member whose envelope has just arrived, if this node should probe for its hardware address now; otherwise
  /// empty. The probe counts as sent.
  public mutating func claimDueProbe(for index: Int, at now: Instant) -> [Member] {
    guard all[index].paths.hardwareAddress == nil else { return [] }
    return claimProbes(for: [index], minInterval: PeerTiming.minProbeInterval, at: now)
  }

  /// Returns the candidates that were not probed within `minInterval`, and records that they are probed now.
  private mutating func claimProbes(for candidates: [Int], minInterval: Duration, at now: Instant) -> [Member] {
    var due: [Member] = []
    for index in candidates where all[index].interfaceIndex != nil {
      if let last = all[index].probedAt, now - last < minInterval { continue }
      all[index].probedAt = now
      due.append(all[index])
    }
    return due
  }

  /// Records a reply to a probe for the member's first configured address. Replies can be forged, so `hardware` is
  /// adopted only while no envelopes from the member arrive on that address's network.
  ///
  /// - Returns: Whether the member's stored hardware address has changed.
  public mutating func recordProbeReply(from hardware: MACAddress, for index: Int, at now: Instant) -> Bool {
    all[index].probeReplyAt = now
    guard all[index].paths.incoming(at: now).isEmpty, hardware != all[index].paths.hardwareAddress else { return false }
    setHardwareAddress(hardware, of: index)
    return true
  }

  private mutating func setHardwareAddress(_ hardware: MACAddress?, of index: Int) {
    guard hardware != all[index].paths.hardwareAddress else { return }
    all[index].paths.hardwareAddress = hardware
    changes.isChannelNew = true
  }
}

// MARK: - Sending

extension Members {
  /// Sets this node's status, which is sent to the members for display.
  ///
  /// - Parameter encoded: a `Status` of peers.proto.
  /// - Returns: Whether the status has changed.
  public mutating func setStatus(_ encoded: [UInt8]) -> Bool {
    let old = exchange(&status, with: StatusPart.all(of: encoded))
    return old.first?.digest != status.first?.digest
  }

  /// Allows probes and this node's status to be resent immediately, because anything sent while the link was down was
  /// lost.
  public mutating func linkReturned() {
    for index in all.indices {
      all[index].probedAt = nil
      all[index].status.forgetSent()
    }
  }

  /// Records that a request is being sent to all members, which starts ``unansweredSince`` unless it is already set.
  public mutating func recordRequests(at now: Instant) { unansweredSince = unansweredSince ?? now }

  /// Limits the replies to a member to one per `distance`. If a reply is allowed now, it counts as sent.
  ///
  /// - Returns: Nil if the reply may be sent now; otherwise the time until which it must wait.
  public mutating func claimReply(to index: Int, distance: Duration, at now: Instant) -> Instant? {
    if let last = all[index].respondedAt, now - last < distance { return last + distance }
    all[index].respondedAt = now
    return nil
  }

  /// Seals a hello for one member, and returns a copy for each transport and network. This node's status is included if
  /// the member does not have it yet.
  public mutating func envelopes(with hello: Hello, to index: Int, at now: Instant) -> [OutgoingEnvelope] {
    let getsStatus = all[index].isConfigured && all[index].runsVipd
    let parts = getsStatus ? all[index].status.takeDue(of: status, at: now) : []
    let bodies = PeerMessage.bodies(of: completed(hello, for: index, at: now), status: parts)
    return seal(bodies, echo: all[index].clock.echo(at: now), to: index, at: now)
  }

  /// The reply to a ``Delivery/Content/unprovenRequest(_:)``.
  public mutating func envelopes(with hello: Hello, replyingTo stamp: PeerMessage.Stamp, of index: Int, at now: Instant)
    -> [OutgoingEnvelope]
  {
    let bodies = PeerMessage.bodies(of: completed(hello, for: index, at: now))
    return seal(bodies, echo: PeerMessage.Echo(stamp), to: index, at: now)
  }

  /// The hello with its fields about the channel filled in, such as the clock and the transports.
  private func completed(_ hello: Hello, for index: Int, at now: Instant) -> Hello {
    var hello = hello
    hello.clock = UInt32(clamping: wallClock(at: now))
    hello.transports = all[index].paths.incoming(at: now)
    hello.knownStatus = all[index].status.digest
    hello.hardwareAddress = host.hardwareAddress(for: all[index].ownAddress)
    hello.lacksKey = all[index].usesUnknownKey(at: now)
    return hello
  }

  private mutating func seal(_ bodies: [[UInt8]], echo: PeerMessage.Echo?, to index: Int, at now: Instant)
    -> [OutgoingEnvelope]
  {
    guard let key = all[index].sealingKey else { return [] }
    let membersClock = (all[index].clockAtOwnBoot ?? bootTime) + now.sinceBoot
    let ticket = key.ticket(at: Int(membersClock.components.seconds))
    return bodies.flatMap { body in
      let content = PeerMessage.encode(body, stamp: clock.nextStamp(at: now), echo: echo)
      return copies(of: Envelope.seal(content, from: all[index].ownAddress, with: key, ticket: ticket), to: index)
    }
  }

  /// Returns one copy of an envelope for each transport on the interface with this node's first address, and one for
  /// each other network with virtual addresses. The latter are broadcast, because this node may know no address of the
  /// member there.
  private func copies(of bytes: [UInt8], to index: Int) -> [OutgoingEnvelope] {
    var copies: [OutgoingEnvelope] = []
    let own = all[index].interfaceIndex
    if let own {
      for transport in EnvelopeTransport.allCases {
        if let path = path(to: index, by: transport) {
          copies.append(OutgoingEnvelope(bytes, path, interfaceIndex: own))
        }
      }
    }
    for (interface, source) in host.servedNetworks where all[index].isConfigured && interface != own {
      copies.append(OutgoingEnvelope(bytes, .ethernet(from: source, to: .broadcast), interfaceIndex: interface))
    }
    return copies
  }

  private func path(to index: Int, by transport: EnvelopeTransport) -> OutgoingEnvelope.Path? {
    guard transport == .ethernet else { return .udp(from: all[index].ownAddress, to: all[index].address) }
    guard let source = host.hardwareAddress(for: all[index].ownAddress),
      let destination = all[index].paths.hardwareAddress
    else { return nil }
    return .ethernet(from: source, to: destination)
  }
}

// MARK: - For the sockets and the exchange of connection lists

extension Members {
  /// The ports on which envelopes arrive. Empty without a key or without members, so that such a node opens no port.
  public var ports: [EnvelopePort] {
    guard keys != nil else { return [] }
    return all.map(\.ownAddress).uniqued.compactMap { address in
      host.interface(with: address).map { interface in
        EnvelopePort(family: address.family, vrfInterface: interface.isInVRF ? interface.index : nil)
      }
    }
  }

  /// The members with which lists of connections can be exchanged.
  public func listLinks(at now: Instant) -> [ListLink] {
    guard let keys else { return [] }
    return all.indices.compactMap { index in
      let member = all[index]
      // Send lists over only one transport, because the receiver would mistake a duplicate of a stream's first message
      // for a restart.
      let needsUDP = member.paths.outgoing == [.udp] || member.paths.hardwareAddress == nil
      guard member.counts(at: now), member.runsVipd, let interfaceIndex = member.interfaceIndex,
        let path = path(to: index, by: needsUDP ? .udp : .ethernet)
      else { return nil }
      return ListLink(
        node: member.node, ownAddress: member.ownAddress, interfaceIndex: interfaceIndex, path: path,
        sealingKey: EnvelopeKey(keys.sealing, trafficClass: .connections, to: member.address),
        openingKeys: keys.all.map { EnvelopeKey($0, trafficClass: .connections, to: member.ownAddress) })
    }
  }
}
