// One virtual router on this node: the protocol's state machine, and everything else that the node knows about it.

import NetworkTypes
import TextOutput
import VRRP

package struct Router: Sendable {
  package internal(set) var core: VirtualRouter { didSet { updateNextProbe() } }
  /// Stored, because Swift copies the whole virtual router to compute a property.
  package internal(set) var vrid: VRID

  // MARK: Participation

  package internal(set) var health: EffectivePriority
  var damping: FlapDamping
  /// The network problem that keeps this node from participating.
  var hostBlocker: Blocker?
  var drain: Drain?
  /// Whether this node became Active before it had received anything on VRRP's network.
  var blindness: Blindness? { didSet { updateChore() } }
  /// Set while a holder resumes after a restart: trackers without a result count as up, as before the restart. Otherwise the node
  /// would release the addresses and take them back a moment later.
  var isResuming = false
  /// When this node, which an admin has chosen, must be Active.
  var choiceEnd: Instant? { didSet { updateChore() } }
  /// Whether it was chosen before vipd was restarted, and is not Active yet.
  var hasOldChoice = false
  /// Whether this node leaves the addresses to any other node that can hold them.
  var hasResigned = false
  /// Set when the file no longer has this virtual router, or no longer has this node in it. It is deleted after it
  /// has released the addresses.
  package internal(set) var isRemoved = false

  // MARK: Addresses

  /// Its interfaces on this host. If there are none now, the last ones: addresses may still have to be removed there.
  package internal(set) var placement: Placement?
  /// Why it has no usable interfaces now.
  var displacement: Blocker?
  /// The addresses that this node installed, not those that the host already had.
  var installed: [PlacedAddress] = []
  /// When the lease was last renewed too late, so that the kernel had removed the addresses.
  var renewedLate: Instant?
  var routes = RouteState() { didSet { updateChore() } }
  var installFailure: InstallFailure? { didSet { updateChore() } }
  package internal(set) var losses = AddressLosses() { didSet { updateChore() } }
  /// When a holder stops waiting for the host's own address.
  var ownAddressDeadline: Instant? { didSet { updateChore() } }
  /// After a planned move to another node, vipd does not end before this time, so that handshakes can finish.
  var handoverEnd: Instant? { didSet { updateChore() } }

  // MARK: Other nodes

  /// Nil unless the holder needs a majority.
  package internal(set) var majority: Majority?
  /// Other nodes that advertise this virtual router.
  package internal(set) var senders: [Sender] = []
  /// The checksum form to use for the group: the last one received there.
  var groupForm: ChecksumForm?
  /// Set while this node asks a member to take over.
  var offer: Offer?
  /// The member that may take over, and since when.
  var consent: (successor: IPAddress, time: Instant)?
  /// What the last advertisement said.
  var said: (priority: AdvertisedPriority, interval: AdvertisementInterval)?
  /// Whether a member has been Active since this node first said that.
  var hasSuccessor = false
  /// When this node last asked for a holder.
  var asked: Instant?
  /// When another host last answered for the addresses.
  var answered: Instant?
  /// That of the last signed advertisement.
  var lastSequence: SignatureSequence?
  /// When this node asks next, if it is a Backup that receives no advertisements.
  private(set) var nextProbe: Instant?
  var leaseWatch: LeaseWatch? { didSet { updateNextProbe() } }
  /// When this node asks next whether a silent holder's lease has ended.
  private(set) var nextLeaseProbe: Instant?
  package internal(set) var splitBrain = SplitBrain() { didSet { updateChore() } }
  /// The one-way links that were last reported.
  var reportedLinks: [OneWayLink] = []
  /// Number of advertisements from other Active Routers since this node became Active.
  package internal(set) var competingAdvertisements = 0
  var followers = FollowerProgress()
  /// When to run the programs again, because those of another node may have finished later.
  package internal(set) var repetitions: [Instant] = [] { didSet { updateChore() } }

  package internal(set) var statistics: RouterStatistics

  /// The earliest deadline of the properties above that ``Node`` handles.
  private(set) var nextChore: Instant?
  /// The earliest deadline of all. Stored, because there may be hundreds of virtual routers, and all are checked
  /// after each event.
  private(set) var nextDeadline: Instant?

  init(_ configuration: VirtualRouterConfiguration, since now: Instant) {
    core = VirtualRouter(configuration: configuration)
    vrid = configuration.vrid
    health = EffectivePriority(of: configuration, trackers: [:])
    damping = FlapDamping(since: now)
    statistics = RouterStatistics(since: now)
  }

  package var configuration: VirtualRouterConfiguration { core.configuration }
  /// Whether it was removed from the file and has released its addresses. It may still serve connections.
  package var hasLeft: Bool { isRemoved && core.state == .initialize }
  /// Whether it neither participates nor has a move to finish.
  var isIdle: Bool { core.state == .initialize && handoverEnd == nil && majority?.hasReleased != false }
  package var isActive: Bool { if case .active = core.state { true } else { false } }
  /// Whether it waits for another node to take over.
  var isLeaving: Bool { if case .active(let active) = core.state { active.isLeaving } else { false } }

  /// When to ask for a holder: four times in the last interval before this node would take over, without Skew_Time, so that all
  /// Backups ask at the same times.
  mutating func updateNextProbe() {
    defer { updateNextDeadline() }
    (nextProbe, nextLeaseProbe) = (nil, nil)
    guard case .backup(let backup) = core.state, backup.expectation == .silence else { return }
    if let heard = backup.activeRouter?.heard, core.configuration.isLeased {
      let begin = heard + core.configuration.leaseEnd(at: backup.activeAdverInterval).lowerBound
      nextLeaseProbe = leaseWatch?.heard == heard ? leaseWatch?.next : begin
    }
    let interval = backup.activeAdverInterval.duration
    let end = backup.activeDownTimer - core.skewTime(backup.activeAdverInterval)
    let last = end - interval
    let next = asked.map { max(last, $0 + interval / 4) } ?? last
    if next < end { nextProbe = next }
  }

  /// Whether this node must not take over yet: it did not run when it should have asked for a holder, and has not asked since it last
  /// received an advertisement or an answer.
  func mustAsk(at now: Instant) -> Bool {
    guard let nextProbe, nextProbe <= now, case .backup(let backup) = core.state else { return false }
    // The answer to a late question needs time too.
    let margin = min(now - nextProbe, backup.activeAdverInterval.duration / 4)
    guard backup.activeDownTimer <= now + margin else { return false }
    let heard = max(core.activeRouter?.heard ?? backup.began, answered ?? backup.began)
    return asked.map { $0 <= heard } ?? true
  }

  private mutating func updateNextDeadline() {
    nextDeadline = earliest(core.nextDeadline, nextChore, nextProbe, nextLeaseProbe)
  }

  private mutating func updateChore() {
    nextChore = earliest(
      installFailure?.retry, losses.retreat?.end, ownAddressDeadline, handoverEnd, splitBrain.present?.end,
      repetitions.first, routes.nextReview, blindness?.end, choiceEnd)
    updateNextDeadline()
  }

  /// Restarts with another transport, version, or own address. Keeps the counters.
  mutating func restart(with configuration: VirtualRouterConfiguration) {
    let isChosen = core.isChosen
    core = VirtualRouter(configuration: configuration)
    core.isChosen = isChosen
    vrid = configuration.vrid
    health = EffectivePriority(of: configuration, trackers: [:])
    hostBlocker = nil
    isResuming = false
    hasResigned = false
    isRemoved = false
    placement = nil
    installFailure = nil
  }
}

/// A virtual address from the file, and how it is installed on this host.
struct PlacedAddress: Sendable, Hashable {
  var address: VirtualAddress
  var place: AddressPlacement
}

/// Counters of one virtual router, and its last transition.
package struct RouterStatistics: Sendable {
  private var ipv4 = Traffic()
  private var ipv6 = Traffic()
  /// When it entered its state.
  package var since: Instant
  package var transitions = 0
  /// The last change of state; nil before the first.
  package var lastTransition: Transition?

  package struct Traffic: Sendable {
    /// Advertisements of which at least one copy left the host.
    package var sent = 0
    /// Advertisements that passed all receive checks.
    package var received = 0
    package var announcements = 0
    /// Why the last advertisement could not be sent; nil if it was sent.
    package var sendFailure: Problem?
    package var discarded: [DiscardReason: Int] = [:]
  }

  init(since: Instant) { self.since = since }

  package subscript(family: IPFamily) -> Traffic {
    get { family == .ipv4 ? ipv4 : ipv6 }
    _modify { if family == .ipv4 { yield &ipv4 } else { yield &ipv6 } }
  }
}
