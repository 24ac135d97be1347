// The output of `vipctl history`: an entry for each time that an address moved, or failed without a move. Pure.

import Status
import TextOutput

struct MovesPage {
  let moves: [AddressMove]
  let status: NodeStatus
  let now: Duration

  var json: String { get throws { try moves.map { try JSON.line($0) + "\n" }.joined() } }

  /// From this width on, the cause has room in the same line.
  private static let wideTerminal = 120

  /// Ends with a newline, if there is a move.
  func text(width: Int, _ style: TextStyle) -> String {
    let isWide = width >= Self.wideTerminal
    var table =
      isWide
      ? TextTable("TIME (UTC)", "AGO", "ADDRESS", "MOVE", "WHY") : TextTable("TIME (UTC)", "AGO", "ADDRESS", "MOVE")
    for move in moves {
      let cause = TextTable.Cell(move.cause, move.isHealthy == false ? .bad : .plain)
      table.addRow(cells(of: move) + (isWide ? [cause] : []))
      if !isWide { table.addNote(move.cause, move.isHealthy == false ? .bad : .plain) }
    }
    return table.rendered(width: width, style: style)
  }

  private func cells(of move: AddressMove) -> [TextTable.Cell] {
    let age = Duration(timestamp: move.time).map { time in max(now - time, .zero).ageInWords }
    return [
      .init(String(move.time.prefix(19)).replacing("T", with: " "), .dim), .init(age ?? "–"),
      .init(status.title(of: move)),
      event(of: move),
    ]
  }

  private func event(of move: AddressMove) -> TextTable.Cell {
    if let outage = move.outage { return .init("unreachable for \(outage.wrappedValue.inWords)", .bad) }
    let holder = move.to ?? "no node"
    guard move.isMove else { return .init("stays on \(holder)", .dim) }
    return .init("\(move.from ?? "no node") → \(holder)", move.to == nil ? .bad : .bold)
  }
}
