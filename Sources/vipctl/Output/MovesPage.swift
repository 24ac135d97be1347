// The output of `vipctl history`: a line for each time that an address moved, or that its holder was silent. Pure.

import ControlAPI
import TextOutput

struct MovesPage {
  let moves: [AddressMove]
  let status: NodeStatus
  let now: Duration

  var json: String { get throws { try moves.map { try JSON.line($0) + "\n" }.joined() } }

  /// Ends with a newline, if there is a move.
  func text(width: Int, _ style: TextStyle) -> String {
    var table = TextTable("TIME (UTC)", "AGO", "ADDRESS", "FROM", "TO", "WHY")
    for move in moves {
      let time = Duration(timestamp: move.time)
      table.addRow(
        .init(String(move.time.prefix(19)).replacing("T", with: " "), .dim),
        .init(time.map { max(now - $0, .zero).ageInWords } ?? "–"),
        .init(status.title(of: move)), .init(move.from ?? "no node"),
        move.silence == nil ? .init(move.to ?? "no node", move.to == nil ? .bad : .bold) : .init("(no move)", .dim),
        .init(move.cause))
    }
    return table.rendered(width: width, style: style)
  }
}
