// What a member has last said about one virtual router, and what its hellos show about the link to it.

import NetworkTypes
import Peers
import RouterTypes
import VRRP

public struct MemberState: Sendable {
  public var node: String
  /// The member's primary address in this virtual router.
  public var address: IPAddress
  public var report: Hello.RouterReport
  /// When the member made the report, or somewhat earlier.
  public var time: Instant
  /// Since when this node has heard the member without a gap, and so could have answered it.
  public var since: Instant
  /// Since when this node has heard the member in its present role, without a gap.
  public var roleSince: Instant
  /// When this node sent the latest hello that the member had received by then; nil if there was none.
  public var confirmed: Instant?
  /// When the member last said that it lacks an address family.
  public var lackedFamily: Instant?
  public var hearing = Hello.Hearing.members
  /// Whether this node's file has it in the virtual router. Otherwise it was removed lately, and may not know that yet.
  public var isConfigured = true
  /// Whether this node's file and the member's own file give the member the same priority.
  public var hasSameFile = true

  public init(
    node: String, address: IPAddress, report: Hello.RouterReport, time: Instant, since: Instant, confirmed: Instant?
  ) {
    self.node = node
    self.address = address
    self.report = report
    self.time = time
    self.since = since
    roleSince = since
    self.confirmed = confirmed
  }

  public func isAlive(at now: Instant) -> Bool { now - time < PeerTiming.peerTimeout }

  /// Whether the member is alive, and not the holder. One that has last said that it is the holder may have died since.
  func isStandby(at now: Instant) -> Bool { isAlive(at: now) && !report.isHolder }

  /// Whether the member is the holder, and does not leave.
  var isActive: Bool { report.isHolder && report.fitness.priority > 0 }

  public var role: StateName {
    guard report.fitness.priority > 0 else { return .initialize }
    return report.isHolder ? .active : .backup
  }

  /// When the member entered its role. vipd 0.3 does not say, so it is at least as long ago as ``roleSince``.
  public var roleBegin: Instant { report.roleAge.map { time - $0 } ?? roleSince }

  /// The advertisement that a holder's hello stands for.
  func sighting(at now: Instant) -> Election.Sighting {
    let priority = AdvertisedPriority(fieldValue: report.fitness.priority)
    let router = ActiveRouter(address: address, priority: priority, heard: isActive ? time - report.silence : now)
    return Election.Sighting(router, interval: report.interval, healthyPriority: report.healthyPriority)
  }

  /// Whether the member has received what this node sent at this time, or something later. Envelopes have their times
  /// in microseconds.
  func hasConfirmed(_ time: Instant) -> Bool {
    guard let confirmed else { return false }
    return confirmed + .microseconds(1) > time
  }

  /// Whether the member has had the time to confirm what this node has sent since then, and has not.
  func hasMissedAll(since begin: Instant) -> Bool {
    time - max(begin, since) >= Timing.answerTime && !hasConfirmed(begin)
  }

  /// Whether the member confirms this node's hellos. One that has just appeared gets a moment to show it.
  var receivesThisNode: Bool { !hasMissedAll(since: time - PeerTiming.peerTimeout) }

  /// Whether nothing arrives there, not even this node's replies to its requests.
  var seemsDeaf: Bool { hearing == .nothing && time - since >= Timing.answerTime }

  /// Whether the member has seemed deaf for so long that no loss of a few packets explains it.
  var isDeaf: Bool { seemsDeaf && !receivesThisNode }

  /// The member as a possible successor. While a new file reaches one node after another, failbacks wait: the addresses
  /// would move several times.
  var candidate: Candidate {
    var fitness = report.fitness
    if !hasSameFile, fitness.priority < Priority.pinned.rawValue { fitness.failback = .never }
    return Candidate(address: address, fitness: fitness)
  }
}

extension [MemberState] {
  /// The member with this primary address, if what it has said still counts.
  public func current(_ address: IPAddress, at now: Instant) -> MemberState? {
    first { member in member.address == address && member.isAlive(at: now) }
  }
}
