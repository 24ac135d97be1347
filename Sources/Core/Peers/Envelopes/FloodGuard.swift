import NetworkTypes

/// Bounds the time that hosts without the key can make the VRRP thread spend on envelopes.
///
/// The kernel's filter cannot verify an envelope. It only checks the *key ID*: four bytes that identify the envelope's
/// key. But an attacker that has seen one envelope can copy its key ID, and flood a *path*: UDP or Ethernet on one
/// interface. Closing that path would cut the members off too.
///
/// So each envelope also has a *ticket*: a number that changes every second, and that only hosts with the key can
/// predict. On a flooded path, the filter requires a ticket of the current few seconds. If the attacker copies such a
/// ticket too, that ticket is banned, and the members get through again with the next second's ticket.
struct FloodGuard: Sendable {
  /// A path counts as flooded above this rate of useless (invalid, replayed, or outdated) envelopes. Real members cause
  /// only a few: on first contact, and when packets are reordered.
  private static let maxPerSecond = 100

  private(set) var floods: [EnvelopePath: Flood] = [:]
  private var limits: [EnvelopePath: RateLimit] = [:]

  struct Flood: Sendable {
    /// When the filter for the path returns to normal.
    let end: Instant
    /// The tickets seen in the flood's envelopes, which the filter no longer passes.
    var abusedTickets: Set<UInt32> = []
  }

  /// Counts an invalid, replayed, or outdated envelope. If its path exceeds the rate limit, bans the envelope's ticket.
  ///
  /// - Returns: Whether ``floods`` has changed.
  mutating func recordUseless(_ useless: ReceivedEnvelope, at now: Instant) -> Bool {
    let path = useless.path
    var limit = limits[path] ?? RateLimit(perSecond: Self.maxPerSecond)
    let isWithinLimit = limit.tryAcquire(at: now)
    limits[path] = limit
    if isWithinLimit { return false }
    // Reset the counter, and ban this envelope's ticket. If the flood goes on with another valid ticket, it exceeds the
    // limit again, and that ticket is banned too.
    limits[path] = nil
    let newFlood = Flood(end: now + PeerTiming.floodBackoff)
    let insertion = floods[path, default: newFlood].abusedTickets.insert(useless.ticket)
    return insertion.inserted
  }

  /// Ends the floods whose time is over.
  ///
  /// - Returns: Whether ``floods`` has changed.
  mutating func expire(at now: Instant) -> Bool {
    let countBefore = floods.count
    limits = limits.filter { _, limit in limit.isCounting(at: now) }
    floods = floods.filter { _, flood in now < flood.end }
    return floods.count != countBefore
  }
}
