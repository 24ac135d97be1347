// Tells when a member made an envelope, by this node's clock. The nodes' wall clocks play no part.
//
// An envelope echoes a stamp of this node, so it was made after that one. If the member no longer receives this node, the time since
// its previous envelope tells the rest. So an envelope that an attacker repeats, or that has waited in a queue, counts from its true time.

import NetworkTypes
import VRRP

struct MemberClock: Sendable {
  /// The member's latest envelope, when it was made, and when it arrived.
  private var latest: (stamp: Envelope.Stamp, date: Instant, arrival: Instant)?

  /// When the member made its latest envelope, or somewhat earlier; nil if there was none.
  var date: Instant? { latest?.date }

  /// What this node's envelopes echo.
  func echo(at now: Instant) -> Envelope.Echo? {
    latest.map { latest in Envelope.Echo(latest.stamp, delay: now - latest.arrival) }
  }

  /// Whether a stamp is from the run of vipd that this node knows.
  func isSameRun(_ stamp: Envelope.Stamp) -> Bool { stamp.run == latest?.stamp.run }

  /// Takes an authentic envelope as the member's latest one, if it is.
  ///
  /// - Parameters:
  ///   - echoed: when this node made the stamp that the envelope echoes; nil if it echoes none of this run.
  ///   - delay: how long the member had that stamp.
  /// - Returns: Nil if the envelope may be older than the latest one.
  mutating func advance(to stamp: Envelope.Stamp, echoed: Instant?, delay: Duration, at now: Instant) -> Instant? {
    let byEcho = echoed.map { echoed in echoed + min(delay, now - echoed) }
    let date: Instant
    if let latest, stamp.run == latest.stamp.run, stamp.time > latest.stamp.time {
      let byClock = latest.date + min(.microseconds(stamp.time - latest.stamp.time), now - latest.date)
      date = max(byClock, byEcho ?? byClock)
    } else if let echoed, let byEcho, latest.map({ latest in echoed > latest.date }) ?? true {
      // The first contact, a new run, or a virtual machine that was set back to a snapshot.
      date = byEcho
    } else {
      return nil
    }
    latest = (stamp, date, now)
    return date
  }
}
