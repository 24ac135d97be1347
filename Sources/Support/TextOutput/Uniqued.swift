// Lists without repetitions.

extension Sequence where Element: Hashable {
  /// Without repetitions, in the order of their first mention.
  public var uniqued: [Element] {
    var seen: Set<Element> = []
    return filter { seen.insert($0).inserted }
  }
}

extension [String] {
  /// `web1, web2 and web3`
  public var inWords: String {
    count > 1 ? dropLast().joined(separator: ", ") + " and " + self[count - 1] : first ?? ""
  }
}
