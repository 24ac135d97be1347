// Nodes exchange their status for display only. It never influences an election, so it is not decoded here.
//
// A status may need many envelopes, and rarely changes. So each hello acknowledges the digest of the last status
// received, and a node sends its status only while the acknowledged digest is out of date.

import NetworkTypes

/// The exchange of statuses with one member, in both directions.
public struct MemberStatus: Sendable {
  /// The member's latest complete status; empty if none has arrived.
  public private(set) var encoded: [UInt8] = []
  /// The digest of ``encoded``; 0 if none has arrived.
  public private(set) var digest: UInt64 = 0
  /// When a status was last discarded because the member had restarted.
  private(set) var discardedAt: Instant?
  /// The digest of this node's status that the member has; 0 if it has none.
  var acknowledgedDigest: UInt64 = 0
  /// The parts of a newer status, by their index.
  private var parts: [Int: StatusPart] = [:]
  /// Which of this node's statuses was last sent to the member, and when.
  private var sent: (digest: UInt64, time: Instant)?

  /// Discards the status of the member's previous run, which says nothing about its health now.
  mutating func discardReceived(at now: Instant) {
    guard !encoded.isEmpty else { return }
    encoded = []
    digest = 0
    discardedAt = now
  }

  /// - Returns: Whether the parts have completed a new status.
  mutating func add(_ parts: [StatusPart]) -> Bool {
    let digestBefore = digest
    for part in parts where part.digest != digest { add(part) }
    return digest != digestBefore
  }

  private mutating func add(_ part: StatusPart) {
    if let other = parts.values.first, other.digest != part.digest || other.count != part.count { parts = [:] }
    parts[part.index] = part
    guard parts.count == part.count else { return }
    encoded = (0..<part.count).flatMap { index in parts[index]?.bytes ?? [] }
    digest = part.digest
    parts = [:]
  }

  /// Returns the parts of this node's status to attach to a hello, and records them as sent. The result is empty if the
  /// member already has this status, or if it was sent within the last hello interval.
  mutating func takeDue(of own: [StatusPart], at now: Instant) -> [StatusPart] {
    guard let ownDigest = own.first?.digest, ownDigest != acknowledgedDigest else { return [] }
    if let sent, sent.digest == ownDigest, now - sent.time < PeerTiming.helloInterval - PeerTiming.earliness {
      return []
    }
    sent = (ownDigest, now)
    return own
  }

  /// Lets the next hello carry this node's status. After an outage, a hello without it would make the member show the
  /// status from before the outage as the current one.
  mutating func forgetSent() { sent = nil }
}
