// Keeps the addresses away from a node that has just become healthy. Without this, they would return to a proxy that
// has not loaded its routes yet, or to a node whose link flaps, and clients would have an outage each time. Routers do
// the same for routes: flap damping, RFC 2439.

import NetworkTypes

/// How long a node has been healthy, and how often its trackers or its link have failed.
///
/// After its start and after a failure, a node's health must stay unchanged for the `preempt` delay. Each further
/// failure doubles that delay. Until the delay is over, the node replaces only an unhealthy or missing holder.
public struct FlapDamping: Sendable {
  /// The number of recent failures. The count starts over after an hour in which nothing went down or recovered.
  public private(set) var failures = 0
  /// The names of the trackers that are down; nil until all have been checked once. Trackers that are already down at
  /// that point are not counted as a failure.
  private var down: Set<String>?
  /// When `down` last changed.
  private var changedAt: Instant
  /// The present outage. One fault often concerns several trackers, so all that go down before anything recovers count
  /// once.
  private var failureState: FailureState?

  private enum FailureState { case counted, uncounted }

  /// The name under which a fault of this host's network is recorded, as if it were a tracker. No real tracker has this
  /// name.
  static let link = "(link)"

  /// The minimum delay after the second failure, so that damping also works if the `preempt` delay is short or zero.
  private static let minSecondStep = Duration.seconds(10)
  private static let maxDelay = Duration.seconds(600)
  private static let maxDoublings = 6
  /// After this time without a change, earlier failures no longer count.
  private static let failureWindow = Duration.seconds(3600)

  init(since start: Instant) { changedAt = start }

  /// Records which trackers are down, and counts a failure if an outage begins.
  ///
  /// - Parameter isPlanned: whether the node is drained, or its service is being stopped. That is not a failure.
  mutating func record(down new: Set<String>, isPlanned: Bool, at now: Instant) {
    if let old = down, failureState == nil, !new.isSubset(of: old) {
      failures = now - changedAt < Self.failureWindow ? failures + 1 : 1
      failureState = .counted
    }
    // Take the failure back if the outage turns out to be planned. One tracker may go down before another one reports
    // that the service is being stopped on purpose.
    if isPlanned, failureState == .counted {
      failures -= 1
      failureState = .uncounted
    }
    if let old = down, !old.isSubset(of: new) { failureState = nil }
    if new != down {
      down = new
      changedAt = now
    }
  }

  mutating func restartDelay(at now: Instant) { changedAt = now }

  /// When this node may preempt a healthy holder; nil if it always may.
  ///
  /// - Parameter firstStep: the delay of `preempt`.
  func end(firstStep: Duration) -> Instant? {
    guard failures > 1 else { return firstStep > .zero ? changedAt + firstStep : nil }
    let doublings = min(failures - 2, Self.maxDoublings)
    let doubled = max(firstStep * 2, Self.minSecondStep) * (1 << doublings)
    return changedAt + max(firstStep, min(doubled, Self.maxDelay))
  }
}
