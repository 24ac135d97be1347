import NetworkTypes

/// Opens incoming envelopes that carry hellos, and builds the kernel filter that drops unwanted ones.
///
/// `FloodGuard.swift` explains key IDs, tickets, and paths.
struct Inbox: Sendable {
  /// The number of envelopes that no key has opened.
  private(set) var rejected = 0
  /// The keys that open envelopes: one for each cluster key and each of this node's first addresses.
  private var keys: [EnvelopeKey] = []
  /// Detects floods of envelopes with unknown key IDs. The kernel normally lets such envelopes through, so that the
  /// status can report a member that uses a different key.
  private var unknownKeyGuard = FloodGuard()
  /// Detects floods of forged or replayed envelopes that carry the ID of one of this node's keys.
  private var knownKeyGuard = FloodGuard()
  /// Whether a flood has begun, changed, or ended since the last filter was made.
  private(set) var isFilterStale = false

  /// The seconds, relative to now, whose tickets the filter accepts. The range allows for a sender's estimate of this
  /// host's clock being off by a second, and for a filter staying in use for up to two seconds.
  private static let ticketWindow = -2...4

  enum Verdict {
    /// The envelope was sealed with this cluster key. It may still be a replay.
    case authentic(Envelope, PeerMessage, ClusterKey)
    /// The envelope claims a key that this node does not have.
    case unknownKey(Envelope)
    case invalid
  }

  mutating func use(_ clusterKeys: ClusterKeys?, ownAddresses: Set<IPAddress>) {
    keys = (clusterKeys?.all ?? []).flatMap { key in
      ownAddresses.map { EnvelopeKey(key, trafficClass: .hellos, to: $0) }
    }
  }

  mutating func open(_ received: ReceivedEnvelope, at now: Instant) -> Verdict {
    let envelope = Envelope(received.bytes)
    guard let key = keys.first(where: { $0.keyID == received.keyID }) else {
      rejected += 1
      if unknownKeyGuard.recordUseless(received, at: now) { isFilterStale = true }
      return envelope.map(Verdict.unknownKey) ?? .invalid
    }
    let content = envelope?.open(with: key)
    guard let envelope, let message = content.flatMap(PeerMessage.init(decoding:)) else {
      // An authentic message that only another version knows is ignored silently.
      if content == nil { rejected += 1 }
      countUseless(received, at: now)
      return .invalid
    }
    return .authentic(envelope, message, key.clusterKey)
  }

  /// Counts an invalid, replayed, or outdated envelope with a known key ID toward the flood limit.
  mutating func countUseless(_ received: ReceivedEnvelope, at now: Instant) {
    if knownKeyGuard.recordUseless(received, at: now) { isFilterStale = true }
  }

  mutating func expireFloods(at now: Instant) {
    if unknownKeyGuard.expire(at: now) { isFilterStale = true }
    if knownKeyGuard.expire(at: now) { isFilterStale = true }
  }

  /// Makes the kernel's filter for the current keys and floods, and clears ``isFilterStale``.
  ///
  /// - Parameters:
  ///   - interfaces: the indices of the interfaces with this node's first addresses.
  ///   - wallClock: in seconds since 1970.
  mutating func makeFilter(interfaces: [Int], wallClock: Int) -> EnvelopeFilter {
    isFilterStale = false
    var filter = EnvelopeFilter(keyIDs: keys.map(\.keyID).sorted())
    guard !keys.isEmpty else { return filter }
    let ownPaths = interfaces.flatMap { index in
      EnvelopeTransport.allCases.map { EnvelopePath($0, interfaceIndex: index) }
    }
    filter.openPaths = Set(ownPaths).subtracting(unknownKeyGuard.floods.keys)
    filter.requiredTickets = knownKeyGuard.floods.mapValues { flood in
      let present = keys.flatMap { key in Self.ticketWindow.map { key.ticket(at: wallClock + $0) } }
      return Set(present).subtracting(flood.abusedTickets)
    }
    return filter
  }
}
