// What has happened to a virtual router. One node records each entry, and the nodes' reports carry it to all others.

import Failover
import NetworkTypes
import Peers
import RouterTypes
import TextOutput

/// An entry in a virtual router's history. `HistoryEntry+JSON.swift` has its form in files and responses.
public struct HistoryEntry: Sendable, Hashable {
  /// The wall-clock time in UTC, as in RFC 3339: `2026-03-01T12:00:00.250Z`. For an entry with a duration, such as an
  /// outage, this is when it ended.
  public var time: String
  public var virtualRouter: String
  public var kind: Kind
  /// The cause in words: `proxy failed on web1: connection refused`
  public var cause: String
  /// The addresses that did not answer during an outage. For other kinds, the first one that each virtual router had at
  /// that time. Empty if the entry does not say.
  public var addresses: [IPAddress] = []

  public enum Kind: Sendable, Hashable {
    /// The addresses have moved. `from` or `to` is nil if no node held them before or afterwards.
    case move(from: String?, to: String?)
    /// A node was stalled for so long that another one could take over.
    case silence(Duration, holder: String)
    /// A second node was Active at the same time as the holder.
    case splitBrain(Duration, holder: String)
    /// The holder's checks have failed, or pass again.
    case health(isHealthy: Bool, holder: String)
    /// These nodes have measured an outage with `verify`.
    case outage(Duration, observers: [String])
    /// These virtual routers have lost their ready standby, or have one again.
    case standby(isReady: Bool, holder: String, virtualRouters: [String])
    /// A cluster file has taken effect on this node. The entry is about no particular virtual router.
    case file(node: String)
    /// A node has changed its state.
    indirect case transition(ControlEvent)
  }

  /// The holder before this entry; nil if there was none, or if the entry does not say.
  public var from: String? {
    if case .move(let from, _) = kind { from } else { to }
  }

  /// The holder after this entry; nil if there is none, or if the entry does not say.
  public var to: String? {
    switch kind {
    case .move(_, let holder): holder
    case .silence(_, let holder), .splitBrain(_, let holder), .health(_, let holder), .standby(_, let holder, _): holder
    case .outage, .file, .transition: nil
    }
  }

  /// Whether the addresses have changed their holder.
  public var isMove: Bool { from != to }

  /// The length of a silence; nil for other kinds.
  public var silence: Duration? {
    if case .silence(let length, _) = kind { length } else { nil }
  }

  /// The length of a measured outage; nil for other kinds.
  public var outage: Duration? {
    if case .outage(let length, _) = kind { length } else { nil }
  }

  /// The holder's new health; nil for other kinds.
  public var isHealthy: Bool? {
    if case .health(let isHealthy, _) = kind { isHealthy } else { nil }
  }

  /// Whether a standby is ready from now on; nil for other kinds.
  public var hasStandby: Bool? {
    if case .standby(let isReady, _, _) = kind { isReady } else { nil }
  }

  /// All virtual routers that the entry is about. Only a standby change can have several.
  public var virtualRouters: [String] {
    if case .standby(_, _, let names) = kind { names } else { [virtualRouter] }
  }

  /// The nodes that have measured an outage; empty for other kinds.
  public var observers: [String] {
    if case .outage(_, let observers) = kind { observers } else { [] }
  }

  /// A node's change of state; nil for other kinds.
  public var transition: ControlEvent? {
    if case .transition(let event) = kind { event } else { nil }
  }

  /// The event that a cluster file has taken effect; nil for other kinds.
  public var fileChange: ControlEvent? {
    guard case .file(let node) = kind else { return nil }
    return ControlEvent(time: time, kind: .configuration, message: cause, node: node)
  }
}

extension HistoryEntry {
  /// The entry for a transition, or for a cluster file that has taken effect.
  public init(_ event: ControlEvent) {
    let kind: Kind = event.kind == .configuration ? .file(node: event.node ?? "") : .transition(event)
    self.init(time: event.time, virtualRouter: event.virtualRouter ?? "", kind: kind, cause: event.message)
  }

  /// The entry for what this node's election has recorded.
  ///
  /// - Parameter now: time since 1970.
  public init(_ move: Move, at now: Duration) {
    var fields = Fields(
      time: now.timestamp(), virtualRouter: move.virtualRouter, from: move.from, to: move.to, cause: move.cause)
    // Use whole milliseconds, as on the wire, so that this node's entry equals the peers' copies.
    fields.silence = move.silence.flatMap { Seconds(milliseconds: $0.wireMilliseconds) }
    fields.splitBrain = move.splitBrain.flatMap { Seconds(milliseconds: $0.wireMilliseconds) }
    fields.addresses = move.address.map { [$0] }
    self.init(fields)
  }

  /// The entry that records that the holder's checks have failed, or pass again. It is not a move. Nil if `node` is not
  /// the holder, or if the history already shows its present health.
  ///
  /// - Parameters:
  ///   - role: the holder's own role.
  ///   - history: all entries, the oldest first.
  ///   - now: time since 1970.
  public init?(healthChangeOf role: NodeReport.Role, on node: String, history: [HistoryEntry], at now: Duration) {
    guard role.state == .active, role.impact != .unknown else { return nil }
    let isHealthy = role.impact == .harmless
    let last = history.last { entry in
      let showsHealth = entry.isMove || entry.isHealthy != nil
      return entry.virtualRouter == role.name && showsHealth
    }
    // After a move, the history counts the new holder as healthy until that holder records a failure.
    let wasHealthy = last?.isHealthy ?? true
    guard isHealthy != wasHealthy else { return nil }
    // Record nothing if the successor has already recorded its takeover: this node is about to stop being the holder.
    if let last, last.isMove, last.from == node, last.to != nil { return nil }
    let cause = isHealthy ? "healthy again" : "unhealthy: \(role.fault ?? "unknown")"
    self.init(
      time: (last?.timeOfNextEntry(at: now) ?? now).timestamp(), virtualRouter: role.name,
      kind: .health(isHealthy: isHealthy, holder: node),
      cause: NodeReport.short(cause))
  }

  /// Returns a time that sorts after this entry, even if this entry comes from a node whose clock is ahead.
  func timeOfNextEntry(at now: Duration) -> Duration {
    guard let own = Duration(timestamp: time) else { return now }
    return max(now, own + .milliseconds(1))
  }

  /// The entry for an outage that `node` has measured with `verify`.
  ///
  /// - Parameter end: time since 1970.
  public init(
    _ outage: AttemptLog.UnreachablePeriod, of virtualRouter: String, seenFrom node: String, endedAt end: Duration
  ) {
    let caveat = outage.wasObserverCutOff ? "\(node) had lost its own link; " : ""
    self.init(
      time: end.timestamp(), virtualRouter: virtualRouter, kind: .outage(outage.length, observers: [node]),
      cause: NodeReport.short(caveat + outage.cause), addresses: outage.addresses)
  }

  /// A key that tells entries apart, and puts them in the same order on all nodes.
  public var key: String { "\(time) \(virtualRouter) \(from ?? "") \(to ?? observers.first ?? "")" }

  /// Whether different nodes have measured the same outage. The nodes' attempts are not synchronized, so the start and
  /// the end may each differ by a second.
  fileprivate func isSameOutage(as other: HistoryEntry) -> Bool {
    guard virtualRouter == other.virtualRouter else { return false }
    let haveDifferentObservers = Set(observers).isDisjoint(with: other.observers)
    guard haveDifferentObservers,
      let length = outage, let otherLength = other.outage,
      let end = Duration(timestamp: time), let otherEnd = Duration(timestamp: other.time)
    else { return false }
    let tolerance = Duration.seconds(-2)...Duration.seconds(2)
    return tolerance.contains(end - otherEnd) && tolerance.contains(length - otherLength)
  }
}

extension [HistoryEntry] {
  /// The latest of these entries for each virtual router, by its name.
  public var latestByRouter: [String: HistoryEntry] {
    reduce(into: [:]) { latest, entry in
      for name in entry.virtualRouters { latest[name] = entry }
    }
  }

  /// The entries for display: an outage that several nodes have measured appears once, and its cause names them.
  public var mergingObservers: [HistoryEntry] {
    let maxLookBack = 64
    var merged: [HistoryEntry] = []
    for entry in self {
      if let index = merged.indices.suffix(maxLookBack).last(where: { merged[$0].isSameOutage(as: entry) }) {
        merged[index].kind = .outage(
          merged[index].outage ?? .zero, observers: merged[index].observers + entry.observers)
        merged[index].addresses = (merged[index].addresses + entry.addresses).uniqued
      } else {
        merged.append(entry)
      }
    }
    for index in merged.indices {
      if case .outage(_, let observers) = merged[index].kind {
        merged[index].cause += " from \(observers.sorted().inWords)"
      }
    }
    return merged
  }
}
