// Preprocesses keepalived.conf: comments, continued lines, includes, conditions, parameters, and sequences. The order is the same
// as in keepalived: see keepalived.conf(5), "Advanced configuration".

/// The text of one file.
public struct KeepalivedSource: Sendable, Hashable {
  /// The path that the user gave, or that an `include` found.
  public var file: String
  public var text: String

  public init(file: String, text: String) {
    self.file = file
    self.text = text
  }
}

/// A line after preprocessing, and where it comes from.
struct KeepalivedLine: Sendable, Hashable {
  var text: String
  var place: KeepalivedPlace
}

/// Preprocesses a file and the files that it includes.
struct KeepalivedLineReader: FindingCollector {
  /// The value that conditions (`@word`) compare with: the host's name up to the first dot, or the argument of keepalived's
  /// option `-i`.
  let configurationID: String
  /// Returns the files that match the pattern of an `include` in `file`, sorted.
  let include: (_ pattern: String, _ file: String) -> [KeepalivedSource]

  private(set) var lines: [KeepalivedLine] = []
  var findings: [KeepalivedFinding] = []
  private var parameters: [String: String]
  private var files: [String] = []

  /// Far more than any configuration needs. These limits stop parameters that contain themselves.
  private static let most = 100_000
  private static let deepest = 32

  init(configurationID: String, include: @escaping (String, String) -> [KeepalivedSource]) {
    self.configurationID = configurationID
    self.include = include
    parameters = ["_INSTANCE": configurationID, "_HASH": "#", "_BANG": "!"]
  }

  mutating func read(_ source: KeepalivedSource) {
    guard files.count < Self.deepest, !files.contains(source.file) else {
      return report("\(source.file) includes itself", at: KeepalivedPlace(file: source.file, line: 1))
    }
    files.append(source.file)
    let outer = parameters["_PWD"]
    parameters["_PWD"] = source.file.lastIndex(of: "/").map { String(source.file[..<$0]) } ?? "."
    defer {
      files.removeLast()
      parameters["_PWD"] = outer
    }
    var pending: KeepalivedLine?
    let physical = source.text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
    for (index, text) in physical.map(trimmed).enumerated() {
      let isContinued = text.hasSuffix("\\")
      var line = pending ?? KeepalivedLine(text: "", place: KeepalivedPlace(file: source.file, line: index + 1))
      // The value of a parameter keeps its line breaks.
      if pending != nil { line.text += line.text.first == "$" ? "\n" : " " }
      line.text += text.dropLast(isContinued ? 1 : 0)
      pending = isContinued ? line : nil
      if !isContinued { take(line) }
    }
    if let pending { take(pending) }
  }

  // MARK: One line

  private mutating func take(_ line: KeepalivedLine) {
    expand(String(Self.withoutComment(line.text)), at: line.place, depth: 0)
  }

  /// - Returns: False if the text is not an `include`.
  private mutating func readIncluded(_ text: String, at place: KeepalivedPlace) -> Bool {
    let words = text.split(maxSplits: 1, whereSeparator: \.isWhitespace)
    guard ["include", "includer", "includem", "includew", "includeb", "includea"].contains(words[0]), words.count == 2
    else { return false }
    let pattern = trimmed(words[1]).trimmingQuotes
    let found = include(pattern, place.file)
    for source in found { read(source) }
    guard found.isEmpty else { return true }
    // A directory may well be empty.
    say(
      pattern.contains("*") ? .warning : .error,
      "include \(pattern): there is no such file (copy the host's whole /etc/keepalived)", at: place)
    return true
  }

  /// Evaluates conditions, definitions, sequences, and parameters until none is left.
  private mutating func expand(_ original: String, at place: KeepalivedPlace, depth: Int) {
    guard depth < Self.deepest, lines.count < Self.most else {
      return report("a parameter refers to itself, or there are too many lines", at: place)
    }
    var text = String(trimmed(original[...]))
    if text.hasPrefix("@") {
      guard let rest = satisfied(text) else { return }
      text = rest
    }
    if define(text) { return }
    if let sequence = KeepalivedSequence(text) {
      for values in sequence.values {
        parameters.merge(zip(sequence.names, values)) { $1 }
        expand(sequence.rest, at: place, depth: depth + 1)
      }
      return
    }
    let replaced = substituted(text)
    guard replaced == text else {
      for line in replaced.split(whereSeparator: \.isNewline) { expand(String(line), at: place, depth: depth + 1) }
      return
    }
    if !text.isEmpty, !readIncluded(text, at: place) { lines.append(KeepalivedLine(text: text, place: place)) }
  }

  /// The text after a condition; nil if the condition is false.
  private func satisfied(_ text: String) -> String? {
    let isNegative = text.hasPrefix("@^")
    let word = text.dropFirst(isNegative ? 2 : 1).prefix { !$0.isWhitespace }
    guard (word == configurationID) != isNegative else { return nil }
    return String(trimmed(text[word.endIndex...]))
  }

  /// Reads `$NAME=VALUE`. Returns false if the text is not a definition.
  private mutating func define(_ text: String) -> Bool {
    guard text.hasPrefix("$") else { return false }
    let name = text.dropFirst().prefix { $0.isParameterCharacter }
    guard !name.isEmpty, name.endIndex < text.endIndex, text[name.endIndex] == "=" else { return false }
    parameters[String(name)] = String(trimmed(text[text.index(after: name.endIndex)...]))
    return true
  }

  /// Replaces the first parameter that is defined. Undefined ones stay as they are.
  private func substituted(_ text: String) -> String {
    var start = text.startIndex
    while let dollar = text[start...].firstIndex(of: "$") {
      let after = text.index(after: dollar)
      let isBraced = after < text.endIndex && text[after] == "{"
      let nameStart = isBraced ? text.index(after: after) : after
      let name = text[nameStart...].prefix { $0.isParameterCharacter }
      var end = name.endIndex
      // Without braces, the name must end before a space, a comma, a parenthesis, or the end of the text: `$VIP/24` is not a
      // parameter.
      let isClosed =
        isBraced
        ? end < text.endIndex && text[end] == "}"
        : end == text.endIndex || text[end].isWhitespace || ",)".contains(text[end])
      if isBraced, isClosed { end = text.index(after: end) }
      if isClosed, let value = parameters[String(name)] { return "\(text[..<dollar])\(value)\(text[end...])" }
      start = after
    }
    return text
  }

  /// `#` and `!` begin a comment everywhere except in quotes.
  private static func withoutComment(_ text: String) -> Substring {
    var quote: Character?
    var isEscaped = false
    for index in text.indices {
      let character = text[index]
      defer { isEscaped = character == "\\" && !isEscaped }
      if isEscaped { continue }
      if let open = quote {
        if character == open { quote = nil }
      } else if character == "\"" || character == "'" {
        quote = character
      } else if character == "#" || character == "!" {
        return text[..<index]
      }
    }
    return text[...]
  }
}

/// Repeats a text for each number or value: `~SEQ(NAME, [START, [STEP,]] END) TEXT`, the same with `~SEQx` in hexadecimal,
/// `~LST(NAME, VALUE, …) TEXT`, and `~LST({NAME, …}, {VALUE, …}, …) TEXT`.
private struct KeepalivedSequence {
  var names: [String]
  var values: [[String]]
  var rest: String

  init?(_ text: String) {
    guard let (_, kind, inside, rest) = text.wholeMatch(of: /~(SEQx?|LST)\(([^)]*)\)(.*)/)?.output else { return nil }
    func list(_ text: Substring) -> [String] { text.split(separator: ",").map { String(trimmed($0)) } }
    let fields =
      trimmed(inside).hasPrefix("{") ? inside.matches(of: /\{([^}]*)\}/).map { list($0.1) } : list(inside).map { [$0] }
    (names, values, self.rest) = (fields.first ?? [], Array(fields.dropFirst()), String(rest))
    guard kind != "LST" else { return }
    let numbers = values.joined().compactMap { $0.hasPrefix("0x") ? Int32($0.dropFirst(2), radix: 16) : Int32($0) }.map
    { Int($0) }
    guard numbers.count == values.count, numbers.count <= 3, let end = numbers.last else { return nil }
    let start = numbers.count > 1 ? numbers[0] : end.signum()
    let step = numbers.count == 3 ? numbers[1] : (start <= end ? 1 : -1)
    guard step != 0, abs((end - start) / step) < 10_000 else { return nil }
    values = stride(from: start, through: end, by: step).map { [String($0, radix: kind == "SEQ" ? 10 : 16)] }
  }
}

private func trimmed(_ text: Substring) -> Substring {
  let front = text.drop { $0.isWhitespace }
  guard let last = front.lastIndex(where: { !$0.isWhitespace }) else { return "" }
  return front[...last]
}

extension Character {
  fileprivate var isParameterCharacter: Bool { isASCII && (isLetter || isNumber) || self == "_" }
}

extension Substring {
  fileprivate var trimmingQuotes: String {
    guard count >= 2, let first, first == last, first == "\"" || first == "'" else { return String(self) }
    return String(dropFirst().dropLast())
  }
}
