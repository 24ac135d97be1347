// The entries of the history that no transition of a vipd causes: a holder whose checks fail while it keeps the
// addresses, and a move to a router without vipd.

import NetworkTypes
import Peers
import TextOutput

public struct HistoryWriter: Sendable {
  /// The last holder that this node has seen, by the virtual router's name.
  private var sightings: [String: Sighting] = [:]

  private struct Sighting {
    var holder: String
    var since: Instant
    var predecessor: String?
  }

  public init() {}

  /// The entries that this node must add.
  ///
  /// - Parameter wallClock: the time since 1970.
  public mutating func newEntries(in view: ClusterView, at now: Instant, wallClock: Duration) -> [HistoryEntry] {
    let elections = view.cluster.local.elections
    recordHolders(of: elections, at: now)
    let moves = elections.compactMap { moveToPlainPeer(of: $0, in: view, at: now, wallClock: wallClock) }
    return healthChanges(in: view, wallClock: wallClock) + moves
  }

  private mutating func recordHolders(of elections: [ElectionState], at now: Instant) {
    let earlier = exchange(&sightings, with: [:])
    for election in elections {
      var sighting = earlier[election.name]
      if let holder = election.holders.first, holder != sighting?.holder {
        sighting = Sighting(holder: holder, since: now, predecessor: sighting?.holder)
      }
      sightings[election.name] = sighting
    }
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
  private func moveToPlainPeer(of election: ElectionState, in view: ClusterView, at now: Instant, wallClock: Duration)
    -> HistoryEntry?
  {
    let local = view.cluster.local
    guard let holder = election.holders.first, local.peer(holder) != nil, !view.cluster.sendsHellos(holder),
      view.cluster.members(of: election.name).first?.node == local.name,
      let sighting = sightings[election.name], now - sighting.since >= PeerTiming.peerTimeout
    else { return nil }

    let last = view.history.last { $0.virtualRouter == election.name && $0.isMove }
    let isFirstHolder = last == nil && sighting.predecessor == nil
    guard last?.to != holder, !isFirstHolder else { return nil }
    let seen = wallClock - (now - sighting.since)
    let time = last?.timeOfNextEntry(at: seen) ?? seen
    return HistoryEntry(
      time: time.timestamp(), virtualRouter: election.name,
      kind: .move(from: last == nil ? sighting.predecessor : last?.to, to: holder),
      cause: "\(local.name) found it on \(holder); the cause is unknown")
  }
}
