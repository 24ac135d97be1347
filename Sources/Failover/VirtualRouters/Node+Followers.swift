// The node's part in programs and units that follow the addresses: when they must run again, and when a move waits for them.
//
// Another node's program may finish after this node's and, for example, move a cloud address to the wrong node. That node ends its
// program, but cannot take back a request that it has sent. So this node's programs run again until the other one's must have ended.

import NetworkTypes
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

extension Node {
  mutating func note(_ progress: FollowerProgress, of index: Int, at now: Instant) {
    if progress.areUnfinished != routers[index].followers.areUnfinished { hellos.sendSoon(at: now) }
    routers[index].followers = progress
  }

  /// Lets a member take over, but only after the units have stopped here. The member repeats its request.
  mutating func consent(to successor: IPAddress, in index: Int, at now: Instant) {
    if routers[index].isActive, routers[index].followers.mustStop {
      return output.append(.stopUnits(routers[index].vrid))
    }
    routers[index].consent = (successor, now)
    endChoice(of: index, at: now)
    hellos.sendNow(at: now)
  }

  /// Call this after each transition.
  mutating func reviewRepetitions(of index: Int, at now: Instant) {
    if routers[index].isActive { routers[index].followers.haveStopped = nil }
    routers[index].competingAdvertisements = 0
    routers[index].repetitions = []
    let vrid = routers[index].vrid
    if members.contains(where: { $0.standings[vrid]?.report.isUnfinished == true }) {
      scheduleRepetitions(of: index, at: now)
    }
  }

  /// Another node has advertised, and this one stays Active.
  mutating func countCompetitor(of index: Int, at now: Instant) {
    routers[index].competingAdvertisements += 1
    // The first one may be the previous holder's last advertisement.
    if routers[index].competingAdvertisements > 1 { scheduleRepetitions(of: index, at: now) }
  }

  /// A member says that it has yielded to this node. The predecessor does so for a second; later it was a second holder.
  mutating func noteYield(in index: Int, at now: Instant) {
    if now - routers[index].statistics.since > .seconds(2) { scheduleRepetitions(of: index, at: now) }
  }

  mutating func scheduleRepetitions(of index: Int, at now: Instant) {
    guard routers[index].isActive, let timeout = routers[index].core.configuration.followTimeout else { return }
    // Longer than the time between hellos: each sign of the other node postpones them.
    let soon = now + max(routers[index].memory, .milliseconds(1500))
    routers[index].repetitions = [soon, soon + timeout / 4, soon + timeout]
  }

  mutating func repeatPrograms(of index: Int, at now: Instant) {
    guard let due = routers[index].repetitions.first, due <= now else { return }
    routers[index].repetitions.removeAll { $0 <= now }
    output.append(
      .repeatPrograms(
        routers[index].vrid,
        reason: "another node was Active too: running again, so that this node's changes apply last"))
  }
}
