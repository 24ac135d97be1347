// A table for a terminal, with notes between its rows.

public struct TextTable {
  public struct Cell: Sendable {
    fileprivate let text: String
    fileprivate let tone: Tone

    public init(_ text: String, _ tone: Tone = .plain) {
      self.text = printable(text)
      self.tone = tone
    }
  }

  private enum Line {
    case row([Cell])
    case note(Cell)
  }

  private let heading: [String]
  private var lines: [Line] = []

  private static let gap = 2
  /// The indentation of notes, and of their wrapped lines.
  private static let indent = 2
  /// Columns are not shrunk below this width.
  private static let minimumWidth = 8

  /// - Parameter heading: a title for each column; none for a table without a heading.
  public init(_ heading: String...) { self.heading = heading }

  public mutating func addRow(_ cells: Cell...) { addRow(cells) }
  public mutating func addRow(_ cells: [Cell]) { lines.append(.row(cells)) }

  /// Adds text below the last row, over the table's whole width.
  public mutating func addNote(_ text: String, _ tone: Tone = .plain) { lines.append(.note(Cell(text, tone))) }

  /// Wraps the last column if the table is too wide, and then truncates the others. Ends with a newline. Empty if there are
  /// neither rows nor notes.
  public func rendered(width: Int, style: TextStyle) -> String {
    if lines.isEmpty { return "" }
    let widths = columnWidths(width)
    var text = heading.isEmpty ? "" : row(heading.map { Cell($0, .dim) }, widths, style)
    for line in lines {
      switch line {
      case .row(let cells): text += row(cells, widths, style)
      case .note(let cell):
        let wrapped = cell.text.wrapped(to: width - 2 * Self.indent)
        for (index, part) in wrapped.enumerated() {
          let indent = String(repeating: " ", count: index == 0 ? Self.indent : 2 * Self.indent)
          text += indent + style(part, cell.tone) + "\n"
        }
      }
    }
    return text
  }

  private func columnWidths(_ width: Int) -> [Int] {
    var widths = heading.map(\.displayWidth)
    for case .row(let cells) in lines {
      widths += Array(repeating: 0, count: max(0, cells.count - widths.count))
      for (column, cell) in cells.enumerated() { widths[column] = max(widths[column], cell.text.displayWidth) }
    }
    let last = widths.count - 1
    let gaps = Self.gap * last
    let least = min(widths[last], 2 * Self.minimumWidth)
    while widths[..<last].reduce(gaps + least, +) > width,
      let widest = widths[..<last].indices.max(by: { widths[$0] < widths[$1] }), widths[widest] > Self.minimumWidth
    {
      widths[widest] -= 1
    }
    widths[last] = max(Self.minimumWidth, min(widths[last], width - gaps - widths[..<last].reduce(0, +)))
    return widths
  }

  private func row(_ cells: [Cell], _ widths: [Int], _ style: TextStyle) -> String {
    guard let last = cells.last else { return "" }
    let separator = String(repeating: " ", count: Self.gap)
    var line = ""
    for (cell, width) in zip(cells.dropLast(), widths) {
      let text = cell.text.truncated(to: width)
      let padding = String(repeating: " ", count: max(0, width - text.displayWidth))
      line += style(text, cell.tone) + padding + separator
    }
    let parts = last.text.wrapped(to: widths[widths.count - 1])
    let column = widths.dropLast().reduce(0) { $0 + $1 + Self.gap }
    for (index, part) in parts.enumerated() {
      if index > 0 { line += "\n" + String(repeating: " ", count: column) }
      line += style(part, last.tone)
    }
    while line.last == " " { line.removeLast() }
    return line + "\n"
  }
}
