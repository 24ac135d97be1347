// Detects that the host's own firewall blocks advertisements, which the kernel reports as a send error. A firewall
// reload does that only briefly, and should not cause a failover, because TCP connections survive it. So refusals count
// only after three advertisement intervals, which is how long any VRRP router waits before it takes over.

import NetworkTypes
import Peers

/// Tracks the consecutive advertisements of one virtual router that the firewall has refused.
struct RefusedSends: Sendable {
  /// Whether three intervals have passed without a successful send.
  private(set) var areLasting = false
  private var firstRefusal: Instant?
  private var wasLastSendRefused = false

  /// Records an attempt to send, and resets the state if the previous attempt succeeded. The kernel reports only
  /// failures, so a send is known to have succeeded only if no refusal has arrived by the next one.
  mutating func recordSend() {
    if !wasLastSendRefused { self = RefusedSends() }
    wasLastSendRefused = false
  }

  mutating func recordRefusal(interval: Duration, at now: Instant) {
    let first = firstRefusal ?? now
    firstRefusal = first
    wasLastSendRefused = true
    let lastSuccess = first - interval
    // Allow for timer jitter, so that the third refusal counts even if the first was a little late. A plain peer would
    // take over before the fourth.
    let jitter = interval / 10
    areLasting = now - lastSuccess >= interval * 3 - jitter
  }

  /// Records that the firewall has started or stopped refusing hellos. Resets the state if a hello got through after
  /// the first refused advertisement, because the firewall was then not blocking everything.
  mutating func recordHellos(areRefused: Bool, at now: Instant) {
    guard let firstRefusal else { return }
    let hasHelloPassed = !areRefused || now - firstRefusal > PeerTiming.helloInterval
    if hasHelloPassed { self = RefusedSends() }
  }
}
