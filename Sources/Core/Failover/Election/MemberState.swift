import NetworkTypes
import Peers
import RouterTypes
import VRRP

/// What a member has last said about one virtual router, and what its hellos show about the link to it.
public struct MemberState: Sendable {
  public var node: String
  /// The member's primary address in this virtual router.
  public var address: IPAddress
  public var report: Hello.RouterReport
  /// When the member created the report, on this node's clock. The estimate may be somewhat too early.
  public var time: Instant
  /// When this node began to receive the member's hellos without interruption. The member cannot be expected to have
  /// received responses before that.
  public var since: Instant
  /// Like ``since``, but also reset whenever the member becomes or stops being the holder.
  public var roleSince: Instant
  /// The send time of the latest hello from this node that the member has acknowledged; nil if there is none.
  public var confirmedAt: Instant?
  /// When the member last said that it lacks an address family.
  public var lackedFamilyAt: Instant?
  public var hearing = Hello.Hearing.members
  /// Whether this node's configuration lists the member in the virtual router. A member that was recently removed may
  /// still be sending hellos.
  public var isConfigured = true
  /// Whether the member's configuration differs from this node's in a way that stops its failback: it gives the member
  /// another priority, or it has only a part of the addresses.
  public var hasOtherFile: Bool = false

  public init(
    node: String, address: IPAddress, report: Hello.RouterReport, time: Instant, since: Instant, confirmedAt: Instant?
  ) {
    self.node = node
    self.address = address
    self.report = report
    self.time = time
    self.since = since
    roleSince = since
    self.confirmedAt = confirmedAt
  }

  public func isAlive(at now: Instant) -> Bool { now < time + PeerTiming.peerTimeout }

  /// Whether the member is alive, and its latest hello says that it is not the holder.
  func isStandby(at now: Instant) -> Bool { isAlive(at: now) && !report.isHolder }

  /// Whether the member is the holder, and has not announced with priority 0 that it is leaving.
  var isActive: Bool { report.isHolder && report.fitness.participates }

  /// For how long a successor obeys this holder's request to take over. If an unhealthy holder retries a handover, the
  /// network may just be slow, so the request counts for as long as the holder is alive.
  var maxTakeoverRequestAge: Duration {
    let isRetry = report.succession.obstacles.values.contains(where: \.isFailure)
    return isRetry && !report.fitness.isHealthy ? PeerTiming.peerTimeout : Timing.maxRequestAge
  }

  public var role: StateName {
    guard report.fitness.participates else { return .initialize }
    return report.isHolder ? .active : .backup
  }

  /// When the member entered its role.
  public var roleBegin: Instant { time - report.roleAge }

  /// Converts a holder's hello into the equivalent advertisement (hello-as-advertisement rule).
  func observedRouter(at now: Instant) -> Election.ObservedRouter {
    let priority = AdvertisedPriority(fieldValue: report.fitness.priority)
    let router = ActiveRouter(address: address, priority: priority, lastHeardAt: isActive ? time - report.silence : now)
    return Election.ObservedRouter(router, interval: report.interval, healthyPriority: report.healthyPriority)
  }

  /// Whether the member has acknowledged a hello that this node sent at `time` or later. The comparison allows for
  /// envelopes rounding times down to microseconds.
  func hasConfirmed(_ time: Instant) -> Bool {
    guard let confirmedAt else { return false }
    return confirmedAt + .microseconds(1) > time
  }

  /// Whether the member has acknowledged none of the hellos sent since `begin`, although it has had enough time.
  func hasMissedAll(since begin: Instant) -> Bool {
    time >= max(begin, since) + Timing.maxResponseTime && !hasConfirmed(begin)
  }

  /// Whether the member acknowledges this node's hellos. A member that has only just appeared is assumed to do so.
  var receivesThisNode: Bool { !hasMissedAll(since: time - PeerTiming.peerTimeout) }

  /// Whether the member reports that it receives no packets at all, although this node has had time to respond to it.
  var seemsDeaf: Bool { hearing == .nothing && time - since >= Timing.maxResponseTime }

  /// Whether the member has seemed deaf for so long that no loss of a few packets explains it.
  var isDeaf: Bool { seemsDeaf && !receivesThisNode }

  /// The member as a possible successor. Its failback is disabled while the two configurations differ, unless it is
  /// pinned or owns the addresses. Otherwise the addresses could move several times while a new configuration is rolled out.
  var candidate: Candidate {
    var fitness = report.fitness
    if hasOtherFile, fitness.priority < Priority.pinned.rawValue { fitness.failback = .never }
    return Candidate(address: address, fitness: fitness)
  }
}

extension [MemberState] {
  /// The member with this primary address; nil if there is none, or if its last hello has timed out.
  public func current(_ address: IPAddress, at now: Instant) -> MemberState? {
    first { member in member.address == address && member.isAlive(at: now) }
  }
}
