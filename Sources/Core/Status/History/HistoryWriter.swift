// The entries of the history that no transition of a vipd causes: a holder whose checks fail while it keeps the addresses,
// and a move to a router without vipd.

import NetworkTypes
import Peers
import TextOutput

package struct HistoryWriter: Sendable {
  /// The holder of each virtual router whose move the history lacks, and when this node first saw it.
  private var unrecorded: [String: (holder: String, since: Instant)] = [:]

  package init() {}

  /// The entries that this node must add.
  ///
  /// - Parameter wallClock: the time since 1970.
  package mutating func newEntries(in view: ClusterView, at now: Instant, wallClock: Duration) -> [HistoryEntry] {
    healthChanges(in: view, wallClock: wallClock) + movesToPlainPeers(in: view, at: now, wallClock: wallClock)
  }

  private func healthChanges(in view: ClusterView, wallClock: Duration) -> [HistoryEntry] {
    let local = view.cluster.local
    // Only a sole holder writes, because two would contradict each other. A move has an entry of its own.
    let kept = Set(local.elections.filter { $0.holders == [local.name] && !$0.isMovePending }.map(\.name))
    return local.report.roles.filter { kept.contains($0.name) }.compactMap { role in
      HistoryEntry(healthChangeOf: role, on: local.name, history: view.history, at: wallClock)
    }
  }

  /// The previous holder records such a move with its cause, unless it is dead or cut off. So the first live node waits
  /// for that entry, and otherwise writes one without a cause.
  private mutating func movesToPlainPeers(in view: ClusterView, at now: Instant, wallClock: Duration) -> [HistoryEntry]
  {
    let known = exchange(&unrecorded, with: [:])
    let local = view.cluster.local
    guard view.cluster.liveNodes.first?.name == local.name else { return [] }

    var entries: [HistoryEntry] = []
    for election in local.elections {
      guard let holder = election.holders.first, local.peer(holder) != nil, !view.cluster.sendsHellos(holder),
        let last = view.history.last(where: { $0.virtualRouter == election.name && $0.isMove }), last.to != holder
      else { continue }
      var since = now
      if let seen = known[election.name], seen.holder == holder { since = seen.since }
      unrecorded[election.name] = (holder, since)
      guard now - since >= PeerTiming.peerTimeout else { continue }
      entries.append(
        HistoryEntry(
          time: last.timeOfNextEntry(at: wallClock - (now - since)).timestamp(), virtualRouter: election.name,
          kind: .move(from: last.to, to: holder), cause: "\(local.name) found it on \(holder); the cause is unknown"))
    }
    return entries
  }
}
