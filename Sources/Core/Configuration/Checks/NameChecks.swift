/// Finds duplicate and unknown names in the lists of a cluster file. The other checks share these two functions.
enum NameChecks {
  /// The limit of errors about unknown names in one list, since finding the nearest names takes long.
  private static let maxUnknownNames = 50
  private static let maxNamesInHint = 8

  /// An error for every value that is a duplicate of an earlier one.
  ///
  /// - Parameter noun: what the message calls a value: `node`, `tracker`.
  static func duplicates<Value: Hashable>(in values: [Value], noun: String, at places: [YAMLNode?]) -> Diagnostics {
    var diagnostics = Diagnostics()
    var lines: [Value: Int] = [:]
    for (value, place) in zip(values, places) {
      if let line = lines[value] {
        diagnostics.error("duplicate \(noun) '\(value)' (first on line \(line))", at: place)
      } else {
        lines[value] = place?.position.line
      }
    }
    return diagnostics
  }

  /// An error for every name in `list` that is a duplicate, or not one of `known`.
  static func references<Named>(_ names: [Name<Named>], in list: YAMLNode?, known: [Name<Named>], noun: String)
    -> Diagnostics
  {
    guard let places = list?.elements else { return Diagnostics() }
    var diagnostics = duplicates(in: names, noun: noun, at: places)
    let unknown = zip(names, places).filter { name, _ in !known.contains(name) }
    for (name, place) in unknown.prefix(maxUnknownNames) {
      diagnostics.error(
        "unknown \(noun) '\(name)'", at: place, hint: hint(for: name.rawValue, known: known.map(\.rawValue)))
    }
    return diagnostics
  }

  private static func hint(for name: String, known: [String]) -> String {
    if let nearest = NearestWord.to(name, among: known) { return "did you mean '\(nearest)'?" }
    return "the file has \(known.prefix(maxNamesInHint).joined(separator: ", "))"
  }
}
