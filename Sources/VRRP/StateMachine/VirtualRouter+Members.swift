// What members say in hellos, beside VRRP's advertisements. A hello has the same effect as the member's last advertisement, and
// three more:
// - A better Backup asks the holder before it takes over. So a link that works in one direction only never gives two holders.
// - A holder of higher priority yields to a member that proves that it does not receive this node, or whose cluster file does not
//   name it: that member would stay Active. RFC 9568 has no solution for this.
// - Preempt_Mode protects only healthy holders, and a member says whether it is healthy.

import NetworkTypes

/// A Backup's request for the addresses of an Active Router with a lower priority.
public struct Request: Sendable, Hashable {
  public var holder: ActiveRouter
  /// When to send it, or to repeat it.
  public var next: Instant
  /// When it was last sent; nil if it was not sent yet.
  public var sent: Instant?

  /// Time between repetitions: an interval, but at most this.
  static let longestPause = Duration.seconds(1)
}

/// Another Active Router beside this one.
public struct Rivalry: Sendable, Hashable {
  public var address: IPAddress
  public var began: Instant
  public var last: Instant

  /// How long a member has time to receive this node's answer.
  static let patience = Duration.milliseconds(150)
  /// Members repeat their hellos every second, or once in an interval.
  static func memory(_ interval: AdvertisementInterval) -> Duration { max(.seconds(1), interval.duration) * 5 / 2 }
}

// MARK: - As a Backup

extension VirtualRouter {
  mutating func backupHears(_ report: MemberReport, _ backup: inout BackupState, at now: Instant) -> [Action] {
    if report.isConsent, let request = backup.request, request.holder.address == report.address,
      let sent = request.sent, report.time >= sent
    {
      return takeOver(because: preemption(of: request.holder), &backup, at: now)
    }
    guard case .active(let priority) = report.role else { return stopFollowing(report, &backup) }
    let router = ActiveRouter(address: report.address, priority: priority, heard: report.advertised)
    // An advertisement that arrived after the member said this is newer.
    if let known = backup.activeRouter, isSame(known, router), report.time < known.heard { return [] }
    follow(
      Sighting(
        router: router, interval: report.interval, family: report.address.family,
        healthyPriority: report.healthyPriority, sendsHellos: true, isHello: true), &backup, at: now)
    return []
  }

  func preemption(of holder: ActiveRouter) -> Transition.Reason { isChosen ? .moved(holder) : .preemption(holder) }

  /// The Active Router has yielded to a third one, whose advertisement follows. Until then, the timer stays.
  private func stopFollowing(_ report: MemberReport, _ backup: inout BackupState) -> [Action] {
    guard let known = backup.activeRouter, known.address == report.address, report.time > known.heard,
      backup.expectation == .silence
    else { return [] }
    backup.activeRouter = nil
    backup.request = nil
    return []
  }

  /// Sends the request for the addresses, if that is due.
  func sendRequest(_ backup: inout BackupState, at now: Instant) -> [Action] {
    guard var request = backup.request, request.next <= now else { return [] }
    request.sent = now
    request.next = now + min(backup.activeAdverInterval.duration, Request.longestPause)
    backup.request = request
    return [.request(from: request.holder.address)]
  }
}

// MARK: - As an Active Router

extension VirtualRouter {
  mutating func activeHears(_ report: MemberReport, _ active: inout ActiveState, at now: Instant) -> [Action] {
    // It may not know yet that this node is Active.
    guard report.time > active.began else { return [] }
    switch report.role {
    case .backup(let theirs):
      active.backupSeen = now
      // This node serves until the other one is Active.
      if report.isRequest {
        return isBetter(theirs, report) || isChosen && theirs == priority ? [.consent(to: report.address)] : []
      }
      // A member that announced the addresses too has just removed them.
      return report.isConsent ? announceAgain(&active, at: now) : []
    case .active(.releasing) where active.isLeaving: return []
    case .active(.releasing): return hold(&active, at: now)  // As in FSM-10
    case .active(.contending(let theirs)):
      let rival = ActiveRouter(address: report.address, priority: .contending(theirs), heard: now)
      if active.pendingRelease != nil || isBetter(theirs, report) {  // As in FSM-11
        return yield(to: rival, report.interval, active)
      }
      active.rivalry = rivalry(with: report, active, at: now)
      if priority != .addressOwner, mustLeave(report, active.rivalry) {
        return leaveUnheard(to: rival, report.interval, at: now)
      }
      return hold(&active, at: now)  // As in FSM-12
    }
  }

  private func isBetter(_ theirs: Priority, _ report: MemberReport) -> Bool {
    theirs > priority || theirs == priority && report.winsTies ?? isGreater(report.address)
  }

  mutating func yield(
    to successor: ActiveRouter, _ interval: AdvertisementInterval, _ active: ActiveState
  ) -> [Action] {
    let transition =
      if let pending = active.pendingRelease {
        become(.initialize, because: .blocker(pending.blocker))
      } else {
        become(.backup(following(successor, interval, at: successor.heard)), because: .superseded(successor))
      }
    return [.removeKeepingConnections(configuration.addresses), .consent(to: successor.address)] + transition
  }

  private func rivalry(with report: MemberReport, _ active: ActiveState, at now: Instant) -> Rivalry {
    guard var known = active.rivalry, known.address == report.address,
      now - known.last < Rivalry.memory(report.interval)
    else {
      return Rivalry(address: report.address, began: now, last: now)
    }
    known.last = now
    return known
  }

  /// Whether a member of lower priority would stay Active.
  private func mustLeave(_ report: MemberReport, _ rivalry: Rivalry?) -> Bool {
    guard report.namesThisNode else { return true }
    guard let rivalry, report.time - rivalry.began >= Rivalry.patience else { return false }
    return report.received.map { $0 < rivalry.began } ?? true
  }

  /// Does not send priority 0, because nodes with a lower priority than both would take over.
  private mutating func leaveUnheard(
    to other: ActiveRouter, _ interval: AdvertisementInterval, at now: Instant
  ) -> [Action] {
    [.removeAddresses(configuration.addresses), .announceForPeer(configuration.addresses, at: other.address)]
      + become(.backup(following(other, interval, at: now)), because: .unheard(other))
  }

  /// A Backup that follows a router which was just seen.
  func following(_ router: ActiveRouter, _ interval: AdvertisementInterval, at now: Instant) -> BackupState {
    BackupState(
      began: now, activeDownTimer: now + activeDownInterval(interval), activeAdverInterval: interval,
      expectation: .silence, activeRouter: router)
  }
}
