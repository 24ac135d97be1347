// Finds out whether anything changes in the cluster. Most of the time nothing does, and then a flag in the hellos replaces the reports
// that nodes send each other for the status (`Daemon/Reports/ClusterWatch.swift`). For elections, it only matters
// in that hellos may then be sent up to 90 ms early.

import NetworkTypes
import VRRP

/// Whether this node's last reports are still true.
struct Steadiness: Sendable {
  /// Time from a change until a node is steady: enough for several reports, in case some are lost.
  static let delay = Duration.seconds(5)

  fileprivate(set) var isSteady = false
  fileprivate var parts: [Part] = []
  /// When something last changed.
  fileprivate var change: Instant?

  /// This node's part in one virtual router.
  fileprivate struct Part: Equatable {
    var role: MemberRole?
    var holder: IPAddress?
  }
}

extension Node {
  /// Whether all nodes are steady, and receive each other's hellos.
  package func isClusterSteady(at now: Instant) -> Bool {
    steadiness.isSteady && members.indices.allSatisfy { !members[$0].isNamed || members[$0].isSteady(at: now) }
  }

  /// Makes all nodes report each second for at least 5 s. Changes of roles need no such call.
  package mutating func noteChange(at now: Instant) { (steadiness.isSteady, steadiness.change) = (false, now) }

  /// Call this before hellos are sent.
  mutating func reviewSteadiness(at now: Instant) {
    let parts = routers.indices.map {
      Steadiness.Part(role: routers[$0].core.role(at: now), holder: routers[$0].core.activeRouter?.address)
    }
    if parts != steadiness.parts { noteChange(at: now) }
    steadiness.parts = parts
    // Hellos that are less frequent than reports cannot replace them.
    steadiness.isSteady = now - (steadiness.change ?? now) >= Steadiness.delay && helloInterval == .seconds(1)
  }
}

extension Member {
  /// From the first to the last hello of its latest series that said that it is steady.
  struct SteadyPeriod: Sendable {
    var times: ClosedRange<Instant>
    var hasEnded = false
  }

  /// The time in which its hellos have confirmed its reports; nil if they never have. It includes the last reports before the first
  /// of these hellos, with a margin for lost hellos.
  package var confirmed: ClosedRange<Instant>? {
    steady.map { $0.times.lowerBound - Steadiness.delay / 2...$0.times.upperBound }
  }

  mutating func note(isSteady: Bool, sentAt date: Instant) {
    guard isSteady else {
      steady?.hasEnded = true
      return
    }
    // Hellos about a change may have been lost.
    let begin = steady.flatMap {
      !$0.hasEnded && date - $0.times.upperBound < Steadiness.delay ? $0.times.lowerBound : nil
    }
    steady = SteadyPeriod(times: min(begin ?? date, date)...date)
  }

  fileprivate func isSteady(at now: Instant) -> Bool {
    // A hello names the one that was received up to a second before it.
    steady?.hasEnded == false && isHeard(at: now) && received.map { now - $0 < .milliseconds(2500) } ?? false
  }
}
