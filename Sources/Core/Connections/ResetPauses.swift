import NetworkTypes

/// Tracks the addresses for which this host temporarily suppresses TCP resets.
///
/// The kernel normally answers a packet of an unknown connection with a reset. That would destroy a connection that
/// another node still serves, but whose list has not arrived yet.
struct ResetPauses: Sendable {
  private var ends: [IPAddress: Instant] = [:]
  private var hasChanged = false

  var deadline: Instant? { ends.values.min() }

  func contains(_ address: IPAddress) -> Bool { ends[address] != nil }

  mutating func set(_ addresses: [IPAddress], until end: Instant) {
    for address in addresses { ends[address] = end }
    hasChanged = true
  }

  /// Ends the pauses that are over, and reports each change once.
  ///
  /// - Returns: The time that is left for each address; nil if the kernel needs no change.
  mutating func pendingUpdate(at now: Instant) -> [IPAddress: Duration]? {
    guard hasChanged || deadline.isDue(at: now) else { return nil }
    ends = ends.filter { _, end in now < end }
    hasChanged = false
    return ends.mapValues { end in end - now }
  }
}
