import NetworkTypes
import Peers
import TextOutput

/// Creates the history entries that do not result from a state transition: a holder whose checks fail while it keeps
/// the addresses, and a move to a plain peer.
public struct HistoryWriter: Sendable {
  /// The last holder that this node has seen, by the virtual router's name.
  private var observedHolders: [String: ObservedHolder] = [:]

  private struct ObservedHolder {
    var holder: String
    var predecessor: String?
    var evidence: Evidence
    /// When `evidence` last changed. A move is recorded only once the evidence is stable: the history can be a moment
    /// ahead of the election's snapshot, and a holder that has just died briefly looks like a plain peer.
    var since: Instant
  }

  /// The facts that show whether a move to a plain peer is missing from the history.
  private struct Evidence: Equatable {
    /// The holder, if it is another node and sends no hellos.
    var plainHolder: String?
    var lastMove: HistoryEntry?

    init(of election: ElectionState, in view: ClusterView) {
      lastMove = view.history.last { $0.virtualRouter == election.name && $0.isMove }
      guard let holder = election.holders.first, view.cluster.local.peer(holder) != nil else { return }
      if !view.cluster.sendsHellos(holder) { plainHolder = holder }
    }
  }

  public init() {}

  /// The entries that this node must add.
  ///
  /// - Parameter wallClock: the time since 1970.
  public mutating func newEntries(in view: ClusterView, at now: Instant, wallClock: Duration) -> [HistoryEntry] {
    let elections = view.cluster.local.elections
    recordHolders(in: view, at: now)
    let moves = elections.compactMap { moveToPlainPeer(of: $0, in: view, at: now, wallClock: wallClock) }
    return healthChanges(in: view, wallClock: wallClock) + moves
  }

  private mutating func recordHolders(in view: ClusterView, at now: Instant) {
    let earlier = exchange(&observedHolders, with: [:])
    for election in view.cluster.local.elections {
      let evidence = Evidence(of: election, in: view)
      var observed = earlier[election.name]
      if let holder = election.holders.first, holder != observed?.holder {
        observed = ObservedHolder(holder: holder, predecessor: observed?.holder, evidence: evidence, since: now)
      } else if evidence != observed?.evidence {
        observed?.evidence = evidence
        observed?.since = now
      }
      observedHolders[election.name] = observed
    }
  }

  private func healthChanges(in view: ClusterView, wallClock: Duration) -> [HistoryEntry] {
    let local = view.cluster.local
    // Record health only while this node is the sole holder, because two holders would contradict each other. Skip
    // pending moves, which get an entry of their own.
    let kept = Set(local.elections.filter { $0.holders == [local.name] && !$0.isMovePending }.map(\.name))
    return local.report.roles.filter { kept.contains($0.name) }.compactMap { role in
      var role = role
      // Treat a routing-mesh service without tasks as unhealthy: no check fails for it, but clients are not served.
      let meshOutage = local.report.health.problems.first { $0.kind == .swarm && $0.virtualRouter == role.name }
      if let meshOutage, role.impact == .harmless { role.setFault(meshOutage.text, .outage) }
      return HistoryEntry(healthChangeOf: role, on: local.name, history: view.history, at: wallClock)
    }
  }

  /// Returns an entry for a move to a plain peer that no node has recorded. Normally the previous holder records the
  /// move and its cause, but it may be dead or cut off. So the first live node waits for that entry, and writes one
  /// without a cause if none arrives.
  private func moveToPlainPeer(of election: ElectionState, in view: ClusterView, at now: Instant, wallClock: Duration)
    -> HistoryEntry?
  {
    let local = view.cluster.local
    guard let observed = observedHolders[election.name], let holder = observed.evidence.plainHolder,
      view.cluster.reportedRoles(of: election.name).first?.node == local.name,
      now - observed.since >= PeerTiming.peerTimeout
    else { return nil }

    let last = observed.evidence.lastMove
    let isFirstHolder = last == nil && observed.predecessor == nil
    guard last?.to != holder, !isFirstHolder else { return nil }
    let seen = wallClock - (now - observed.since)
    let time = last?.timeOfNextEntry(at: seen) ?? seen
    return HistoryEntry(
      time: time.timestamp(), virtualRouter: election.name,
      kind: .move(from: last == nil ? observed.predecessor : last?.to, to: holder),
      cause: "\(local.name) found it on \(holder); the cause is unknown")
  }
}

extension ClusterSummary {
  /// The entry with the present address of each of its virtual routers, so that it stays true after a renumbering.
  func addingAddresses(to entry: HistoryEntry) -> HistoryEntry {
    var entry: HistoryEntry = entry
    let names: Set<String> = Set(entry.virtualRouters)
    entry.addresses = addresses.filter { names.contains($0.virtualRouter) }.compactMap { IPAddress($0.title) }
    return entry
  }
}
