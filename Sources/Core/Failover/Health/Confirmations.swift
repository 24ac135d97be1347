import NetworkTypes
import VRRP

/// Delays a change of a demotion until its conditions have held for a while, in each virtual router.
struct Confirmations<Change: Sendable & Equatable>: Sendable {
  /// The longest gap between two evaluations that does not restart a confirmation. A longer gap means that this node has
  /// stalled, and the stall alone may explain why it was unreachable.
  private static var maxGap: Duration { .seconds(1) }

  private var pending: [VRID: (change: Change, since: Instant)] = [:]
  private var lastEvaluation: Instant?

  /// Whether a change is being confirmed. The caller must then evaluate several times a second.
  var isPending: Bool { !pending.isEmpty }

  /// Returns the changes that must be made now.
  ///
  /// - Parameter proposals: the changes whose conditions hold now, each with the time for which they must.
  mutating func confirm(_ proposals: [VRID: (change: Change, time: Duration)], at now: Instant) -> [VRID: Change] {
    var earlier = exchange(&pending, with: [:])
    if let last = exchange(&lastEvaluation, with: now), now - last > Self.maxGap { earlier = [:] }

    var confirmed: [VRID: Change] = [:]
    for (vrid, (change, time)) in proposals {
      var since = now
      if let known = earlier[vrid], known.change == change { since = known.since }
      if now - since >= time {
        confirmed[vrid] = change
      } else {
        pending[vrid] = (change, since)
      }
    }
    return confirmed
  }
}
