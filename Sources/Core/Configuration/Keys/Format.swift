// How values are written in the cluster file. A format that only one key uses is next to that key.
//
// A `Format` is a pair of functions: one reads a YAML value, and the other writes it. In `Format { … } write: { … }`,
// the first closure reads. Formats are built from smaller ones, as in `.list(of: .integer(1...255))`.

import NetworkTypes
import TextOutput

/// Reads and writes the values of one type. What it writes, it reads as the same value.
struct Format<Value: Sendable>: Sendable {
  /// Reads a value from the file, or throws `Diagnostics`.
  let read: @Sendable (YAMLNode) throws -> Value
  /// Writes a value as YAML on one line.
  let write: @Sendable (Value) -> String
}

extension Format {
  /// A format for values that are one scalar, which is not empty.
  ///
  /// - Parameters:
  ///   - expected: the texts that `parse` accepts, in words that follow "must be".
  ///   - hint: how to correct a text that `parse` does not accept. Default: the key's example.
  ///   - parse: the value of a text; nil if the text is invalid.
  ///   - write: the text of a value, without quotes. Default: the value's description.
  static func text(
    _ expected: String, hint: @escaping @Sendable (String) -> String? = { _ in nil },
    parse: @escaping @Sendable (String) -> Value?, write: @escaping @Sendable (Value) -> String = { "\($0)" }
  ) -> Format {
    Format { node in
      // A null character would end the text in a system call.
      guard case .scalar(let text, _) = node.content, !node.isEmpty, !text.isEmpty, !text.utf8.contains(0) else {
        throw node.mismatch(expected)
      }
      guard let value = parse(text) else { throw node.mismatch(expected, hint: hint(text)) }
      return value
    } write: { value in
      write(value).yaml
    }
  }

  /// One of a few words. If they include a word for true or false, YAML's other words for it are accepted too.
  static func words(_ words: KeyValuePairs<String, Value>) -> Format where Value: Equatable {
    let names = words.map(\.key)
    let expected = names.map { "'\($0)'" }.joined(separator: " or ")
    return Format.text(
      expected,
      hint: { text in
        NearestWord.to(text, among: names).map { "did you mean '\($0)'?" }
      },
      parse: { text in
        let boolean = text.yamlBoolean
        func isSameBoolean(_ word: String) -> Bool { boolean != nil && word.yamlBoolean == boolean }
        return words.first { word, _ in word == text || isSameBoolean(word) }?.value
      },
      write: { value in
        words.first { $0.value == value }?.key ?? ""
      })
  }

  /// A format that accepts the texts of this one, and converts their values to another type and back.
  func map<New>(
    _ convert: @escaping @Sendable (Value) -> New, back: @escaping @Sendable (New) -> Value
  ) -> Format<New> {
    Format<New> { node in
      convert(try read(node))
    } write: { value in
      write(back(value))
    }
  }

  /// The format of an optional property, which is nil if the file lacks its key.
  static func optional<Wrapped>(_ format: Format<Wrapped>) -> Format where Value == Wrapped? {
    Format { node in
      try format.read(node)
    } write: { value in
      guard let value else { return "" }
      return format.write(value)
    }
  }

  /// A list. The brackets around a single scalar may be left out: `200` means `[200]`.
  static func list<Element>(of format: Format<Element>) -> Format where Value == [Element] {
    Format { node in
      if let text = node.text {
        let hint: String? = text.contains(",") ? "put brackets around a list: \(node.key): [A, B]" : nil
        return [try Diagnostics.replacingHints(with: hint) { try format.read(node) }]
      }
      let values = try node.readElements(format.read)
      if values.isEmpty { throw node.error("'\(node.key)' is empty") }
      return values
    } write: { values in
      "[\(values.map(format.write).joined(separator: ", "))]"
    }
  }

  /// A mapping that has a shorthand for its first key: `http: URL` means `http: {url: URL}`.
  static func mapping(_ mapping: Mapping<Value>) -> Format {
    Format { node in
      if case .mapping = node.content { return try mapping.read(node) }
      var value = mapping.defaults
      try Diagnostics.replacingHints(with: node.text.flatMap(mapping.blankHint)) {
        try mapping.keys[0].read(node, &value)
      }
      return value
    } write: { value in
      let lines = mapping.lines(for: value)
      if lines.count == 1, let first = mapping.keys[0].write(value, mapping.defaults) { return first }
      // A tracker that has only default settings is written as `docker: on` or `swarm: on`.
      return lines.isEmpty ? "on" : mapping.inline(value)
    }
  }

  /// A format that accepts a mapping besides the values of this format: `preempt: {after: 30s}` besides `preempt:
  /// true`. A value is written as a mapping if one of the mapping's keys applies to it.
  func or(_ mapping: Mapping<Value>) -> Format {
    Format { node in
      if case .mapping = node.content { try mapping.read(node) } else { try read(node) }
    } write: { value in
      mapping.lines(for: value).isEmpty ? write(value) : mapping.inline(value)
    }
  }
}

// MARK: - Common formats

/// Unwraps a value that is known to be valid. Nil is a bug, and ends the process.
func valid<Value>(_ value: Value?) -> Value {
  guard let value else { preconditionFailure("not a valid \(Value.self)") }
  return value
}

extension Format<String> {
  /// The texts that `accepts` is true for. The other parameters are those of `text`.
  static func string(
    _ expected: String, hint: @escaping @Sendable (String) -> String? = { _ in nil },
    accepts: @escaping @Sendable (String) -> Bool
  ) -> Format {
    .text(expected, hint: hint, parse: { text in accepts(text) ? text : nil })
  }

  static let anyText = string("a string") { _ in true }

  static let absolutePath = string("an absolute path") { $0.isAbsolutePath }

  /// A string that obeys the rules of `Name`, such as the cluster's name. `Void` stands for no particular kind of name.
  static let plainName = Format<Name<Void>>.name()
    .map({ name in name.rawValue }, back: { text in valid(Name(text)) })

  static let userName = string("the name of a user") { text in
    text.isVisibleASCII && !text.contains { ":/".contains($0) }
  }

  static let credentialName = string("the name of a credential") { text in
    text != "." && text != ".." && text.isVisibleASCII && !text.contains("/")
  }

  /// The name of a network interface, as the kernel checks it (`dev_valid_name`).
  static let interface = string("the name of a network interface") { text in
    let maxLength = 15
    guard text.utf8.count <= maxLength, text != ".", text != ".." else { return false }
    return text.unicodeScalars.allSatisfy { scalar in
      let isSeparator = scalar == "/" || scalar == ":" || scalar.properties.isWhitespace
      return !isSeparator && scalar.properties.isPrintable
    }
  }
}

extension Format<Bool> {
  static var boolean: Format { .words(["true": true, "false": false]) }
}

extension Format<Int> {
  static func integer(_ range: ClosedRange<Int>) -> Format {
    .text("a whole number from \(range.lowerBound) to \(range.upperBound)") { text in
      let hasTypographicMinus: Bool =
        text.first.map("\u{2010}\u{2011}\u{2012}\u{2013}\u{2014}\u{2212}".contains) == true
      let text: String = hasTypographicMinus ? "-" + text.dropFirst() : text
      // A number with a leading zero is rejected, because some programs read it as octal.
      guard let number = Int(text), range.contains(number), "\(number)" == text.trimmingPrefix("+") else { return nil }
      return number
    }
  }
}

extension Format<Duration> {
  static func duration(_ range: ClosedRange<Duration>) -> Format {
    .text(
      "a duration from \(range.lowerBound.written) to \(range.upperBound.written)",
      hint: { text in
        if text.allSatisfy({ $0.isNumber || $0 == "." }) {
          let isTooManySeconds: Bool = Duration(written: text + "s").map { $0 > range.upperBound } == true
          return isTooManySeconds ? "add the unit: write '\(text)ms'" : "add the unit: '\(text)s' or '\(text)ms'"
        }
        guard Duration(written: text) != nil else {
          return "the units are ms, s, m, and h, one at a time: '90s', not '1m30s'"
        }
        guard text.hasSuffix("m"), let short = Duration(written: text + "s"), range.contains(short) else { return nil }
        return "'m' means minutes; for milliseconds, write '\(text)s'"
      },
      parse: { text in
        guard let duration = Duration(written: text), range.contains(duration) else { return nil }
        return duration
      },
      write: { duration in
        duration.written
      })
  }
}

extension Format {
  static func name<Named>() -> Format where Value == Name<Named> {
    .text(
      "up to 64 letters, digits, '.', '_', and '-'",
      hint: { text in
        if text.first?.isASCIIAlphanumeric != true { return "start with a letter or a digit" }
        return text.contains(where: \.isWhitespace)
          ? "a name has no blanks; in a list, separate names with commas" : nil
      },
      parse: { text in
        Name(text)
      })
  }
}

extension Format<[String]> {
  /// A program's absolute path and its arguments. A path without arguments needs no brackets.
  static var command: Format {
    let word = Format<String> { node in
      guard case .scalar(let text, _) = node.content, !node.isEmpty, !text.utf8.contains(0) else {
        if case .unusable = node.content { throw Diagnostics.alreadyReported }
        throw node.error("an argument of '\(node.key)' must be a string, not \(node.description)")
      }
      return text
    } write: { text in
      text.looksLikeNumberOrBool ? "\"\(text)\"" : text.yaml
    }
    let words = list(of: word)
    return Format { node in
      if let text = node.text, !text.isBareProgram { throw node.mismatch("a list") }
      let command = try words.read(node)
      guard command[0].isAbsolutePath else {
        throw node.elements[0].error(
          "'\(node.key)' must start with an absolute path, not \(command[0].hidingArguments.quoted)",
          hint: ScriptCommand(command).commaHint)
      }
      return command
    } write: { command in
      words.write(command)
    }
  }
}

// MARK: - Texts

extension Character {
  var isASCIIAlphanumeric: Bool {
    guard isASCII else { return false }
    return isLetter || isNumber
  }
}

extension String {
  var isAbsolutePath: Bool { hasPrefix("/") && !hasSuffix("/") }

  /// Whether the text is an absolute path that cannot be meant as a command line.
  var isBareProgram: Bool { isAbsolutePath && isAlphanumeric(orIn: "/._-+@") }

  /// The value of a word that YAML 1.1, and therefore Ansible, reads as a Boolean; nil for other texts.
  var yamlBoolean: Bool? {
    switch lowercased() {
    case "true", "yes", "on": true
    case "false", "no", "off": false
    default: nil
    }
  }

  /// Whether the text has only printable ASCII characters, and no spaces.
  var isVisibleASCII: Bool { utf8.allSatisfy { (0x21..<0x7f).contains($0) } }

  /// Whether the text has only ASCII letters, digits, and the characters of `punctuation`.
  func isAlphanumeric(orIn punctuation: String) -> Bool {
    allSatisfy { character in character.isASCIIAlphanumeric || punctuation.contains(character) }
  }

  /// Whether other YAML tools would not read this word as a string. They turn `-0` into `0`, and `no` into `false`.
  var looksLikeNumberOrBool: Bool {
    let booleans = ["true", "false", "yes", "no", "on", "off", "y", "n"]
    let needsNoQuotes = yaml == self
    guard needsNoQuotes else { return false }
    let isNumber = Double(replacing("_", with: "")) != nil
    return isNumber || booleans.contains(lowercased())
  }

  /// The text as a scalar that other YAML tools read as a string too. They would turn `012345` into 5349.
  ///
  /// Not for the keys that are part of a digest, whose text must not change.
  var yamlString: String {
    let mayBeOtherType = first?.isLetter != true || looksLikeNumberOrBool || lowercased() == "null"
    return mayBeOtherType && yaml == self ? "\"\(self)\"" : yaml
  }

  /// The text as a YAML scalar: unchanged if that is safe, otherwise in double quotes.
  public var yaml: String {
    let isPlain = unicodeScalars.allSatisfy { scalar in
      switch scalar {
      case "a"..."z", "A"..."Z", "0"..."9", "/", ".", "_", "-": true
      default: false
      }
    }
    let looksLikeListItem = first == "-" && Int(self) == nil
    let looksLikeNull = isEmpty || isYAMLNull
    if isPlain, !looksLikeListItem, !looksLikeNull { return self }
    return "\"" + unicodeScalars.map(\.yamlEscaped).joined() + "\""
  }
}

extension Unicode.Scalar {
  /// The character as it is written in double quotes. YAML 1.1 §5.6
  fileprivate var yamlEscaped: String {
    switch self {
    case "\"": return "\\\""
    case "\\": return "\\\\"
    case "\n": return "\\n"
    case "\t": return "\\t"
    default:
      let isPrintableASCII = (0x20..<0x7f).contains(value)
      if isPrintableASCII { return String(self) }
      return "\\U" + value.hexadecimal
    }
  }
}

extension Duration {
  private static let units: [(milliseconds: Int, names: [Substring])] = [
    (1, ["ms", "msec", "msecs", "millisecond", "milliseconds"]), (1000, ["s", "sec", "secs", "second", "seconds"]),
    (60_000, ["m", "min", "mins", "minute", "minutes"]), (3_600_000, ["h", "hr", "hrs", "hour", "hours"]),
  ]
  /// The limit of digits on each side of the decimal point.
  private static let maxDigits = 9

  /// Reads `500ms`, `500 ms`, `1.5s`, `2sec`, `2m`, `1h`, and `0`; nil for anything else, and for parts of a millisecond.
  public init?(written text: String) {
    if text == "0" {
      self = .zero
      return
    }
    let number = text.prefix { ("0"..."9").contains($0) || $0 == "." }
    let unitName = text.dropFirst(number.count).trimmingPrefix(" ")
    guard let unit = Self.units.first(where: { $0.names.contains(unitName) })?.milliseconds else { return nil }
    let parts = number.split(separator: ".", omittingEmptySubsequences: false)
    let isDecimal = parts.count <= 2 && parts.allSatisfy { (1...Self.maxDigits).contains($0.count) }
    guard isDecimal, let digits = Int(parts.joined()) else { return nil }
    // `1.25s` is 125 × 1000 ms / 100.
    let decimalPlaces = parts.count == 2 ? parts[1].count : 0
    var divisor = 1
    for _ in 0..<decimalPlaces { divisor *= 10 }
    let (product, overflow) = digits.multipliedReportingOverflow(by: unit)
    guard !overflow, product.isMultiple(of: divisor) else { return nil }
    self = .milliseconds(product / divisor)
  }
}
