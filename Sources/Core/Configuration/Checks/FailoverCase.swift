// Which node holds a virtual router's addresses next, and which failed trackers move them there. `vipctl check` prints
// this, and uses it to find weights that are too small.

import NetworkTypes
import RouterTypes
import VRRP

/// A node that holds the addresses because all better nodes are away, and the node that is next.
public struct FailoverCase: Sendable, Hashable {
  public let holder: RankedNode
  /// The nodes that rank below the holder while all their trackers are up, the best first.
  let standbys: [RankedNode]
  fileprivate let router: ClusterConfiguration.VirtualRouterEntry
  /// The trackers that only other nodes have.
  var trackersOfOtherNodes: [TrackerName]

  /// A node, ordered by who wins an election while all trackers are up. RFC 9568 §6.4.3
  public struct RankedNode: Sendable, Hashable, Comparable {
    public let name: NodeName
    /// The priority as configured, without weights.
    public let base: Priority
    /// The priority while all trackers are up.
    public let priority: Priority
    fileprivate let address: IPAddress

    public static func < (lhs: Self, rhs: Self) -> Bool { (lhs.priority, lhs.address) < (rhs.priority, rhs.address) }
  }

  /// The best standby; nil for the last node.
  public var next: RankedNode? { standbys.first }

  /// The longest time from the death of the holder's host until the next node takes over; nil for the last node.
  ///
  /// That is Active_Down_Interval (RFC 9568 §6.1).
  public var maxFailoverTime: Duration? {
    guard let next else { return nil }
    return router.version.activeDownInterval(of: next.priority, at: router.interval)
  }

  /// Whether the holder has this tracker.
  public func tracks(_ tracker: TrackerName) -> Bool { !trackersOfOtherNodes.contains(tracker) }

  /// Whether the tracker's weight decides the holder's rank after a failure. It does not if the holder ignores the
  /// failure, or leaves the election.
  func appliesWeight(of tracker: TrackerName) -> Bool {
    tracks(tracker) && holder.base != .addressOwner && priority(failed: [tracker]) != nil
  }

  /// A sentence about the first standby to which the tracker's weight can never move the addresses; nil if there is
  /// none. Each standby counts, because the better ones may be down.
  public func whyStuck(_ tracker: TrackerName) -> String? {
    guard holder.base != .addressOwner, tracks(tracker),
      let standby = standbysOutOfReach(of: tracker, among: standbys).first
    else {
      return nil
    }
    let away = standbys.prefix { $0 != standby }.map(\.name)
    let withoutThem = FailoverCase(
      holder: holder, standbys: [standby], router: router, trackersOfOtherNodes: trackersOfOtherNodes)
    return withoutThem.message(for: tracker, away: away)
  }

  /// The holder's priority while these trackers are down; nil if it does not participate then.
  public func priority(failed: Set<TrackerName>) -> Priority? {
    router.effectivePriority(of: holder.base, failed: failed)
  }

  /// Whether the addresses move while these trackers are down on the holder.
  ///
  /// A Backup with the same priority does not take over. RFC 9568 §6.4.2
  public func moves(failed: Set<TrackerName>) -> Bool {
    guard let next else { return false }
    guard let remaining = priority(failed: failed) else { return true }
    return remaining < next.priority
  }

  /// Whether a failure of this tracker can move the addresses to the next node, alone or together with others that do
  /// not suffice without it.
  public func canMove(_ tracker: TrackerName) -> Bool {
    guard let next else { return false }
    return standbysOutOfReach(of: tracker, among: [next]).isEmpty
  }

  /// The standbys for which the tracker's failure never decides whether they take over, the best first.
  private func standbysOutOfReach(of tracker: TrackerName, among standbys: [RankedNode]) -> [RankedNode] {
    guard let remaining = priority(failed: [tracker]) else { return [] }
    let stillBehind = standbys.filter { $0.priority <= remaining }
    // Trackers do not change the priority of an address owner.
    guard let last = stillBehind.last, holder.base != .addressOwner else { return stillBehind }
    let ownPenalty = abs(router.trackers.first { $0.tracker == tracker }?.weight ?? 0)
    let isPossible = possiblePenalties(below: penalty(toFallBehind: last), without: tracker)
    return stillBehind.filter { standby in
      // The tracker matters if the others can come so close that its own penalty covers the rest.
      let canTipBalance = isPossible.prefix(penalty(toFallBehind: standby)).suffix(ownPenalty).contains(true)
      // Nothing ranks below priority 1.
      return standby.priority == .least || !canTipBalance
    }
  }

  /// By how much the holder's priority must fall to be below that of a standby.
  private func penalty(toFallBehind standby: RankedNode) -> Int {
    Int(holder.base.rawValue) + router.trackers.bonus - Int(standby.priority.rawValue) + 1
  }

  /// For each number below `limit`, whether failures of the other trackers can lower the priority by exactly that much.
  private func possiblePenalties(below limit: Int, without tracker: TrackerName) -> [Bool] {
    var isPossible = [true] + [Bool](repeating: false, count: limit - 1)
    for other in router.trackers where other.tracker != tracker {
      let releasesAlone = router.releasesWhenUnhealthy && other.weight <= 0
      guard !releasesAlone else { continue }
      let weight = abs(other.weight)
      for penalty in stride(from: limit - 1, through: weight, by: -1) where isPossible[penalty - weight] {
        isPossible[penalty] = true
      }
    }
    return isPossible
  }
}

extension FailoverCase {
  /// A sentence about the tracker's failure: `docker fails on swarm1: 200 → 80, swarm2 (150) takes over`.
  ///
  /// - Parameter away: the nodes that must be away for this case.
  public func message(for tracker: TrackerName, away: [NodeName] = []) -> String {
    let aside = away.isEmpty ? "" : " (\(away.map(\.rawValue).joined(separator: ", ")) away)"
    let remaining = priority(failed: [tracker])
    let change = remaining.map { "\(holder.priority) → \($0)" } ?? "it does not participate"
    let event = "\(tracker) fails on \(holder.name)\(aside): \(change), "
    guard let next else { return event + (remaining == nil ? "and no node is left" : "and no other node is left") }
    if moves(failed: [tracker]) { return event + "\(next.name) (\(next.priority)) takes over" }
    return event + "\(next.name) (\(next.priority)) does not take over" + (canMove(tracker) ? " unless more fails" : "")
  }
}

extension ClusterConfiguration {
  /// One case for each node that participates, the best node first.
  public func failoverCases(of router: VirtualRouterEntry) -> [FailoverCase] {
    let nodeSpecific = router.trackers.filter { !$0.nodes.isEmpty }
    func routerSeen(by node: NodeName) -> VirtualRouterEntry { nodeSpecific.isEmpty ? router : router.on(node) }
    let ranking = router.candidates.compactMap { candidate in rank(candidate, in: routerSeen(by: candidate.node)) }
      .sorted(by: >)
    return ranking.enumerated().map { index, holder in
      let standbys = Array(ranking.dropFirst(index + 1))
      let trackersOfOtherNodes = nodeSpecific.filter { !$0.nodes.contains(holder.name) }.map(\.tracker)
      return FailoverCase(
        holder: holder, standbys: standbys, router: routerSeen(by: holder.name),
        trackersOfOtherNodes: trackersOfOtherNodes)
    }
  }

  /// The member's rank while all trackers of `router` are up; nil if it cannot participate.
  private func rank(_ candidate: Participant, in router: VirtualRouterEntry) -> FailoverCase.RankedNode? {
    guard let priority = router.effectivePriority(of: candidate.priority, failed: []),
      let family = router.families.first, let node = node(named: candidate.node),
      let address = address(of: node, in: router, family)
    else { return nil }
    return FailoverCase.RankedNode(name: candidate.node, base: candidate.priority, priority: priority, address: address)
  }
}

extension ClusterConfiguration.VirtualRouterEntry {
  /// The priority of a member while these trackers are down; nil if it does not participate then.
  public func effectivePriority(of priority: Priority, failed: Set<TrackerName>) -> Priority? {
    let failedNames = Set(failed.map(\.rawValue))
    let result = EffectivePriority(
      of: priority, weights: trackerWeights, releasesWhenUnhealthy: settings.releasesWhenUnhealthy
    ) { tracker in !failedNames.contains(tracker) }
    return result.blocker == nil ? result.priority : nil
  }
}
