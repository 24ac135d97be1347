// keepalived.conf as a tree: a statement is a line of words, and may have a block of statements.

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
    for line in reader.lines { builder.read(line) }
    statements = builder.finish()
    findings = log.findings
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

  mutating func read(_ line: KeepalivedLine) {
    // In a password, only double quotes mean something.
    if let password = line.text.wholeMatch(of: /auth_pass\s+([^\s"]+)/)?.output.1 {
      add(["auth_pass", String(password)], from: line)
      return
    }
    var words: [String] = []
    for token in KeepalivedToken.all(of: line.text) {
      if case .word(let word) = token {
        words.append(word)
        continue
      }
      add(words, from: line)
      words = []
      if token == .open { openBlock(at: line.place) } else { closeBlock(at: line.place) }
    }
    add(words, from: line)
  }

  mutating func finish() -> [KeepalivedStatement] {
    while let statement = open.last {
      log.warning("the block of '\(statement.keyword)' is not closed", at: statement.place)
      closeBlock(at: statement.place)
    }
    return stack[0]
  }

  private mutating func add(_ words: [String], from line: KeepalivedLine) {
    guard !words.isEmpty else { return }
    let quotes = line.text.filter { $0 == "'" || $0 == "\"" }
    var statement = KeepalivedStatement(words: words, place: line.place)
    statement.hasInnerQuoting = quotes.count > 2 || line.text.contains("\\")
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

/// A word without its quotes, or a brace.
enum KeepalivedToken: Hashable {
  case word(String)
  case open
  case close

  /// The tokens of a line.
  ///
  /// - Parameter hasBlocks: false for a command, in which braces are ordinary characters.
  static func all(of text: String, hasBlocks: Bool = true) -> [KeepalivedToken] {
    var tokens: [KeepalivedToken] = []
    var word: String?
    var quote: Character?
    var characters = text.makeIterator()
    func append(_ text: String) { word = (word ?? "") + text }
    func endWord() {
      if let word { tokens.append(.word(word)) }
      word = nil
    }
    while let character = characters.next() {
      if character == "\\" {
        append(characters.next().map(unescaped) ?? "\\")
      } else if let open = quote {
        if character == open { quote = nil } else { append(String(character)) }
      } else if character == "\"" || character == "'" {
        quote = character
        // Empty quotes are a word too.
        append("")
      } else if character == "{", word?.last == "$" {
        // An undefined parameter stays a word.
        append("{")
        while let next = characters.next() {
          append(String(next))
          if next == "}" { break }
        }
      } else if hasBlocks, character == "{" || character == "}" {
        endWord()
        tokens.append(character == "{" ? .open : .close)
      } else if character.isWhitespace {
        endWord()
      } else {
        append(String(character))
      }
    }
    endWord()
    return tokens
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
