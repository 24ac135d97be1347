import NetworkTypes
import Peers
import RouterTypes
import VRRP

/// The durations of the protocol between nodes, each with the reason for its value. VRRP's own are in `VirtualRouter`.
public enum Timing {
  // MARK: Hellos

  /// The minimum time between hellos that are not urgent. Hundreds of virtual routers may change together, each in an
  /// event of its own.
  static let minHelloDistance = Duration.milliseconds(10)
  /// The delay before hellos are repeated after a role change, in case the first ones were lost. It is longer than
  /// ``maxResponseTime``, so that the repeated hellos can report whether any member has responded.
  static let helloRepetition = Duration.milliseconds(200)
  /// How long to wait so that a member's next regular hello has arrived.
  static let nextHelloWait = PeerTiming.helloInterval * 3 / 2
  /// The minimum time between two replies to one member, unless the advertisement interval needs more of them.
  static let minHelloReplyDistance = Duration.milliseconds(20)

  /// The minimum time between long hellos, even if they are urgent or replies.
  ///
  /// Each hello describes all virtual routers, 25 to an envelope, and each envelope that arrives can cause a new hello.
  /// Without this limit, a handover of hundreds leaves no CPU time for advertisements. It is zero for a single
  /// envelope, and always less than ``maxResponseTime``.
  static func longHelloDistance(routers: Int) -> Duration {
    minHelloDistance * (routers / 25)
  }

  // MARK: The election

  /// The time within which a member replies to a request, even on a busy host.
  static let maxResponseTime = Duration.milliseconds(150)
  /// The maximum age of a hello whose request to take over, or to pin, is still obeyed. Older requests may be outdated,
  /// and the sender repeats a valid one in each hello. ``MemberState/maxTakeoverRequestAge`` has the one exception.
  static let maxRequestAge = PeerTiming.helloInterval
  /// How long a former holder keeps reporting in its hellos that it has yielded, if a member does not confirm that.
  static let maxFarewell = Duration.seconds(10)

  /// The minimum time between two replies to other Active Routers, so that forged advertisements cannot make this node
  /// flood its peers.
  static func minReplyDistance(at interval: AdvertisementInterval) -> Duration {
    min(interval.duration / 10, .milliseconds(10))
  }

  // MARK: The handover

  /// How long the holder waits for its successor in the prepare step, and again in the transfer step. It is longer than
  /// ``maxInstallationTime``, so that a successor whose kernel hangs gives up first.
  static let handoverStepTimeout = maxInstallationTime + .milliseconds(500)
  /// How long two nodes may both be Active before the status and the history show a split brain. A shorter overlap is
  /// part of every handover.
  static let maxOverlap = Duration.seconds(1)
  /// The timeout of the prepare step in the first attempt of an urgent handover. It allows for a hello, its repetition,
  /// and the response.
  static let urgentReadinessTimeout = Duration.milliseconds(500)
  /// The longest that a holder waits for a successor after advertising priority 0. It is less than the 10 s after which
  /// Docker kills a stopping container.
  static let maxReleaseTime = Duration.seconds(8)
  /// With `connections: keep`, the minimum time for which a former holder keeps serving. It is long enough for an
  /// intercontinental TCP handshake and a request.
  public static let connectionOverlap = Duration.seconds(1)

  /// How long any VRRP router may need to take over, with 20 ms for its advertisement to arrive. RFC 9568 §6.4.2
  ///
  /// - Parameter afterRelease: whether the holder has advertised priority 0, and not just a lower priority.
  static func plainTakeoverTimeout(_ parameters: VirtualRouter.Parameters, afterRelease: Bool) -> Duration {
    let skewTime = parameters.version.maxSkewTime(at: parameters.interval) + .milliseconds(20)
    return afterRelease ? min(skewTime, maxReleaseTime) : parameters.interval.duration * 3 + skewTime + maxResponseTime
  }

  /// The wait after a failed transfer. It doubles, because each attempt may disturb clients.
  static func handoverBackoff(after previous: Duration?) -> Duration {
    min(max((previous ?? .zero) * 2, .seconds(30)), .seconds(3600))
  }

  // MARK: Fitness

  /// How long a node repeats a `vipctl move` request in its hellos. A target that can take over has done so by then.
  static let pinRequestLifetime = Duration.seconds(3)
  /// How long ``CheckComparison`` waits for this node's check after the rival's has passed. When a shared backend
  /// recovers, the pending checks of both nodes pass within this time of each other.
  static let recheckMargin = Duration.milliseconds(50)
  /// The minimum time that a holder waits for the host's own address, which DHCP clients remove and add again. In the
  /// meantime, the holder's hellos keep the members from taking over.
  static let ownAddressGap = Duration.milliseconds(300)
  /// How long VRRP's network must be up before this node knows which peers run vipd. A peer that replies to probes, but
  /// has sent no hello by then, is persisted as a plain peer.
  static let peerDiscoveryTime = PeerTiming.peerTimeout

  // MARK: Leases

  /// The shortest lease. It ends when a peer takes over at the default interval. With 2 s, a stall of 2 s drops
  /// connections, and a killed vipd leaves a gap of over a second. With 4 s, two hosts have the address for about a
  /// second if the successor runs keepalived, or if its ARP requests do not reach the old holder.
  public static let minLease = Duration.seconds(3)
  /// The time that the kernel gets to install the addresses. On a busy host, the installation may take more than half a
  /// second.
  static let maxInstallationTime = Duration.seconds(2)
  /// The least time between two renewals. Each one makes the kernel check all addresses that have a lease.
  static let renewal = Duration.milliseconds(500)
  /// How late the reconciler may perform a renewal and still get the full lease. Without this slack, any delay would
  /// cost a second, because leases are rounded down to whole seconds.
  static let renewalSlack = Duration.milliseconds(900)
  /// How long the kernel may keep an address after its lifetime, if another address changed shortly before (measured
  /// for both families; `ADDRCONF_TIMER_FUZZ_MAX` in the kernel's net/ipv4/devinet.c).
  static let addressExpirySlack = Duration.seconds(1)
  /// The minimum time that the kernel gets to confirm a renewal, even if the lease ends sooner.
  static let minConfirmationTime = Duration.seconds(1)
  /// The time between two probes of a silent holder's kernel while its lease is about to expire. It is short, because
  /// clients have an outage from the expiry until a standby notices it.
  static let leaseProbe = Duration.milliseconds(10)
  /// The minimum time after a holder's last probe reply before its addresses count as gone. It spans several probes, so
  /// that a few lost replies do not cause a takeover.
  static let minProbeSilence = Duration.milliseconds(120)

  /// The lease of an address. If possible, it has ended before the peer with the highest priority takes over. At
  /// intervals up to a second that is not possible, and the peers wait: see `HolderProbe`.
  public static func lease(_ version: VRRPVersion, at interval: AdvertisementInterval) -> Duration {
    let rest = version.activeDownInterval(of: .addressOwner, at: interval) - addressExpirySlack
    return max(minLease, .seconds(rest.components.seconds))
  }

  /// When the kernel of a holder whose vipd no longer runs removes the addresses, counted from its last advertisement.
  /// The last renewal may have been somewhat before that advertisement, or up to an interval after it.
  public static func leaseEnd(_ version: VRRPVersion, at interval: AdvertisementInterval) -> ClosedRange<Duration> {
    let lease = lease(version, at: interval)
    return lease - renewal...lease + addressExpirySlack + interval.duration
  }

  // MARK: Announcements

  /// The times from each announcement to the next. A frame may be lost, and another host's announcement may come later
  /// than this node's.
  static let announcementRepetitions: [Duration] = [.milliseconds(200), .seconds(1), .seconds(5)]
  /// The interval of announcements after the repetitions: some routers and switches keep an outdated entry for hours.
  static let announcementRefresh = Duration.seconds(60)
  /// The minimum time between announcements in response to another Active Router. That router may advertise every 10
  /// ms, but neighbors do not need announcements that often.
  static let minAnnouncementDistance = Duration.milliseconds(50)
  /// Claims within this time count as one burst, because keepalived sends five announcements in a row. A new holder
  /// also ignores claims for this long, because the previous holder's last announcement may arrive late.
  static let claimBurst = Duration.milliseconds(200)
  /// The period in which a holder defends its addresses only a limited number of times. DEFEND_INTERVAL of
  /// RFC 5227 §2.4
  static let defenseWindow = Duration.seconds(10)
}

extension VirtualRouterConfiguration {
  /// How long the kernel keeps a virtual address that is not renewed; nil for no limit.
  public var lease: Duration? { settings.isLeased ? Timing.lease(settings.version, at: interval) : nil }

  /// An Active Router that sends no advertisement for this time is considered gone.
  public var holderTimeout: Duration { interval.duration * 3 }

  /// The longest stall after which a holder may continue. After a longer time without an advertisement, its lease has
  /// ended, and the best peer may have taken over.
  var maxAbsence: Duration {
    let bestPeer = families[0].peers.lazy.compactMap(\.healthyPriority).max() ?? .addressOwner
    return max(settings.version.activeDownInterval(of: bestPeer, at: interval), lease ?? .zero)
  }

  /// The time within which a handover to one successor has succeeded or failed.
  public var maxHandoverTime: Duration {
    Timing.handoverStepTimeout * 2 + Timing.plainTakeoverTimeout(parameters, afterRelease: false)
  }
}
