import Status
import TextOutput

/// The output of `vipctl history`: an entry for each time that an address moved or failed, its standby did, or a
/// file took effect. Pure.
struct MovesPage {
  let moves: [HistoryEntry]
  /// The time since 1970.
  let now: Duration

  var json: String {
    get throws { try moves.map { try JSON.line($0) + "\n" }.joined() }
  }

  /// From this width on, the cause has room in the same line.
  private static let wideTerminal = 120

  /// The page. It ends with a newline, unless there is no move.
  func text(width: Int, _ style: TextStyle) -> String {
    let isWide = width >= Self.wideTerminal
    var table =
      isWide
      ? TextTable("TIME (UTC)", "AGO", "ADDRESS", "MOVE", "WHY") : TextTable("TIME (UTC)", "AGO", "ADDRESS", "MOVE")
    for move in moves {
      let tone: Tone = move.isHealthy == false ? .bad : .plain
      if isWide {
        table.addRow(cells(of: move) + [TextTable.Cell(move.cause, tone)])
      } else {
        table.addRow(cells(of: move))
        table.addNote(move.cause, tone)
      }
    }
    return table.rendered(width: width, style: style)
  }

  private func cells(of move: HistoryEntry) -> [TextTable.Cell] {
    let age = Duration(timestamp: move.time).map { time in max(now - time, .zero).ageInWords }
    let time = String(move.time.prefix("YYYY-MM-DDThh:mm:ss".count)).replacing("T", with: " ")
    let title: String = move.fileChange == nil ? move.title : "–"
    return [.init(time, .dim), .init(age ?? "–"), .init(title), event(of: move)]
  }

  private func event(of move: HistoryEntry) -> TextTable.Cell {
    if case .file(let node) = move.kind { return .init("new file on \(node)") }
    if let outage = move.outage { return .init("unreachable for \(outage.inWords)", .bad) }
    if case .splitBrain(let length, _) = move.kind { return .init("two holders for \(length.inWords)", .bad) }
    if let hasStandby = move.hasStandby { return hasStandby ? .init("standby ready") : .init("no standby", .warning) }
    let holder = move.to ?? "no node"
    guard move.isMove else { return .init("stays on \(holder)", .dim) }
    return .init("\(move.from ?? "no node") → \(holder)", move.to == nil ? .bad : .bold)
  }
}
