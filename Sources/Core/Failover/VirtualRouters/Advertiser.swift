// Encodes and signs this node's advertisements for one virtual router, and records those of other hosts. The records
// are used for the status, to reject replays, and to warn about configurations that differ.
//
// With a key in the cluster file, advertisements are signed. So a host that can read and forge packets on VRRP's own
// network cannot advertise in a member's name.

import NetworkTypes
import ProblemTypes
import RouterTypes
import VRRP

/// One address that advertisements for a virtual router come from.
public struct Sender: Sendable {
  public var address: IPAddress
  /// The sender's accepted advertisements; nil if none has passed the receive checks yet.
  public var heard: Heard?
  /// How the sender's advertisement differed from this node's configuration. Kept to log each mismatch only once.
  fileprivate var mismatches: [ConfigMismatch] = []
  /// The sender's last packet, if that was discarded.
  public var discarded: (reason: DiscardReason, datagram: ReceivedDatagram, at: Instant)?

  /// The last accepted advertisement of a sender, and how many there were.
  public struct Heard: Sendable {
    public var last: Instant
    public var count = 0
    public var hopLimit: UInt8
    public var advertisement: Advertisement
    /// The form of the checksum, for version 3 over IPv4. Nil for other packets, which have only one form.
    public var checksumForm: ChecksumForm?
    /// The ID of the key that signed the last advertisement.
    public var key: UInt8?
    /// The sequence number of the sender's last signed advertisement, which is used to detect replays.
    var sequence: SignatureSequence?
    /// Whether `advertisement` was compared with the current configuration.
    var isCompared = false
  }

  /// The maximum number of unknown senders to record. A limit is needed because any host can send to a multicast group.
  static let maxUnknown = 32
  /// How long a discarded packet is reported in status.
  public static let reportTimeout = Duration.seconds(60)

  fileprivate var lastHeardAt: Instant { heard?.last ?? discarded?.at ?? Instant(sinceBoot: .zero) }
}

/// The counters of one virtual router in one family.
public struct Traffic: Sendable {
  /// Advertisements of which at least one copy left the host.
  public var sent = 0
  /// Advertisements that passed all receive checks.
  public var received = 0
  public var announcements = 0
  /// Why the last advertisement could not be sent; nil if it was sent.
  public var sendFailure: Problem?
  public var discarded: [DiscardReason: Int] = [:]
}

/// Encodes one virtual router's advertisements, and keeps the records of sent and received ones.
public struct Advertiser: Sendable {
  public private(set) var senders: [Sender] = []
  /// The last unknown host whose advertisement for other addresses was discarded, although it has this VRID.
  public private(set) var otherCluster: (datagram: ReceivedDatagram, at: Instant)?
  private var ipv4 = Traffic()
  private var ipv6 = Traffic()
  /// The checksum form for multicast advertisements: the one last received, preferably from a configured peer.
  private var groupForm: ChecksumForm?
  /// The sequence of the last advertisement that this node has signed.
  private var lastSequence: SignatureSequence?

  public private(set) subscript(family: IPFamily) -> Traffic {
    get { family == .ipv4 ? ipv4 : ipv6 }
    _modify {
      if family == .ipv4 {
        yield &ipv4
      } else {
        yield &ipv6
      }
    }
  }

  public func sender(at address: IPAddress) -> Sender? { senders.first { $0.address == address } }

  // MARK: Sending

  /// Encodes an advertisement for each destination, and counts it as sent; nil if there is no destination.
  ///
  /// - Parameters:
  ///   - peer: the only destination, unless the transport is multicast; nil for all peers.
  ///   - clock: the time since 1970.
  mutating func transmission(
    of priority: AdvertisedPriority, in family: FamilyConfiguration, _ configuration: VirtualRouterConfiguration,
    only peer: IPAddress?,
    on interfaceIndex: Int, clock: Duration
  ) -> Transmission? {
    let destinations =
      configuration.transport == .multicast
      ? [family.family.vrrpGroup] : family.peers.map(\.address).filter { peer == nil || $0 == peer }
    guard !destinations.isEmpty else { return nil }
    var advertisement = Advertisement(
      version: configuration.version, vrid: configuration.advertisedVRID, priority: priority,
      interval: configuration.interval,
      addresses: family.advertisedAddresses, password: configuration.password)
    let signature = nextSignature(configuration.signing, clock: clock)
    let datagrams = destinations.map { destination in
      let checksum = checksumForm(towards: destination, configuration.settings)
      return Transmission.Datagram(
        destination: destination,
        payload: advertisement.encode(
          from: family.primaryAddress, to: destination, checksum: checksum, signature: signature))
    }
    self[family.family].sent += 1
    self[family.family].sendFailure = nil
    advertisement.vrid = configuration.vrid
    return Transmission(
      advertisement: advertisement, source: family.primaryAddress, interfaceIndex: interfaceIndex, datagrams: datagrams)
  }

  /// Records that the last advertisement could not be sent to at least one destination.
  ///
  /// - Parameter isTotal: whether it failed for all destinations, and so no longer counts as sent.
  mutating func recordSendFailure(_ problem: Problem, in family: IPFamily, isTotal: Bool) {
    self[family].sendFailure = problem
    if isTotal { self[family].sent -= 1 }
  }

  mutating func countAnnouncement(in family: IPFamily) { self[family].announcements += 1 }

  private mutating func nextSignature(_ signing: Signing?, clock: Duration) -> Signature? {
    guard let signing, let key = signing.sendingKey else { return nil }
    let sequence = SignatureSequence(at: clock, after: lastSequence, window: signing.window)
    lastSequence = sequence
    return Signature(key: key, sequence: sequence)
  }

  /// The checksum form to send to a destination. VRRP implementations compute the checksum over IPv4 in two ways, so
  /// with `auto`, a peer gets the form that it uses itself, and a multicast group gets the last form received there.
  private func checksumForm(towards destination: IPAddress, _ settings: VirtualRouterSettings) -> ChecksumForm {
    switch (settings.checksum, settings.transport) {
    case (.auto, .unicast):
      senders.indices.first { senders[$0].address == destination }.flatMap { senders[$0].heard?.checksumForm }
        ?? .pseudoHeader
    case (.auto, .multicast): groupForm ?? .pseudoHeader
    case (.rfc9568, _): .rfc9568
    case (.pseudoHeader, _): .pseudoHeader
    }
  }

  // MARK: Receiving

  /// Verifies a packet's signature, and checks that the packet is not a replay.
  ///
  /// - Returns: The signature; nil if the packet has none, and needs none.
  /// - Throws: The reason to discard the packet, if a required signature is missing, its key is unknown, it fails
  ///   verification, or the packet is a replay.
  func verify(_ datagram: ReceivedDatagram, isSigned: Bool, _ signing: Signing?, clock: Duration) throws(DiscardReason)
    -> Signature?
  {
    guard isSigned else {
      if signing?.mode == .enforce { throw .unsigned }
      return nil
    }
    guard let signing else { throw .unknownKey }
    let signature = try Signature(verifying: datagram.payload, from: datagram.source, signing, clock: clock)
    let last = sender(at: datagram.source)?.heard?.sequence
    if let last, signature.sequence.isReplay(after: last, at: clock, window: signing.window) { throw .replay }
    return signature
  }

  /// Records an advertisement that has passed all checks.
  ///
  /// - Returns: Whether the caller must check it for mismatches: the advertisement or the configuration has changed, or
  ///   the sender's previous packet was discarded.
  mutating func record(_ accepted: Reception.Accepted, _ configuration: VirtualRouterConfiguration, at now: Instant)
    -> Bool
  {
    let received = accepted.received
    let advertisement = accepted.received.advertisement
    self[received.family].received += 1
    let index = findOrAddSender(at: received.source, configuration)
    var heard =
      senders[index].heard.take() ?? Sender.Heard(last: now, hopLimit: received.hopLimit, advertisement: advertisement)
    heard.last = now
    heard.hopLimit = received.hopLimit
    heard.count += 1
    heard.key = accepted.signature?.key.id
    heard.sequence = accepted.signature?.sequence ?? heard.sequence
    if advertisement.version == .v3, received.family == .ipv4 {
      heard.checksumForm = accepted.checksumForm
      // Adopt an unknown sender's checksum form for multicast only if no form has been learned yet.
      if groupForm != accepted.checksumForm, groupForm == nil || configuration.peer(at: received.source) != nil {
        groupForm = accepted.checksumForm
      }
    }
    let isNews = !heard.isCompared || heard.advertisement != advertisement
    if isNews {
      heard.advertisement = advertisement
      heard.isCompared = true
    }
    senders[index].heard = heard
    return isNews || senders[index].discarded != nil
  }

  /// Records how a sender's advertisement differs from the configuration, and forgets its discarded packet.
  ///
  /// - Returns: The mismatches that were not reported yet; nil if nothing has changed.
  mutating func recordMismatches(_ found: [ConfigMismatch], of source: IPAddress) -> [ConfigMismatch]? {
    guard let index = senders.firstIndex(where: { $0.address == source }),
      found != senders[index].mismatches || senders[index].discarded != nil
    else { return nil }
    defer {
      senders[index].mismatches = found
      senders[index].discarded = nil
    }
    return found.filter { !senders[index].mismatches.contains($0) }
  }

  /// Counts a discarded packet. The packet itself is stored only if it is from a peer, because there may be any number
  /// of unknown senders.
  mutating func recordDiscarded(
    _ datagram: ReceivedDatagram, for reason: DiscardReason, _ configuration: VirtualRouterConfiguration,
    at now: Instant
  ) {
    self[datagram.source.family].discarded[reason, default: 0] += 1
    guard configuration.peer(at: datagram.source) != nil else {
      if Self.isOfOtherCluster(datagram, than: configuration) { otherCluster = (datagram, now) }
      return
    }
    senders[findOrAddSender(at: datagram.source, configuration)].discarded = (reason, datagram, now)
  }

  private static func isOfOtherCluster(_ datagram: ReceivedDatagram, than configuration: VirtualRouterConfiguration)
    -> Bool
  {
    guard let family = configuration.family(datagram.source.family),
      let decoded = try? Advertisement.decode(
        datagram.payload, source: datagram.source, destination: datagram.destination)
    else { return false }
    return !family.sharesAddress(with: decoded.advertisement)
  }

  /// Causes each sender's next advertisement to be checked for mismatches again, after a reload.
  mutating func forgetComparisons(_ configuration: VirtualRouterConfiguration) {
    for index in senders.indices {
      senders[index].heard?.isCompared = false
      // If a peer's clock is set back, its packets look like replays. Without a time window, the stored sequence number
      // never expires, so a reload clears it to let the admin recover.
      if configuration.signing?.window == nil { senders[index].heard?.sequence = nil }
    }
  }

  /// The index of the entry for an address, which is created if necessary. The oldest unknown sender is removed if
  /// there are too many.
  private mutating func findOrAddSender(at address: IPAddress, _ configuration: VirtualRouterConfiguration) -> Int {
    if let index = senders.indices.first(where: { senders[$0].address == address }) { return index }
    let unknown = senders.indices.filter { configuration.peer(at: senders[$0].address) == nil }
    if configuration.peer(at: address) == nil, unknown.count >= Sender.maxUnknown,
      let oldest = unknown.min(by: { senders[$0].lastHeardAt < senders[$1].lastHeardAt })
    {
      senders.remove(at: oldest)
    }
    senders.append(Sender(address: address))
    return senders.count - 1
  }
}
