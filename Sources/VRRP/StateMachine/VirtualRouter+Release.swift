// A planned release without an outage: the holder sends priority 0 (FSM-8), but serves until the successor's first advertisement
// arrives. So there is always a node that has the addresses.

import NetworkTypes

/// A holder that has sent priority 0 and waits for a successor.
public struct PendingRelease: Sendable, Hashable {
  /// Why it releases the addresses.
  public var blocker: Blocker
  /// When it removes the addresses even if no successor has advertised.
  public var until: Instant
  /// When the release ends at the latest.
  var limit: Instant

  /// How often a holder that stops asks the members for their roles.
  public static let questionInterval = Duration.milliseconds(300)
  /// Time for three answers.
  fileprivate static let backupMemory = Duration.seconds(1)
}

extension VirtualRouter {
  /// The longest time that any Backup waits after priority 0. RFC 9568 §6.1, RFC 3768 §6.1
  private var longestSkewTime: Duration {
    configuration.version == .v2 ? .seconds(1) : configuration.interval.duration
  }

  /// 20 ms more, for the successor's advertisement to arrive.
  var releaseTimeout: Duration { min(longestSkewTime + .milliseconds(20), Self.longestRelease) }

  /// Docker kills a container after 10 s.
  private static let longestRelease = Duration.seconds(8)

  mutating func shutDown(for blocker: Blocker, _ active: inout ActiveState, at now: Instant) -> [Action] {
    let hasPeers = configuration.families.contains { !$0.peers.isEmpty }
    guard blocker.leavesTime, hasPeers else {  // FSM-8
      return mayContinue(after: blocker) ? leaveToLease(for: blocker) : release(for: blocker)
    }
    guard active.pendingRelease?.blocker != blocker else { return [] }
    return beginRelease(for: blocker, &active, at: now)
  }

  /// Sends priority 0 as in FSM-8, but keeps the addresses for now. Sends it only once: each repetition would restart the
  /// successor's Skew_Time.
  private func beginRelease(for blocker: Blocker, _ active: inout ActiveState, at now: Instant) -> [Action] {
    active.pendingRelease = PendingRelease(
      blocker: blocker, until: now + releaseTimeout, limit: now + Self.longestRelease)
    // At short intervals, a busy Backup may not answer before Skew_Time is over. Its last hello counts for that time.
    if let seen = active.backupSeen, now - seen < .seconds(2) { active.backupSeen = now }
    return callForSuccessor(&active, at: now)
  }

  /// Becomes the last resort: uses priority 1 from now on and sends priority 0, but keeps the addresses if no other node takes
  /// over.
  mutating func resign(_ active: inout ActiveState, at now: Instant) -> [Action] {
    priority = .least
    guard active.pendingRelease == nil else { return [] }
    // By then, every node with a priority above 6 has taken over. Other last resorts have not yet, and this node's next
    // advertisement keeps them from doing so.
    active.adverTimer = now + longestSkewTime * 250 / 256
    return callForSuccessor(&active, at: now)
  }

  /// Sends priority 0, but keeps the addresses.
  func callForSuccessor(_ active: inout ActiveState, at now: Instant) -> [Action] {
    active.awaitsSuccessor = true
    // This node still serves while it waits: the lease must not expire, and ``fence(before:at:)`` must not take the wait for a stall.
    active.advertised = now
    return advertise(.releasing) + renew(&active, at: now)
  }

  /// Cancels a pending release. Advertises and announces like a new Active Router.
  func stay(_ active: inout ActiveState, at now: Instant) -> [Action] {
    active.pendingRelease = nil
    active.adverTimer = nextAdvertisement(after: now)
    active.announcements = AnnouncementSchedule(announcedAt: now)
    return refresh(&active, at: now) + [.announceAddresses(configuration.addresses)]
  }

  /// Ends a pending release if no successor has advertised in time.
  mutating func endRelease(_ pendingRelease: PendingRelease, _ active: inout ActiveState, at now: Instant) -> [Action] {
    guard now >= pendingRelease.until else { return [] }
    let blocker = pendingRelease.blocker
    if mayContinue(after: blocker) {
      guard let seen = active.backupSeen, now - seen < PendingRelease.backupMemory else {
        return leaveToLease(for: blocker)
      }
      if now < pendingRelease.limit { return prolong(until: pendingRelease.limit, &active, at: now) }
    }
    return [.removeAddresses(configuration.addresses)] + become(.initialize, because: .blocker(blocker))
  }

  /// A Backup that has just started may have learned of the release only now.
  private func prolong(until limit: Instant, _ active: inout ActiveState, at now: Instant) -> [Action] {
    active.pendingRelease?.until = min(now + longestSkewTime, limit)
    active.advertised = now
    return renew(&active, at: now)
  }

  /// The kernel serves until the lease ends, because no other node can take over. If all vipd are restarted together, this one continues
  /// then.
  private mutating func leaveToLease(for blocker: Blocker) -> [Action] {
    // Only a majority renews a lease that needs one.
    let addresses = configuration.addresses
    return [configuration.majority == nil ? .renewAddresses(addresses) : .removeAddresses(addresses)]
      + become(.initialize, because: .blocker(blocker))
  }

  private func mayContinue(after blocker: Blocker) -> Bool {
    blocker == .stopped && configuration.isLeased && longestSkewTime < Self.longestRelease
  }

  /// A successor has taken over. This node removes the addresses and then sends priority 0 to the successor, which makes it
  /// announce them once more (FSM-10). That corrects neighbors that this node had misled.
  ///
  /// Not over multicast: a third router may receive the successor's answer before this priority 0, and would then take over too
  /// (FSM-5).
  mutating func yieldToSuccessor(_ successor: ReceivedAdvertisement, _ pendingRelease: PendingRelease) -> [Action] {
    let reachesOthers = configuration.transport == .multicast
    let transition = become(.initialize, because: .blocker(pendingRelease.blocker))
    return [.removeKeepingConnections(configuration.addresses)]
      + (reachesOthers ? [] : advertise(.releasing, to: successor)) + transition
  }
}

extension Blocker {
  /// Whether the node can serve until a successor takes over.
  fileprivate var leavesTime: Bool {
    switch self {
    case .stopped, .drained, .unhealthy, .removed: true
    case .reconfigured, .interfaceMissing, .interfaceDown, .interfaceReplaced, .addressNotHeld, .addressNotOn,
      .addressOnLoopback, .peersElsewhere, .linkLocalMissing, .groupJoinFailed, .networkMissing, .networkFailed,
      .addressesRefused, .addressesRemoved, .trackerDown, .trackerUnchecked, .witness:
      false
    }
  }
}
