// The one type that knows the members: who they are, which keys speak for them, and how envelopes reach them. It seals all that this
// node sends to them, and decides what to believe of what arrives. ThreatModel.md has the threat model.
//
// Keys work as in SSH:
// 1. An envelope counts if it opens with the member's pinned key, or with a key of the cluster file. Its network does not matter.
// 2. A key is pinned only from the member's first address, on that network, and only after it has echoed an envelope that this node
//    has just sent there. So a host that does not receive the member's packets cannot take its place.
// 3. A pinned key is replaced only if it has been silent for ``Timing/keyChange``. It is void from then on. On other networks,
//    only the run of vipd that was last heard on the first one breaks that silence: a stolen disk must not keep a new machine out.
// 4. An envelope with a key of the cluster file pins its sender's key at once.
//
// A key that is not pinned still gets answers. So a member that has lost its state believes this node before this node believes it.

import NetworkTypes
import TextOutput
import VRRP

package struct Members: Sendable {
  /// Those that the file names come first.
  private var all: [Member] = []
  private let privateKey: PrivateKey
  /// Random, and new at each start of vipd.
  private let seed: UInt64
  private var clock = EnvelopeClock()
  private(set) var roster = Roster()
  private var host = ChannelHost()
  private var floods = FloodGuard()
  /// This node's own status.
  private var status: [StatusPart] = []
  private var changes = Changes()
  /// When this node asked the first question that no member has answered.
  private(set) var unansweredSince: Instant?
  /// The number of envelopes that no member has sealed.
  package private(set) var rejected = 0

  /// What has changed since the last ``takeChanges()``.
  struct Changes: Sendable {
    /// Keys, interfaces, or floods: what the kernel's filter, the state file, and the lane for connections depend on.
    var isChannelNew = false
    /// Whether a member has appeared, or has sent another status.
    var isStatusNew = false
    /// For the log.
    var replacedKeys: [(node: String, old: PublicKey, new: PublicKey)] = []
  }

  /// Hosts whose file names this node, although this node's file does not name them. Limited, because any host can claim it.
  private static let mostUnknownHosts = 8

  init(privateKey: PrivateKey, seed: UInt64) {
    self.privateKey = privateKey
    self.seed = seed
  }

  package var publicKey: PublicKey { privateKey.publicKey }

  /// The keys to save. That of a member which leaves the file is not among them.
  var pinnedKeys: [IPAddress: PublicKey] {
    all.filter(\.isNamed).reduce(into: [:]) { keys, member in keys[member.address] = member.keys.pinned }
  }

  var hasChanges: Bool { changes.isChannelNew || changes.isStatusNew }

  mutating func takeChanges() -> Changes {
    defer { changes = Changes() }
    return changes
  }
}

extension Members: RandomAccessCollection {
  package var startIndex: Int { 0 }
  package var endIndex: Int { all.count }

  package subscript(index: Int) -> Member { _read { yield all[index] } }
}

// MARK: - Who the members are

extension Members {
  /// Call this after a change of the file or of the host's interfaces.
  ///
  /// - Parameter saved: the ``pinnedKeys`` of an earlier vipd.
  mutating func update(to new: Roster, on host: ChannelHost, saved: [IPAddress: PublicKey], at now: Instant) {
    let isSigningNew = new.signing != roster.signing
    (roster, self.host) = (new, host)
    let named = new.contacts.map { contact in
      let known = all.first {
        $0.isNamed && Roster.Contact(node: $0.node, address: $0.address, ownAddress: $0.ownAddress) == contact
      }
      return known
        ?? makeMember(contact.node, at: contact.address, from: contact.ownAddress, key: saved[contact.address], at: now)
    }
    // A node that was removed from the file may not know it yet.
    let others = all.filter { member in !named.contains { $0.address == member.address } }
    all = named + others.suffix(Self.mostUnknownHosts).map { member in member.asUnknownHost(at: now) }
    for index in all.indices {
      let (own, address) = (all[index].ownAddress, all[index].address)
      if isSigningNew { all[index].keys.use(new.signing, own: own, member: address) }
      all[index].paths.use(host.interface(with: own)?.index, at: now)
      all[index].paths.keep(host.interfaces)
    }
    changes.isChannelNew = true
  }

  /// Call this at least once a second.
  mutating func review(at now: Instant) {
    let count = all.count
    all.removeAll { member in
      !member.isNamed && now - (member.heard ?? member.removed ?? member.appeared) > Timing.longestRollout
    }
    // The lists of a removed member end by time.
    if floods.review(at: now) || all.count != count || all.contains(where: { $0.removed != nil }) {
      changes.isChannelNew = true
    }
  }

  private func makeMember(_ node: String?, at address: IPAddress, from own: IPAddress, key: PublicKey?, at now: Instant)
    -> Member
  {
    let run = Swift.max(1, privateKey.number(for: bigEndianBytes(of: seed) + address.bytes))
    var member = Member(node: node, address: address, ownAddress: own, run: run, at: now)
    member.keys.use(roster.signing, own: own, member: address)
    if let key { member.keys.pin(key, giving: keys(for: key, of: member)) }
    member.paths.use(host.interface(with: own)?.index, at: now)
    return member
  }

  private func keys(for publicKey: PublicKey, of member: Member) -> KeySet? {
    SharedSecret(privateKey, publicKey).map { secret in KeySet(secret, own: member.ownAddress, member: member.address) }
  }

  /// The member that an envelope claims to be from. A neighbor that the file does not name gets an entry.
  private mutating func sender(of header: Envelope.Header, _ received: ReceivedEnvelope, at now: Instant) -> Int? {
    if let index = all.firstIndex(where: { $0.address == header.sender }) {
      return all[index].ownAddress == header.receiver ? index : nil
    }
    guard roster.ownAddresses.contains(header.receiver), host.isNeighbor(header.sender, of: header.receiver),
      !roster.virtualAddresses.contains(header.sender), mayIntroduce(header, received)
    else { return nil }
    if all.count(where: { !$0.isNamed }) >= Self.mostUnknownHosts {
      // Invented addresses must neither keep this node busy nor replace a node that was removed from the file.
      let oldest = all.firstIndex { !$0.isNamed && $0.removed == nil && now - $0.appeared > Timing.helloInterval }
      guard let oldest else { return nil }
      all.remove(at: oldest)
    }
    all.append(makeMember(nil, at: header.sender, from: header.receiver, key: nil, at: now))
    changes.isChannelNew = true
    return all.count - 1
  }

  /// Rule 2: whether an envelope of this cluster has come from its sender's first address, on that network.
  private func mayIntroduce(_ header: Envelope.Header, _ received: ReceivedEnvelope) -> Bool {
    guard header.cluster == roster.cluster, host.interface(with: header.receiver)?.index == received.interfaceIndex
    else {
      return false
    }
    guard case .udp(let source, let hopLimit) = received.origin else { return true }
    // A neighbor's datagram has passed no router. RFC 5082 §3
    let isTooFar = host.isNeighbor(source, of: header.receiver) && hopLimit < roster.minimumHopLimit
    return source == header.sender && !isTooFar
  }
}

// MARK: - Receiving

/// What an envelope means for the node.
struct Delivery: Sendable {
  var member: Int
  /// Nil unless the envelope has the member's latest hello.
  var hello: (content: Hello, date: Instant)?
  /// `Majority` has its own proof that a ballot is the latest one.
  var ballots: [RouterBallot] = []
  /// Set if the sender needs an answer before this node can believe it.
  var challenge: Challenge?

  struct Challenge: Sendable {
    /// What the answer echoes.
    var stamp: Envelope.Stamp
    /// Nil for those that this node always uses for the member.
    var keys: KeySet?
    /// Whether an answer to the answer would be believed.
    var isQuestion = true
  }
}

extension Members {
  /// - Returns: Nil if the envelope needs no reaction.
  mutating func receive(_ received: ReceivedEnvelope, at now: Instant) -> Delivery? {
    // Most envelopes are the other carrier's copy of the one before.
    if let index = all.indices.first(where: { all[$0].lastEnvelope?.bytes == received.bytes }),
      let stamp = all[index].lastEnvelope?.stamp
    {
      notePath(of: received, stamp, from: index, at: now)
      return nil
    }
    guard let envelope = Envelope(received.bytes), envelope.header.lane == .states,
      let index = sender(of: envelope.header, received, at: now)
    else {
      reject(received, at: now)
      return nil
    }
    for keys in all[index].keys.accepted {
      guard let content = envelope.open(with: keys[.states].receiving) else { continue }
      return accept(content, envelope.header, received, from: index, signingKey: keys.signingKey, at: now)
    }
    reject(received, at: now)
    return mayIntroduce(envelope.header, received) ? meet(envelope, received, from: index, at: now) : nil
  }

  /// Rule 1: the envelope is the member's, but it may be old.
  private mutating func accept(
    _ content: Envelope.Content, _ header: Envelope.Header, _ received: ReceivedEnvelope, from index: Int,
    signingKey: UInt8?, at now: Instant
  ) -> Delivery {
    var delivery = Delivery(member: index, ballots: RouterBallot.all(in: content.records))
    let isOnFirstNetwork = received.interfaceIndex == all[index].interfaceIndex
    if let hello = Hello(content.records) {
      if let date = date(content, header, from: index, at: now) {
        delivery.hello = (hello, date)
        all[index].signingKey = signingKey
        if isOnFirstNetwork { use(hello.hardwareAddress, of: index) }
        note(hello, StatusPart.all(in: content.records), of: index)
        if header.publicKey != all[index].keys.pinned { pin(header.publicKey, of: index) }  // Rule 4
      } else if hello.isQuestion, !all[index].clock.isSameRun(header.stamp) || !all[index].isCurrent(at: now) {
        // One of the two nodes has started again, or this is a repetition.
        if isOnFirstNetwork, !all[index].isCurrent(at: now) { use(hello.hardwareAddress, of: index) }
        delivery.challenge = Delivery.Challenge(stamp: header.stamp)
      }
    }
    all[index].lastEnvelope = (received.bytes, header.stamp)
    notePath(of: received, header.stamp, from: index, at: now)
    return delivery
  }

  private mutating func notePath(
    of received: ReceivedEnvelope, _ stamp: Envelope.Stamp, from index: Int, at now: Instant
  ) {
    let isFirstCopy = all[index].clock.isSameRun(stamp) && all[index].paths.note(stamp, in: received, at: now)
    if !isFirstCopy { countUseless(received, at: now) }
  }

  /// When the member made an envelope; nil if it may be older than its latest one.
  private mutating func date(_ content: Envelope.Content, _ header: Envelope.Header, from index: Int, at now: Instant)
    -> Instant?
  {
    let isNewRun = !all[index].clock.isSameRun(header.stamp)
    let wasCurrent = all[index].isCurrent(at: now)
    let echoed = sendingTime(of: content.echo, to: index, at: now)
    guard
      let date = all[index].clock.advance(
        to: header.stamp, echoed: echoed, delay: content.echo?.delay ?? .zero, at: now)
    else { return nil }
    if let echoed { all[index].received = Swift.max(echoed, all[index].received ?? echoed) }
    if isNewRun { all[index].status.forgetSent() }
    if !wasCurrent, all[index].isNamed { changes.isStatusNew = true }
    return date
  }

  private func sendingTime(of echo: Envelope.Echo?, to index: Int, at now: Instant) -> Instant? {
    guard let stamp = echo?.stamp, stamp.run == all[index].run else { return nil }
    return clock.instant(of: stamp.time, at: now)
  }

  /// Notes what a hello says about the channel itself.
  private mutating func note(_ hello: Hello, _ parts: [StatusPart], of index: Int) {
    if hello.carriers != all[index].paths.outgoing {
      all[index].paths.outgoing = hello.carriers
      changes.isChannelNew = true
    }
    all[index].status.known = hello.knownStatus
    for part in parts where all[index].isNamed && all[index].status.add(part) { changes.isStatusNew = true }
  }

  /// Rules 2 and 3: none of the member's keys opens the envelope.
  private mutating func meet(_ envelope: Envelope, _ received: ReceivedEnvelope, from index: Int, at now: Instant)
    -> Delivery?
  {
    let offered = envelope.header.publicKey
    let isPinned = offered == all[index].keys.pinned
    let hasContent = envelope.mark != 0
    if hasContent, isPinned || all[index].keys.areEnforced { all[index].unopened = now }
    guard !all[index].keys.areEnforced, let keys = keys(for: offered, of: all[index]) else { return nil }
    let mayPin = !all[index].runsVipd || isSilent(all[index], at: now)
    if !isPinned, !mayPin { noteOtherKey(offered, of: index, at: now) }
    let challenge = Delivery.Challenge(stamp: envelope.header.stamp, keys: keys, isQuestion: mayPin || isPinned)
    guard let content = envelope.open(with: keys[.states].receiving) else {
      // The sender has another key for this node. If both nodes answered each such envelope, they would never stop.
      let isDue = all[index].challenged.map { last in now - last.time >= Timing.helloInterval } ?? true
      return !hasContent || isDue ? Delivery(member: index, challenge: challenge) : nil
    }
    if mayPin, let echoed = sendingTime(of: content.echo, to: index, at: now), now - echoed < Timing.currency {
      pin(offered, of: index)
      return accept(content, envelope.header, received, from: index, signingKey: nil, at: now)
    }
    return Hello(content.records)?.isQuestion == true ? Delivery(member: index, challenge: challenge) : nil
  }

  /// Rule 3
  private func isSilent(_ member: Member, at now: Instant) -> Bool {
    let isAliveElsewhere =
      member.hasSpoken(since: now - Timing.keyChange)
      && member.paths.latestStamp.map(member.clock.isSameRun) == true
    return member.paths.silence(at: now) >= Timing.keyChange && !isAliveElsewhere
  }

  private mutating func pin(_ key: PublicKey, of index: Int) {
    if let old = all[index].keys.pinned, all[index].isNamed { changes.replacedKeys.append((all[index].node, old, key)) }
    let keys = keys(for: key, of: all[index])
    all[index].keys.pin(key, giving: keys)
    all[index].otherKey = nil
    changes.isChannelNew = true
  }

  private mutating func noteOtherKey(_ key: PublicKey, of index: Int, at now: Instant) {
    let first = all[index].otherKey.flatMap { known in now - known.last < Timing.keyChange ? known.first : nil }
    all[index].otherKey = (key, first ?? now, now)
  }

  private mutating func reject(_ received: ReceivedEnvelope, at now: Instant) {
    rejected += 1
    countUseless(received, at: now)
  }

  private mutating func countUseless(_ received: ReceivedEnvelope, at now: Instant) {
    if floods.countUseless(on: received.interfaceIndex, at: now) { changes.isChannelNew = true }
  }

  /// Notes what a member's hello says about itself.
  ///
  /// - Parameter wallClock: this host's when the hello was made, in seconds since 1970.
  /// - Returns: Whether the member has other networks than before.
  mutating func believe(_ hello: Hello, of index: Int, wallClock: UInt32) -> Bool {
    all[index].clockOffset = Int(hello.clock) - Int(wallClock)
    all[index].hasLeft = all[index].removed != nil && hello.routers.allSatisfy { $0.fitness.priority == 0 }
    all[index].linkLocal = hello.linkLocal
    unansweredSince = nil
    guard all[index].isNamed else { return false }
    defer { all[index].networks = hello.networks }
    return all[index].networks.map(\.digest) != hello.networks.map(\.digest)
  }

  /// What arrives at the sender of a hello. If it hears no member although another one is there, its interface only counts what is dropped later.
  func hearing(of index: Int, in hello: Hello, at now: Instant) -> Hello.Hearing {
    guard hello.hearing != .members else { return .members }
    let isAnotherThere = all.indices.contains { other in
      other != index && all[other].isNamed && all[other].received.map { now - $0 < Timing.currency } == true
    }
    return isAnotherThere ? .nothing : hello.hearing
  }

  /// The members whose hardware address this node should ask for now: those that are silent on the network of the first addresses.
  ///
  /// - Parameter only: one member, whose envelope has just arrived.
  mutating func takeDueProbes(only: Int? = nil, at now: Instant) -> [Member] {
    let pause = only == nil ? Timing.helloInterval - Timing.earliness : Timing.leaseProbe / 2
    let unknown =
      only.map { all[$0].paths.hardwareAddress == nil ? [$0] : [] }
      ?? all.indices.filter { all[$0].paths.incoming(at: now).isEmpty }
    let due = unknown.filter { all[$0].interfaceIndex != nil && all[$0].probed.map { now - $0 >= pause } ?? true }
    for index in due { all[index].probed = now }
    return due.map { all[$0] }
  }

  /// Call this when all members get a question.
  mutating func noteQuestions(at now: Instant) { unansweredSince = unansweredSince ?? now }

  /// A member may have started while this node had no link.
  mutating func forgetProbes() { for index in all.indices { all[index].probed = nil } }

  /// - Returns: When the member may get its answer; nil for now.
  mutating func takeAnswer(to index: Int, distance: Duration, at now: Instant) -> Instant? {
    if let last = all[index].replied, now - last < distance { return last + distance }
    all[index].replied = now
    return nil
  }

  /// - Returns: False for the copy on the other carrier.
  mutating func takeAnswer(to challenge: Delivery.Challenge, of index: Int, at now: Instant) -> Bool {
    guard all[index].challenged?.stamp != challenge.stamp else { return false }
    all[index].challenged = (challenge.stamp, now)
    return true
  }

  /// A host has answered for a member's first address. Any host can, so the member's own word on that network counts more.
  ///
  /// - Returns: Whether frames to the member go elsewhere from now on.
  mutating func noteAnswer(from hardware: MACAddress, for index: Int, at now: Instant) -> Bool {
    all[index].answered = now
    guard all[index].paths.incoming(at: now).isEmpty, hardware != all[index].paths.hardwareAddress else { return false }
    use(hardware, of: index)
    return true
  }

  private mutating func use(_ hardware: MACAddress?, of index: Int) {
    guard hardware != all[index].paths.hardwareAddress else { return }
    all[index].paths.hardwareAddress = hardware
    changes.isChannelNew = true
  }
}

// MARK: - Sending

extension Members {
  /// Sets what members show about this node.
  ///
  /// - Returns: Whether it has changed.
  mutating func setStatus(_ records: [Record]) -> Bool {
    let parts = StatusPart.all(of: records)
    defer { status = parts }
    return parts.first?.digest != status.first?.digest
  }

  /// The copies of a hello for all carriers and networks, with this node's status if the member lacks it. A member whose key is not
  /// known gets an introduction instead.
  mutating func envelopes(with hello: Hello, to index: Int, at now: Instant) -> [OutgoingEnvelope] {
    guard let keys = all[index].keys.sending else {
      return copies(of: header(to: index, at: now).introduction, to: index, onAllNetworks: false)
    }
    let parts = all[index].isNamed && all[index].runsVipd ? all[index].status.takeDue(of: status, at: now) : []
    let echo = all[index].clock.echo(at: now)
    return completed(hello, for: index, at: now).envelopes(with: parts).flatMap { records in
      seal(Envelope.Content(echo: echo, records), with: keys, to: index, onAllNetworks: all[index].isNamed, at: now)
    }
  }

  /// The answer to an envelope that this node did not believe. It has no status, because the sender may not be the member.
  mutating func envelopes(with hello: Hello, answering challenge: Delivery.Challenge, of index: Int, at now: Instant)
    -> [OutgoingEnvelope]
  {
    guard let keys = challenge.keys ?? all[index].keys.sending else { return [] }
    let isKnown = challenge.keys == nil && all[index].isNamed
    return completed(hello, for: index, at: now).envelopes().flatMap { records in
      seal(
        Envelope.Content(echo: Envelope.Echo(challenge.stamp), records), with: keys, to: index, onAllNetworks: isKnown,
        at: now)
    }
  }

  mutating func envelopes(with ballot: RouterBallot, to index: Int, at now: Instant) -> [OutgoingEnvelope] {
    guard let keys = all[index].keys.sending else { return [] }
    return seal(Envelope.Content([ballot.record]), with: keys, to: index, onAllNetworks: all[index].isNamed, at: now)
  }

  private func completed(_ hello: Hello, for index: Int, at now: Instant) -> Hello {
    var hello = hello
    hello.carriers = all[index].paths.incoming(at: now)
    hello.knownStatus = all[index].status.digest
    hello.hardwareAddress = host.hardwareAddress(for: all[index].ownAddress)
    return hello
  }

  private mutating func header(to index: Int, at now: Instant) -> Envelope.Header {
    Envelope.Header(
      lane: .states, cluster: roster.cluster, from: all[index].ownAddress, to: all[index].address, publicKey: publicKey,
      stamp: Envelope.Stamp(run: all[index].run, time: clock.nextTime(at: now)))
  }

  private mutating func seal(
    _ content: Envelope.Content, with keys: KeySet, to index: Int, onAllNetworks: Bool, at now: Instant
  ) -> [OutgoingEnvelope] {
    let bytes = header(to: index, at: now).seal(content, with: keys[.states].sending)
    return copies(of: bytes, to: index, onAllNetworks: onAllNetworks)
  }

  /// Both carriers on the network of the first addresses. On the networks of the virtual addresses, the member may have no address
  /// that this node knows, so it gets a broadcast.
  private func copies(of bytes: [UInt8], to index: Int, onAllNetworks: Bool) -> [OutgoingEnvelope] {
    var copies: [OutgoingEnvelope] = []
    let own = all[index].interfaceIndex
    if let own {
      for carrier in EnvelopeCarrier.allCases {
        if let path = path(to: index, by: carrier) { copies.append(OutgoingEnvelope(bytes, path, interfaceIndex: own)) }
      }
    }
    for (interface, source) in host.servedNetworks where onAllNetworks && interface != own {
      copies.append(OutgoingEnvelope(bytes, .ethernet(from: source, to: .broadcast), interfaceIndex: interface))
    }
    return copies
  }

  private func path(to index: Int, by carrier: EnvelopeCarrier) -> OutgoingEnvelope.Path? {
    guard carrier == .ethernet else { return .udp(from: all[index].ownAddress, to: all[index].address) }
    guard let source = host.hardwareAddress(for: all[index].ownAddress),
      let destination = all[index].paths.hardwareAddress
    else { return nil }
    return .ethernet(from: source, to: destination)
  }
}

// MARK: - For the kernel, the lane for connections, and people

extension Members {
  /// A flooded interface of a first address passes only known marks. Another one passes nothing, unless a member may depend on it.
  func filter(at now: Instant) -> EnvelopeFilter {
    let own = Set(roster.ownAddresses.compactMap { address in host.interface(with: address)?.index })
    let needsOtherNetworks = all.contains { $0.isNamed && $0.runsVipd && $0.paths.incoming(at: now).isEmpty }
    return EnvelopeFilter(
      marks: all.flatMap(\.keys.accepted).map { keys in keys[.states].receiving.mark }.sorted(),
      cluster: roster.cluster,
      openInterfaces: own.subtracting(floods.flooded).sorted(),
      closedInterfaces: needsOtherNetworks ? [] : floods.flooded.filter { !own.contains($0) })
  }

  /// Empty while there is no member, so that a single node opens no port.
  var ports: [EnvelopePort] {
    all.map(\.ownAddress).uniqued.compactMap { address in
      host.interface(with: address).map { interface in
        EnvelopePort(family: address.family, vrfInterface: interface.isInVRF ? interface.index : nil)
      }
    }
  }

  /// The members with which lists of connections can be exchanged. Lists use one carrier, because a second copy would look like a restart.
  func partners(at now: Instant) -> [ConnectionSettings.Partner] {
    all.indices.compactMap { index in
      let member = all[index]
      let carrier: EnvelopeCarrier =
        member.paths.outgoing == [.udp] || member.paths.hardwareAddress == nil ? .udp : .ethernet
      guard member.counts(at: now), member.runsVipd, let interfaceIndex = member.interfaceIndex,
        let keys = member.keys.sending, let path = path(to: index, by: carrier)
      else { return nil }
      let header = Envelope.Header(
        lane: .connections, cluster: roster.cluster, from: member.ownAddress, to: member.address, publicKey: publicKey,
        stamp: Envelope.Stamp(run: member.run, time: 0))
      return ConnectionSettings.Partner(
        node: member.node, header: header, path: path, interfaceIndex: interfaceIndex,
        sendingKey: keys[.connections].sending, acceptedKeys: member.keys.accepted.map { $0[.connections].receiving })
    }
  }

  /// The content of an envelope that this node has sealed for a member. The simulator's transcripts show it.
  package func openOwn(_ envelope: Envelope) -> Envelope.Content? {
    let keys = all.first { $0.address == envelope.header.receiver }?.keys.sending
    return keys.flatMap { keys in envelope.open(with: keys[.states].sending) }
  }

  /// Members whose hellos arrive, but show that they receive none. They look ready, and would not get a request to take over.
  func deafnessProblems(at now: Instant) -> [Problem] {
    all.compactMap { member in
      guard member.isNamed, member.isCurrent(at: now), let heard = member.heard, let received = member.received,
        heard - received > Timing.keyChange
      else { return nil }
      return Problem(
        .unheardNode, subject: member.node,
        "\(member.node) receives no message of this node's vipd, so `vipctl move` cannot reach it",
        advice: "allow UDP port \(EnvelopeCarrier.udpPort) on \(member.node)")
    }
  }

  /// Envelopes in a member's name that this node does not believe, although they keep coming.
  func problems(at now: Instant) -> [Problem] {
    all.filter(\.isNamed).compactMap { member in
      // A member that has lost its state has another key too, but then the pinned one is silent.
      if let other = member.otherKey, now - other.last < Timing.currency,
        member.hasSpoken(since: other.first + Timing.helloInterval)
      {
        return Problem(
          .memberKey, address: "\(member.address)", subject: member.node,
          "two hosts say that they are \(member.node): this node believes key \(member.fingerprint ?? ""), and ignores key \(other.key.fingerprint)",
          advice:
            "`vipctl status --details` on \(member.node) shows its key; find the other host with \(member.address)")
      }
      guard let unopened = member.unopened, now - unopened < Timing.currency,
        member.paths.silence(at: now) >= Timing.keyChange
      else { return nil }
      return Problem(
        .memberKey, address: "\(member.address)", subject: member.node,
        "the messages of \(member.node) arrive, but no key of this node opens them",
        advice: "compare `signing` in the cluster files of both nodes")
    }
  }
}
