// A takeover after silence, while the old holder may still return: rule 7 of `Election`.
//
// Silence does not prove death. So the new holder serves at once, which can be undone, but advertises a lower priority than the old one did.
// If the old one was only paused, RFC 9568 §6.4.3 gives it the addresses back, also if it runs another VRRP implementation.

import NetworkTypes
import VRRP

package struct Provisional: Sendable {
  /// The old holder's primary address.
  package let predecessor: IPAddress
  package let silentSince: Instant
  /// When the takeover is final.
  package private(set) var end: Instant
  /// The most that the new holder advertises.
  let priority: UInt8
  /// The old holder's next advertisement may come just too late, so the members are asked shortly before the end.
  private var question: Instant?

  /// Nil if the takeover is final at once.
  ///
  /// - Parameter holder: the one that this Backup has followed; nil if it has not heard one since its link came up, or has since followed
  ///   a provisional one.
  init?(
    replacing holder: ActiveRouter?, among members: [MemberState], silentSince: Instant, longestPause: Duration,
    at now: Instant
  ) {
    let lastKnown = members.filter(\.isRival).max { one, other in one.time < other.time }
    guard let address = holder?.address ?? lastKnown?.address else { return nil }
    let theirs = holder?.priority.fieldValue ?? lastKnown?.report.fitness.priority ?? 0
    (predecessor, self.silentSince, priority) = (address, silentSince, max(theirs, 2) - 1)
    end = silentSince + longestPause
    question = end - Timing.answerTime
    if isOver(members, at: now) { return nil }
  }

  var deadline: Instant { question ?? end }

  /// Whether the time has passed, or the old holder has said that it is none any longer.
  func isOver(_ members: [MemberState], at now: Instant) -> Bool {
    end <= now || members.contains { $0.address == predecessor && $0.time > silentSince && !$0.isActive }
  }

  /// - Returns: Whether to ask the members now.
  mutating func takeQuestion(at now: Instant) -> Bool {
    guard question.takeIfDue(at: now) else { return false }
    // This node has stood still, so it has not listened.
    if end <= now { end = now + Timing.answerTime }
    return true
  }
}
