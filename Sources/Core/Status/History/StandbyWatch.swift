import NetworkTypes
import Peers
import TextOutput

/// Creates the history entries about addresses that lose or regain their ready standby. Only the holder records them,
/// once a change has lasted, and with the time at which it began.
struct StandbyWatch: Sendable {
  /// Longer than a move, or a restart of a standby's vipd.
  private static let minDuration: Duration = PeerTiming.gracePeriod
  /// How long the other nodes may take to start, and how long a standby that keeps failing must stay ready.
  private static let patience: Duration = .seconds(60)
  /// A standby keeps failing if it was lost more than `maxLosses` times within `flapWindow`.
  private static let maxLosses: Int = 2
  private static let flapWindow: Duration = .seconds(3600)

  private struct Observation {
    var isReady: Bool
    var since: Instant
    /// Whether a standby has been ready since this vipd started.
    var wasEverReady: Bool
    /// The sum of the brief losses just before `since`. Together they count as one, as in a service's crash loop.
    var earlierLosses: Duration = .zero

    mutating func flip(at now: Instant) {
      let length = now - since
      if !isReady, wasEverReady { earlierLosses += length }
      if isReady, length >= minDuration { earlierLosses = .zero }
      isReady.toggle()
      since = now
      wasEverReady = true
    }

    func length(at now: Instant) -> Duration { isReady ? now - since : now - since + earlierLosses }
  }

  /// By the virtual router's name.
  private var observations: [String: Observation] = [:]
  /// Whether a change waits to be recorded.
  private(set) var isCounting: Bool = false

  /// The entries that this node must add. Virtual routers that change for the same cause share one.
  ///
  /// - Parameters:
  ///   - history: the standby changes so far, the oldest first.
  ///   - wallClock: the time since 1970.
  mutating func newEntries(
    for addresses: [AddressSummary], on node: String, history: [HistoryEntry], at now: Instant, wallClock: Duration
  ) -> [HistoryEntry] {
    let earlier = exchange(&observations, with: [:])
    let recorded = history.latestByRouter
    var due: [(address: AddressSummary, time: Duration)] = []
    isCounting = false
    for address in addresses where !address.outlook.peers.isEmpty {
      let name = address.virtualRouter
      var seen = earlier[name] ?? Observation(isReady: address.isReady, since: now, wasEverReady: address.isReady)
      if seen.isReady != address.isReady { seen.flip(at: now) }
      observations[name] = seen

      let wasReady = recorded[name]?.hasStandby ?? true
      guard address.holders == [node], seen.isReady != wasReady else { continue }
      isCounting = true
      let mustBePatient = seen.isReady ? Self.isFlapping(name, in: history, wallClock: wallClock) : !seen.wasEverReady
      guard seen.length(at: now) >= (mustBePatient ? Self.patience : Self.minDuration) else { continue }
      let begin = wallClock - (now - seen.since)
      due.append((address, recorded[name]?.timeOfNextEntry(at: begin) ?? begin))
    }
    return due.map(\.address.successor).uniqued.map { successor in
      let group = due.filter { $0.address.successor == successor }
      let names = group.map(\.address.virtualRouter)
      return HistoryEntry(
        time: group.map(\.time).reduce(.zero, max).timestamp(), virtualRouter: names[0],
        kind: .standby(isReady: successor.isReady, holder: node, virtualRouters: names),
        cause: NodeReport.short(successor.sentenceWithCause))
    }
  }

  private static func isFlapping(_ router: String, in history: [HistoryEntry], wallClock: Duration) -> Bool {
    let begin = (wallClock - flapWindow).timestamp()
    let losses = history.filter { $0.hasStandby == false && $0.time >= begin }
    return losses.count { $0.virtualRouters.contains(router) } > maxLosses
  }
}
