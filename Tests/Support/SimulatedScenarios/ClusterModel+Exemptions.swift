// When the checkers' guarantees apply. Most of them hold only some time after a fault:
// - A *disturbance* is anything that may cause an election, such as an injected fault, or a node noticing one.
// - The cluster is *quiet* once the network works and no fault is still in progress; see `quietSince`.
// - It is *settled* once it has been quiet for long enough to finish any election; see `settlingTime`.
//
// An exemption that never ends would turn checkers off unnoticed, so each checker counts its verdicts.

import NetworkTypes
import Simulator
import VRRP

extension ClusterModel {
  /// Whether all nodes can exchange hellos, even if VRRP is blocked, and no attacker or manually added address
  /// interferes.
  public var carriesFrames: Bool {
    guard networks.carriesFrames, time > attackEnd else { return false }
    return nodes.allSatisfy { $0.hasLink && $0.downLinks.isEmpty && !$0.hasManualAddresses }
  }

  /// Whether an attacker has advertised in an absent node's name, so that it seems to run keepalived now.
  func seemsReplaced(_ node: NodeModel) -> Bool { node.linkedPeriods.last?.end.map { $0 < forgeryEnd } ?? false }

  /// Whether a node may take a peer for keepalived. It then takes part only on VRRP's own network.
  func suspectsKeepalived(_ node: NodeModel) -> Bool { nodes.contains { $0.name != node.name && seemsReplaced($0) } }

  /// Whether the addresses have no holder, or a worse one, only because isolated nodes stay out for that reason.
  func lacksOnlySuspiciousNodes(_ vrid: VRID) -> Bool {
    let participants: [NodeModel] = nodes.filter { effectivePriority($0, vrid) != nil }
    let missing: [NodeModel] = active(vrid).isEmpty ? participants : validHolders(vrid).compactMap { self[$0] }
    guard active(vrid).count <= 1, !missing.isEmpty else { return false }
    return missing.allSatisfy { isIsolated($0, vrid) && suspectsKeepalived($0) }
  }

  /// Whether a node is short of CPU time.
  public var isStalled: Bool { time < stalledUntil }

  /// Whether the networks deliver all frames, including VRRP. If not, a holder may renew its lease after its peers last
  /// heard it advertise.
  public var carriesVRRP: Bool { networks.isWhole }

  /// Whether the nodes have had enough undisturbed time to agree on one holder through hellos, even if VRRP is blocked.
  public func isSettledDirectly(_ vrid: VRID) -> Bool {
    guard networks.carriesFrames, time >= lastFaultEnd + settlingTime else { return false }
    return nodes.allSatisfy { node in
      let exchangesHellos = node.hasLink || isIsolated(node, vrid)
      return exchangesHellos && !node.isDisturbed && !node.hasManualAddresses
    }
  }

  /// When the last disturbance ended; nil while one is in progress. Examples are an impaired network, a frozen process,
  /// and addresses of a killed vipd whose lease has not expired yet.
  public var quietSince: Instant? {
    guard networks.isWhole, !isStalled, !isAttacked, !mayLackNetwork, awaitingChecks.isEmpty else { return nil }
    guard !nodes.contains(where: { $0.isDisturbed || $0.hasFirewall }) else { return nil }
    return max(lastFaultEnd, lastWaitEnd)
  }

  /// Whether a holder with a failed polled check may keep the addresses, for one of the three reasons in HealthChecks.md.
  func mayAwaitChecks(_ vrid: VRID) -> Bool {
    guard let index = nodes.indices.first(where: { nodes[$0].active[vrid] != nil }) else { return false }
    guard !nodes[index].runs.isEmpty || nodes[index].trackers[Simulation.instantCheck] == false else { return false }
    let holder = nodes[index]
    let trackers = holder.configuration(of: vrid)?.trackers ?? []
    let down = trackers.map(\.tracker).filter { holder.trackers[$0] == false }
    guard comparesChecks(holder, vrid, down: down) else { return false }
    let stillFailing = down.filter { holder.runs[$0] != true }
    if stillFailing.isEmpty { return true }
    let rivals: [NodeModel] = bestRivals(of: holder, vrid)
    // A pin survives a failure while no other node is healthier.
    if rivals.isEmpty { return holder.pinned.contains(vrid) }
    return rivals.contains { standby in
      // If only some reruns have passed, a standby without a failed check is still better.
      if stillFailing != down, standby.trackers.values.contains(false) { return true }
      // The limit of 254 can make a standby look healthier, although the same checks are down there.
      if down.allSatisfy({ standby.trackers[$0] == false }) { return true }
      // The comparison ignores that limit: a standby is not better if other checks that weigh as much fail there.
      if failedWeight(on: standby, vrid) >= failedWeight(on: holder, vrid) { return true }
      let tolerated = standby.runs.filter { check, hasPassed in !hasPassed && standby.trackers[check] == true }.keys
      let hasSameTrackers = standby.configuration(of: vrid)?.trackers == trackers
      return hasSameTrackers ? tolerated.contains(where: down.contains) : !tolerated.isEmpty
    }
  }

  /// The total weight of the trackers that are down on a node, except those whose latest run has passed.
  private func failedWeight(on node: NodeModel, _ vrid: VRID) -> Int {
    let trackers = node.configuration(of: vrid)?.trackers ?? []
    let failed = trackers.filter { node.trackers[$0.tracker] == false && node.runs[$0.tracker] != true }
    return failed.map { abs($0.weight) }.reduce(0, +)
  }

  /// Whether the holder compares its checks with the standbys' before a failover. It does not if it must leave anyway,
  /// if a failed tracker is not polled, or beside a plain peer.
  private func comparesChecks(_ holder: NodeModel, _ vrid: VRID, down: [String]) -> Bool {
    let mustLeave = holder.drain != nil || effectivePriority(holder, vrid) == nil
    let areAllPolled = !down.isEmpty && down.allSatisfy { holder.runs[$0] != nil || $0 == Simulation.instantCheck }
    return !mustLeave && areAllPolled && !nodes.contains { $0.isPlainPeer && $0.isRunning }
  }

  private var lastFaultEnd: Instant { max(lastDisturbance, stalledUntil, attackEnd) }

  /// The end of the last timer that vipd may wait for after a fault.
  private var lastWaitEnd: Instant {
    readinessEnds.values.reduce(max(leaseEnd, networkReviewEnd, lastDampingEnd), max)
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
    let lease = mayWaitForLease ? longestLease : .zero
    // Nodes with different versions or transports wait for each other's hellos.
    let hello = compatibility.mixedVRIDs.isEmpty ? .zero : max(.seconds(1), longestInterval) + .milliseconds(100)
    // Allow extra time at short intervals: a successor that still follows an earlier holder takes over only when the
    // request is repeated.
    let elections = max(longestInterval * 9, longestInterval * 4 + .milliseconds(250))
    return elections + Self.helloDistance * 4 + longestDelay + worstLatency * 4 + lease + hello
  }

  /// Whether probes get replies that a Backup may mistake for the unexpired lease of a killed vipd.
  private var mayWaitForLease: Bool {
    nodes.indices.contains { index in
      let isBlamedForUnknownHost = hasSeenUnknownHost && nodes[index].hasPower && !nodes[index].isRunning
      let hasOldAddresses = !nodes[index].abandoned.isEmpty && nodes[index].hasAbandonedAddresses
      return isBlamedForUnknownHost || hasOldAddresses || nodes[index].hasManualAddresses
    }
  }

  /// When a failback no longer waits for a rule of the handover.
  private var failbackWaitEnd: Instant { max(hearingEnd, backoffEnd) }

  /// The minimum time between two hellos. Each step of an election may have to wait this long.
  static let helloDistance: Duration = .milliseconds(10)

  /// How long a Backup may wait for the end of another host's lease, if that is longer than Active_Down_Interval.
  public var longestLease: Duration { max(longestInterval + .seconds(4), longestInterval * 4) }

  /// Whether the settling time has passed.
  public var isSettled: Bool { quietSince.map { time >= max($0, failbackWaitEnd) + settlingTime } ?? false }
}
