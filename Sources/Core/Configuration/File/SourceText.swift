/// A file's text in lines, so that diagnostics can show them. Lines and columns are counted as libyaml does it.
struct SourceText: Sendable {
  /// The text without a byte order mark, and with U+FFFD in place of bytes that are not UTF-8.
  let bytes: [UInt8]
  /// The number of bytes in the file, without a byte order mark.
  let size: Int
  private let isUTF8: Bool
  private let lines: [String]
  /// The position after the last character.
  let end: SourcePosition

  init(bytes original: [UInt8]) {
    let byteOrderMark: [UInt8] = [0xef, 0xbb, 0xbf]
    let content = original.dropFirst(original.starts(with: byteOrderMark) ? byteOrderMark.count : 0)
    let text = String(decoding: content, as: UTF8.self)
    bytes = Array(text.utf8)
    size = content.count
    isUTF8 = bytes.elementsEqual(content)
    // YAML 1.1 §5.4
    let lineBreaks: Set<Character> = ["\n", "\r", "\r\n", "\u{85}", "\u{2028}", "\u{2029}"]
    lines = text.split(omittingEmptySubsequences: false) { lineBreaks.contains($0) }.map(String.init)
    end = SourcePosition(line: lines.count, column: (lines.last?.unicodeScalars.count ?? 0) + 1)
  }

  /// The text of a line, counted from 1; empty if there is no such line.
  func line(_ number: Int) -> String { lines.indices.contains(number - 1) ? lines[number - 1] : "" }

  /// The character at a position; nil after the end of the line.
  func scalar(at position: SourcePosition) -> Unicode.Scalar? {
    line(position.line).unicodeScalars.dropFirst(position.column - 1).first
  }

  /// Throws an error at the first character that YAML does not allow, even in a comment.
  func requireText() throws {
    guard let (scalar, position) = first(from: .start, where: { !Self.isAllowed($0) }) else { return }
    // Such characters are also a symptom of UTF-16.
    try requireUTF8(from: .start)
    throw Diagnostics("the character \(scalar.displayed) is not allowed", at: position)
  }

  /// Throws if a key or a value has bytes that are not UTF-8, or a ``PastedCharacter`` without quotes around it.
  ///
  /// - Parameter start: where the key or value begins in the file.
  func requireReadable(_ text: String, isPlain: Bool, at start: SourcePosition) throws {
    if text.unicodeScalars.contains(where: isUndecodable) { try requireUTF8(from: start) }
    guard isPlain, text.unicodeScalars.contains(where: { PastedCharacter($0) != nil }) else { return }
    if let (scalar, position) = first(from: start, where: { PastedCharacter($0) != nil }),
      let pasted = PastedCharacter(scalar)
    {
      throw pasted.error(at: position)
    }
  }

  /// The error about a character that looks like YAML's syntax, but is not; nil if the range has none.
  ///
  /// This explains a syntax error. libyaml cannot tell where quotes and comments are then, so this is an estimate.
  func lookalike(from start: SourcePosition, throughLine lastLine: Int) -> Diagnostics? {
    var openQuote: Unicode.Scalar?
    for row in stride(from: start.line, through: lastLine, by: 1) {
      var previous: Unicode.Scalar = " "
      for (scalar, position) in scalars(inLine: row) where position >= start {
        defer { previous = scalar }
        if openQuote != nil {
          if scalar == openQuote { openQuote = nil }
        } else if scalar == "\"" || scalar == "'" {
          openQuote = scalar
        } else if scalar == "#", previous.properties.isWhitespace {
          break
        } else if isUndecodable(scalar) {
          return Self.notUTF8(at: position)
        } else if scalar == TypingMistake.fullWidthColon {
          return Diagnostics("a full-width colon does not end a key", at: position, hint: TypingMistake.colonHint)
        } else if let pasted = PastedCharacter(scalar) {
          return pasted.error(at: position)
        }
      }
    }
    return nil
  }

  private func requireUTF8(from start: SourcePosition) throws {
    if let (_, position) = first(from: start, where: isUndecodable) { throw Self.notUTF8(at: position) }
  }

  private func isUndecodable(_ scalar: Unicode.Scalar) -> Bool { !isUTF8 && scalar == "\u{fffd}" }

  private static func notUTF8(at position: SourcePosition) -> Diagnostics {
    Diagnostics("not UTF-8", at: position, hint: "save the file in UTF-8")
  }

  private func first(from start: SourcePosition, where matches: (Unicode.Scalar) -> Bool)
    -> (Unicode.Scalar, SourcePosition)?
  {
    for row in stride(from: start.line, through: lines.count, by: 1) {
      let found = scalars(inLine: row).first { scalar, position in position >= start && matches(scalar) }
      if let found { return found }
    }
    return nil
  }

  private func scalars(inLine row: Int) -> [(Unicode.Scalar, SourcePosition)] {
    line(row).unicodeScalars.enumerated().map { index, scalar in
      (scalar, SourcePosition(line: row, column: index + 1))
    }
  }

  /// Whether a line may contain this character: the set of YAML 1.1 §5.1, without the byte order mark.
  private static func isAllowed(_ scalar: Unicode.Scalar) -> Bool {
    switch scalar.value {
    case 0x09, 0x20...0x7e, 0xa0...0xd7ff, 0xe000...0xfefe, 0xff00...0xfffd, 0x10000...0x10ffff: true
    default: false
    }
  }
}
