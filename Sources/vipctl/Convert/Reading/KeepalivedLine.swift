// Preprocesses keepalived.conf: comments, includes, conditions, parameters, and sequences. The order is the same as in
// keepalived: see keepalived.conf(5), "Advanced configuration", and its lib/parser.c.
//
// A condition limits a line to one host (`@host …`) or to all other hosts (`@^host …`). A parameter is defined with
// `$NAME=VALUE`, and used as `$NAME`. A sequence (`~SEQ`, `~LST`) repeats a line.

import Configuration
import TextOutput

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

/// The host that a condition (`@host` or `@^host`) names.
struct KeepalivedCondition: Sendable, Hashable {
  var host: String
  var place: KeepalivedPlace
}

/// Preprocesses a file and the files that it includes.
struct KeepalivedLineReader {
  /// The value that conditions (`@word`) compare with: the host's name up to the first dot, or the argument of
  /// keepalived's option `-i`.
  let configurationID: String
  /// Returns the files that match the pattern of an `include` in `file`, sorted.
  let include: (_ pattern: String, _ file: String) -> [KeepalivedSource]

  private(set) var lines: [KeepalivedLine] = []
  private(set) var conditions: [KeepalivedCondition] = []
  private let log: FindingLog
  private var parameters: [String: String]
  /// The parameter whose definition goes on in the next line. No other line can be continued.
  private var continuedParameter: String?
  /// The files that are being read, the innermost last.
  private var includeStack: [String] = []
  private var budget: ReadingBudget

  /// Whether a limit has ended the reading, so that ``lines`` is incomplete.
  var isCutShort: Bool { budget.isExhausted }

  init(configurationID: String, log: FindingLog, include: @escaping (String, String) -> [KeepalivedSource]) {
    self.configurationID = configurationID
    self.log = log
    self.include = include
    budget = ReadingBudget(log: log)
    parameters = ["_INSTANCE": configurationID, "_HASH": "#", "_BANG": "!"]
  }

  mutating func read(_ source: KeepalivedSource) {
    let start = KeepalivedPlace(file: source.file, line: 1)
    guard includeStack.count < SizeLimits.keepalivedDepth, !includeStack.contains(source.file) else {
      log.error("\(source.file) includes itself", at: start)
      return
    }
    guard budget.spend(bytes: source.text.utf8.count, at: start) else { return }
    includeStack.append(source.file)
    let outerDirectory = parameters["_PWD"]
    parameters["_PWD"] = String(source.file.directoryPrefix?.dropLast() ?? ".")
    defer {
      includeStack.removeLast()
      parameters["_PWD"] = outerDirectory
    }
    let physical = source.text.split(maxSplits: SizeLimits.keepalivedLines, omittingEmptySubsequences: false) {
      character in
      character == "\n" || character == "\r\n"
    }
    for (index, line) in physical.enumerated() {
      let place = KeepalivedPlace(file: source.file, line: index + 1)
      guard budget.spend(lines: 1, at: place) else { return }
      preprocess(line, at: place)
    }
    continuedParameter = nil
  }

  // MARK: One line

  private mutating func preprocess(_ line: Substring, at place: KeepalivedPlace) {
    let text = String(trimmed(Self.withoutComment(line)[...]))
    let wasInDefinition = continuedParameter != nil
    if let name = continuedParameter {
      // An empty line ends a definition, but a line with only a comment does not.
      if line.isEmpty || !text.isEmpty { append(text[...], toParameter: name) }
    } else {
      expand(text, at: place, depth: 0)
    }
    let commentEndsInBackslash = line.hasSuffix("\\") && !text.hasSuffix("\\")
    if commentEndsInBackslash, wasInDefinition || text.contains(definitionStart) {
      log.error(
        "only some versions of keepalived continue a parameter's definition after a comment (remove the comment)",
        at: place)
    }
  }

  /// Reads the files that an `include` names. Returns false if the text is not an `include`.
  private mutating func readIncluded(_ text: String, at place: KeepalivedPlace) -> Bool {
    let words = text.split(maxSplits: 1, whereSeparator: \.isKeepalivedSpace)
    guard ["include", "includer", "includem", "includew", "includeb", "includea"].contains(words[0]), words.count == 2
    else { return false }
    let pattern = String(trimmed(words[1]))
    guard !pattern.hasPrefix("\""), !pattern.hasPrefix("'") else {
      log.error(
        "include \(pattern): keepalived takes the quotes for a part of the name, and includes nothing "
          + "(remove the line; to use those files, remove the quotes)", at: place)
      return true
    }
    // Braces multiply: `{a,b}{c,d}` stands for four patterns.
    let patternCount = pattern.split(separator: "{").reduce(1) { count, part in
      min(count * (part.count { $0 == "," } + 1), SizeLimits.keepalivedIncludes + 1)
    }
    guard budget.spend(includes: patternCount, at: place) else { return true }
    let found = include(pattern, place.file)
    guard budget.spend(includes: max(found.count - patternCount, 0), at: place) else { return true }
    for source in found { read(source) }
    guard found.isEmpty else { return true }
    // A wildcard without a match is only a warning, because a directory may well be empty.
    log.add(
      pattern.contains("*") ? .warning : .error,
      "include \(pattern): there is no such file (copy the host's whole /etc/keepalived)", at: place)
    return true
  }

  /// Evaluates conditions, definitions, sequences, and parameters until none is left.
  private mutating func expand(_ original: String, at place: KeepalivedPlace, depth: Int) {
    guard depth < SizeLimits.keepalivedDepth else {
      budget.refuse("a parameter refers to itself, or a line needs \(depth) or more replacements", at: place)
      return
    }
    if depth > 0, !budget.spend(bytes: original.utf8.count, lines: 1, at: place) { return }
    var text = String(trimmed(original[...]))
    if text.hasPrefix("@") {
      guard let rest = textAfterCondition(text, at: place) else { return }
      text = rest
    }
    if define(text) { return }
    if let sequence = KeepalivedSequence(text) {
      for values in sequence.values {
        if budget.isExhausted { break }
        parameters.merge(zip(sequence.names, values)) { _, new in new }
        expand(sequence.rest, at: place, depth: depth + 1)
      }
      return
    }
    // A relative pattern starts in the including file's directory too, and is right wherever that file was copied.
    if text.hasPrefix("include") { text.replace(includeFromOwnDirectory) { match in match.keyword } }
    let replaced = substituted(text)
    guard replaced == text else {
      for line in replaced.split(separator: "\n") { expand(String(line), at: place, depth: depth + 1) }
      return
    }
    guard !text.isEmpty else { return }
    if text.hasSuffix("\\"), !text.hasPrefix("auth_pass") {
      log.error(
        "keepalived continues only the definition of a parameter after a backslash, and reads the next line by itself "
          + "(join the lines)", at: place)
    }
    if readIncluded(text, at: place) { return }
    lines.append(KeepalivedLine(text: text, place: place))
  }

  /// The text after a condition; nil if the condition is false.
  private mutating func textAfterCondition(_ text: String, at place: KeepalivedPlace) -> String? {
    let isNegative = text.hasPrefix("@^")
    let word = text.dropFirst(isNegative ? 2 : 1).prefix { !$0.isKeepalivedSpace }
    guard word.endIndex < text.endIndex else { return nil }
    conditions.append(KeepalivedCondition(host: String(word), place: place))
    let namesThisHost = word == configurationID
    let isMet = isNegative ? !namesThisHost : namesThisHost
    guard isMet else { return nil }
    return String(trimmed(text[word.endIndex...]))
  }

  /// Reads `$NAME=VALUE`. Returns false if the text is not a definition.
  private mutating func define(_ text: String) -> Bool {
    guard text.hasPrefix("$") else { return false }
    let name = text.dropFirst().prefix { $0.isParameterCharacter }
    guard !name.isEmpty, name.endIndex < text.endIndex, text[name.endIndex] == "=" else { return false }
    parameters[String(name)] = ""
    append(text[name.endIndex...].dropFirst(), toParameter: String(name))
    return true
  }

  private mutating func append(_ line: Substring, toParameter name: String) {
    let isContinued = line.hasSuffix("\\")
    let text = trimmed(line.dropLast(isContinued ? 1 : 0))
    let separator = text.isEmpty || parameters[name] == "" ? "" : "\n"
    parameters[name, default: ""] += separator + text
    continuedParameter = isContinued ? name : nil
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
      // Without braces, the name must end before a space, a comma, a parenthesis, or the end of the text: `$VIP/24` is
      // not a parameter.
      let next = text[end...].first ?? " "
      let endsWord = next.isKeepalivedSpace || ",)".contains(next)
      let isClosed = isBraced ? next == "}" : endsWord
      if isBraced, isClosed { end = text.index(after: end) }
      if isClosed, let value = parameters[String(name)] { return "\(text[..<dollar])\(value)\(text[end...])" }
      start = after
    }
    return text
  }

  /// The text before its comment. `#` and `!` begin one, except in double quotes and after a backslash.
  private static func withoutComment(_ text: Substring) -> String {
    var result = ""
    var isQuoted = false
    var rest = text
    while let character = rest.popFirst() {
      if character == "\\", let escaped = rest.popFirst() {
        let losesBackslash = !isQuoted && "#!".contains(escaped)
        result += losesBackslash ? "\(escaped)" : "\\\(escaped)"
        continue
      }
      if !isQuoted, "#!".contains(character) { break }
      if character == "\"" { isQuoted.toggle() }
      result.append(character)
    }
    return result
  }
}

/// Limits the work for one host. Includes, sequences, and parameters can make a few lines stand for billions.
private struct ReadingBudget {
  let log: FindingLog
  private(set) var isExhausted: Bool = false
  private var spent: (bytes: Int, lines: Int, includes: Int) = (0, 0, 0)

  init(log: FindingLog) { self.log = log }

  /// Returns whether reading may go on.
  mutating func spend(bytes: Int = 0, lines: Int = 0, includes: Int = 0, at place: KeepalivedPlace) -> Bool {
    spent = (spent.bytes + bytes, spent.lines + lines, spent.includes + includes)
    let scope = "with its includes, parameters, and sequences, the configuration has more than"
    if spent.bytes > SizeLimits.keepalivedBytes {
      refuse("\(scope) \(SizeLimits.keepalivedBytes >> 20) MiB", at: place)
    }
    if spent.lines > SizeLimits.keepalivedLines { refuse("\(scope) \(SizeLimits.keepalivedLines) lines", at: place) }
    if spent.includes > SizeLimits.keepalivedIncludes {
      refuse("more than \(SizeLimits.keepalivedIncludes) files are included", at: place)
    }
    return !isExhausted
  }

  /// Ends the reading. Only the first cause is logged.
  mutating func refuse(_ cause: String, at place: KeepalivedPlace) {
    if !isExhausted { log.error(cause, at: place) }
    isExhausted = true
  }
}

/// Repeats a text for each number or value: `~SEQ(NAME, [START, [STEP,]] END) TEXT`, the same with `~SEQx` in
/// hexadecimal, `~LST(NAME, VALUE, …) TEXT`, and `~LST({NAME, …}, {VALUE, …}, …) TEXT`.
private struct KeepalivedSequence {
  var names: [String]
  /// The values of the parameters in `names`, for each repetition.
  var values: AnySequence<[String]>
  /// The text to repeat.
  var rest: String

  /// Parses a sequence. Nil if the text is not a valid one.
  init?(_ text: String) {
    guard text.hasPrefix("~"), let (_, kind, inside, rest) = text.wholeMatch(of: sequenceLine)?.output else {
      return nil
    }
    func list(_ text: Substring) -> [String] { text.split(separator: ",").map { String(trimmed($0)) } }
    let fields: [[String]]
    if trimmed(inside).hasPrefix("{") {
      fields = inside.split(separator: "{", omittingEmptySubsequences: false).dropFirst().filter { $0.contains("}") }
        .map { field in list(field.prefix { $0 != "}" }) }
    } else {
      fields = list(inside).map { [$0] }
    }
    names = fields.first ?? []
    values = AnySequence(fields.dropFirst())
    self.rest = String(rest)
    guard kind != "LST" else { return }
    guard let numbers = Self.numbers(from: Array(values)) else { return nil }
    let radix = kind == "SEQ" ? 10 : 16
    values = AnySequence(numbers.lazy.map { [String($0, radix: radix)] })
  }

  /// The numbers that the fields `[START, [STEP,]] END` stand for. Nil if the fields are invalid.
  private static func numbers(from fields: [[String]]) -> StrideThrough<Int>? {
    let numbers = fields.joined().compactMap(number)
    guard numbers.count == fields.count, numbers.count <= 3, let end = numbers.last else { return nil }
    let start = numbers.count > 1 ? numbers[0] : end.signum()
    let defaultStep = start <= end ? 1 : -1
    let step = numbers.count == 3 ? numbers[1] : defaultStep
    guard step != 0 else { return nil }
    return stride(from: start, through: end, by: step)
  }

  private static func number(_ text: String) -> Int? {
    let number = text.hasPrefix("0x") ? Int32(text.dropFirst(2), radix: 16) : Int32(text)
    return number.map { Int($0) }
  }
}

private func trimmed(_ text: Substring) -> Substring {
  let front = text.drop { $0.isKeepalivedSpace }
  guard let last = front.lastIndex(where: { !$0.isKeepalivedSpace }) else { return "" }
  return front[...last]
}

extension String {
  /// Whether the file had bytes here that are not UTF-8. Decoding has replaced them by U+FFFD.
  var hasUndecodedBytes: Bool { unicodeScalars.contains("\u{fffd}") }
}

extension Character {
  /// Whether keepalived separates words here. It reads bytes, so a no-break space is a letter.
  var isKeepalivedSpace: Bool { isASCII && isWhitespace }

  fileprivate var isParameterCharacter: Bool {
    guard isASCII else { return false }
    return isLetter || isNumber || self == "_"
  }
}

private nonisolated(unsafe) let definitionStart: Regex<(Substring, Substring?)> = /^(@\S+\s+)?\$\w+=/
private nonisolated(unsafe) let includeFromOwnDirectory: Regex<(Substring, keyword: Substring)> =
  #/^(?<keyword>include[rmwba]?\s+)\$\{_PWD\}/+/#
private nonisolated(unsafe) let sequenceLine: Regex<(Substring, Substring, Substring, Substring)> =
  /~(SEQx?|LST)\(([^)]*)\)(.*)/
