// keepalived.conf as a tree: a statement is a line of words, and may have a block of statements.

import Configuration

/// A keyword with its arguments and its block.
public struct KeepalivedStatement: Sendable, Hashable {
  /// The keyword and its arguments. Never empty.
  public var words: [String]
  /// The statements between its braces. Nil if the statement has no braces.
  public var block: [KeepalivedStatement]?
  public var place: KeepalivedPlace
  /// Whether its line has a backslash, or more than one pair of quotes. ``words`` no longer shows what they protected.
  var hasInnerQuoting = false

  public var keyword: String { words[0] }
  public var arguments: ArraySlice<String> { words.dropFirst() }
  /// The statements of its block, if it has one.
  var lines: [KeepalivedStatement] { block ?? [] }
}

/// A configuration as keepalived would read it on one host.
public struct KeepalivedFile: Sendable, Hashable {
  public let path: String
  public let statements: [KeepalivedStatement]
  /// Syntax errors.
  public let findings: [KeepalivedFinding]
  /// The value that the conditions were compared with.
  let configurationID: String
  let conditions: [KeepalivedCondition]

  /// Parses a file and the files that it includes.
  ///
  /// - Parameters:
  ///   - configurationID: the value that conditions (`@word`) compare with.
  ///   - include: returns the files that match the pattern of an `include` in a file, sorted.
  public init(
    reading source: KeepalivedSource, configurationID: String,
    include: @escaping (_ pattern: String, _ file: String) -> [KeepalivedSource] = { _, _ in [] }
  ) {
    path = source.file
    let log = FindingLog()
    var reader = KeepalivedLineReader(configurationID: configurationID, log: log, include: include)
    reader.read(source)
    var builder = TreeBuilder(log: log)
    for line in reader.lines where !reader.isCutShort { builder.read(line) }
    statements = builder.finish()
    findings = log.findings
    self.configurationID = configurationID
    conditions = reader.conditions
  }
}

extension KeepalivedFile {
  /// The host's name in `global_defs`; nil if it has none.
  public var routerID: String? {
    let globals = statements.filter { $0.keyword == "global_defs" }.flatMap(\.lines)
    return globals.last { $0.keyword == "router_id" }?.arguments.first
  }
}

/// Builds the tree of statements from preprocessed lines.
private struct TreeBuilder {
  /// The statements whose blocks are open, the innermost last.
  var open: [KeepalivedStatement] = []
  /// The statements of the file, and those of each open block.
  var stack: [[KeepalivedStatement]] = [[]]
  let log: FindingLog

  private var isTooDeep: Bool { open.count > SizeLimits.keepalivedDepth }

  mutating func read(_ line: KeepalivedLine) {
    let text = line.text
    if text.hasPrefix("auth_pass"), text.starts(with: passwordWithBrace) {
      log.error("auth_pass: keepalived ends the password at the brace (remove it, and what follows)", at: line.place)
      return
    }
    // A brace ends a statement, except in double quotes. An undefined parameter stays a word.
    var start = text.startIndex
    var awaitedEnd: Character?
    for (index, character) in zip(text.indices, text) where !isTooDeep {
      if awaitedEnd != nil {
        if character == awaitedEnd { awaitedEnd = nil }
      } else if character == "\"" {
        awaitedEnd = character
      } else if text[index...].hasPrefix("${") {
        awaitedEnd = "}"
      } else if character == "{" || character == "}" {
        add(text[start..<index], at: line.place)
        start = text.index(after: index)
        if character == "{" { openBlock(at: line.place) } else { closeBlock(at: line.place) }
      }
    }
    if !isTooDeep { add(text[start...], at: line.place) }
  }

  mutating func finish() -> [KeepalivedStatement] {
    guard !isTooDeep else { return [] }
    while let statement = open.last {
      log.warning("the block of '\(statement.keyword)' is not closed", at: statement.place)
      closeBlock(at: statement.place)
    }
    return stack[0]
  }

  private mutating func add(_ text: Substring, at place: KeepalivedPlace) {
    var split = KeepalivedWords(ofSetting: text)
    if let keyword = split.words.first, KeepalivedKeywords.takesCommand(keyword) {
      split = KeepalivedWords(ofCommand: text)
    }
    if split.hasOpenQuote {
      log.error("a quote is not closed, so keepalived ignores the rest of the line (close it, or remove it)", at: place)
    }
    guard !split.words.isEmpty else { return }
    let quotes = text.filter { $0 == "'" || $0 == "\"" }
    var statement = KeepalivedStatement(words: split.words, place: place)
    statement.hasInnerQuoting = quotes.count > 2 || text.contains("\\")
    stack[stack.count - 1].append(statement)
  }

  /// Opens the block of the last statement, which may be on the previous line.
  private mutating func openBlock(at place: KeepalivedPlace) {
    guard let last = stack[stack.count - 1].popLast(), last.block == nil else {
      log.error("'{' without a keyword", at: place)
      return
    }
    open.append(last)
    stack.append([])
    if isTooDeep { log.error("blocks are nested more than \(SizeLimits.keepalivedDepth) levels deep", at: place) }
  }

  private mutating func closeBlock(at place: KeepalivedPlace) {
    guard var statement = open.popLast() else {
      log.warning("'}' without a '{': ignored, as in keepalived", at: place)
      return
    }
    statement.block = stack.removeLast()
    stack[stack.count - 1].append(statement)
  }
}

/// The words of a statement, without their quotes. keepalived has one rule for commands, and one for everything else.
struct KeepalivedWords {
  private(set) var words: [String] = []
  private(set) var hasOpenQuote: Bool = false

  /// Only double quotes mean something, and what they enclose is a word of its own.
  init(ofSetting text: Substring) {
    let lastBrace = text.lastIndex(of: "}") ?? text.startIndex
    var rest = text.drop(while: \.isKeepalivedSpace)
    while !rest.isEmpty {
      let start = rest.startIndex
      if rest.first == "\"" {
        let quoted = rest.dropFirst().prefix { $0 != "\"" }
        hasOpenQuote = quoted.endIndex == text.endIndex
        if !hasOpenQuote { words.append(String(quoted)) }
        rest = rest[quoted.endIndex...].dropFirst()
      } else {
        while let next = rest.first, next != "\"", !next.isKeepalivedSpace {
          // `${_ENV NAME}` is one word.
          if rest.hasPrefix("${"), rest.startIndex < lastBrace { rest = rest.drop { $0 != "}" } }
          rest = rest.dropFirst()
        }
        words.append(String(text[start..<rest.startIndex]))
      }
      rest = rest.drop(while: \.isKeepalivedSpace)
    }
  }

  /// As in a shell, there are two kinds of quotes and escapes, and adjacent parts form one word.
  init(ofCommand text: Substring) {
    var word: String?
    var quote: Character?
    var characters = text.makeIterator()
    func append(_ text: String) { word = (word.take() ?? "") + text }
    while let character = characters.next() {
      if character == "\\" {
        append(characters.next().map(Self.unescaped) ?? "\\")
      } else if let open = quote {
        if character == open { quote = nil } else { append(String(character)) }
      } else if character == "\"" || character == "'" {
        quote = character
        // Empty quotes are a word too.
        append("")
      } else if character.isKeepalivedSpace {
        if let word { words.append(word) }
        word = nil
      } else {
        append(String(character))
      }
    }
    if let word { words.append(word) }
    hasOpenQuote = quote != nil
  }

  private static func unescaped(_ character: Character) -> String {
    switch character {
    case "n": "\n"
    case "t": "\t"
    case "r": "\r"
    default: String(character)
    }
  }
}

private nonisolated(unsafe) let passwordWithBrace: Regex<(Substring, Substring)> = /^auth_pass\s+[^\s"]*(\{|\}\S)/
