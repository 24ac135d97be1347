import Status

/// The format of a line in `history.jsonl`: the JSON of a ``HistoryEntry``, with the format's version as one more key.
///
/// The format is frozen. `StoredFormatTests` has a file of each release.
struct HistoryLine: Codable {
  /// A line without a version has version 1.
  private static let version: Int = 1

  let entry: HistoryEntry

  private enum CodingKeys: String, CodingKey {
    case version
    /// A standby change is nested under this key.
    case standby
  }

  init(_ entry: HistoryEntry) { self.entry = entry }

  init(from decoder: any Decoder) throws {
    let line = try decoder.container(keyedBy: CodingKeys.self)
    if let version = try line.decodeIfPresent(Int.self, forKey: .version), version != Self.version {
      throw DecodingError.dataCorruptedError(forKey: .version, in: line, debugDescription: "an unknown version")
    }
    entry = try line.decodeIfPresent(HistoryEntry.self, forKey: .standby) ?? HistoryEntry(from: decoder)
  }

  func encode(to encoder: any Encoder) throws {
    // Format 1 reads a flat record as a move, so a file is stored as an event.
    if let event = entry.fileChange {
      try event.encode(to: encoder)
    } else if entry.hasStandby == nil {
      try entry.encode(to: encoder)
    }
    var line = encoder.container(keyedBy: CodingKeys.self)
    if entry.hasStandby != nil { try line.encode(entry, forKey: .standby) }
    try line.encode(Self.version, forKey: .version)
  }

  /// Whether a power failure explains an unreadable line. An addition then lacks its end, or has zeros in its place.
  /// After a replacement, the rest of the old file follows, whose first line lacks its beginning.
  static func isCutOff(_ text: ArraySlice<UInt8>) -> Bool {
    let hasBeginning = text.first == UInt8(ascii: "{")
    let hasEnd = text.last == UInt8(ascii: "}")
    return hasBeginning != hasEnd || text.contains(0)
  }
}
