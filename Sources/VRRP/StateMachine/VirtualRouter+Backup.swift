// What a Backup Router does: follow the Active Router's advertisements, and take over when they stop. RFC 9568 §6.4.2

import NetworkTypes

extension VirtualRouter {
  mutating func checkTimers(_ backup: inout BackupState, at now: Instant) -> [Action] {
    guard now >= backup.activeDownTimer else { return sendRequest(&backup, at: now) }
    if isTooLate(backup, at: now) {
      listenAgain(&backup, at: now)
      return []
    }
    let reason: Transition.Reason =
      switch backup.expectation {
      case .silence: backup.activeRouter.map(Transition.Reason.silence) ?? .noAdvertisement
      case .released(let predecessor): .released(predecessor)
      case .preemption(let predecessor): preemption(of: predecessor)
      }
    return takeOver(because: reason, &backup, at: now)  // FSM-4
  }

  /// A host that is short of CPU time may be this late, at any interval.
  private static let longestStall = Duration.milliseconds(500)

  private func isTooLate(_ backup: BackupState, at now: Instant) -> Bool {
    let delay = now - backup.activeDownTimer
    // A holder that has found no successor may have left the addresses to their lease.
    if case .released(let predecessor) = backup.expectation, delay > .milliseconds(10),
      now - predecessor.heard > releaseTimeout
    {
      return true
    }
    return delay >= Self.longestStall
  }

  /// This node did not run when the timer expired. It may have missed advertisements, and it has not asked for a holder. So it
  /// listens for another interval.
  func listenAgain(_ backup: inout BackupState, at now: Instant) {
    backup.activeDownTimer = now + backup.activeAdverInterval.duration + skewTime(backup.activeAdverInterval)
    backup.expectation = .silence
  }

  /// Another Active Router, as its advertisement or its hello shows it.
  struct Sighting {
    var router: ActiveRouter
    var interval: AdvertisementInterval
    var family: IPFamily
    /// The priority that it has while all its trackers are up; nil if it has not said so.
    var healthyPriority: Priority?
    /// Whether it can be asked for the addresses.
    var sendsHellos: Bool
    var isHello = false
  }

  func backupHears(_ received: ReceivedAdvertisement, _ backup: inout BackupState, at now: Instant) {
    let advertisement = received.advertisement
    let sender = ActiveRouter(
      address: primaryAddress(ofSenderOf: received), priority: advertisement.priority, heard: now)
    follow(
      Sighting(
        router: sender, interval: advertisement.interval, family: received.family,
        healthyPriority: received.healthyPriority, sendsHellos: received.sendsHellos), &backup, at: now)
  }

  func follow(_ sighting: Sighting, _ backup: inout BackupState, at now: Instant) {
    let sender = sighting.router
    // A copy, because an advertisement that is ignored must change nothing.
    var next = backup
    switch sender.priority {
    case .releasing where isFollowing(anotherThan: sender, backup):
      return
    case .releasing:  // FSM-5
      let end = now + skewTime(backup.activeAdverInterval)
      // A vipd that leaves repeats this in its hellos. That does not restart the timer.
      next.activeDownTimer = isReleased(by: sender, backup) ? min(backup.activeDownTimer, end) : end
      next.expectation = .released(sender)
      next.request = nil
    // The latest choice of an admin counts, so one chosen node takes over from another.
    case .contending(let theirs) where theirs >= priority && !(isChosen && theirs == priority):  // FSM-6
      next.request = nil
      adopt(sighting, into: &next)
    case .contending(let theirs):
      if !mayPreempt(sighting, theirs, &next, at: now) {  // FSM-6, Preempt_Mode false
        next.request = nil
        adopt(sighting, into: &next)
      } else if isFollowing(anotherThan: sender, backup) {  // FSM-7, exactly as in the RFC
        return
      } else if sighting.sendsHellos {
        prepareRequest(to: sender, &next, at: now)
        adopt(sighting, into: &next)
      } else {  // FSM-7
        prepareToPreempt(sender, &next, at: now)
      }
    }
    next.activeRouter = sender
    if sender.priority != .releasing, next.request == nil { next.candidacy = nil }
    backup = next
  }

  private func isReleased(by sender: ActiveRouter, _ backup: BackupState) -> Bool {
    if case .released(let known) = backup.expectation { isSame(known, sender) } else { false }
  }

  /// Sets the timer to Active_Down_Interval after the router's last advertisement. A hello tells of an advertisement that may have
  /// arrived, and never shortens the timer.
  private func adopt(_ sighting: Sighting, into backup: inout BackupState) {
    let end = sighting.router.heard + activeDownInterval(sighting.interval)
    backup.activeDownTimer =
      sighting.isHello && backup.expectation == .silence ? max(backup.activeDownTimer, end) : end
    backup.activeAdverInterval = sighting.interval
    backup.expectation = .silence
  }

  /// Asks after Skew_Time, so that the best Backup is the first one.
  private func prepareRequest(to holder: ActiveRouter, _ backup: inout BackupState, at now: Instant) {
    let pause = skewTime(backup.activeAdverInterval)
    var request = backup.request ?? Request(holder: holder, next: now + pause)
    if !isSame(request.holder, holder) { request = Request(holder: holder, next: now + pause) }
    request.holder = holder
    backup.request = request
  }

  /// How long a Backup that has just started may wait for a holder's first hello.
  private static let firstHello = Duration.milliseconds(1200)

  /// What trackers have taken from a priority.
  private static func loss(_ healthy: Priority, _ priority: Priority) -> Int {
    Int(healthy.rawValue) - Int(priority.rawValue)
  }

  /// Whether Preempt_Mode allows this node to take over from the sender. A sender that has lost more of its priority than this node is
  /// unhealthy, and neither `preempt: false` nor a delay protects it.
  private func mayPreempt(
    _ sighting: Sighting, _ theirs: Priority, _ backup: inout BackupState, at now: Instant
  ) -> Bool {
    if priority == .addressOwner { return true }  // RFC 9568 §6.1, Preempt_Mode
    guard isNamedByAll, isElectable else { return false }
    if isChosen { return true }
    // A holder that has met no other node advertises 1 in good health, and says so in its hellos. The first one arrives soon.
    let seemsUnhealthy = isUnhealthy(sighting.router, sighting.family, theirs)
    let mayBeBlind =
      theirs == .least && seemsUnhealthy
      && (sighting.healthyPriority.map { $0 == theirs } ?? (now - backup.began < Self.firstHello))
    let isUnhealthy =
      sighting.healthyPriority.map { Self.loss($0, theirs) > Self.loss(configuration.healthyPriority, priority) }
      ?? (seemsUnhealthy && !mayBeBlind)
    let isDamped = dampedUntil.map { now < $0 } ?? false
    backup.awaitsFile = hasAnotherFile(sighting)
    switch configuration.preemption {
    case .never: return isUnhealthy
    case .after where mayBeBlind: return false
    case .immediate, .after: return isUnhealthy || !isDamped && !backup.awaitsFile
    }
  }

  /// Whether a member's file gives it another priority than this node's file does. While a new file reaches one node after another,
  /// the addresses would move several times.
  private func hasAnotherFile(_ sighting: Sighting) -> Bool {
    guard let theirs = sighting.healthyPriority,
      let known = configuration.peer(at: sighting.router.address)?.healthyPriority
    else { return false }
    return theirs != known
  }

  /// Whether a sender is unhealthy: it advertises less than its priority in good health, according to this node's file.
  ///
  /// Over multicast IPv6, the sender may be any node in the file. It is unhealthy if no node has the advertised priority in good
  /// health, and at least one has a higher one.
  private func isUnhealthy(_ sender: ActiveRouter, _ family: IPFamily, _ theirs: Priority) -> Bool {
    if let peer = configuration.peer(at: sender.address) { return peer.healthyPriority.map { theirs < $0 } ?? false }
    guard configuration.transport == .multicast, family == .ipv6 else { return false }
    let healthy = configuration.family(family)?.peers.compactMap(\.healthyPriority) ?? []
    return !healthy.contains(theirs) && healthy.contains { theirs < $0 }
  }

  /// Whether the timer was set by another Active Router than this one.
  ///
  /// A third router can be Active too, if it does not receive the advertisements of the one that this node follows (during a
  /// partial partition, or while a partition heals). If the third one sends priority 0 (FSM-5) or a lower priority than this
  /// node's (FSM-7), that must not shorten the timer: this node would take over from a healthy Active Router.
  private func isFollowing(anotherThan sender: ActiveRouter, _ backup: BackupState) -> Bool {
    backup.expectation == .silence && backup.activeRouter.map { !isSame($0, sender) } ?? false
  }

  /// Over multicast, one router's IPv4 and IPv6 advertisements have unrelated source addresses. If the IPv6 one came first, an
  /// equal priority shows that the IPv4 one is from the same router.
  func isSame(_ known: ActiveRouter, _ sender: ActiveRouter) -> Bool {
    known.address == sender.address
      || (known.address.family != sender.address.family && known.priority == sender.priority)
  }

  /// Fast preemption: the same node wins as if Active_Down_Timer had expired, only sooner. The old Active Router keeps the
  /// addresses until it receives the new one's first advertisement.
  private func prepareToPreempt(_ sender: ActiveRouter, _ backup: inout BackupState, at now: Instant) {
    backup.expectation = .preemption(sender)
    backup.activeDownTimer = min(backup.activeDownTimer, now + skewTime(backup.activeAdverInterval))
  }

  mutating func adopt(_ new: Priority, _ backup: inout BackupState) {
    let before = skewTime(backup.activeAdverInterval)
    priority = new
    if let request = backup.request, request.holder.priority >= .contending(new) { backup.request = nil }
    if case .preemption(let other) = backup.expectation, other.priority >= .contending(new) {
      // The other router's priority is no longer lower: set the timer as its last advertisement would have done (FSM-6).
      backup.activeDownTimer = other.heard + activeDownInterval(backup.activeAdverInterval)
      backup.expectation = .silence
    } else {
      // The timer always includes Skew_Time, so it moves by the change in Skew_Time.
      backup.activeDownTimer = backup.activeDownTimer + (skewTime(backup.activeAdverInterval) - before)
    }
  }

  mutating func reconfigure(to new: VirtualRouterConfiguration, _ backup: inout BackupState, at now: Instant) {
    let old = configuration
    configuration = new
    guard old.interval != new.interval, followsOwnInterval(backup) else { return }
    backup.activeAdverInterval = new.interval
    backup.activeDownTimer = now + activeDownInterval(new.interval)
  }

  /// Whether the timer is based on this node's own interval: no advertisement has arrived, or version 2 requires equal intervals
  /// (RX-11). Advertisements with the new interval were discarded until now, so after a change the timer starts again.
  private func followsOwnInterval(_ backup: BackupState) -> Bool {
    backup.expectation == .silence && (backup.activeRouter == nil || configuration.version == .v2)
  }
}
