// Works out when a member created a message, in terms of this node's clock. That way, a replayed or delayed message
// cannot make a dead member look alive. Wall clocks are not used.
//
// Each message has a *stamp*: the sender's time since boot, and its *incarnation*, a random number that identifies this
// run of vipd. The message also *echoes* the latest stamp that the member has received from this node, which proves
// that the message is newer than that stamp. If the member no longer hears this node, the creation time is calculated
// from the difference between the member's own stamps.

import NetworkTypes

/// Makes this node's stamps, and recognizes them in echoes.
struct OwnClock: Sendable {
  private var last: PeerMessage.Stamp

  /// - Parameter incarnation: a random number that identifies this run of vipd.
  init(incarnation: UInt64) { last = PeerMessage.Stamp(incarnation: incarnation, microseconds: 0) }

  var incarnation: UInt64 { last.incarnation }

  mutating func nextStamp(at now: Instant) -> PeerMessage.Stamp {
    // Rounded up, so that the reply to a message never seems to be older than the message.
    let unit = Duration.microseconds(1).attoseconds
    let microseconds = UInt64(clamping: (now.sinceBoot.attoseconds + unit - 1) / unit)
    last.microseconds = max(last.microseconds + 1, microseconds)
    return last
  }

  /// When this clock made a stamp; nil if the stamp is not one of its own.
  func instant(of stamp: PeerMessage.Stamp, at now: Instant) -> Instant? {
    guard stamp.incarnation == incarnation, stamp.microseconds <= last.microseconds else { return nil }
    return min(now, Instant(sinceBoot: .microseconds(stamp.microseconds)))
  }
}

/// Estimates when one member's messages were created, in terms of this node's clock.
struct MemberClock: Sendable {
  /// The member's latest message, when it was made, and when it arrived.
  private var latest: (stamp: PeerMessage.Stamp, date: Instant, arrival: Instant)?

  /// When the member made its latest message, or somewhat earlier; nil if there was none.
  var date: Instant? { latest?.date }

  /// The incarnation in the member's latest message.
  var incarnation: UInt64? { latest?.stamp.incarnation }

  /// Returns the echo for the next message to the member: its latest stamp, and how long ago that arrived.
  func echo(at now: Instant) -> PeerMessage.Echo? {
    latest.map { latest in PeerMessage.Echo(latest.stamp, delay: now - latest.arrival) }
  }

  /// Records an authentic message if it is provably the member's latest one.
  ///
  /// - Parameters:
  ///   - echoed: when this node made the stamp that the message echoes; nil if it echoes none of this incarnation.
  ///   - delay: how long the member had that stamp.
  /// - Returns: When the message was made; nil if it may be older than the latest one.
  mutating func advance(to stamp: PeerMessage.Stamp, echoed: Instant?, delay: Duration, at now: Instant) -> Instant? {
    let byEcho = echoed.map { echoed in echoed + min(delay, now - echoed) }
    let date: Instant
    if let latest, stamp.incarnation == latest.stamp.incarnation, stamp.microseconds > latest.stamp.microseconds {
      let elapsed = Duration.microseconds(stamp.microseconds - latest.stamp.microseconds)
      let byClock = latest.date + min(elapsed, now - latest.date)
      date = max(byClock, byEcho ?? byClock)
    } else if let echoed, let byEcho, isAfterLatest(echoed) {
      // The stamps cannot be compared, so rely on the echo alone. This happens on first contact, after a restart of the
      // member, and after its virtual machine was restored from a snapshot.
      date = byEcho
    } else {
      return nil
    }
    latest = (stamp, date, now)
    return date
  }

  private func isAfterLatest(_ time: Instant) -> Bool {
    guard let latest else { return true }
    return time > latest.date
  }
}
