import NetworkTypes
import RouterTypes
import Simulator
import VRRP

/// What the checkers know about one node, from the trace alone.
public struct NodeModel: Sendable {
  public var name: String
  /// The virtual routers in the configuration that vipd uses on this node.
  public var virtualRouters: [VirtualRouterConfiguration]
  /// The names of the checks that ask for a Swarm's quorum.
  let swarmChecks: Set<String>
  /// The virtual routers that a reload has removed. A holder continues to serve them until it has a successor.
  public var removed: [VirtualRouterConfiguration] = []
  public var hasPower = false { didSet { hasBooted = hasBooted || hasPower } }
  private(set) var hasBooted = false
  public var isRunning = false
  /// Whether another VRRP implementation was started in place of vipd.
  var isPlainPeer = false
  /// vipd was told to stop, and may still serve until a successor takes over.
  public var isStopping = false
  /// Set while the node is drained. True if the drain is forced.
  public var drain: Bool?
  /// The virtual routers that an admin has moved to this node.
  public var pinned: Set<VRID> = []
  /// vipd was killed, or has stopped without a successor, and has not been started again.
  public var wasKilled = false
  /// Whether vipd has shut down cleanly without a successor, leaving its addresses in the kernel until their lease
  /// expires.
  public var hasLeftAddresses = false
  public var isFrozen = false
  /// Whether the thread that changes addresses hangs.
  public var isHanging = false
  public var lastThaw: Instant?
  public var hasLink = true
  /// The networks, other than the VRRP network, on which this node's link is down.
  public var downLinks: Set<String> = []
  /// When vipd ran, and the link was up.
  private(set) var linkedPeriods: [Period] = []
  /// Whether vipd believes that the link is up. This can lag behind ``hasLink``.
  public var knowsLink = true
  /// The tracker results that vipd knows of.
  public var trackers: [String: Bool] = [:]
  /// Whether the latest run of each polled check has passed.
  var runs: [String: Bool] = [:]
  /// For each virtual router, until when this node may not preempt a healthy holder, because it has failed
  /// repeatedly.
  private(set) var dampedUntil: [VRID: Instant] = [:]
  /// The roles for which the notify script has started, in order.
  public var scriptRuns: [VRID: [String]] = [:]
  /// When the node became Active, for each virtual router in which it is Active now.
  public var active: [VRID: Instant] = [:]
  /// The virtual routers that are in the prepare step of a handover, during which the node still advertises its
  /// previous priority.
  public var preparing: Set<VRID> = []
  /// The virtual routers that are in the transfer step of a handover, during which the node's priority does not rise.
  var transferring: Set<VRID> = []
  /// See ``TraceEvent/Notice/unrepaired(_:)``.
  var unrepaired: Set<VRID> = []
  /// See ``TraceEvent/Notice/unrouted(_:)``.
  private(set) var unrouted: Set<VRID> = []
  /// Whether an event has taken the host's default route, and no later one has brought it back, or made vipd forget it.
  var hasLostRoute: Bool = false
  /// See ``TraceEvent/Notice/ownTrouble(_:)``.
  public var hasOwnTrouble = false
  public var hasFirewall = false
  /// When vipd last received anything other than an advertisement.
  public var lastChange = Instant(sinceBoot: .zero)
  public var installed: [VRID: Set<VirtualAddress>] = [:]
  /// The virtual routers whose addresses a previous vipd process left in the kernel. Addresses that are no longer
  /// configured stay until their lease expires.
  public var abandoned: Set<VRID> = []
  /// Whether an admin has added the virtual addresses by hand.
  public var hasManualAddresses = false

  /// Whether vipd was killed and the kernel still has its addresses.
  public var hasOrphanedAddresses: Bool {
    hasPower && !isRunning && !isStopping && installed.contains { !$0.value.isEmpty }
  }

  /// Whether the kernel still has addresses that a killed vipd left behind, and that the new configuration does not
  /// have.
  public var hasAbandonedAddresses: Bool {
    abandoned.contains { vrid in
      let known = configuration(of: vrid)?.addresses ?? []
      return installed[vrid]?.contains { !known.contains($0) } ?? false
    }
  }

  /// Whether vipd cannot control the kernel's addresses: it is frozen or hung, or was killed and has left them.
  var lacksControl: Bool { isFrozen || isHanging || hasOrphanedAddresses }

  /// Whether the host answers probes, although no VRRP daemon runs on it.
  var repliesWithoutVipd: Bool { hasPower && hasLink && !isRunning }

  /// Whether a fault on this node is still in progress, so that the election may not be over.
  var isDisturbed: Bool { lacksControl || hasOwnTrouble || !downLinks.isEmpty }

  /// Whether the node has a reason not to fail back. Its word about a lost route counts only while that is really gone.
  func mayWithholdFailback(_ vrid: VRID) -> Bool {
    let checks: [String] = configuration(of: vrid)?.trackers.map(\.tracker) ?? []
    let isOutsideSwarm: Bool = checks.contains { swarmChecks.contains($0) && trackers[$0] == false }
    return isOutsideSwarm || unrepaired.contains(vrid) || hasLostRoute && unrouted.contains(vrid)
  }

  public func configuration(of vrid: VRID) -> VirtualRouterConfiguration? {
    virtualRouters.first { $0.vrid == vrid }
  }
}

extension NodeModel {
  mutating func recordLink(at now: Instant) { linkedPeriods.note(isRunning && knowsLink && !isFrozen, at: now) }

  mutating func take(_ notice: TraceEvent.Notice, at now: Instant) {
    lastChange = now
    switch notice {
    case .started(let configurations):
      isRunning = true
      isStopping = false
      wasKilled = false
      hasLeftAddresses = false
      virtualRouters = configurations
      removed = []
      knowsLink = hasLink
      trackers = [:]
      dampedUntil = [:]
      unrepaired = []
      unrouted = []
      drain = nil
      hasOwnTrouble = false
    case .stopped:
      isRunning = false
      isStopping = true
    case .tracker(let tracker, let isUp):
      trackers[tracker] = isUp
    case .link(let isUp): knowsLink = isUp
    case .reloaded(let configurations):
      removed = (virtualRouters + removed).filter { old in !configurations.contains { $0.vrid == old.vrid } }
      virtualRouters = configurations
    case .drained(let isForced): drain = isForced
    case .pinned(let vrids): pinned = vrids
    case .damped(let ends): dampedUntil = ends
    case .unrepaired(let vrids): unrepaired = vrids
    case .unrouted(let vrids): unrouted = vrids
    case .demoted: break  // `ownTrouble` follows.
    case .ownTrouble(let isThere): hasOwnTrouble = isThere
    }
  }

  mutating func losePower() {
    hasPower = false
    hasLostRoute = false
    hasManualAddresses = false
    wasKilled = false
    installed = [:]
    loseProcess()
  }

  mutating func loseProcess() {
    abandoned = Set(installed.filter { !$0.value.isEmpty }.keys)
    isRunning = false
    isStopping = false
    isFrozen = false
    isHanging = false
    active = [:]
    preparing = []
    transferring = []
    hasOwnTrouble = false
  }
}
