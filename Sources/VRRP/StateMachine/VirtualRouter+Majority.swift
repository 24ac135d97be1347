// With `when_cut_off: release`, a Backup that would become Active becomes a candidate instead, until `Majority` has decided.

import NetworkTypes

extension VirtualRouter {
  /// What the vote has decided.
  public enum Verdict: Sendable, Hashable {
    case elected
    /// No majority has renewed the lease.
    case expired
    /// This holder wants to leave, and the other node can get a majority.
    case successor(ActiveRouter)
  }

  public var isCandidate: Bool { if case .backup(let backup) = state { backup.candidacy != nil } else { false } }

  mutating func takeOver(because reason: Transition.Reason, _ backup: inout BackupState, at now: Instant) -> [Action] {
    guard configuration.majority != nil else { return becomeActive(because: reason, at: now) }
    backup.candidacy = reason == .noAdvertisement ? backup.candidacy ?? reason : reason
    if backup.activeDownTimer <= now {
      (backup.activeRouter, backup.request, backup.expectation) = (nil, nil, .silence)
      backup.activeDownTimer = now + .seconds(1)
    }
    return []
  }

  mutating func accept(_ verdict: Verdict, at now: Instant) -> [Action] {
    switch (state, verdict) {
    case (.backup(let backup), .elected):
      isBlind = false
      return backup.candidacy.map { becomeActive(because: $0, at: now) } ?? []
    case (.active(let active), .expired):
      // The others may still receive this node.
      return advertise(.releasing) + releaseWithoutNotice(active, because: .noMajority, at: now)
    case (.active(let active), .successor(let successor)): return yield(to: successor, configuration.interval, active)
    case (.initialize, _), (.backup, _), (.active, .elected): return []
    }
  }
}
