// How a holder that stopped running loses the addresses. If vipd does not run, the kernel removes them (lease). If it runs again
// after too long, it removes them before it does anything else (fencing).

import NetworkTypes

extension VirtualRouterConfiguration {
  /// How long the kernel keeps a virtual address that is not renewed; nil for no limit.
  ///
  /// If possible, the address is gone before the peer with the highest priority takes over. The kernel counts whole seconds and may
  /// be late by up to ``kernelTardiness``, so at intervals below a second the peers have to wait
  /// (``VirtualRouter/Event/answered``).
  ///
  /// At least two seconds: on a busy host, a renewal may wait for more than half a second until other programs have changed the
  /// network.
  public var lease: Duration? { settings.isLeased ? lease(at: interval) : nil }

  private func lease(at interval: AdvertisementInterval) -> Duration {
    .seconds(max(2, (shortestActiveDownInterval(at: interval) - Self.kernelTardiness).components.seconds))
  }

  /// When the kernel of a holder with this interval removes the addresses, counted from its last advertisement.
  package func leaseEnd(at interval: AdvertisementInterval) -> ClosedRange<Duration> {
    let lease = lease(at: interval)
    // The lease is not renewed with each advertisement, and timers vary.
    let margin = interval.duration <= lease / 4 ? lease / 4 : .zero
    return lease - margin...lease + Self.kernelTardiness + .milliseconds(200)
  }

  /// How long the kernel may keep an address after its lifetime: up to a second, if another address changed shortly before
  /// (measured for both families; `ADDRCONF_TIMER_FUZZ_MAX` in the kernel's net/ipv4/devinet.c).
  private static let kernelTardiness: Duration = .seconds(1)

  /// When the kernel of a host whose vipd no longer runs has removed the addresses, counted from its last advertisement. The lease
  /// may have been renewed after that, together with another one.
  var longestLease: Duration? { lease.map { $0 + Self.kernelTardiness + interval.duration } }

  /// The shortest time that any peer waits for this node's next advertisement: with priority 255. RFC 9568 §6.1
  var shortestActiveDownInterval: Duration { shortestActiveDownInterval(at: interval) }

  private func shortestActiveDownInterval(at interval: AdvertisementInterval) -> Duration {
    interval.duration * 3 + (settings.version == .v2 ? .seconds(1) : interval.duration) / 256
  }

  /// The shortest time between renewals. Each one makes the kernel check all addresses that have a lease.
  var leastRenewalDistance: Duration { (lease ?? .zero) / 4 }
}

extension VirtualRouter {
  /// Call this when the lease was renewed together with that of another virtual router.
  public mutating func renewed(at now: Instant) {
    guard case .active(var active) = state, active.renewed != nil else { return }
    active.renewed = now
    state = .active(active)
  }

  /// Whether the lease has expired, so that the kernel may have removed the addresses.
  public func hasOutlivedLease(at now: Instant) -> Bool {
    guard case .active(let active) = state, let lease = configuration.lease, let renewed = active.renewed else {
      return false
    }
    return now - renewed >= lease
  }

  /// The Active Router is silent, but its kernel still has the addresses: its vipd was killed, or does not run. Clients still reach
  /// that host, so this node waits until the lease ends. Otherwise both hosts would have the addresses.
  func awaitLeaseEnd(_ backup: inout BackupState, at now: Instant) {
    guard backup.expectation == .silence, let longestLease = configuration.longestLease else { return }
    // Until then, this node asks again, several times in case answers are lost. Skew_Time orders the Backups, as always.
    let pause = max(backup.activeAdverInterval.duration / 2, .milliseconds(120))
    let end = min(now + pause, (backup.activeRouter?.heard ?? backup.began) + longestLease)
    backup.activeDownTimer = max(backup.activeDownTimer, end + skewTime(backup.activeAdverInterval))
  }

  /// Whether this holder was stalled long enough for another node to take over.
  public func mayHaveSuccessor(at now: Instant) -> Bool {
    guard case .active(let active) = state else { return false }
    return now - active.advertised >= configuration.shortestActiveDownInterval
  }

  /// If another node has taken over while this holder did not run, or probably has, it releases the addresses before it does anything
  /// else, and becomes a Backup. The advertisements of the others then show whether there is another holder.
  ///
  /// While the lease lasts, the others wait if this host's kernel answers. If it did not, the successor's packets are waiting, and the
  /// driver reads them before this node advertises again.
  mutating func fence(before event: Event, at now: Instant) -> [Action] {
    guard case .active(let active) = state else { return [] }
    let isOverdue = mayHaveSuccessor(at: now)
    let mustRelease =
      event.showsHolder
      ? isOverdue || hasOutlivedLease(at: now) : isOverdue && (!configuration.isLeased || hasOutlivedLease(at: now))
    guard mustRelease else { return [] }
    return releaseWithoutNotice(active, because: .absence(now - active.advertised), at: now)
  }

  /// Removes the addresses without advertising. This node becomes a Backup, or stops participating if a release is pending.
  mutating func releaseWithoutNotice(
    _ active: ActiveState, because reason: Transition.Reason, at now: Instant
  ) -> [Action] {
    let removal = [Action.removeAddresses(configuration.addresses)]
    guard let pendingRelease = active.pendingRelease else { return removal + listen(because: reason, at: now) }
    return removal + become(.initialize, because: .blocker(pendingRelease.blocker))
  }

  /// Advertises, and renews the lease if that is due.
  func refresh(_ active: inout ActiveState, at now: Instant) -> [Action] {
    active.advertised = now
    active.awaitsSuccessor = false
    let advertisements = advertise(.contending(priority))
    let isDue = active.renewed.map { now - $0 >= configuration.leastRenewalDistance } ?? true
    return isDue ? advertisements + renew(&active, at: now) : advertisements
  }

  /// Renews the lease.
  func renew(_ active: inout ActiveState, at now: Instant) -> [Action] {
    guard configuration.isLeased else { return [] }
    active.renewed = now
    return [.renewAddresses(configuration.addresses)]
  }
}

extension VirtualRouter.Event {
  /// Whether another node says that it is Active.
  fileprivate var showsHolder: Bool {
    switch self {
    case .advertisement(let received): received.advertisement.priority != .releasing
    case .member(let report): if case .active(.contending) = report.role { true } else { false }
    default: false
    }
  }
}
