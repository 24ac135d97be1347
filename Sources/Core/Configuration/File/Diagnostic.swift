// An error or a warning about a place in a cluster file, and its text in the format of compilers.

import NetworkTypes
import TextOutput

/// An error or a warning about a place in a cluster file.
public struct Diagnostic: Sendable, Hashable {
  public enum Severity: String, Sendable, Hashable {
    /// The file is rejected.
    case error
    /// The file is accepted, but probably has a mistake.
    case warning
  }

  public var severity = Severity.error
  public var file = ""
  public var position: SourcePosition
  /// What is wrong, in one sentence.
  public var message: String
  /// What the log gets in place of a `message` that may quote a secret.
  var concealedMessage: String?
  /// More lines, for example the arithmetic behind a warning.
  public var details: [String] = []
  /// How to fix the mistake.
  public var hint: String?
  /// The line at `position`, without the newline.
  public var sourceLine = ""
  /// The virtual address that is outside the nodes' networks, in a warning about that. A running vipd may report it too.
  public var outsideAddress: IPAddress?

  public var line: Int { position.line }
  public var column: Int { position.column }
}

/// A place in a text. Lines and columns count from 1; a column is one Unicode scalar wide.
public struct SourcePosition: Sendable, Hashable, Comparable {
  public var line: Int
  public var column: Int

  public static let start = SourcePosition(line: 1, column: 1)
  /// For a finding that no single line causes.
  static let wholeFile = SourcePosition(line: 0, column: 0)

  public static func < (lhs: Self, rhs: Self) -> Bool { (lhs.line, lhs.column) < (rhs.line, rhs.column) }
}

extension Diagnostic: CustomStringConvertible {
  /// One line for a log: `file:line:column: error: message (hint)`.
  public var description: String {
    let text = "\(file):\(line):\(column): \(severity.rawValue): \(concealedMessage ?? message)"
    guard let hint else { return text }
    return "\(text) (\(hint))"
  }

  /// For a terminal: the message, the line with a caret below the position, the details, and the hint. Without a
  /// newline at the end.
  public func rendered(_ style: TextStyle = .plain) -> String {
    let severityStyle: Tone = severity == .error ? .bad : .warning
    let place = position == .wholeFile ? "\(file):" : "\(file):\(line):\(column):"
    let heading =
      style(place, .bold) + " " + style("\(severity.rawValue):", severityStyle) + " " + style(message, .bold)
    let number = String(line)
    let gutter = String(repeating: " ", count: number.count)
    let excerpt = Excerpt(of: sourceLine, around: column)
    var lines = [heading]
    if !sourceLine.isEmpty {
      lines.append(" \(number) | \(excerpt.text)")
      lines.append(" \(gutter) | \(excerpt.padding)" + style("^", severityStyle))
    }
    lines += details.map { " \(gutter) = \($0)" }
    if let hint { lines.append(" \(gutter) = " + style("hint:", .bold) + " \(hint)") }
    return lines.joined(separator: "\n")
  }
}

/// The part of the line around the position, safe for a terminal.
private struct Excerpt {
  let text: String
  /// The space before the caret, with the line's tabs.
  let padding: String

  init(of line: String, around column: Int) {
    let maxWidth = 110
    let scalars = Array(line.unicodeScalars)
    let caret = min(max(column - 1, 0), scalars.count)
    let centeredStart = caret - maxWidth / 2
    let maxStart = scalars.count - maxWidth
    let start = max(0, min(centeredStart, maxStart))
    let end = min(scalars.count, start + maxWidth)
    let before = start > 0 ? "…" : ""
    let after = end < scalars.count ? "…" : ""
    text = before + scalars[start..<end].map(Self.shown).joined() + after
    let blanks = scalars[start..<max(start, caret)].map { scalar in scalar == "\t" ? "\t" : " " }
    padding = String(repeating: " ", count: before.count) + blanks.joined()
  }

  private static func shown(_ scalar: Unicode.Scalar) -> String {
    scalar == "\t" || scalar.properties.isPrintable ? String(scalar) : "\u{fffd}"
  }
}
