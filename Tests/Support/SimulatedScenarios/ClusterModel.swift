import NetworkTypes
import RouterTypes
import Simulator
import VRRP

/// The checkers' model of the simulated cluster. It is built only from trace events, and has its own priority and
/// preemption rules, so that the checkers do not rely on the code that they check.
///
/// The model is updated with each simulation step. Most guarantees hold only some time after a fault, so the model also
/// tells the checkers when they apply:
/// - A *disturbance* is anything that may cause an election, such as an injected fault, or a node noticing one.
/// - The cluster is *quiet* once the network works and no fault is still in progress; see `quietSince`.
/// - It is *settled* once it has been quiet for long enough to finish any election; see `settlingTime`.
///
/// The *VRRP network* carries the advertisements. The virtual addresses may be on other networks.
public struct ClusterModel: Sendable {
  public private(set) var nodes: [NodeModel]
  /// All VRIDs that any node has in its configuration.
  public private(set) var vrids: [VRID] = []
  public let clients: [String]
  /// The node that each client's neighbor table has for each address.
  public private(set) var neighbors: [String: [IPAddress: String]] = [:]
  public private(set) var time = Instant(sinceBoot: .zero)
  /// When an event was last injected, a node last noticed one, or a delayed effect such as a lease expiry occurred.
  public private(set) var lastDisturbance = Instant(sinceBoot: .zero)
  /// When the network last changed, or a process or host last stopped or continued.
  public private(set) var lastInterruption = Instant(sinceBoot: .zero)
  /// The simulated networks and the state of their links.
  private(set) var networks: NetworkModel { didSet { calmPeriods.note(networks.carriesFrames, at: time) } }
  /// The periods in which the networks delivered all frames, except perhaps VRRP.
  private var calmPeriods = [Period(begin: Instant(sinceBoot: .zero))]
  /// When the last attack ends.
  private(set) var attackEnd = Instant(sinceBoot: .zero)
  /// When the last attack on the VRRP network ends. Only an attacker on that network can forge advertisements.
  private(set) var forgeryEnd = Instant(sinceBoot: .zero)
  /// When an event last targeted one specific network; nil if none has.
  private(set) var lastNetworkFault: Instant?
  /// Whether an unknown host has replied to probes for the addresses. If vipd is down on some node, standbys may
  /// mistake those replies for that node's unexpired lease.
  private var hasSeenUnknownHost = false
  private(set) var stalledUntil = Instant(sinceBoot: .zero)
  /// When the last killed vipd's lease has ended for sure. Until then, a Backup may wait for it.
  private var leaseEnd = Instant(sinceBoot: .zero)
  /// Until when a holder may be waiting in the prepare step of a handover for a successor that has just died.
  private var readinessEnd = Instant(sinceBoot: .zero)
  public private(set) var longestInterval: Duration
  private var longestDelay: Duration = .zero
  private var allWireSettings: [VRID: Set<WireSettings>] = [:]
  private var vridsWithMixedWireSettings: [VRID] = []
  private var incompatibilities: [VRID: Instant] = [:]

  public struct NodeModel: Sendable {
    public var name: String
    /// The virtual routers in the configuration that vipd uses on this node.
    public var virtualRouters: [VirtualRouterConfiguration]
    /// The virtual routers that a reload has removed. A holder continues to serve them until it has a successor.
    public var removed: [VirtualRouterConfiguration] = []
    public var hasPower = false { didSet { hasBooted = hasBooted || hasPower } }
    private(set) var hasBooted = false
    public var isRunning = false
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
    fileprivate var linkedPeriods: [Period] = []
    /// Whether vipd believes that the link is up. This can lag behind ``hasLink``.
    public var knowsLink = true
    /// The tracker results that vipd knows of.
    public var trackers: [String: Bool] = [:]
    /// For each virtual router, until when this node may not preempt a healthy holder, because it has failed
    /// repeatedly.
    fileprivate(set) var dampedUntil: [VRID: Instant] = [:]
    /// The roles for which the notify script has started, in order.
    public var scriptRuns: [VRID: [String]] = [:]
    /// When the node became Active, for each virtual router in which it is Active now.
    public var active: [VRID: Instant] = [:]
    /// The virtual routers that are in the prepare step of a handover, during which the node still advertises its
    /// previous priority.
    public var preparing: Set<VRID> = []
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

    public func configuration(of vrid: VRID) -> VirtualRouterConfiguration? {
      virtualRouters.first { $0.vrid == vrid }
    }
  }

  public init(_ cluster: SimulatedCluster) {
    nodes = cluster.nodes.map { NodeModel(name: $0.name, virtualRouters: $0.virtualRouters) }
    clients = cluster.clients
    networks = NetworkModel(cluster)
    longestInterval = .zero
    for node in nodes { note(node.virtualRouters) }
  }

  public var worstLatency: Duration { networks.worstLatency }

  public subscript(name: String) -> NodeModel? { nodes.indices.first { nodes[$0].name == name }.map { nodes[$0] } }

  /// Whether vipd cannot be expected to have the right addresses now: it was killed, is frozen or hung, or has only
  /// just resumed. True for all nodes during a stall.
  public func isAbsent(_ node: NodeModel) -> Bool {
    node.wasKilled || node.isFrozen || node.isHanging || node.lastThaw == time || time <= stalledUntil
  }

  /// The Active nodes, including frozen ones, which may still have the addresses.
  public func active(_ vrid: VRID) -> [String] { nodes.filter { $0.active[vrid] != nil }.map(\.name) }

  /// Whether the node has lost its link to the VRRP network, while all its virtual addresses are on other interfaces.
  /// An isolated holder keeps the addresses until another host claims them.
  public func isIsolated(_ node: NodeModel, _ vrid: VRID) -> Bool {
    !node.knowsLink && node.configuration(of: vrid)?.addresses.allSatisfy { $0.interface != nil } == true
  }

  /// Whether two nodes were on the VRRP network together for long enough to exchange hellos. Until then, they cannot
  /// recognize each other on other networks.
  public func haveMet(_ one: NodeModel, _ other: NodeModel) -> Bool {
    one.linkedPeriods.contains { mine in
      other.linkedPeriods.contains { theirs in
        calmPeriods.contains { calm in
          [mine, theirs, calm].map { $0.end ?? time }.min()! - [mine, theirs, calm].map(\.begin).max()! >= .seconds(2)
        }
      }
    }
  }

  /// Whether a node has been on the VRRP network long enough to know which members run another VRRP implementation.
  func knowsOthers(_ node: NodeModel) -> Bool {
    node.linkedPeriods.contains { ($0.end ?? time) - $0.begin >= .seconds(3) }
  }

  /// The nodes at which a client could reach an address of this virtual router.
  public func holders(_ vrid: VRID) -> [String] {
    nodes.filter { node in
      node.hasPower && node.installed[vrid]?.contains { hasLink(node, on: $0.interface) } == true
    }.map(\.name)
  }
}

// MARK: - Nodes that discard each other's advertisements

extension ClusterModel {
  /// Whether two nodes accept each other's advertisements for this virtual router. They do not while a cluster is
  /// changed to another version or transport, one node after the other. Until all nodes have changed, each group elects
  /// its own holder.
  public func areCompatible(_ one: NodeModel, _ other: NodeModel, _ vrid: VRID) -> Bool {
    guard let mine = one.configuration(of: vrid), let theirs = other.configuration(of: vrid) else { return false }
    return mine.wireSettings == theirs.wireSettings
  }

  /// Whether two nodes can agree on one holder through hellos, even if their wire settings are incompatible. That
  /// requires a virtual address that both have configured.
  public func understandDirectly(_ one: String, _ other: String, _ vrid: VRID) -> Bool {
    guard let mine = self[one]?.configuration(of: vrid), let theirs = self[other]?.configuration(of: vrid) else {
      return false
    }
    // Other clusters may have the same link-local address, so it does not count.
    let shared = mine.addresses.filter { !$0.address.ip.isLinkLocal && theirs.addresses.contains($0) }
    return !shared.isEmpty
  }

  /// The participating nodes, grouped by whose advertisements they accept.
  public func electorates(_ vrid: VRID) -> [[String]] {
    var electorates: [[NodeModel]] = []
    for node in nodes where effectivePriority(node, vrid) != nil {
      if let index = electorates.firstIndex(where: { areCompatible($0[0], node, vrid) }) {
        electorates[index].append(node)
      } else {
        electorates.append([node])
      }
    }
    return electorates.map { $0.map(\.name) }
  }

  /// Whether an advertisement that arrives now may legitimately be discarded, because the nodes' wire settings are
  /// incompatible, or were when it was sent.
  public func mayMisunderstand(_ vrid: VRID) -> Bool { incompatibilities[vrid].map { time <= $0 } ?? false }

  /// When two running nodes last discarded each other's advertisements; nil if they never did.
  public func lastIncompatibility(_ vrid: VRID) -> Instant? { incompatibilities[vrid] }

  /// Extends the time in which advertisements may be discarded, if wire settings were incompatible before this step.
  /// Such advertisements may still be in flight, or queued for a frozen node.
  private mutating func noteIncompatibilities(until now: Instant) {
    let isAnyFrozen = nodes.contains(where: \.isFrozen)
    for vrid in vridsWithMixedWireSettings {
      let allWireSettings = nodes.filter { $0.isRunning || $0.isStopping }.compactMap { node in
        (node.configuration(of: vrid) ?? node.removed.first { $0.vrid == vrid })?.wireSettings
      }
      let isDivided = allWireSettings.dropFirst().contains { $0 != allWireSettings[0] }
      if isDivided || (isAnyFrozen && mayMisunderstand(vrid)) { incompatibilities[vrid] = now + worstLatency }
    }
  }

  /// Tolerates discarded advertisements briefly after a reload changes a node's wire settings. Advertisements with the
  /// old settings may still be in flight, even from a node that has since stopped.
  private mutating func noteChangedWireSettings(_ name: String, _ notice: TraceEvent.Notice) {
    guard case .reloaded(let configurations) = notice, let node = self[name] else { return }
    for new in configurations {
      guard let old = node.configuration(of: new.vrid), old.wireSettings != new.wireSettings else { continue }
      incompatibilities[new.vrid] = time + worstLatency
    }
  }

  /// Records which VRIDs have ever had differing wire settings. Only those are compared at each step, because comparing
  /// all would be slow.
  private mutating func noteWireSettings(of configurations: [VirtualRouterConfiguration]) {
    for configuration in configurations {
      allWireSettings[configuration.vrid, default: []].insert(configuration.wireSettings)
    }
    vridsWithMixedWireSettings = allWireSettings.filter { $0.value.count > 1 }.keys.sorted()
  }
}

/// The settings that must match for two routers to accept each other's advertisements: RX-2, RX-10, RX-11.
private struct WireSettings: Sendable, Hashable {
  var version: VRRPVersion
  var transport: Transport
  /// The interval and the password must match only in version 2. They are nil in version 3.
  var interval: AdvertisementInterval?
  var password: SimplePassword?
}

extension VirtualRouterConfiguration {
  fileprivate var wireSettings: WireSettings {
    switch settings.version {
    case .v2:
      WireSettings(version: settings.version, transport: settings.transport, interval: interval, password: password)
    case .v3: WireSettings(version: settings.version, transport: settings.transport)
    }
  }
}

// MARK: - Settling

extension ClusterModel {
  /// Whether all nodes can exchange hellos, even if VRRP is blocked, and no attacker or manually added address
  /// interferes.
  public var carriesFrames: Bool {
    networks.carriesFrames && time > attackEnd
      && !nodes.contains {
        !$0.hasLink || !$0.downLinks.isEmpty || $0.hasManualAddresses
      }
  }

  /// Whether a node is short of CPU time.
  public var isStalled: Bool { time < stalledUntil }

  /// Whether the networks deliver all frames, including VRRP. If not, a holder may renew its lease after its peers last
  /// heard it advertise.
  public var carriesVRRP: Bool { networks.isWhole }

  /// Whether the nodes have had enough undisturbed time to agree on one holder through hellos, even if VRRP is blocked.
  public func isSettledDirectly(_ vrid: VRID) -> Bool {
    networks.carriesFrames
      && time >= max(lastDisturbance, stalledUntil, attackEnd) + settlingTime + longestLease
      && nodes.allSatisfy { node in
        !node.isFrozen && !node.isHanging && node.downLinks.isEmpty && !node.hasManualAddresses
          && !node.hasOrphanedAddresses && !node.hasOwnTrouble
          && (node.hasLink || isIsolated(node, vrid))
      }
  }

  /// When the last disturbance ended; nil while one is in progress. Examples are an impaired network, a frozen process,
  /// and addresses of a killed vipd whose lease has not expired yet.
  public var quietSince: Instant? {
    guard networks.isWhole, time >= max(stalledUntil, attackEnd), !mayLackNetwork,
      !nodes.contains(where: {
        $0.isFrozen || $0.isHanging || !$0.downLinks.isEmpty || $0.hasOrphanedAddresses
          || $0.hasOwnTrouble || $0.hasFirewall
      })
    else { return nil }
    return max(lastDisturbance, stalledUntil, leaseEnd, attackEnd, networkReviewEnd, lastDampingEnd, readinessEnd)
  }

  /// When a node that had failed repeatedly last got the right to preempt a healthy one.
  private var lastDampingEnd: Instant {
    var last = Instant(sinceBoot: .zero)
    // Iterate by index, because copying the nodes would take a fifth of the run time of randomized simulations.
    for index in nodes.indices {
      for end in nodes[index].dampedUntil.values where end <= time { last = max(last, end) }
    }
    return last
  }

  /// Whether advertisements have been delivered long enough that every node has received one from every Active Router
  /// since `begin`.
  public func hasHeard(since begin: Instant) -> Bool {
    quietSince != nil && time > max(begin, lastInterruption, stalledUntil) + longestInterval + worstLatency
  }

  /// Whether all packets have arrived that were sent before the last disturbance ended.
  public var hasDelivered: Bool { quietSince.map { time > $0 + worstLatency } ?? false }

  /// How long an election can take after the last disturbance.
  ///
  /// In the worst case, an Active Router with a low priority dies, and a Backup notices it (Active_Down_Interval: less
  /// than four intervals). The next Active Router is not the right one either. The right one receives its advertisement
  /// (one interval), may have to wait (`preempt: {after: …}`), receives another one (one interval), and waits for its
  /// Skew_Time (less than one interval).
  public var settlingTime: Duration {
    let mayWait = nodes.indices.contains {
      nodes[$0].hasManualAddresses || !nodes[$0].abandoned.isEmpty && nodes[$0].hasAbandonedAddresses
        || hasSeenUnknownHost && nodes[$0].hasPower && !nodes[$0].isRunning
    }
    let lease = mayWait ? longestLease : .zero
    // Nodes with different versions or transports wait for each other's hellos.
    let hello = vridsWithMixedWireSettings.isEmpty ? .zero : max(.seconds(1), longestInterval) + .milliseconds(100)
    // Allow extra time at short intervals: a successor that still follows an earlier holder takes over only when the
    // request is repeated.
    let elections = max(longestInterval * 9, longestInterval * 4 + .milliseconds(250))
    return elections + Self.helloDistance * 4 + longestDelay + worstLatency * 4 + lease + hello
  }

  /// The minimum time between two hellos. Each step of an election may have to wait this long.
  static let helloDistance: Duration = .milliseconds(10)

  /// How long a Backup may wait for the end of another host's lease, if that is longer than Active_Down_Interval.
  public var longestLease: Duration { max(longestInterval + .seconds(4), longestInterval * 4) }

  /// Whether the settling time has passed.
  public var isSettled: Bool { quietSince.map { time >= $0 + settlingTime } ?? false }

  private mutating func note(_ configurations: [VirtualRouterConfiguration]) {
    vrids = Set(nodes.flatMap { $0.virtualRouters.map(\.vrid) }).sorted()
    noteTimes(of: configurations)
    noteWireSettings(of: configurations)
  }

  private mutating func noteTimes(of configurations: [VirtualRouterConfiguration]) {
    for configuration in configurations {
      longestInterval = max(longestInterval, configuration.interval.duration)
      // Allow for a newly started Backup waiting for a hello before it preempts. Priority 1 alone may only mean that
      // the holder has not heard any other host yet.
      if configuration.preemption.protectsLowerPriority { longestDelay = max(longestDelay, .milliseconds(1200)) }
      if case .after(let delay) = configuration.preemption {
        longestDelay = max(longestDelay, delay + .milliseconds(1200))
      }
      // After VRRP works again, a Backup waits this much longer for the holder's advertisement.
      if configuration.addresses.contains(where: { $0.interface != nil }) {
        longestDelay = max(longestDelay, .seconds(3))
      }
    }
  }
}

// MARK: - Trace events

extension ClusterModel {
  /// Updates the state with the events of one step.
  public mutating func take(_ step: Step) {
    noteIncompatibilities(until: step.time)
    time = step.time
    for event in step.trace { take(event) }
  }

  private mutating func take(_ event: TraceEvent) {
    switch event {
    case .incident(let incident):
      lastDisturbance = time
      if incident.isInterruption { lastInterruption = time }
      networks.apply(incident)
      take(incident)
    case .noticed(let name, let notice):
      lastDisturbance = time
      let now = time
      noteChangedWireSettings(name, notice)
      change(name) { $0.take(notice, at: now) }
      for node in nodes where node.name == name { note(node.virtualRouters) }
    case .transition(let name, let vrid, let transition):
      let now = time
      // A holder that was removed from a peer's configuration is replaced after a minute. Count that late takeover as a
      // new disturbance.
      if transition.to == .active, nodes.contains(where: { $0.active[vrid] != nil && !isNamedByAll($0, vrid) }) {
        lastDisturbance = now
      }
      if let node = self[name], node.isStopping, transition.to == .initialize, node.installed[vrid]?.isEmpty == false {
        // The node stops without a successor, so its addresses stay until their lease expires, as if vipd had been
        // killed.
        (lastDisturbance, leaseEnd) = (now, now + longestLease)
        change(name) { node in
          (node.wasKilled, node.hasLeftAddresses) = (true, true)
          node.abandoned.insert(vrid)
          // The process exits once it has released its last virtual router.
          node.isStopping = node.active.keys.contains { $0 != vrid }
        }
      }
      change(name) { $0.active[vrid] = transition.to == .active ? now : nil }
    case .installed(let name, let vrid, let addresses):
      change(name) { $0.installed[vrid, default: []].formUnion(addresses) }
    case .removed(let name, let vrid, let addresses), .expired(let name, let vrid, let addresses),
      .taken(let name, let vrid, let addresses):
      if let node = self[name], node.hasOrphanedAddresses || node.hasAbandonedAddresses { lastDisturbance = time }
      change(name) { $0.installed[vrid, default: []].subtract(addresses) }
    case .script(let name, let vrid, let role): change(name) { $0.scriptRuns[vrid, default: []].append(role) }
    case .learned(let client, let address, let node):
      neighbors[client, default: [:]][address] = node
    case .handover(let name, let vrid, let isPreparing):
      change(name) { if isPreparing { $0.preparing.insert(vrid) } else { $0.preparing.remove(vrid) } }
      if !isPreparing {
        readinessEnd = min(readinessEnd, time)
      } else if time - lastInterruption < .seconds(3) {
        readinessEnd = time + .milliseconds(2500)
      }
    case .sent, .named, .moved, .discarded, .announced, .spinning, .followed:
      break
    }
  }

  private mutating func take(_ incident: ExternalEvent) {
    switch incident {
    case .start(let name): change(name) { $0.hasPower = true }
    case .crash(let name): change(name) { $0.losePower() }
    case .kill(let name):
      if self[name]?.active.isEmpty == false { leaseEnd = time + longestLease }
      change(name) {
        $0.wasKilled = $0.wasKilled || $0.isRunning || $0.isStopping
        $0.loseProcess()
      }
    case .freeze(let name): change(name) { $0.isFrozen = true }
    case .thaw(let name):
      let now = time
      change(name) {
        $0.isFrozen = false
        $0.lastThaw = now
      }
    case .hang(let name, let isHanging): change(name) { $0.isHanging = isHanging && ($0.isRunning || $0.isStopping) }
    case .port: break
    case .firewall(let name, let isUp): change(name) { $0.hasFirewall = isUp }
    case .linkDown(let name): change(name) { $0.hasLink = false }
    case .linkUp(let name): change(name) { $0.hasLink = true }
    case .stall(_, let duration), .delay(_, let duration): stalledUntil = max(stalledUntil, time + duration)
    case .manual(let name, let isThere): change(name) { $0.hasManualAddresses = isThere && $0.hasPower }
    case .attack(_, let duration):
      attackEnd = max(attackEnd, time + duration)
      forgeryEnd = attackEnd
    case .on(let network, let incident): take(incident, on: network)
    case .reload(_, let configurations): networks.add(configurations)
    case .newHardwareAddress(let name): forgetNeighbor(name, on: networks.names[0])
    case .unknownHost: hasSeenUnknownHost = true
    case .stop, .drain, .move, .resume, .flush, .tracker, .cut, .block, .partition, .heal, .quality,
      .linkQuality:
      break
    }
  }

  private mutating func take(_ incident: ExternalEvent, on network: String) {
    lastNetworkFault = time
    switch incident {
    case .linkDown(let name) where network != networks.names[0]: change(name) { $0.downLinks.insert(network) }
    case .linkUp(let name) where network != networks.names[0]: change(name) { $0.downLinks.remove(network) }
    case .newHardwareAddress(let name): forgetNeighbor(name, on: network)
    case .attack(_, let duration) where network != networks.names[0]: attackEnd = max(attackEnd, time + duration)
    default: take(incident)
    }
  }

  /// Removes the clients' neighbor entries for a node whose hardware address has changed. They are stale until the node
  /// announces its addresses again.
  private mutating func forgetNeighbor(_ name: String, on network: String) {
    let addresses = (self[name]?.installed.values.flatMap(\.self) ?? [])
      .filter { ($0.interface ?? networks.names[0]) == network }.map(\.address.ip)
    for client in clients {
      neighbors[client] = neighbors[client]?.filter { $0.value != name || !addresses.contains($0.key) }
    }
  }

  private mutating func change(_ name: String, _ body: (inout NodeModel) -> Void) {
    for index in nodes.indices where nodes[index].name == name {
      body(&nodes[index])
      let node = nodes[index]
      nodes[index].linkedPeriods.note(node.isRunning && node.knowsLink && !node.isFrozen, at: time)
    }
  }
}

extension ClusterModel.NodeModel {
  fileprivate mutating func take(_ notice: TraceEvent.Notice, at now: Instant) {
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
    case .demoted: break  // `ownTrouble` follows.
    case .ownTrouble(let isThere): hasOwnTrouble = isThere
    }
  }

  fileprivate mutating func losePower() {
    hasPower = false
    hasManualAddresses = false
    wasKilled = false
    installed = [:]
    loseProcess()
  }

  fileprivate mutating func loseProcess() {
    abandoned = Set(installed.filter { !$0.value.isEmpty }.keys)
    isRunning = false
    isStopping = false
    (isFrozen, isHanging) = (false, false)
    active = [:]
    preparing = []
    hasOwnTrouble = false
  }
}

/// A time span in which a condition was true. `end` is nil if it still is.
private struct Period: Sendable {
  var begin: Instant
  var end: Instant?
}

extension [Period] {
  fileprivate mutating func note(_ isSo: Bool, at now: Instant) {
    let wasSo = last.map { $0.end == nil } ?? false
    guard isSo != wasSo else { return }
    if isSo { append(Period(begin: now)) } else { self[count - 1].end = now }
  }
}

extension ExternalEvent {
  fileprivate var isInterruption: Bool {
    switch self {
    case .start, .crash, .kill, .stop, .drain, .move, .resume, .flush, .manual, .tracker, .port, .reload: false
    case .freeze, .thaw, .stall, .delay, .hang, .firewall, .linkDown, .linkUp, .cut, .block, .partition, .heal,
      .quality,
      .linkQuality,
      .newHardwareAddress, .unknownHost, .attack, .on:
      true
    }
  }
}

extension TraceEvent {
  /// Whether the event can cause transitions.
  var isDisturbance: Bool {
    switch self {
    case .incident, .noticed: true
    case .sent, .named, .moved, .discarded, .transition, .installed, .removed, .expired, .taken, .followed,
      .handover, .script,
      .announced, .learned,
      .spinning:
      false
    }
  }

  var isTransition: Bool {
    if case .transition = self { true } else { false }
  }
}
