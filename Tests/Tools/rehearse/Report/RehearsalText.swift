// The report as text: one line for each step, which is printed as soon as the step is over, and a summary.

import Testbed
import TextOutput

/// Each of its texts ends with a newline.
struct RehearsalText: Sendable {
  /// Whether each step shows its prediction. Otherwise only a step that has missed it does.
  var showsPredictions = false
  var style = TextStyle.plain

  /// The columns have fixed widths, because later steps are not known yet.
  private static let eventWidth = 32
  private static let addressWidth = 20

  /// During a handover, both nodes have the address for a few milliseconds.
  private static let maxHandoverTime = Duration.milliseconds(50)

  func heading(of router: RehearsalReport.Router) -> String {
    """

    \(router.nodes.inWords) share \(router.addresses.inWords) (virtual router \(router.name)).
    A client sends a request to port \(router.port) every millisecond.

      \(style(columns("EVENT", "THE ADDRESS", "OUTAGE"), .dim))

    """
  }

  /// `✓ power cut on swarm1    moves to swarm2    812 ms`
  func step(_ row: RehearsalReport.Row) -> String {
    let isAsPredicted = row.complaints.isEmpty
    let mark = isAsPredicted ? style("✓", .good) : style("✗", .bad)
    var outage = row.outage == .zero ? "none" : row.outage.inWords
    if row.twoHolders > Self.maxHandoverTime { outage += ", two holders for \(row.twoHolders.inWords)" }

    var notes = row.complaints.map { style($0, .bad) }
    if showsPredictions || !isAsPredicted { notes += details(of: row).map { style($0, .dim) } }
    return "\(mark) \(columns(row.event, row.movement, outage))\n" + notes.map { "    \($0)\n" }.joined()
  }

  func summary(of report: RehearsalReport) -> String {
    let notes = report.notes.map { "note: \($0)\n" }
    return "\n" + (report.routers.compactMap(medians) + notes).joined() + verdict(of: report) + "\n"
  }

  private func details(of row: RehearsalReport.Row) -> [String] {
    let outage = row.prediction.outage.map { "outage \($0.inWords); " } ?? ""
    let move = row.movedAfter.map { "the address moved after \($0.inWords)" }
    return ["predicted: \(outage)\(row.prediction.reason)", move, row.connection?.text].compactMap(\.self)
  }

  /// Nil unless the faults were repeated.
  private func medians(of router: RehearsalReport.Router) -> String? {
    guard let runs = router.rows.last?.run, runs > 1 else { return nil }
    let lines = router.rows.filter { $0.run == 1 }.map { first in
      let repetitions = router.rows.filter { $0.fault == first.fault && $0.isRepair == first.isRepair }
      let outages = repetitions.map(\.outage).sorted()
      let range = outages[0]...outages[outages.count - 1]
      return "  " + columns(first.happening, outages[outages.count / 2].inWords, range.inWords) + "\n"
    }
    return "The median and the range of the outages of \(router.name), in \(runs) runs:\n\(lines.joined())\n"
  }

  private func verdict(of report: RehearsalReport) -> String {
    let rows = report.routers.flatMap(\.rows)
    let missed = rows.count { !$0.complaints.isEmpty }
    if rows.isEmpty { return "No fault was injected." }
    if missed == 0 { return "All \(rows.count) steps went as the cluster file predicts." }
    return "\(missed) of \(rows.count) steps missed the prediction (tolerance: \(RehearsalReport.tolerance.inWords))."
  }

  private func columns(_ event: String, _ address: String, _ outage: String) -> String {
    let widths = [Self.eventWidth, Self.addressWidth]
    let padded = zip([event, address], widths).map { text, width in text.padded(to: max(width, text.count + 2)) }
    return padded.joined() + outage
  }
}

extension RehearsalReport.Row {
  fileprivate var event: String { "\(happening) on \(node)" }

  fileprivate var movement: String {
    if after.isEmpty { return "is on no node" }
    return after == before ? "stays on \(after.inWords)" : "moves to \(after.inWords)"
  }
}

extension SlowRequest.Outcome {
  fileprivate var text: String {
    switch self {
    case .continued: "an open connection continued"
    case .ended: "an open connection was reset"
    case .hung: "an open connection was lost without a reset"
    }
  }
}
