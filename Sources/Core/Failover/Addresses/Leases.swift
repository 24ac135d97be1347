import NetworkTypes
import VRRP

/// The VRRP thread's side of address management. It sends the desired state to the reconciler periodically, and checks
/// that the reconciler confirms each one in time.
///
/// Only a new desired state renews a lease. So if the VRRP thread hangs, the kernel removes the addresses. If the
/// thread for addresses hangs, no confirmation arrives, and the node stops claiming them.
struct Leases: Sendable {
  /// The sequence number of the last desired state.
  private var number = 0
  /// When the leases were last renewed. All virtual routers renew together, because each renewal makes the kernel check
  /// all addresses, and there may be hundreds.
  private var renewedAt = Instant(sinceBoot: .zero)
  /// When the desired state is sent again, unless an advertisement causes that sooner; nil if nothing needs renewing.
  private var repeatAt: Instant?
  /// When this node began to wait for the reconciler's report; nil if the last desired state is confirmed.
  private var unconfirmedSince: Instant?
  /// When the first of the kernel's leases ends, according to the last report.
  private var confirmedEnd: Instant?
  /// The virtual routers of the last desired state.
  private var held: Set<VRID> = []
  /// The virtual routers of the last desired state that the kernel has confirmed.
  private var confirmed: Set<VRID> = []
  /// Whether the kernel has not confirmed a desired state in time.
  private(set) var areStalled = false

  var deadline: Instant? { earliest(repeatAt, stallTime) }

  /// Whether enough time has passed for another renewal. Renewals normally accompany advertisements, which may be much
  /// more frequent than the leases need.
  func mayRenew(at now: Instant) -> Bool { now - renewedAt >= Timing.renewal }

  /// Whether the scheduled renewal is overdue. This node may then have stalled for so long that leases have expired.
  func areOverdue(at now: Instant) -> Bool {
    guard let repeatAt else { return false }
    return repeatAt < now
  }

  /// Makes the next desired state, and begins to wait for its confirmation.
  ///
  /// - Parameter renewsNow: whether to renew even if that was done a moment ago.
  mutating func nextDesiredState(of routers: Routers, renewsNow: Bool, at now: Instant) -> DesiredState {
    if renewsNow || mayRenew(at: now) { renewedAt = now }
    number += 1
    unconfirmedSince = unconfirmedSince ?? now
    var desired = DesiredState()
    desired.number = number
    desired.fileAddresses = routers.virtualAddresses
    desired.fileRoutes = routers.routes
    var activeLeases: [Duration] = []
    for router in routers {
      if let holding = router.holding(renewedAt: renewedAt) { desired.holdings.append(holding) }
      if router.isActive, let lease = router.configuration.lease { activeLeases.append(lease) }
    }
    held = Set(desired.holdings.map(\.vrid))
    // A lost route is repaired only by installing it again, so with routes, resend the desired state at every renewal
    // interval. Otherwise resend it shortly before the shortest lease ends.
    let hasRoutes = desired.holdings.contains { !$0.routes.isEmpty }
    let minLease = activeLeases.min()
    repeatAt = hasRoutes ? now + Timing.renewal : minLease.map { lease in renewedAt + lease - Timing.renewal }
    return desired
  }

  /// Records the reconciler's report. A report on an older desired state restarts the wait for the latest one.
  mutating func record(_ report: KernelReport, at now: Instant) {
    confirmedEnd = report.leaseEnd
    guard report.number == number else {
      unconfirmedSince = now
      return
    }
    unconfirmedSince = nil
    areStalled = false
    confirmed = held
    if !report.isComplete { repeatAt = earliest(repeatAt, now + Timing.renewal) }
  }

  /// Marks the leases as stalled if the kernel's confirmation is overdue.
  ///
  /// - Returns: Whether it is time to send the desired state again.
  mutating func handleDeadline(at now: Instant) -> Bool {
    if let stallTime, stallTime <= now {
      // If this timer is late too, the whole machine has stalled, not only the reconciler. Restart the wait then.
      if now - stallTime > Timing.maxResponseTime {
        unconfirmedSince = now
      } else {
        areStalled = true
      }
    }
    return repeatAt.takeIfDue(at: now)
  }

  /// When the reconciler counts as stalled unless it reports; nil if no such timeout is running.
  ///
  /// A missing renewal counts only when the confirmed lease ends. Until then this node still serves clients, and a
  /// failover would create a second holder. The installation of new addresses has a fixed timeout.
  private var stallTime: Instant? {
    guard let since = unconfirmedSince, !areStalled else { return nil }
    let installation = held.isSubset(of: confirmed) ? nil : since + Timing.maxInstallationTime
    return earliest(confirmedEnd, installation).map { max($0, since + Timing.minConfirmationTime) }
  }
}
