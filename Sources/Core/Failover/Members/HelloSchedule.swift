import NetworkTypes
import Peers

/// When this node sends hellos to all members: once a second, and immediately when something has changed.
struct HelloSchedule: Sendable {
  enum Kind {
    /// Hellos that need no reply.
    case statements
    /// Hellos that request a reply.
    case requests
  }

  /// When the next hellos are due; nil if there are no members.
  private var next: Instant?
  /// Whether the next hellos request a reply.
  private var requestsReplies = false
  /// When hellos are sent once more, in case the first ones were lost.
  private var repeatAt: Instant?
  private var lastSentAt: Instant?

  var deadline: Instant? { next.flatMap { earliest($0, repeatAt) } }

  mutating func setRunning(_ isRunning: Bool, at now: Instant) {
    if !isRunning {
      next = nil
    } else if next == nil {
      next = now
    }
  }

  /// Brings the next hellos forward to `time`, unless they are due sooner.
  mutating func send(at time: Instant) { next = next.map { min($0, time) } }

  mutating func repeatLater(at now: Instant) { repeatAt = now + Timing.helloRepetition }

  /// Removes the follow-ups that concern hellos from the outbox, and schedules those hellos.
  ///
  /// - Parameter minDistance: the minimum time since the previous hellos. It applies even to urgent ones.
  mutating func scheduleFollowUps(_ outbox: inout Outbox, minDistance: Duration, at now: Instant) {
    if outbox.take(.replyRequests) { requestsReplies = true }
    let isUrgent = outbox.take(.urgentHellos)
    let isRepeated = outbox.take(.repeatedHellos)
    let isRequested = outbox.take(.hellos)
    if isRequested || isRepeated { send(keeping: max(minDistance, Timing.minHelloDistance), at: now) }
    if isUrgent { send(keeping: minDistance, at: now) }
    if isUrgent || isRepeated { repeatLater(at: now) }
  }

  /// The kind of hellos to send now, which then count as sent; nil if none are due.
  mutating func takeIfDue(at now: Instant) -> Kind? {
    guard let deadline, deadline <= now || isNearlyDue(at: now) else { return nil }
    _ = repeatAt.takeIfDue(at: now)
    lastSentAt = now
    next = now + PeerTiming.helloInterval
    defer { requestsReplies = false }
    return requestsReplies ? .requests : .statements
  }

  /// Schedules the next hellos as early as possible, but at least `distance` after the previous ones.
  private mutating func send(keeping distance: Duration, at now: Instant) {
    if let lastSentAt, now < lastSentAt + distance {
      send(at: lastSentAt + distance)
    } else {
      send(at: now)
    }
  }

  /// Whether the regular hellos may be sent a little early, because the thread is awake anyway.
  private func isNearlyDue(at now: Instant) -> Bool {
    guard let lastSentAt else { return false }
    return now - lastSentAt > PeerTiming.helloInterval - PeerTiming.earliness
  }
}
