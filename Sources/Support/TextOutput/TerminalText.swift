// Text for a terminal: safe to print, and measured and wrapped in columns.

/// Replaces everything that could change or hide other text on a terminal. The result is one line.
public func printable(_ text: String) -> String {
  var result = ""
  for scalar in text.unicodeScalars {
    switch scalar.properties.generalCategory {
    case .control, .lineSeparator, .paragraphSeparator: result += " "
    // Characters that change the writing direction or hide text, but not the joiners in emoji.
    case .format where scalar != "\u{200d}" && scalar != "\u{200c}": continue
    case .privateUse, .surrogate, .unassigned: result += "\u{fffd}"
    default: result.unicodeScalars.append(scalar)
    }
  }
  return result
}

/// ``printable(_:)`` for each line of a longer text.
public func printableLines(_ text: String) -> [String] { text.split(separator: "\n").map { printable(String($0)) } }

extension StringProtocol {
  /// The number of columns on a terminal.
  public var displayWidth: Int { reduce(0) { $0 + $1.displayWidth } }

  /// The text with spaces on the right, so that it has at least `width` columns.
  public func padded(to width: Int) -> String {
    self + String(repeating: " ", count: Swift.max(0, width - displayWidth))
  }

  /// The text in at most `width` columns, with an ellipsis if text was removed.
  public func truncated(to width: Int) -> String {
    guard displayWidth > width else { return String(self) }
    var result = ""
    var room = width - 1
    for character in self {
      room -= character.displayWidth
      guard room >= 0 else { break }
      result.append(character)
    }
    return width > 0 ? result + "…" : ""
  }

  /// Lines of at most `width` columns, broken at spaces. Only a word that is longer than a line is broken.
  public func wrapped(to width: Int) -> [String] {
    var lines: [String] = []
    var line = ""
    var lineWidth = 0
    for word in split(separator: " ") {
      var word = word[...]
      if !line.isEmpty, lineWidth + 1 + word.displayWidth <= width {
        line += " " + word
        lineWidth += 1 + word.displayWidth
        continue
      }
      if !line.isEmpty { lines.append(line) }
      while word.displayWidth > width, let cut = word.cut(at: width) {
        lines.append(String(word[..<cut]))
        word = word[cut...]
      }
      line = String(word)
      lineWidth = word.displayWidth
    }
    // An empty text is one empty line.
    if !line.isEmpty || lines.isEmpty { lines.append(line) }
    return lines
  }

  /// The index after `width` columns, and after at least one character; nil at the end.
  private func cut(at width: Int) -> Index? {
    var room = width
    for index in indices {
      room -= self[index].displayWidth
      if room < 0, index > startIndex { return index }
    }
    return nil
  }
}

extension Character {
  /// The number of columns on a terminal: 0, 1, or 2.
  fileprivate var displayWidth: Int { unicodeScalars.map(\.displayWidth).max() ?? 0 }
}

extension Unicode.Scalar {
  fileprivate var displayWidth: Int {
    switch properties.generalCategory {
    case .nonspacingMark, .enclosingMark, .format, .control: return 0
    default:
      let isWide = properties.isEmojiPresentation || Self.wide.contains { block in block.contains(value) }
      return isWide ? 2 : 1
    }
  }

  /// The wide blocks of UAX #11. The C library's table depends on the locale.
  private static let wide: [ClosedRange<UInt32>] = [
    0x1100...0x115f, 0x2e80...0x303e, 0x3041...0x4dbf, 0x4e00...0xa4cf, 0xa960...0xa97f, 0xac00...0xd7a3,
    0xf900...0xfaff, 0xfe30...0xfe6f, 0xff01...0xff60, 0xffe0...0xffe6, 0x1f300...0x1f64f, 0x1f900...0x1f9ff,
    0x20000...0x3fffd,
  ]
}

/// A number with its noun: `1 warning`, `2 warnings`.
public func counted(_ number: Int, _ noun: String) -> String { "\(number) \(noun)\(number == 1 ? "" : "s")" }
