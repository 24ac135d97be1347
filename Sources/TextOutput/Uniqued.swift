// Lists of names without repetitions.

extension [String] {
  /// Without repetitions, in the order of their first mention.
  public var uniqued: [String] {
    reduce(into: []) { result, element in if !result.contains(element) { result.append(element) } }
  }
}
