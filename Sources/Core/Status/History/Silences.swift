// Derives from the history how often and for how long nodes went silent in the last week, and then came back.

import TextOutput

/// The last week's stalls in one virtual router that were long enough for a takeover.
public struct Silences: Codable, Sendable, Hashable {
  public var virtualRouter: String
  public var count: Int
  /// The longest silences: at most three, the longest first.
  public var longest: [HistoryEntry]

  enum CodingKeys: String, CodingKey {
    case count, longest
    case virtualRouter = "virtual_router"
  }

  private static let period = Duration.seconds(7 * 24 * 3600)
  private static let maxListed = 3

  /// The silences of each virtual router that has had any, sorted by name.
  ///
  /// - Parameters:
  ///   - history: all entries, the oldest first.
  ///   - now: time since 1970.
  public static func all(in history: [HistoryEntry], at now: Duration) -> [Silences] {
    let begin = (now - period).timestamp()
    let recent = history.filter { entry in entry.silence != nil && entry.time >= begin }
    let byRouter = Dictionary(grouping: recent, by: \.virtualRouter).sorted { $0.key < $1.key }
    return byRouter.map { name, entries in
      let distinct = merged(entries)
      let longest = distinct.sorted { one, other in one.length > other.length }.prefix(maxListed)
      return Silences(virtualRouter: name, count: distinct.count, longest: Array(longest))
    }
  }

  /// The longest entry for each silence. If a switch is stalled, several nodes record the same silence.
  private static func merged(_ entries: [HistoryEntry]) -> [HistoryEntry] {
    var distinct: [HistoryEntry] = []
    for entry in entries {
      guard let previous = distinct.last, isSameSilence(entry, as: previous) else {
        distinct.append(entry)
        continue
      }
      if entry.length > previous.length { distinct[distinct.count - 1] = entry }
    }
    return distinct
  }

  /// Whether the middle of a silence lies before the end of the previous one. An entry's time is the silence's end.
  private static func isSameSilence(_ entry: HistoryEntry, as previous: HistoryEntry) -> Bool {
    guard let previousEnd = Duration(timestamp: previous.time), let end = Duration(timestamp: entry.time) else {
      return false
    }
    return end - entry.length / 2 < previousEnd
  }
}

extension HistoryEntry {
  /// The length of the silence; zero for a move.
  public var length: Duration { silence ?? .zero }
}
