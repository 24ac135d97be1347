// The cluster's history as one node knows it, in chronological order.

import TextOutput

/// The time from a move until the new holder's latest restart of vipd.
public struct EarlierTenure: Sendable {
  var holder: String
  var length: Duration
}

/// A bounded list of the latest history entries, without duplicates.
public struct HistoryLog: Sendable {
  /// The number of entries when all groups are full.
  public static let capacity: Int = Share.allCases.map(\.capacity).reduce(0, +)

  /// The oldest entry comes first.
  public private(set) var entries: [HistoryEntry] = []
  private var counts: [Share: Int] = [:]

  /// A group of entries with its own size limit, so that a service in a crash loop cannot push the moves out of the
  /// log.
  fileprivate enum Share: CaseIterable {
    case moves, outages, standbyChanges, files, ownTransitions, othersTransitions

    var capacity: Int { self == .moves || self == .ownTransitions ? 1000 : 250 }
  }

  public init() {}

  /// Inserts an entry, and drops the oldest one of its group if that is full.
  ///
  /// - Returns: False if the entry is known, or older than all that are kept.
  public mutating func add(_ entry: HistoryEntry) -> Bool {
    // Nearly all entries are recent, so the search begins at the end.
    let begin = entries.lastIndex { $0.time < entry.time }.map { $0 + 1 } ?? 0
    let simultaneous = entries[begin...].prefix { $0.time == entry.time }
    guard !simultaneous.contains(where: entry.isSame) else { return false }
    let position = simultaneous.firstIndex(where: entry.precedes) ?? simultaneous.endIndex
    entries.insert(entry, at: position)

    let share = entry.share
    // Never drop this node's newest transition, even if it sorts first because the host's clock was set back.
    let droppable = entries.indices.lazy.filter { $0 != position || share != .ownTransitions }
    guard counts[share] == share.capacity, let oldest = droppable.first(where: { entries[$0].share == share }) else {
      counts[share, default: 0] += 1
      return true
    }
    entries.remove(at: oldest)
    return oldest != position
  }

  /// This node's transitions.
  public var transitions: [ControlEvent] { entries(in: .ownTransitions).compactMap(\.transition) }

  /// The losses and returns of a ready standby.
  var standbyChanges: [HistoryEntry] { entries(in: .standbyChanges) }

  /// The cluster files that have taken effect, on all nodes.
  var fileChanges: [ControlEvent] { entries(in: .files).compactMap(\.fileChange) }

  /// The moves, and the entries about outages.
  public var moves: [HistoryEntry] { entries.filter { $0.share == .moves || $0.share == .outages } }

  /// For each virtual router whose holder has restarted vipd without a move, returns how long that node had held the
  /// addresses before the restart.
  ///
  /// Both times are from the holder's clock, so the nodes' clocks need not agree.
  public func earlierTenures(localNode: String) -> [String: EarlierTenure] {
    var lastMoves: [String: HistoryEntry] = [:]
    var restartTimes: [String: String] = [:]
    for entry in entries {
      let router = entry.virtualRouter
      if entry.isMove {
        lastMoves[router] = entry
        restartTimes[router] = nil
      } else if let transition = entry.transition, (transition.node ?? localNode) == lastMoves[router]?.to {
        let isRestart = transition.from == .initialize && transition.to == .active
        restartTimes[router] = isRestart ? entry.time : nil
      }
    }
    var tenures: [String: EarlierTenure] = [:]
    for (router, restartTime) in restartTimes {
      guard let move = lastMoves[router], let holder = move.to, let begin = Duration(timestamp: move.time),
        let end = Duration(timestamp: restartTime)
      else { continue }
      tenures[router] = EarlierTenure(holder: holder, length: end - begin)
    }
    return tenures
  }

  /// The response of `GET /v1/history`.
  public var record: TransitionRecord {
    let others = entries(in: .othersTransitions).compactMap(\.transition)
    return TransitionRecord(
      transitions: transitions, others: others, moves: entries(in: .moves),
      outages: entries(in: .outages).mergingObservers, standbyChanges: standbyChanges, files: fileChanges)
  }

  private func entries(in share: Share) -> [HistoryEntry] { entries.filter { $0.share == share } }
}

extension HistoryEntry {
  fileprivate var share: HistoryLog.Share {
    switch kind {
    case .move, .silence: .moves
    case .splitBrain, .health, .outage: .outages
    case .standby: .standbyChanges
    case .file: .files
    case .transition(let event): event.node == nil ? .ownTransitions : .othersTransitions
    }
  }

  /// Whether two entries record the same event. This compares only the identifying fields, because a node with another
  /// version may forward an entry without the fields that it does not know.
  fileprivate func isSame(as other: HistoryEntry) -> Bool {
    guard hasStandby == other.hasStandby, fileChange?.node == other.fileChange?.node else { return false }
    return virtualRouter == other.virtualRouter && transition == other.transition && key == other.key
  }

  /// The order of entries with the same time. Transitions stay in the order in which they happened.
  fileprivate func precedes(_ other: HistoryEntry) -> Bool {
    transition == nil && other.transition == nil && key < other.key
  }
}
