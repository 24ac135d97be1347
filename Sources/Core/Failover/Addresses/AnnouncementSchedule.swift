// When an Active Router repeats its announcements: gratuitous ARP and unsolicited neighbor advertisements.

import NetworkTypes

/// The repetitions of an announcement.
struct AnnouncementSchedule: Sendable, Hashable {
  /// When the next announcement is due.
  private(set) var next: Instant
  /// The intervals between the repetitions that remain after ``next``.
  private var following: [Duration]
  private var last: Instant
  /// When this node answered other hosts' claims, within the last ``Timing/defenseWindow``.
  private var defenses: [Instant] = []

  static let maxDefenses = 3

  init(announcedAt now: Instant) {
    last = now
    next = now + Timing.announcementRepetitions[0]
    following = Array(Timing.announcementRepetitions.dropFirst())
  }

  /// A schedule whose first announcement is still to come.
  init(dueAt now: Instant) {
    last = now
    next = now
    following = Timing.announcementRepetitions
  }

  /// Whether to announce at `now`. If so, the announcement counts as made.
  mutating func takeIfDue(at now: Instant) -> Bool {
    guard now >= next else { return false }
    last = now
    next = now + (following.isEmpty ? Timing.announcementRefresh : following.removeFirst())
    return true
  }

  /// Another host claimed the addresses without speaking VRRP. Returns whether to announce them now.
  ///
  /// Neighbors use the latest announcement that they receive, so this also schedules one for the end of the other
  /// host's burst of claims. At most 3 bursts in 10 s get an immediate announcement, because two hosts that react to
  /// each other's claims would never stop. RFC 5227 §2.4
  mutating func defend(at now: Instant) -> Bool {
    defenses.removeAll { now - $0 >= Timing.defenseWindow }
    if let latest = defenses.last, now - latest < Timing.claimBurst { return false }
    guard defenses.count < Self.maxDefenses else {
      next = min(next, defenses[0] + Timing.defenseWindow)
      return false
    }
    defenses.append(now)
    last = now
    next = now + Timing.claimBurst
    return true
  }

  /// Another Active Router advertised. Returns whether to announce now. If the last announcement was less than 50 ms
  /// ago, the next one is scheduled instead.
  mutating func conflict(at now: Instant) -> Bool {
    guard now - last >= Timing.minAnnouncementDistance else {
      next = min(next, last + Timing.minAnnouncementDistance)
      following = Timing.announcementRepetitions
      return false
    }
    self = AnnouncementSchedule(announcedAt: now)
    return true
  }
}
