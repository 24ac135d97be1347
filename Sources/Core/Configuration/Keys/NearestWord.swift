// Finds the word that was probably meant, for "did you mean …?".

/// Spelling suggestions by edit distance.
public enum NearestWord {
  /// The candidate that differs least from `word`; nil if none is close enough to be a typing error.
  public static func to(_ word: String, among candidates: some Sequence<String>) -> String? {
    let maxLength = 64
    guard word.utf8.count <= maxLength else { return nil }
    let typed = normalized(word)
    var best: (word: String, distance: Int)?
    for candidate in candidates where candidate.utf8.count <= maxLength {
      let wanted = normalized(candidate)
      // One typing error is allowed for every three characters.
      let limit = max(1, min(typed.count, wanted.count) / 3)
      guard abs(typed.count - wanted.count) <= limit else { continue }
      let distance = distance(typed, wanted)
      if distance <= limit, distance < (best?.distance ?? .max) { best = (candidate, distance) }
    }
    return best?.word
  }

  /// Ignores case, and the difference between `-` and `_`.
  private static func normalized(_ word: String) -> [UInt8] {
    word.lowercased().utf8.map { $0 == UInt8(ascii: "-") ? UInt8(ascii: "_") : $0 }
  }

  /// The number of insertions, deletions, substitutions, and swaps of neighbors that turn one into the other.
  static func distance(_ one: [UInt8], _ other: [UInt8]) -> Int {
    // Rows of a table with the distance from each prefix of `one` to each prefix of `other`.
    var beforePrevious: [Int] = []
    var previous = Array(0...other.count)
    for (row, mine) in one.enumerated() {
      var current = [row + 1]
      for (column, theirs) in other.enumerated() {
        let deletion = previous[column + 1] + 1
        let insertion = current[column] + 1
        let substitution = previous[column] + (mine == theirs ? 0 : 1)
        var minCost = min(deletion, insertion, substitution)
        let isSwap = row > 0 && column > 0 && mine == other[column - 1] && one[row - 1] == theirs
        if isSwap { minCost = min(minCost, beforePrevious[column - 1] + 1) }
        current.append(minCost)
      }
      beforePrevious = previous
      previous = current
    }
    return previous[other.count]
  }
}
