// Lists for messages: without repetitions, and as part of a sentence.

extension Sequence where Element: Hashable {
  /// The elements without repetitions, in the order of their first mention.
  public var uniqued: [Element] {
    var seen: Set<Element> = []
    return filter { seen.insert($0).inserted }
  }
}

extension [String] {
  /// The list as part of a sentence: `web1, web2, and web3`
  public var inWords: String {
    guard count > 1, let last else { return first ?? "" }
    return dropLast().joined(separator: ", ") + (count > 2 ? ", and " : " and ") + last
  }
}
