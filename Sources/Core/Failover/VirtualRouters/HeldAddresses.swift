import NetworkTypes
import Peers
import RouterTypes
import VRRP

/// One virtual router's addresses on this host: what the kernel has been asked for and has confirmed, what it has
/// refused, and when the addresses are announced next.
struct HeldAddresses: Sendable {
  /// The progress of installing the addresses. Hellos report it, because the steps of a handover depend on it.
  ///
  ///     idle ─▶ (checking ─▶ ready) ─▶ installing ─▶ installed ─▶ idle or leftToLease
  enum KernelState: Equatable {
    case idle
    /// The holder has asked this node to prepare for a handover, and the reconciler has not responded yet.
    case checking
    /// The reconciler has responded, so this node can take over.
    case ready
    case installing
    case installed
    /// vipd has stopped without a successor, and the kernel keeps the addresses until `end`. That avoids an outage if
    /// vipd is restarted on all nodes at once.
    case leftToLease(end: Instant)
  }

  private(set) var kernel = KernelState.idle
  var failures = AddressFailures()
  /// When to repeat the announcements; nil unless this node is the holder.
  private var announcements: AnnouncementSchedule?
  /// Whether a blocked switch port may have dropped announcements that this holder has not repeated yet.
  private var hasLostAnnouncements = false

  /// Whether the state changes with the reconciler's next report.
  var awaitsKernel: Bool { kernel == .checking || kernel == .installing }

  var isLeftToLease: Bool {
    if case .leftToLease = kernel { true } else { false }
  }

  // MARK: The kernel

  /// Performs the prepare step of a handover, on the successor. It sends the reconciler a request that changes nothing,
  /// to find a thread or a kernel that hangs before any address moves.
  ///
  /// - Parameter isRequested: whether a holder is asking this node to prepare.
  mutating func checkKernel(isRequested: Bool, _ outbox: inout Outbox) {
    switch kernel {
    case .idle where isRequested:
      kernel = .checking
      outbox.request(.desiredState)
    case .checking where !isRequested, .ready where !isRequested: kernel = .idle
    default: break
    }
  }

  /// Asks the kernel for the addresses, because this node has become the holder.
  ///
  /// - Parameter areInstalled: whether the kernel still has them from before a restart of vipd.
  mutating func acquire(areInstalled: Bool, _ outbox: inout Outbox) {
    kernel = areInstalled ? .installed : .installing
    outbox.request(.desiredState)
  }

  /// Gives up the addresses, because this node is no longer the holder.
  ///
  /// - Parameter mayLeaveToLease: whether the kernel may keep them until their lease ends, if no peer is going to take
  ///   over.
  mutating func release(mayLeaveToLease: Bool, _ inputs: RouterInputs, _ outbox: inout Outbox, at now: Instant) {
    announcements = nil
    hasLostAnnouncements = false
    kernel = .idle
    outbox.request(.desiredState)
    let configuration = inputs.configuration
    guard mayLeaveToLease, configuration.isLeased, !inputs.members.hasStandby(at: now) else { return }
    // With a very long interval, remove the addresses anyway. vipd then stops waiting before a plain peer's timer
    // expires, so that peer may still take over.
    let havePlainPeersHadTime = configuration.version.maxSkewTime(at: configuration.interval) < Timing.maxReleaseTime
    if havePlainPeersHadTime { kernel = .leftToLease(end: now + Timing.minLease + Timing.renewalSlack) }
  }

  /// Records a report of the reconciler.
  mutating func record(_ outcome: KernelReport.Outcome?, hasAddresses: Bool, isHolder: Bool, at now: Instant) {
    if kernel == .checking { kernel = .ready }
    if kernel == .installing, hasAddresses { kernel = .installed }
    guard let outcome, isHolder else { return }
    failures.recordRoutes(failures: outcome.routeFailures)
    guard let refusals = outcome.refusals else { return }
    failures.recordInstallation(refusals: refusals, at: now)
    if case .removed = outcome.repair { failures.countLoss() }
  }

  // MARK: Announcements
  //
  // Each `take…` function returns whether the caller must announce the addresses now, and counts that as done.

  var nextAnnouncementAt: Instant? { announcements?.next }

  mutating func recordFirstAnnouncement(at now: Instant) { announcements = AnnouncementSchedule(announcedAt: now) }

  mutating func scheduleAnnouncement(at time: Instant) { announcements = AnnouncementSchedule(dueAt: time) }

  mutating func recordLostAnnouncements() { hasLostAnnouncements = true }

  mutating func repeatLostAnnouncements(at now: Instant) {
    guard hasLostAnnouncements else { return }
    hasLostAnnouncements = false
    scheduleAnnouncement(at: now)
  }

  mutating func takeDueAnnouncement(at now: Instant) -> Bool { announcements?.takeIfDue(at: now) == true }

  /// Records that another VRRP router has been Active too. Returns whether the caller should announce the addresses
  /// now.
  mutating func takeAnnouncementAgainstSecondHolder(at now: Instant) -> Bool {
    announcements?.conflict(at: now) == true
  }

  /// Records that a host has claimed the addresses without speaking VRRP. Returns whether the caller should announce
  /// them now.
  mutating func takeAnnouncementAgainstConflict(at now: Instant) -> Bool { announcements?.defend(at: now) == true }
}
