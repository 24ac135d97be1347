// Lists without repetitions.

extension Sequence where Element: Hashable {
  /// Without repetitions, in the order of their first mention.
  public var uniqued: [Element] {
    var seen: Set<Element> = []
    return filter { seen.insert($0).inserted }
  }
}
