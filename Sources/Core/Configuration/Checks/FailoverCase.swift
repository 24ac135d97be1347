// Which node holds a virtual router's addresses next, and which failed trackers move them there. `vipctl check` prints
// this, and uses it to find weights that are too small.

import NetworkTypes
import RouterTypes
import VRRP

/// A node that holds the addresses because all better nodes are away, and the node that is next.
public struct FailoverCase: Sendable, Hashable {
  public let holder: RankedNode
  /// The best of the nodes that rank below the holder, with all its trackers up. Nil for the last node.
  public let next: RankedNode?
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

  /// Whether the tracker's weight is too small to ever move the addresses to the next node.
  public func isStuck(_ tracker: TrackerName) -> Bool {
    next != nil && holder.base != .addressOwner && tracks(tracker) && !canMove(tracker)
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

  /// Whether a failure of this tracker can move the addresses, alone or together with others that do not suffice
  /// without it.
  public func canMove(_ tracker: TrackerName) -> Bool {
    if moves(failed: [tracker]) { return true }
    // Nothing ranks below priority 1, and trackers do not change the priority of an address owner.
    guard let next, next.priority > .least, holder.base != .addressOwner else { return false }
    // The holder's priority must fall by this much to be below that of the next node.
    let needed = Int(holder.base.rawValue) + router.trackers.bonus - Int(next.priority.rawValue) + 1
    var ownPenalty = 0
    // Whether failures of the other trackers can lower the priority by exactly this much, for each value below
    // `needed`.
    var isReachable = [true] + [Bool](repeating: false, count: needed - 1)
    for other in router.trackers {
      let weight = abs(other.weight)
      if other.tracker == tracker {
        ownPenalty = weight
        continue
      }
      // A tracker whose failure alone releases the addresses is left out of the sums.
      let sufficesAlone = router.releasesWhenUnhealthy && other.weight <= 0
      if !sufficesAlone {
        for penalty in stride(from: needed - 1, through: weight, by: -1) where isReachable[penalty - weight] {
          isReachable[penalty] = true
        }
      }
    }
    // The tracker matters if the others can come so close to `needed` that its own penalty covers the rest.
    return isReachable.suffix(ownPenalty).contains(true)
  }
}

extension FailoverCase {
  /// A sentence about the tracker's failure: `docker fails on swarm1: 200 → 80, swarm2 (150) takes over`.
  ///
  /// - Parameter away: the better nodes, which must be away for this case.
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
      let next = ranking.dropFirst(index + 1).first
      let trackersOfOtherNodes = nodeSpecific.filter { !$0.nodes.contains(holder.name) }.map(\.tracker)
      return FailoverCase(
        holder: holder, next: next, router: routerSeen(by: holder.name), trackersOfOtherNodes: trackersOfOtherNodes)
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
