// The node's part in programs and units that follow the addresses: how far they are, and when they must run again.
//
// Another node's program may finish after this node's and, for example, move a cloud address to the wrong node. That node ends its
// program, but cannot take back a request that it has sent. So this node's programs run again until the other one's must have ended.

import NetworkTypes
import Peers
import VRRP

/// How far the programs and units of a virtual router are.
public struct FollowerProgress: Sendable, Hashable {
  /// Whether this node is Active, and one of them has not succeeded yet.
  public var areUnfinished = false
  /// Whether there are units that must stop before a planned move.
  public var mustStop = false
  /// Whether none of them works for the Active role any longer; nil if that is not known yet.
  public var haveStopped: Bool?

  public init(haveStopped: Bool? = nil) { self.haveStopped = haveStopped }

  /// Of a node on which nothing follows the addresses.
  public static let none = FollowerProgress(haveStopped: true)
}

struct FollowerRuns: Sendable {
  var progress = FollowerProgress()
  /// The role that they were last given. It is not Active while the takeover is provisional.
  private(set) var role = StateName.initialize
  /// The provisional takeover that they have not been told of.
  private var postponed: Transition?
  /// Whether they have not run for the latest takeover.
  private(set) var haveSkippedTakeover = false
  private var repetitions: [Instant] = []
  /// Advertisements of other Active Routers since this node became Active.
  private var competingAdvertisements = 0

  var deadline: Instant? { repetitions.first }

  /// Call this after each transition.
  ///
  /// - Returns: The transition as programs and units see it; nil if their role stays.
  mutating func follow(_ transition: Transition, isProvisional: Bool) -> Transition? {
    (repetitions, competingAdvertisements) = ([], 0)
    if transition.to == .active { haveSkippedTakeover = isProvisional }
    postponed = isProvisional ? transition : nil
    guard !isProvisional, transition.to != role else { return nil }
    if transition.to == .active { progress.haveStopped = nil }
    defer { role = transition.to }
    return Transition(from: role, to: transition.to, reason: transition.reason)
  }

  /// Call this when a provisional takeover has become final.
  mutating func confirm() -> Transition? { postponed.flatMap { takeover in follow(takeover, isProvisional: false) } }

  /// - Returns: Whether it shows a second holder. The first one may be the previous holder's last advertisement.
  mutating func countCompetitor() -> Bool {
    competingAdvertisements += 1
    return competingAdvertisements > 1
  }

  /// Another node has been Active beside this one.
  mutating func scheduleRepetitions(_ configuration: VirtualRouterConfiguration, at now: Instant) {
    guard let timeout = configuration.followTimeout else { return }
    // Longer than the time between hellos: each sign of the other node postpones them.
    let soon = now + max(configuration.memory, PeerTiming.helloInterval * 3 / 2)
    repetitions = [soon, soon + timeout / 4, soon + timeout]
  }

  /// - Returns: Whether the programs must run again now.
  mutating func takeRepetition(at now: Instant) -> Bool {
    guard let due = repetitions.first, due <= now else { return false }
    repetitions.removeAll { $0 <= now }
    return true
  }
}

extension VirtualRouterConfiguration {
  /// An Active Router that sends no advertisement for this time is considered gone.
  var memory: Duration { interval.duration * 3 }
}
