import Configuration
import NetworkTypes
import RouterTypes
import VRRP

/// Decides which role the hooks of one virtual router should be in, even if vipd hangs or has exited.
///
/// Hooks run in a helper process, and normally follow the target role that vipd sends. But if vipd fails while it is
/// the holder, another node takes over, and vipd cannot tell the hooks. So the Active role is a lease:
/// - Each heartbeat from vipd renews it.
/// - When it expires, the helper switches to a *substitute* role: `fault` if vipd hangs, and `stop` if vipd has exited.
/// - The substitute ends when vipd sends a new target role, or when regular heartbeats return.
struct HookLease: Sendable {
  /// The hooks stay in the Active role for this long after the addresses' lease has expired.
  private static let margin = Duration.milliseconds(500)
  /// vipd is considered responsive if its heartbeats are less than this far apart. It sends two per second.
  private static let maxHeartbeatGap = Duration.seconds(1)

  /// The latest target role that vipd has sent.
  private var target: TargetRole?
  /// The target role that replaces vipd's after the Active role has expired; otherwise nil.
  private(set) var substitute: TargetRole?
  /// Whether an expired Active role may be restored. False if vipd has since sent a target role that the helper
  /// refused, because the stored one is then out of date.
  private var mayResume = true
  private var hasDaemonExited = false
  private var lastHeardAt = Instant(sinceBoot: .zero)
  private var leaseEnd: Instant?

  var effectiveTarget: TargetRole? { substitute ?? target }

  /// When the hooks switch to the substitute role unless the lease is renewed; nil if no switch is pending.
  var deadline: Instant? {
    guard target?.isHolding == true, substitute?.role != substituteRole else { return nil }
    return leaseEnd
  }

  /// The role that follows an expired Active role. A hung vipd may recover, so it causes `fault` rather than `stop`.
  private var substituteRole: ClusterConfiguration.Role { hasDaemonExited ? .stop : .fault }

  // MARK: What vipd does

  mutating func receive(_ new: TargetRole, at now: Instant) {
    target = new
    substitute = nil
    mayResume = true
    renew(at: now)
  }

  mutating func refuseTarget() { mayResume = false }

  /// Renews the lease. The second heartbeat after a stall also restores an expired Active role. The first one does not,
  /// because vipd may be about to report that it has lost the addresses.
  mutating func receiveHeartbeat(at now: Instant) {
    if now - lastHeardAt < Self.maxHeartbeatGap { resume() }
    renew(at: now)
  }

  mutating func daemonExited(at now: Instant) {
    hasDaemonExited = true
    // If the role has already expired, a watchdog has probably killed the hung vipd. Renew the lease, so that a new
    // vipd has time to start before the `stop` hooks run.
    if substitute != nil { renew(at: now) }
  }

  // MARK: Time

  /// Gives vipd time to send a heartbeat after the helper itself has stalled. The whole host may have been paused, in
  /// which case the missing heartbeats do not mean that vipd hangs.
  mutating func excusePause(at now: Instant) {
    leaseEnd = leaseEnd.map { end in max(end, now + Self.maxHeartbeatGap) }
  }

  mutating func expireIfDue(at now: Instant) {
    guard let deadline, deadline <= now, var next = target else { return }
    next.from = substitute == nil ? .active : .initialize
    next.role = substituteRole
    next.peer = nil
    next.reason = "vipd \(hasDaemonExited ? "has exited" : "does not respond"), and the lease has expired"
    next.isDone = false
    next.haveScriptsRun = nil
    substitute = next
  }

  private mutating func renew(at now: Instant) {
    lastHeardAt = now
    leaseEnd = target?.lease.map { lease in now + lease + Self.margin }
  }

  private mutating func resume() {
    guard substitute != nil, mayResume else { return }
    substitute = nil
    target?.isDone = false
  }
}
