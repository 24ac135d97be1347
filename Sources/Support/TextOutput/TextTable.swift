/// A table for a terminal, with notes between its rows.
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

  /// The number of spaces between two columns.
  private static let gap = 2
  /// The indentation of notes, and of their wrapped lines.
  private static let indent = 2
  /// Columns are not shrunk below this width.
  private static let minWidth = 8

  /// - Parameter heading: a title for each column; none for a table without a heading.
  public init(_ heading: String...) { self.heading = heading }

  public mutating func addRow(_ cells: Cell...) { addRow(cells) }
  public mutating func addRow(_ cells: [Cell]) { lines.append(.row(cells)) }

  /// Adds text below the last row, over the table's whole width.
  public mutating func addNote(_ text: String, _ tone: Tone = .plain) { lines.append(.note(Cell(text, tone))) }

  /// The table as text for a terminal with `width` columns. Wraps the last column if the table is too wide, and then
  /// truncates the others. Ends with a newline. Empty if there are neither rows nor notes.
  public func rendered(width: Int, style: TextStyle) -> String {
    if lines.isEmpty { return "" }
    let widths = columnWidths(width)
    var text = heading.isEmpty ? "" : row(heading.map { Cell($0, .dim) }, widths, style)
    for line in lines {
      switch line {
      case .row(let cells): text += row(cells, widths, style)
      case .note(let cell): text += note(cell, width, style)
      }
    }
    return text
  }

  private func note(_ cell: Cell, _ width: Int, _ style: TextStyle) -> String {
    var text = ""
    for (index, part) in cell.text.wrapped(to: width - 2 * Self.indent).enumerated() {
      let indent = String(repeating: " ", count: index == 0 ? Self.indent : 2 * Self.indent)
      text += indent + style(part, cell.tone) + "\n"
    }
    return text
  }

  /// The width of each column's widest text.
  private var contentWidths: [Int] {
    var widths = heading.map(\.displayWidth)
    for case .row(let cells) in lines {
      widths += Array(repeating: 0, count: max(0, cells.count - widths.count))
      for (column, cell) in cells.enumerated() { widths[column] = max(widths[column], cell.text.displayWidth) }
    }
    return widths
  }

  /// The width of each column in a table of `tableWidth`. The widest columns shrink until the last one has some room.
  private func columnWidths(_ tableWidth: Int) -> [Int] {
    var widths = contentWidths
    let lastWidth = widths.removeLast()
    let minRoomForLast = min(lastWidth, 2 * Self.minWidth)
    var roomForLast = tableWidth - Self.gap * widths.count - widths.reduce(0, +)
    while roomForLast < minRoomForLast {
      let widest = widths.indices.max { widths[$0] < widths[$1] }
      guard let widest, widths[widest] > Self.minWidth else { break }
      widths[widest] -= 1
      roomForLast += 1
    }
    return widths + [max(Self.minWidth, min(lastWidth, roomForLast))]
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
    let lastColumnStart = widths.dropLast().reduce(0) { start, width in start + width + Self.gap }
    for (index, part) in parts.enumerated() {
      if index > 0 { line += "\n" + String(repeating: " ", count: lastColumnStart) }
      line += style(part, last.tone)
    }
    while line.last == " " { line.removeLast() }
    return line + "\n"
  }
}
