// Before a Backup takes over from a silent holder, it asks whether that holder still serves.
//
// If advertisements stop, VRRP assumes that the holder is dead (FSM-4). But they may only be lost: then its vipd
// answers with a hello. If its vipd was killed, only its kernel answers, and serves clients until the lease ends. So
// there are two rules:
// - A Backup takes over only after its probes have had no answer for a while. For a dead host, that is when the RFC
//   requires it.
// - If the host answers, but no longer for the addresses, the lease has ended, and the Backup does not wait for its
//   timer.
//
// Any host can answer for an address. So an answer counts only if the holder's own address is answered for too, and
// only during one lease. Addresses that must be free are the exception: while no holder is known, each answer counts.

import NetworkTypes
import Peers
import VRRP

public struct HolderProbe: Sendable {
  /// Whether a standby may take over from a silent holder.
  public enum Permission: Sendable {
    /// The holder's kernel still answers for the addresses, or has not been asked yet.
    case wait
    /// Nothing answers, so Active_Down_Timer decides.
    case byTimer
    /// The holder's host answers, but its lease has ended.
    case atOnce
  }

  /// When the holder last advertised, or when this node began to wait for one.
  let since: Instant
  private let interval: AdvertisementInterval
  /// The earliest and the latest time at which the holder's kernel removes the addresses.
  private let leaseEnd: ClosedRange<Instant>
  /// Whether the end of the lease is worth watching: the holder is known, and its addresses have one.
  private let watchesLease: Bool
  /// Whether the addresses may be taken only if no host at all answers for them, as for an address from a label.
  let mustBeFree: Bool

  private(set) var nextProbe: Instant
  private var lastProbe: Instant?
  /// When this node next asks the members for a hello.
  private var nextHello: Instant
  /// The first probe after the last answer.
  private var unansweredSince: Instant?
  private var lastAnswer: Instant?
  /// How often in a row the kernel has answered only for its own address.
  private var misses = 0
  /// When this node takes over without waiting for its timer; nil until the probes show that the holder's lease has
  /// ended.
  private var earlyTakeover: Instant?
  /// Whether a host has answered for longer than a lease lasts.
  private(set) var isOccupied = false

  /// The number of ``misses`` that shows the end of the lease. One or two answers may be lost.
  private static let neededMisses = 4

  /// - Parameter isLeased: whether the holder is known, and the kernel removes its addresses.
  init(since: Instant, interval: AdvertisementInterval, version: VRRPVersion, isLeased: Bool, mustBeFree: Bool = false)
  {
    self.mustBeFree = mustBeFree
    let end = Timing.leaseEnd(version, at: interval)
    self.since = since
    self.interval = interval
    watchesLease = isLeased
    leaseEnd = since + end.lowerBound...since + end.upperBound
    nextHello = Self.firstHello(after: since, interval)
    nextProbe = isLeased ? min(nextHello, leaseEnd.lowerBound) : nextHello
  }

  /// Whether this probe is about that silence. Hellos tell the time of an advertisement in whole milliseconds.
  func concerns(silenceSince begin: Instant?) -> Bool {
    guard let begin else { return false }
    return since <= begin && begin - since < .milliseconds(2)
  }

  /// No probe is due before this time.
  static func earliestProbe(after since: Instant, _ interval: AdvertisementInterval) -> Instant {
    min(
      firstHello(after: since, interval), since + max(Timing.minLease - Timing.renewal, interval.duration * 3 / 2))
  }

  /// All Backups ask in the last interval before the first one could take over.
  private static func firstHello(after since: Instant, _ interval: AdvertisementInterval) -> Instant {
    since + interval.duration * 2
  }

  /// - Parameter skewTime: this node's, which orders the Backups as always.
  func permission(skewTime: Duration, at now: Instant) -> Permission {
    if let earlyTakeover { return earlyTakeover <= now ? .atOnce : .wait }
    guard let silenceProofEnd, silenceProofEnd + skewTime <= now else { return .wait }
    return .byTimer
  }

  /// When a probe is due, or the permission changes.
  func deadline(skewTime: Duration, at now: Instant) -> Instant {
    if let earlyTakeover { return earlyTakeover }
    guard let end = silenceProofEnd.map({ $0 + skewTime }), end > now else { return nextProbe }
    return min(end, nextProbe)
  }

  /// For how long no host may reply before the addresses count as free.
  private var proofTime: Duration {
    if isOccupied { return Timing.vacancyProof }
    return mustBeFree ? Timing.freeAddressProof : .zero
  }

  /// When the probes have been unanswered for long enough, without Skew_Time; nil if none is unanswered.
  private var silenceProofEnd: Instant? {
    let afterAnswer = lastAnswer.map { $0 + max(interval.duration / 2, Timing.minProbeSilence) } ?? since
    return unansweredSince.map { max($0 + max(interval.duration / 2, proofTime), afterAnswer) }
  }

  /// Records the probe that the node sends at ``nextProbe``, and schedules the next one.
  ///
  /// - Parameters:
  ///   - hostAnswer: when the holder's host last answered for its own address.
  ///   - pause: between two probes while the lease ends.
  ///   - rank: the number of better Backups.
  /// - Returns: Whether to ask the members too.
  mutating func ask(hostAnswer: Instant?, pause: Duration, rank: Int, at now: Instant) -> Bool {
    if let lastProbe, watchesLease, leaseEnd.contains(lastProbe) {
      let hostAnswered = if let hostAnswer { hostAnswer > lastProbe } else { false }
      let addressAnswered = if let lastAnswer { lastAnswer > lastProbe } else { false }
      misses = hostAnswered && !addressAnswered ? misses + 1 : 0
      // Each better Backup gets a head start of three probes.
      if misses == Self.neededMisses { earlyTakeover = now + pause * 3 * rank }
    }
    lastProbe = now
    let asksMembers = nextHello <= now
    if asksMembers {
      nextHello = now + (isOccupied ? PeerTiming.helloInterval : interval.duration / 4)
      unansweredSince = unansweredSince ?? now
    }
    let due = exchange(&nextProbe, with: nextHello)
    let watchBegin = max(leaseEnd.lowerBound, Self.earliestProbe(after: since, interval))
    // If this node is late, the host has had no probe to answer meanwhile.
    let isHostAlive = due - max(hostAnswer ?? since, watchBegin) < pause * 5
    if watchesLease, isHostAlive, now < leaseEnd.upperBound {
      nextProbe = min(nextHello, max(now + pause, leaseEnd.lowerBound))
    }
    return asksMembers && !isOccupied
  }

  /// For how long an answer for the holder's own address shows that its host is alive: two probes.
  var hostMemory: Duration { max(interval.duration * 3 / 5, Timing.leaseProbe * 2) }

  /// The holder's kernel has answered for the addresses.
  ///
  /// - Parameter isAssumed: true if no answer was seen, but one may have been missed while reception was paused.
  mutating func recordReply(isAssumed: Bool = false, at now: Instant) {
    let isCredible = !isAssumed || isOccupied
    let countsAfterLease = mustBeFree && isCredible
    guard now < leaseEnd.upperBound || countsAfterLease else { return }
    isOccupied = now >= leaseEnd.upperBound
    lastAnswer = now
    unansweredSince = nil
    earlyTakeover = nil
  }
}
