import NetworkTypes
import RouterTypes
import Simulator
import VRRP

/// The checkers' model of the simulated cluster. It is built only from trace events, and has its own priority and
/// preemption rules, so that the checkers do not rely on the code that they check.
///
/// The model is updated with each simulation step. `ClusterModel+Exemptions.swift` says when the guarantees apply.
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
  private(set) var hasSeenUnknownHost = false
  /// The networks on which an unknown host replies to probes for the addresses now.
  private var networksWithUnknownHost: Set<String> = []
  private(set) var stalledUntil = Instant(sinceBoot: .zero)
  /// When the lease of the last holder that seems to reply has ended for sure. Until then, a Backup may wait for it.
  private(set) var leaseEnd = Instant(sinceBoot: .zero)
  /// Until when a holder may be waiting in the prepare step of a handover for a successor that has just died, or
  /// has removed the virtual router too.
  private(set) var readinessEnds: [VRID: Instant] = [:]
  /// When the nodes know for sure that a cut link works again: one hello crosses it, and the next one confirms that.
  /// ElectionRules.md, deaf-holder rule and one-way-link rule
  private(set) var hearingEnd = Instant(sinceBoot: .zero)
  private var hasCutLink: Bool = false
  /// When a holder last fell silent. For three seconds, a standby that was stalled meanwhile still follows it.
  private var lastHolderLoss: Instant?
  /// Until when a holder may wait to retry a transfer that such a standby has declined. ElectionRules.md, handover rule
  private(set) var backoffEnd = Instant(sinceBoot: .zero)
  /// The virtual routers whose holder may put off a failover. See ``mayAwaitChecks(_:)``.
  private(set) var awaitingChecks: [VRID] = []
  public private(set) var longestInterval: Duration
  private(set) var longestDelay: Duration = .zero
  private(set) var compatibility = WireCompatibility()

  public init(_ cluster: SimulatedCluster) {
    nodes = cluster.nodes.map { node in
      let swarmChecks: Set<String> = Set(node.checks.filter(\.value.isQuorum).keys)
      return NodeModel(name: node.name, virtualRouters: node.virtualRouters, swarmChecks: swarmChecks)
    }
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

  /// Whether a standby would take an unknown host's replies for those of a dead holder, until the lease has ended. It
  /// needs the VRRP network to find out that the holder's host is gone. ElectionRules.md, lease-wait rule
  func isMisledByUnknownHost(_ node: NodeModel, _ vrid: VRID) -> Bool {
    guard node.isRunning, isIsolated(node, vrid), let addresses = node.configuration(of: vrid)?.addresses else {
      return false
    }
    return addresses.compactMap(\.interface).contains(where: networksWithUnknownHost.contains)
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

// MARK: - Configurations

extension ClusterModel {
  private mutating func note(_ configurations: [VirtualRouterConfiguration]) {
    vrids = Set(nodes.flatMap { $0.virtualRouters.map(\.vrid) }).sorted()
    noteTimes(of: configurations)
    compatibility.record(configurations)
  }

  private mutating func noteTimes(of configurations: [VirtualRouterConfiguration]) {
    for configuration in configurations {
      longestInterval = max(longestInterval, configuration.interval.duration)
      // Allow for a newly started Backup waiting for a hello before it preempts. Priority 1 alone may only mean that
      // the holder has not heard any other host yet.
      if configuration.preemption.protectsLowerPriority { longestDelay = max(longestDelay, .milliseconds(1200)) }
      if configuration.preemption.delay > .zero {
        longestDelay = max(longestDelay, configuration.preemption.delay + .milliseconds(1200))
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
    compatibility.extend(for: nodes, at: time, until: step.time + worstLatency)
    time = step.time
    for event in step.trace { take(event) }
    if !awaitingChecks.isEmpty { lastDisturbance = time }
    awaitingChecks = vrids.filter(mayAwaitChecks)
  }

  private mutating func take(_ event: TraceEvent) {
    switch event {
    case .incident(.fail): break
    case .polled(let name, let check, let hasPassed): change(name) { $0.runs[check] = hasPassed }
    case .incident(let incident):
      lastDisturbance = time
      if incident.isInterruption { lastInterruption = time }
      networks.apply(incident)
      noteWaits(after: incident)
      take(incident)
    case .noticed(let name, let notice):
      lastDisturbance = time
      let now = time
      if case .reloaded(let configurations) = notice, let node = self[name] {
        compatibility.recordReload(of: node, to: configurations, until: time + worstLatency)
      }
      change(name) { $0.take(notice, at: now) }
      for node in nodes where node.name == name { note(node.virtualRouters) }
    case .transition(let name, let vrid, let transition): take(transition, of: name, vrid)
    case .installed(let name, let vrid, let addresses):
      change(name) { $0.installed[vrid, default: []].formUnion(addresses) }
    case .removed(let name, let vrid, let addresses), .expired(let name, let vrid, let addresses),
      .taken(let name, let vrid, let addresses):
      if let node = self[name], node.hasOrphanedAddresses || node.hasAbandonedAddresses { lastDisturbance = time }
      change(name) { $0.installed[vrid, default: []].subtract(addresses) }
    case .script(let name, let vrid, let role): change(name) { $0.scriptRuns[vrid, default: []].append(role) }
    case .learned(let client, let address, let node):
      neighbors[client, default: [:]][address] = node
    case .handover(let name, let vrid, let isPreparing, let isTransferring):
      change(name) { if isTransferring { $0.transferring.insert(vrid) } else { $0.transferring.remove(vrid) } }
      change(name) { if isPreparing { $0.preparing.insert(vrid) } else { $0.preparing.remove(vrid) } }
      if isTransferring, let loss = lastHolderLoss, time - loss < .seconds(3), stalledUntil > loss {
        backoffEnd = time + .milliseconds(32_500)
      }
      if !isPreparing {
        readinessEnds[vrid] = readinessEnds[vrid].map { min($0, time) }
      } else if time - lastInterruption < .seconds(3)
        || self[name]?.removed.contains(where: { $0.vrid == vrid }) == true
      {
        readinessEnds[vrid] = time + .milliseconds(2500)
      }
    case .sent, .named, .moved, .discarded, .announced, .spinning, .followed:
      break
    }
  }

  private mutating func noteWaits(after incident: ExternalEvent) {
    switch incident {
    case .cut: hasCutLink = true
    case .heal: if exchange(&hasCutLink, with: false) { hearingEnd = time + .seconds(2) }
    case .crash(let name), .kill(let name), .freeze(let name), .linkDown(let name):
      if self[name]?.active.isEmpty == false { lastHolderLoss = time }
    default: break
    }
  }

  private mutating func take(_ transition: Transition, of name: String, _ vrid: VRID) {
    let now = time
    // A holder that was removed from a peer's configuration is replaced after a minute. Count that late takeover as a
    // new disturbance.
    if transition.to == .active, nodes.contains(where: { $0.active[vrid] != nil && !isNamedByAll($0, vrid) }) {
      lastDisturbance = now
    }
    if let node = self[name], node.isStopping, transition.to == .initialize, node.installed[vrid]?.isEmpty == false {
      // The node stops without a successor, so its addresses stay until their lease expires, as if vipd had been
      // killed.
      lastDisturbance = now
      leaseEnd = now + longestLease
      change(name) { node in
        node.wasKilled = true
        node.hasLeftAddresses = true
        node.abandoned.insert(vrid)
        // The process exits once it has released its last virtual router.
        node.isStopping = node.active.keys.contains { $0 != vrid }
      }
    }
    change(name) { $0.active[vrid] = transition.to == .active ? now : nil }
  }

  private mutating func take(_ incident: ExternalEvent) {
    switch incident {
    case .start(let name), .startPlain(let name):
      change(name) { node in
        node.hasPower = true
        node.isPlainPeer = incident == .startPlain(name)
      }
    case .crash(let name):
      let held = self[name]?.active.keys.map(\.self) ?? []
      change(name) { $0.losePower() }
      let isAwaited = held.contains { vrid in nodes.contains { isMisledByUnknownHost($0, vrid) } }
      if isAwaited { leaseEnd = time + longestLease }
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
    case .route(let name, let isThere): change(name) { $0.hasLostRoute = !isThere }
    case .overrule(let name):
      change(name) { if $0.isRunning, !$0.lacksControl, !$0.unrouted.isEmpty { $0.hasLostRoute = false } }
    case .port, .spoofingFilter, .fail: break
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
    case .unknownHost: take(incident, on: networks.names[0])
    case .stop, .drain, .move, .resume, .flush, .tracker, .cut, .block, .partition, .heal, .quality, .linkQuality: break
    }
  }

  private mutating func take(_ incident: ExternalEvent, on network: String) {
    lastNetworkFault = time
    switch incident {
    case .linkDown(let name) where network != networks.names[0]: change(name) { $0.downLinks.insert(network) }
    case .linkUp(let name) where network != networks.names[0]: change(name) { $0.downLinks.remove(network) }
    case .newHardwareAddress(let name): forgetNeighbor(name, on: network)
    case .attack(_, let duration) where network != networks.names[0]: attackEnd = max(attackEnd, time + duration)
    case .unknownHost(let isThere):
      hasSeenUnknownHost = true
      if isThere { networksWithUnknownHost.insert(network) } else { networksWithUnknownHost.remove(network) }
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
      nodes[index].recordLink(at: time)
    }
  }
}

extension ExternalEvent {
  fileprivate var isInterruption: Bool {
    switch self {
    case .start, .startPlain, .crash, .kill, .stop, .drain, .move, .resume, .overrule, .flush, .manual, .tracker, .port,
      .spoofingFilter, .route, .reload,
      .fail:
      false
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
    case .incident(.fail), .polled: false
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
