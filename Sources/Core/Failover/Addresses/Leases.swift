// The node's side of the reconciler: says what it wants, again and again, and watches that the kernel confirms it.
//
// Only a new desired state renews a lease. So if the VRRP thread hangs, the kernel removes the addresses. If the thread
// for addresses hangs, no confirmation arrives, and the node stops claiming them.

import NetworkTypes
import VRRP

struct Leases: Sendable {
  /// The sequence number of the last desired state.
  private var number = 0
  /// The leases of all virtual routers count from this time: each renewal makes the kernel check all addresses, and
  /// there may be hundreds.
  private var renewed = Instant(sinceBoot: .zero)
  /// When the desired state is sent again, unless an advertisement causes that sooner; nil if nothing needs renewing.
  private var repetition: Instant?
  /// Since when this node waits for the reconciler's report; nil if the last desired state is confirmed.
  private var unconfirmedSince: Instant?
  /// When the first of the kernel's leases ends, according to the last report.
  private var confirmedEnd: Instant?
  /// The virtual routers of the last desired state, and of the last one that the kernel has confirmed.
  private var held: Set<VRID> = []
  private var confirmed: Set<VRID> = []
  private var isComplete = true
  /// Whether the kernel has not confirmed a desired state in time.
  private(set) var areStalled = false

  /// Whether the kernel has no address but the wanted ones.
  var areSettled: Bool { unconfirmedSince == nil && isComplete }

  var deadline: Instant? { earliest(repetition, stallTime) }

  /// Whether the last renewal is old enough that a thread which is awake for an advertisement renews the leases too.
  func mayRenew(at now: Instant) -> Bool { now - renewed >= Timing.renewal }

  /// Whether the node has not run for so long that leases may have ended.
  func areOverdue(at now: Instant) -> Bool {
    guard let repetition else { return false }
    return repetition < now
  }

  /// Makes the next desired state, and begins to wait for its confirmation.
  ///
  /// - Parameter renewsNow: whether to renew even if that was done a moment ago.
  mutating func nextDesiredState(of routers: Routers, renewsNow: Bool, at now: Instant) -> DesiredState {
    if renewsNow || mayRenew(at: now) { renewed = now }
    number += 1
    unconfirmedSince = unconfirmedSince ?? now
    var desired = DesiredState()
    desired.number = number
    desired.fileAddresses = routers.virtualAddresses
    desired.fileRoutes = routers.routes
    desired.holdings = routers.indices.compactMap { routers[$0].holding(renewedAt: renewed) }
    held = Set(desired.holdings.map(\.vrid))
    // Routes are repaired only by installing them again.
    let hasRoutes = desired.holdings.contains { !$0.routes.isEmpty }
    let active = routers.indices.lazy.filter { routers[$0].isActive }
    let minLease = active.compactMap { routers[$0].configuration.lease }.min()
    repetition = hasRoutes ? now + Timing.renewal : minLease.map { lease in renewed + lease - Timing.renewal }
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
    isComplete = report.isComplete
    areStalled = false
    confirmed = held
    if !isComplete { repetition = earliest(repetition, now + Timing.renewal) }
  }

  /// Marks the leases as stalled if the kernel's confirmation is overdue.
  ///
  /// - Returns: Whether it is time to send the desired state again.
  mutating func handleDeadline(at now: Instant) -> Bool {
    if let stallTime, stallTime <= now {
      // If this thread is late too, the whole machine has stalled.
      if now - stallTime > Timing.answerTime {
        unconfirmedSince = now
      } else {
        areStalled = true
      }
    }
    return repetition.takeIfDue(at: now)
  }

  /// When a missing confirmation counts as a stall; nil if none can.
  ///
  /// While the kernel has the addresses, this node serves, and a successor would only be a second holder.
  private var stallTime: Instant? {
    guard let since = unconfirmedSince, !areStalled else { return nil }
    let installation = held.isSubset(of: confirmed) ? nil : since + Timing.maxInstallationTime
    return earliest(confirmedEnd, installation).map { max($0, since + Timing.minConfirmationTime) }
  }
}
