// When an Active Router repeats its announcements: gratuitous ARP and unsolicited neighbor advertisements.

import NetworkTypes

/// The repetitions of an announcement. A frame may be lost, and another host's announcement may come later than this node's.
public struct AnnouncementSchedule: Sendable, Hashable {
  /// When the next one is due.
  public private(set) var next: Instant
  private var following: [Duration]
  private var last: Instant
  /// When this node answered other hosts' claims, within the last ``defenseMemory``.
  private var defenses: [Instant] = []

  /// The time from each announcement to the next.
  static let repetitions: [Duration] = [.milliseconds(200), .seconds(1), .seconds(5)]
  /// Then once in this time: some routers and switches keep an outdated entry for hours.
  static let refreshInterval: Duration = .seconds(60)
  /// Another Active Router may advertise every 10 ms, but neighbors do not need announcements that often.
  static let leastDistance: Duration = .milliseconds(50)

  /// Claims within this time are one burst: keepalived announces five times in a row.
  static let burst: Duration = .milliseconds(200)
  static let defenseMemory: Duration = .seconds(10)
  static let mostDefenses = 3

  public init(announcedAt now: Instant) {
    last = now
    next = now + Self.repetitions[0]
    following = Array(Self.repetitions.dropFirst())
  }

  /// Whether to announce at `now`. If so, the announcement counts as made.
  mutating func isDue(at now: Instant) -> Bool {
    guard now >= next else { return false }
    last = now
    next = now + (following.isEmpty ? Self.refreshInterval : following.removeFirst())
    return true
  }

  /// Another host claimed the addresses without speaking VRRP. Returns whether to announce them now.
  ///
  /// Neighbors believe the latest announcement, so another one follows when the burst is over. Only 3 bursts in 10 s are answered
  /// immediately, because two hosts that answer each other's claims would never stop. RFC 5227 §2.4
  mutating func defend(at now: Instant) -> Bool {
    defenses.removeAll { now - $0 >= Self.defenseMemory }
    if let latest = defenses.last, now - latest < Self.burst { return false }
    guard defenses.count < Self.mostDefenses else {
      next = min(next, defenses[0] + Self.defenseMemory)
      return false
    }
    defenses.append(now)
    last = now
    next = now + Self.burst
    return true
  }

  /// Another Active Router advertised. Returns whether to announce now. If the last announcement was less than 50 ms ago, the
  /// next one is scheduled instead.
  mutating func conflict(at now: Instant) -> Bool {
    guard now - last >= Self.leastDistance else {
      next = min(next, last + Self.leastDistance)
      following = Self.repetitions
      return false
    }
    self = AnnouncementSchedule(announcedAt: now)
    return true
  }
}
