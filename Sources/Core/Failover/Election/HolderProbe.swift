import NetworkTypes
import VRRP

/// Before a standby takes over from a silent holder, it checks whether that holder still serves clients. This is the
/// lease-wait rule of `Election`.
///
/// If advertisements stop, VRRP assumes that the holder is dead (FSM-4). But they may only be lost, in which case its
/// vipd responds to a request for a hello. Or only its vipd was killed, in which case its kernel serves clients until
/// the lease ends. So the standby also sends probes (ARP or neighbor solicitations) for the virtual addresses, and for
/// the holder's own address. With the default interval of 1 s:
///
///     0 s          2 s          2.5 s        3 s + Skew_Time                5 s
///     ├────────────┼────────────┼────────────┼──────────────────────────────┤
///     last         first probe  the lease    Active_Down_Timer              the lease has
///     advertisement             may end      expires                        certainly ended
///                  ├── regular probes and hello requests, four in each interval ──▶
///                               ├── fast probes, for as long as the host replies ─┤
///
/// - If the host is dead, nothing replies. That is established after half an interval, so the standby takes over when
///   Active_Down_Timer expires, as the RFC says.
/// - If only vipd is dead, the standby waits while the virtual addresses reply. When only the host's own address still
///   replies, the lease has ended, and the standby takes over without regard to its timer.
///
/// Any host can reply for an address, so replies delay a takeover only until the lease has certainly ended.
public struct HolderProbe: Sendable {
  /// Whether a standby may take over from a silent holder.
  public enum Permission: Sendable {
    /// The holder's kernel still replies for the addresses, or has not been probed for long enough.
    case wait
    /// No reply for the virtual addresses delays the takeover, so the standby takes over when Active_Down_Timer
    /// expires.
    case byTimer
    /// The holder's host replies, but its lease has ended, so the standby takes over now.
    case atOnce
  }

  /// The number of regular probes in each advertisement interval.
  private static let regularProbesPerInterval = 4
  /// The number of ``misses`` that proves the end of the lease. Fewer could be lost packets.
  private static let neededMisses = 4
  /// After the lease has ended, a standby waits this many fast probes for each better standby, so that the best one
  /// wins.
  private static let headStartInProbes = 3
  /// Fast probes stop when the host has not replied to this many, because a dead host has no lease to watch.
  private static let maxUnansweredFastProbes = 5

  /// When the holder last advertised, or when this node began to wait for a holder.
  let since: Instant
  private let interval: AdvertisementInterval
  /// The earliest and the latest time at which the holder's kernel removes the addresses.
  private let leaseEnd: ClosedRange<Instant>
  /// Whether fast probes look for the end of the lease. That needs a known holder whose addresses are leased.
  private let watchesLease: Bool

  /// When the next probe is due, whether regular or fast.
  private(set) var nextProbeAt: Instant
  private var nextRegularProbeAt: Instant
  private var lastProbeAt: Instant?
  /// When a host last replied for the virtual addresses.
  private var lastReplyAt: Instant?
  /// When the first regular probe after ``lastReplyAt`` was sent; nil if there has been none.
  private var unansweredSince: Instant?
  /// The number of probes in a row to which the holder's host replied only for its own address.
  private var misses = 0
  /// When this node takes over regardless of its timer; nil until the probes show that the lease has ended.
  private var earlyTakeoverAt: Instant?

  /// - Parameter isLeased: whether the holder is known, and its kernel removes the addresses by itself.
  init(since: Instant, interval: AdvertisementInterval, version: VRRPVersion, isLeased: Bool) {
    let end = Timing.leaseEnd(version, at: interval)
    self.since = since
    self.interval = interval
    watchesLease = isLeased
    leaseEnd = since + end.lowerBound...since + end.upperBound
    nextRegularProbeAt = Self.firstHelloRequest(after: since, interval)
    nextProbeAt = isLeased ? min(nextRegularProbeAt, leaseEnd.lowerBound) : nextRegularProbeAt
  }

  /// Whether these probes belong to the silence that began at this time. A difference below 2 ms is ignored, because
  /// hellos give the time of an advertisement in whole milliseconds.
  func concerns(silenceSince begin: Instant?) -> Bool {
    guard let begin else { return false }
    return since <= begin && begin - since < .milliseconds(2)
  }

  /// When the first probe of a silence is due. With a long interval, the lease can end before the first regular probe.
  /// Probing then starts earlier, but not before an advertisement is half an interval overdue.
  static func earliestProbe(after since: Instant, _ interval: AdvertisementInterval) -> Instant {
    let earliestLeaseEnd = since + (Timing.minLease - Timing.renewal)
    let advertisementOverdue = since + interval.duration * 3 / 2
    return min(firstHelloRequest(after: since, interval), max(earliestLeaseEnd, advertisementOverdue))
  }

  /// When standbys send their first regular probe, and request a hello. That is after two missed advertisements, which
  /// leaves one interval before any of them could take over.
  static func firstHelloRequest(after since: Instant, _ interval: AdvertisementInterval) -> Instant {
    since + interval.duration * 2
  }

  /// For how long a reply for the holder's own address shows that its host is alive. It is a little longer than two
  /// regular probes, so one may be lost.
  var hostTimeout: Duration { max(interval.duration * 3 / 5, Timing.leaseProbe * 2) }

  // MARK: The verdict

  /// - Parameter skewTime: this node's Skew_Time. It is added to each wait, so that the best standby still goes first.
  func permission(skewTime: Duration, at now: Instant) -> Permission {
    if let earlyTakeoverAt { return earlyTakeoverAt <= now ? .atOnce : .wait }
    guard let vacancyProvenAt, vacancyProvenAt + skewTime <= now else { return .wait }
    return .byTimer
  }

  /// When the next probe is due, or the permission changes.
  func deadline(skewTime: Duration, at now: Instant) -> Instant {
    if let earlyTakeoverAt { return earlyTakeoverAt }
    guard let end = vacancyProvenAt.map({ $0 + skewTime }), end > now else { return nextProbeAt }
    return min(end, nextProbeAt)
  }

  /// When the probes will have gone unanswered for long enough to show that no host has the addresses; nil if the last
  /// probe had a reply.
  private var vacancyProvenAt: Instant? {
    guard let unansweredSince else { return nil }
    let twoRegularProbes = interval.duration / 2
    let afterProbes = unansweredSince + twoRegularProbes
    let afterLastReply = lastReplyAt.map { $0 + max(twoRegularProbes, Timing.minProbeSilence) } ?? since
    return max(afterProbes, afterLastReply)
  }

  // MARK: Probes and replies

  /// Records the probe that the node sends at ``nextProbeAt``, and schedules the next one.
  ///
  /// - Parameters:
  ///   - hostRepliedAt: when the holder's host last replied for its own address.
  ///   - spacing: the time between two fast probes.
  ///   - rank: the number of better standbys.
  /// - Returns: Whether the node must also request hellos from the members.
  mutating func recordProbe(hostRepliedAt: Instant?, spacing: Duration, rank: Int, at now: Instant) -> Bool {
    if let lastProbeAt, watchesLease, leaseEnd.contains(lastProbeAt) {
      let hasHostReplied = if let hostRepliedAt { hostRepliedAt > lastProbeAt } else { false }
      let hasAddressReplied = if let lastReplyAt { lastReplyAt > lastProbeAt } else { false }
      misses = hasHostReplied && !hasAddressReplied ? misses + 1 : 0
      if misses == Self.neededMisses { earlyTakeoverAt = now + spacing * Self.headStartInProbes * rank }
    }
    lastProbeAt = now
    let isRegular = nextRegularProbeAt <= now
    if isRegular {
      nextRegularProbeAt = now + interval.duration / Self.regularProbesPerInterval
      unansweredSince = unansweredSince ?? now
    }
    scheduleNextProbe(hostRepliedAt: hostRepliedAt, spacing: spacing, at: now)
    return isRegular
  }

  /// Schedules a fast probe while the lease of a live host may end, and otherwise the next regular one.
  private mutating func scheduleNextProbe(hostRepliedAt: Instant?, spacing: Duration, at now: Instant) {
    let fastProbesBeginAt = max(leaseEnd.lowerBound, Self.earliestProbe(after: since, interval))
    // Measure up to the time at which this probe was due. If this node is late, the host has had nothing to reply to
    // since.
    let hostSilence = nextProbeAt - max(hostRepliedAt ?? since, fastProbesBeginAt)
    let isHostAlive = hostSilence < spacing * Self.maxUnansweredFastProbes
    nextProbeAt = nextRegularProbeAt
    if watchesLease, isHostAlive, now < leaseEnd.upperBound {
      nextProbeAt = min(nextRegularProbeAt, max(now + spacing, leaseEnd.lowerBound))
    }
  }

  /// Records that a host has replied for the virtual addresses, which postpones the takeover.
  mutating func recordReply(at now: Instant) {
    guard now < leaseEnd.upperBound else { return }
    lastReplyAt = now
    unansweredSince = nil
    earlyTakeoverAt = nil
  }
}
