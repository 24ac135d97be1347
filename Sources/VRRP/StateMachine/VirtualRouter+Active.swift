// What an Active Router does: advertise, hold the addresses, and answer other hosts that claim them. RFC 9568 §6.4.3

import NetworkTypes

extension VirtualRouter {
  mutating func becomeActive(because reason: Transition.Reason, at now: Instant) -> [Action] {
    if isBlind, reason == .noAdvertisement, configuration.preemption.protectsLowerPriority { priority = .least }
    let active = ActiveState(at: now, adverTimer: nextAdvertisement(after: now))
    let addresses = configuration.addresses
    let transition = become(.active(active), because: reason)
    let inherited = reason.predecessor.map { Action.forwardConnections(addresses, to: $0.address) }
    return advertise(.contending(priority)) + [inherited].compactMap { $0 }
      + [.installAddresses(addresses), .announceAddresses(addresses)] + transition
  }

  /// When to advertise after an advertisement that was not due at that time. This is an interval later, or somewhat sooner, so that
  /// hundreds of virtual routers that changed together take turns.
  func nextAdvertisement(after now: Instant) -> Instant {
    now + configuration.interval.duration - configuration.interval.duration * sendOffset
  }

  mutating func checkTimers(_ active: inout ActiveState, at now: Instant) -> [Action] {
    if let pendingRelease = active.pendingRelease { return endRelease(pendingRelease, &active, at: now) }
    var actions: [Action] = []
    if now >= active.adverTimer {  // FSM-9
      // Counted from the time when it was due, so that delays do not add up; from now if a whole interval was missed.
      let due = active.adverTimer + configuration.interval.duration
      active.adverTimer = due > now ? due : nextAdvertisement(after: now)
      if active.lastAnswer != nil { active.lastAnswer = now }
      actions = refresh(&active, at: now)
    }
    if active.announcements.isDue(at: now) { actions.append(.announceAddresses(configuration.addresses)) }
    return actions
  }

  mutating func activeHears(
    _ received: ReceivedAdvertisement, _ active: inout ActiveState, at now: Instant
  ) -> [Action] {
    switch received.advertisement.priority {
    case .releasing where active.isLeaving:
      return []
    case .contending(let theirs):
      if let pendingRelease = active.pendingRelease { return yieldToSuccessor(received, pendingRelease) }
      let isBetter = theirs > priority || (theirs == priority && winsTie(received))
      return isBetter ? yield(to: received, at: now) : hold(&active, at: now)  // FSM-11, FSM-12
    case .releasing:  // FSM-10
      active.adverTimer = nextAdvertisement(after: now)
      return hold(&active, at: now)
    }
  }

  /// Keeps the addresses, and announces them again: the other router may have announced them too, and neighbors use the latest
  /// announcement.
  ///
  /// The RFC requires an immediate answer to each advertisement. Here answers are rate-limited. Otherwise a flood of forged
  /// advertisements would make this node flood its peers. The last advertisement is always answered: `adverTimer` is then set to
  /// the earliest time that the limit allows.
  func hold(_ active: inout ActiveState, at now: Instant) -> [Action] {
    let announcement = announceAgain(&active, at: now)
    let earliest = active.lastAnswer.map { $0 + leastAnswerDistance } ?? now
    let answers = now >= earliest
    if answers { active.lastAnswer = now } else { active.adverTimer = min(active.adverTimer, earliest) }
    return (answers ? refresh(&active, at: now) : []) + announcement
  }

  /// Advertises now instead of at the next interval. Not while a release is pending: then priority 0 was the last advertisement.
  func refreshNow(_ active: inout ActiveState, at now: Instant) -> [Action] {
    guard active.pendingRelease == nil else { return [] }
    active.adverTimer = nextAdvertisement(after: now)
    return refresh(&active, at: now)
  }

  /// Another host claimed the addresses without speaking VRRP to this node. Announces them again, since neighbors use the latest
  /// announcement.
  func handleClaim(_ active: inout ActiveState, at now: Instant) -> [Action] {
    // If the lease has expired, the kernel may have removed the addresses: then they must not be announced.
    let announces = !hasOutlivedLease(at: now) && active.announcements.defend(at: now)
    return announces ? [.announceAddresses(configuration.addresses)] : []
  }

  /// The shortest time between two answers: a tenth of the interval, but at most 10 ms. Another Active Router with the same
  /// interval always gets its answer immediately.
  private var leastAnswerDistance: Duration { min(configuration.interval.duration / 10, .milliseconds(10)) }

  /// Announces the addresses again, after another router has announced them too.
  func announceAgain(_ active: inout ActiveState, at now: Instant) -> [Action] {
    active.announcements.conflict(at: now) ? [.announceAddresses(configuration.addresses)] : []
  }

  private mutating func yield(to winner: ReceivedAdvertisement, at now: Instant) -> [Action] {
    let successor = ActiveRouter(
      address: primaryAddress(ofSenderOf: winner), priority: winner.advertisement.priority, heard: now)
    let transition = become(
      .backup(following(successor, winner.advertisement.interval, at: now)), because: .superseded(successor))
    return [.removeKeepingConnections(configuration.addresses)] + advertise(.contending(priority), to: winner)
      + transition
  }

  /// Advertises once more after this node has released the addresses, so that the winner announces them again (FSM-12). This is
  /// not in the RFC. Without it, a node that receives the winner's first advertisement yields silently, and neighbors that it had
  /// misled are not corrected.
  ///
  /// After a lost election, the priority is not 0. If the winner has yielded to a third router in the meantime, priority 0 would
  /// start its Skew_Time (FSM-5), and it would take the addresses from the third router. In unicast, only the winner gets the
  /// advertisement. In multicast, Backups get it too, without harm: those with a lower priority follow this node for one more
  /// interval, and those with a higher one ignore it.
  func advertise(_ priority: AdvertisedPriority, to winner: ReceivedAdvertisement) -> [Action] {
    let recipients: Recipients =
      switch configuration.transport {
      case .unicast: .only(winner.source)
      case .multicast: .everyone
      }
    return advertisements(priority).filter { $0.addresses.first?.family == winner.family }
      .map { .sendAdvertisement($0, to: recipients) }
  }

  mutating func release(for blocker: Blocker) -> [Action] {
    let transition = become(.initialize, because: .blocker(blocker))
    return advertise(.releasing) + [.removeAddresses(configuration.addresses)] + transition
  }

  /// Advertises a changed priority immediately, or asks for a successor.
  ///
  /// If Preempt_Mode would protect a holder that has become unhealthy, the holder sends priority 0, like a router that shuts
  /// down, but keeps the addresses. It continues after its own Skew_Time, unless a healthy node, whose Skew_Time is shorter, has
  /// taken over.
  mutating func contend(with new: Priority, _ active: inout ActiveState, at now: Instant) -> [Action] {
    let isLower = new < priority
    priority = new
    guard active.pendingRelease == nil else { return [] }  // Priority 0 was the last advertisement.
    guard isLower, configuration.preemption == .never, new < configuration.healthyPriority else {
      return refreshNow(&active, at: now)
    }
    active.adverTimer = now + skewTime(configuration.interval)
    return callForSuccessor(&active, at: now)
  }

  mutating func reconfigure(
    to new: VirtualRouterConfiguration, _ active: inout ActiveState, at now: Instant
  ) -> [Action] {
    let old = configuration
    configuration = new
    let gone = old.addresses.filter { !new.addresses.contains($0) }
    let come = new.addresses.filter { !old.addresses.contains($0) }
    guard !gone.isEmpty || !come.isEmpty || old.interval != new.interval || old.lease != new.lease else { return [] }
    active.renewed = nil
    active.adverTimer = nextAdvertisement(after: now)
    if !come.isEmpty { active.announcements = AnnouncementSchedule(announcedAt: now) }
    // No advertisement while a release is pending: priority 0 was the last one, unless the release is canceled.
    let refreshes = active.pendingRelease == nil ? refresh(&active, at: now) : []
    // Addresses that had a lease until now get an unlimited lifetime.
    let released = old.isLeased && !new.isLeased ? [Action.renewAddresses(configuration.addresses)] : []
    return refreshes + released
      + (gone.isEmpty ? [] : [.removeAddresses(gone)])
      + (come.isEmpty ? [] : [.installAddresses(come), .announceAddresses(come)])
  }
}
