import Configuration
import NetworkTypes
import TextOutput
import VRRP

/// Removes the weights that cannot move the addresses, so that vipd computes weights that can.
struct WeightCorrector {
  let log: FindingLog

  /// A tracker whose failure would not move the addresses.
  private struct StuckTracker {
    let name: TrackerName
    let cause: String
  }

  /// Makes one change at a time, and then looks again, because each change may affect other virtual routers.
  func correctingWeights(of original: ClusterDraft) -> ClusterDraft {
    var draft = original
    var hasRenumbered = false
    while let stuck = nextStuckTracker(in: draft) {
      let place = draft.place(of: stuck.name)
      let index = draft.cluster.trackers.firstIndex { $0.name == stuck.name }
      if let index, let weight = draft.cluster.trackers[index].weight {
        draft.cluster.trackers[index].weight = nil
        log.warning(
          "weight \(weight) cannot move the address (\(stuck.cause)); vipd now computes one that does", at: place)
      } else {
        guard !hasRenumbered else { break }
        hasRenumbered = true
        draft.cluster.nodes = NodeRanking(log: log).renumbered(
          draft.cluster.nodes, because: "no weight can move the address to a node with priority 1", at: place)
      }
    }
    warnOfOutweighedChecks(in: draft, correctedFrom: original)
    logWeightsThatExceedAllPriorities(in: draft)
    return draft
  }

  /// A stuck tracker, preferably one that still has a weight. Nil if there is none, or if the draft is invalid.
  private func nextStuckTracker(in draft: ClusterDraft) -> StuckTracker? {
    guard let resolved = draft.validated(log: log) else { return nil }
    var stuck: [StuckTracker] = []
    for (entry, router) in zip(resolved.virtualRouters, draft.routers) {
      let failovers = resolved.failoverCases(of: entry).filter { $0.next != nil }
      for tracked in entry.trackers {
        guard let cause = whyStuck(tracked, in: failovers, of: router) else { continue }
        stuck.append(StuckTracker(name: tracked.tracker, cause: cause))
      }
    }
    let withWeight = stuck.first { draft.cluster.tracker(named: $0.name)?.weight != nil }
    return withWeight ?? stuck.first
  }

  /// Why the tracker's failure would not move the addresses in one of the failovers. Nil if nothing is wrong.
  private func whyStuck(
    _ tracked: ClusterConfiguration.TrackedBy, in failovers: [FailoverCase], of router: MatchedRouter
  ) -> String? {
    func oldPriority(of node: NodeName?) -> Int { router.members.first { $0.host.name == node }?.priority ?? 0 }
    let name = tracked.tracker
    let affected = failovers.filter { $0.tracks(name) }
    if tracked.weight > 0, affected.contains(where: isTiedAtMaximum) {
      return "\(name) lifts several nodes to the maximum, 254"
    }
    for failover in affected {
      // The new priorities may be further apart than keepalived's.
      let oldGap = oldPriority(of: failover.holder.name) - oldPriority(of: failover.next?.name)
      let movedInKeepalived = tracked.nodes.isEmpty && abs(tracked.weight) > oldGap
      let noLongerMoves = movedInKeepalived && !failover.moves(failed: [name])
      if noLongerMoves { return failover.message(for: name) }
      if let cause = failover.whyStuck(name) { return cause }
    }
    return nil
  }

  /// Whether two nodes with different configured priorities both reach the maximum.
  private func isTiedAtMaximum(_ failover: FailoverCase) -> Bool {
    guard let next = failover.next else { return false }
    return failover.holder.base != next.base && Int(next.priority.rawValue) == KeepalivedSettings.maxBackupPriority
  }

  /// A small weight may have marked a minor check. It is corrected anyway, because it may also be the proxy's.
  private func warnOfOutweighedChecks(in draft: ClusterDraft, correctedFrom original: ClusterDraft) {
    let weighted = draft.cluster.trackers.filter { ($0.weight ?? 0) != 0 }.map(\.name)
    let trackLists = draft.cluster.virtualRouters.map { $0.trackers.map(\.tracker) }
    for (old, new) in zip(original.cluster.trackers, draft.cluster.trackers) {
      guard let oldWeight = old.weight, new.weight == nil else { continue }
      let trackedTogether = trackLists.filter { $0.contains(new.name) }.joined()
      let others = weighted.filter(trackedTogether.contains).map(\.rawValue)
      guard !others.isEmpty else { continue }
      log.warning(
        "it can now outweigh \(others.inWords), so its failure on a standby can block a failover "
          + "(if you meant it as a minor check, restore `weight: \(oldWeight)` in the new file)",
        about: new.name.rawValue, at: draft.place(of: new.name))
    }
  }

  private func logWeightsThatExceedAllPriorities(in draft: ClusterDraft) {
    for tracker in draft.cluster.trackers {
      let weight = tracker.weight ?? 0
      let exceedsAll = draft.cluster.nodes.allSatisfy { node in Int(node.priority.rawValue) + weight < 1 }
      guard exceedsAll else { continue }
      log.note(
        "if it fails on all nodes, one keeps the address, as with keepalived (`when_all_fail: release` removes it)",
        about: tracker.name.rawValue, at: draft.place(of: tracker.name))
    }
  }
}
