/// A file's text in lines, so that diagnostics can show them. Lines and columns are counted as libyaml does it.
struct SourceText: Sendable {
  /// The text without a byte order mark.
  let bytes: [UInt8]
  private let lines: [String]
  /// The position after the last character.
  let end: SourcePosition

  init(bytes original: [UInt8]) {
    let byteOrderMark: [UInt8] = [0xef, 0xbb, 0xbf]
    bytes = original.starts(with: byteOrderMark) ? Array(original.dropFirst(byteOrderMark.count)) : original
    // YAML 1.1 §5.4
    let lineBreaks: Set<Character> = ["\n", "\r", "\r\n", "\u{85}", "\u{2028}", "\u{2029}"]
    lines = String(decoding: bytes, as: UTF8.self)
      .split(omittingEmptySubsequences: false) { lineBreaks.contains($0) }.map(String.init)
    end = SourcePosition(line: lines.count, column: (lines.last?.unicodeScalars.count ?? 0) + 1)
  }

  /// The text of a line, counted from 1; empty if there is no such line.
  func line(_ number: Int) -> String { lines.indices.contains(number - 1) ? lines[number - 1] : "" }

  /// The character at a position; nil after the end of the line.
  func scalar(at position: SourcePosition) -> Unicode.Scalar? {
    line(position.line).unicodeScalars.dropFirst(position.column - 1).first
  }

  /// Throws an error at the first character that YAML does not allow.
  func requireText() throws {
    let isUTF8 = String(validating: bytes, as: UTF8.self) != nil
    for (row, line) in lines.enumerated() {
      for (column, scalar) in line.unicodeScalars.enumerated() {
        let position = SourcePosition(line: row + 1, column: column + 1)
        // Decoding replaces invalid bytes with U+FFFD.
        if !isUTF8, scalar == "\u{fffd}" {
          throw Diagnostics("not UTF-8", at: position, hint: "save the file in UTF-8")
        }
        if !Self.isAllowed(scalar) {
          throw Diagnostics("the character \(scalar.displayed) is not allowed", at: position)
        }
      }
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
