// The durations of the protocol between nodes, each with the reason for its value. VRRP's own are in `VirtualRouter`,
// and those on which the proof of the quorum rests are in `QuorumRule`.

import Peers
import RouterTypes
import VRRP

public enum Timing {
  // MARK: Hellos

  /// The minimum time between hellos that are not urgent. Hundreds of virtual routers may change together, each in an
  /// event of its own.
  static let minHelloDistance = Duration.milliseconds(10)
  /// After a change of roles, hellos are repeated once, in case the first ones were lost. Longer than ``answerTime``,
  /// so that the repetition shows whether an answer has arrived.
  static let helloRepetition = Duration.milliseconds(200)
  /// How long to wait so that a member's next regular hello has arrived.
  static let nextHelloWait = PeerTiming.helloInterval * 3 / 2
  /// The minimum time between two replies to one member, unless the advertisement interval needs more of them.
  static let minAnswerDistance = Duration.milliseconds(20)

  /// The minimum time between long hellos, even if they are urgent or replies.
  ///
  /// Each hello describes all virtual routers, 25 to an envelope, and each envelope that arrives can cause a new hello.
  /// Without this limit, a handover of hundreds leaves no CPU time for advertisements. It is zero for a single
  /// envelope, and always less than ``answerTime``.
  static func longHelloDistance(routers: Int) -> Duration {
    minHelloDistance * (routers / 25)
  }

  // MARK: The election

  /// The time within which a member replies to a request, also on a busy host.
  static let answerTime = Duration.milliseconds(150)
  /// A request to take over that has waited longer in a queue is out of date: the holder repeats it with each hello.
  static let maxRequestAge = PeerTiming.helloInterval
  /// How long a node that has yielded tells a member so, if the member does not confirm it.
  static let maxFarewell = Duration.seconds(10)

  /// The minimum time between two replies to other Active Routers, so that forged advertisements cannot make this node
  /// flood its peers.
  static func minReplyDistance(at interval: AdvertisementInterval) -> Duration {
    min(interval.duration / 10, .milliseconds(10))
  }

  // MARK: The handover

  /// The time for the successor's reply in steps 1 and 2. A successor whose kernel hangs gives up by itself before
  /// that.
  static let handoverStepTimeout = maxInstallationTime + .milliseconds(500)
  /// Two nodes are Active for a moment in each handover. For people, a longer time than this is a split brain.
  static let maxOverlap = Duration.seconds(1)
  /// The timeout of step 1 if the holder must leave: time for a hello, its repetition, and the reply.
  static let urgentReadinessTimeout = Duration.milliseconds(500)
  /// A holder waits at most this long after it has sent priority 0. Docker kills a container after 10 s.
  static let maxReleaseTime = Duration.seconds(8)
  /// With `connections: keep`, an old holder serves for at least this time: an intercontinental handshake and a
  /// request.
  public static let connectionOverlap = Duration.seconds(1)

  /// How long any VRRP router may need to take over, with 20 ms for its advertisement to arrive. RFC 9568 §6.4.2
  static func plainTakeoverTimeout(_ parameters: VirtualRouter.Parameters, afterPriority priority: UInt8) -> Duration {
    let skewTime = parameters.version.maxSkewTime(at: parameters.interval) + .milliseconds(20)
    return priority == 0 ? min(skewTime, maxReleaseTime) : parameters.interval.duration * 3 + skewTime + answerTime
  }

  /// The wait after a failed transfer. It doubles, because each attempt may disturb clients.
  static func handoverBackoff(after previous: Duration?) -> Duration {
    min(max((previous ?? .zero) * 2, .seconds(30)), .seconds(3600))
  }

  // MARK: Fitness

  /// How long a node passes on an admin's `vipctl move`. By then, the member is Active, or cannot be.
  static let pinRequestLifetime = Duration.seconds(3)
  /// When a shared backend recovers, the checks that wait for it on two nodes pass within this time of each other.
  static let recheckMargin = Duration.milliseconds(50)
  /// A holder waits at least this long for the host's own address, which DHCP clients remove and add again. Hellos
  /// bridge the gap.
  static let ownAddressGap = Duration.milliseconds(300)
  /// After this time on VRRP's network, a member that answers for its address has had the time to send a hello too.
  static let acquaintance = PeerTiming.peerTimeout

  // MARK: Leases

  /// The shortest lease. It ends when a peer takes over at the default interval. Leases.md has the measurements of 2,
  /// 3, and 4 s.
  public static let minLease = Duration.seconds(3)
  /// The time that the kernel gets to install the addresses. On a busy host, that may wait for more than half a second.
  static let maxInstallationTime = Duration.seconds(2)
  /// The least time between two renewals. Each one makes the kernel check all addresses that have a lease.
  static let renewal = Duration.milliseconds(500)
  /// A renewal that is performed within this time gets the whole lease. The kernel counts whole seconds.
  static let renewalSlack = Duration.milliseconds(900)
  /// How long the kernel may keep an address after its lifetime, if another address changed shortly before (measured
  /// for both families; `ADDRCONF_TIMER_FUZZ_MAX` in the kernel's net/ipv4/devinet.c).
  static let kernelTardiness = Duration.seconds(1)
  /// The kernel has at least this time to confirm a renewal, also if the lease ends sooner.
  static let minConfirmationTime = Duration.seconds(1)
  /// The time between two probes of a silent holder's kernel while its lease may end. Each moment after that end is an
  /// outage.
  static let leaseProbe = Duration.milliseconds(10)
  /// A kernel that has answered for the addresses may lose several answers within this time.
  static let minProbeSilence = Duration.milliseconds(120)
  /// An address is free if no host has answered for it for this time.
  static let freeAddressProof = Duration.milliseconds(500)
  /// The time without a reply after which an address that another host has had is free. That host may sleep, or be
  /// slow.
  static let vacancyProof = Duration.seconds(10)

  /// The lease of an address. If possible, it has ended before the peer with the highest priority takes over. At
  /// intervals up to a second that is not possible, and the peers wait: see `HolderProbe`.
  public static func lease(_ version: VRRPVersion, at interval: AdvertisementInterval) -> Duration {
    let rest = version.activeDownInterval(of: .addressOwner, at: interval) - kernelTardiness
    return max(minLease, .seconds(rest.components.seconds))
  }

  /// When the kernel of a holder whose vipd no longer runs removes the addresses, counted from its last advertisement.
  /// The last renewal may have been somewhat before that advertisement, or up to an interval after it.
  public static func leaseEnd(_ version: VRRPVersion, at interval: AdvertisementInterval) -> ClosedRange<Duration> {
    let lease = lease(version, at: interval)
    return lease - renewal...lease + kernelTardiness + interval.duration
  }

  // MARK: Announcements

  /// The times from each announcement to the next. A frame may be lost, and another host's announcement may come later
  /// than this node's.
  static let announcementRepetitions: [Duration] = [.milliseconds(200), .seconds(1), .seconds(5)]
  /// The interval of announcements after the repetitions: some routers and switches keep an outdated entry for hours.
  static let announcementRefresh = Duration.seconds(60)
  /// Another Active Router may advertise every 10 ms, but neighbors do not need announcements that often.
  static let minAnnouncementDistance = Duration.milliseconds(50)
  /// Claims within this time are one burst: keepalived announces five times in a row. A predecessor's last one may be
  /// as late.
  static let claimBurst = Duration.milliseconds(200)
  /// DEFEND_INTERVAL of RFC 5227 §2.4
  static let defenseMemory = Duration.seconds(10)
}

extension VirtualRouterConfiguration {
  /// How long the kernel keeps a virtual address that is not renewed; nil for no limit.
  public var lease: Duration? { settings.isLeased ? Timing.lease(settings.version, at: interval) : nil }

  /// After this time without an advertisement, the lease has ended, and the best peer may have taken over.
  var maxAbsence: Duration {
    let bestPeer = families[0].peers.lazy.compactMap(\.healthyPriority).max() ?? .addressOwner
    return max(settings.version.activeDownInterval(of: bestPeer, at: interval), lease ?? .zero)
  }

  /// The time within which a handover to one successor has succeeded or failed.
  public var maxHandoverTime: Duration {
    let steps = Timing.handoverStepTimeout * 2 + Timing.plainTakeoverTimeout(parameters, afterPriority: 1)
    return steps + (quorumRule?.term ?? .zero)
  }
}
