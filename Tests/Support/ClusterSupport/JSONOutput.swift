// Parses the JSON of vipd and vipctl, so that tests need not search its text.

import Status
import TextOutput

extension HistoryEntry {
  /// The moves in the output of `vipctl history --json`. Other lines are vipctl's remarks on standard error.
  static func decodeLines(_ output: String) throws -> [HistoryEntry] {
    let objects = output.split(separator: "\n").filter { $0.hasPrefix("{") }
    return try objects.map { try JSON.decode(HistoryEntry.self, from: $0.utf8) }
  }
}

/// The keys of a JSON document, each with the keys that lead to it: `peers.node`. Arrays add nothing to a path.
struct JSONKeyPaths: Decodable {
  private(set) var paths: Set<String> = []

  init(from decoder: any Decoder) {
    if let object = try? [String: JSONKeyPaths](from: decoder) {
      for (key, value) in object {
        paths.insert(key)
        paths.formUnion(value.paths.map { "\(key).\($0)" })
      }
    } else if let array = try? [JSONKeyPaths](from: decoder) {
      paths = Set(array.flatMap(\.paths))
    }
  }
}
