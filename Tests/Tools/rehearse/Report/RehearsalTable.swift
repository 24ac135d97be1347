// The report as text: for each virtual router a table of the injected faults, with the outages that a client measured.

import Testbed
import TextOutput

extension RehearsalReport {
  /// Ends with a newline.
  func text(width: Int, style: TextStyle = .plain) -> String {
    let notes = notes.isEmpty ? [] : [notes.map { "note: \($0)\n" }.joined()]
    return (routers.map { $0.text(width: width, style: style) } + notes + [verdict + "\n"]).joined(separator: "\n")
  }

  private var verdict: String {
    let rows = routers.flatMap(\.rows)
    let failed = rows.count { !$0.complaints.isEmpty }
    if rows.isEmpty { return "No fault was injected." }
    let count = failed == 0 ? "All \(rows.count) steps matched" : "\(failed) of \(rows.count) steps did not match"
    return "\(count) the prediction (tolerance: \(Self.tolerance.inWords))."
  }
}

extension RehearsalReport.Router {
  fileprivate func text(width: Int, style: TextStyle) -> String {
    let runs = rows.map(\.run).max() ?? 1
    return style("virtual router \(name)", .bold) + """
      : \(addresses.joined(separator: ", ")), advertised every \(interval.inWords), one request to port \(port) every \
      millisecond\(runs > 1 ? ", medians of \(runs) runs" : "")

      \(table.rendered(width: width, style: style))
      """
  }

  private var table: TextTable {
    var table = TextTable("#", "ADDRESS", "MOVED AFTER", "NO ANSWER FOR", "EVENT")
    for rows in repetitions {
      let first = rows[0]
      let isAsPredicted = rows.allSatisfy { $0.complaints.isEmpty }
      table.addRow(
        .init("\(isAsPredicted ? "✓" : "✗") \(first.number)", isAsPredicted ? .good : .bad), .init(Self.journey(first)),
        .init(Self.spread(rows.compactMap(\.movedAfter))), .init(Self.spread(rows.map(\.outage))),
        .init("\(first.happening) on \(first.node)"))
      let predicted = first.prediction.outage.map { "predicted: \($0.inWords); " } ?? ""
      table.addNote(predicted + first.prediction.reason, .dim)
      if let worst = [SlowRequest.Outcome.hung, .ended, .continued].first(where: rows.compactMap(\.connection).contains)
      {
        table.addNote(worst.text, worst == .hung ? .warning : .dim)
      }
      for row in rows {
        // During a hand-over both nodes have the address for a few milliseconds.
        let splitBrain = row.twoHolders > .milliseconds(50) ? ["two holders for \(row.twoHolders.inWords)"] : []
        let problems = (row.complaints + splitBrain).joined(separator: "; ")
        if !problems.isEmpty { table.addNote(rows.count > 1 ? "run \(row.run): \(problems)" : problems, .bad) }
      }
    }
    return table
  }

  /// The rows, with repetitions of one fault together.
  private var repetitions: [[RehearsalReport.Row]] {
    rows.reduce(into: []) { groups, row in
      let index = groups.firstIndex { $0[0].fault == row.fault && $0[0].isRepair == row.isRepair }
      if let index { groups[index].append(row) } else { groups.append([row]) }
    }
  }

  private static func journey(_ row: RehearsalReport.Row) -> String {
    let before = row.before.first ?? "no node"
    let after = row.after.isEmpty ? "no node" : row.after.joined(separator: " and ")
    return before == after ? "stays on \(after)" : "\(before) → \(after)"
  }

  /// The median, with the minimum and the maximum if they differ.
  private static func spread(_ durations: [Duration]) -> String {
    let sorted = durations.sorted()
    guard let least = sorted.first, let most = sorted.last else { return "–" }
    let median = sorted[sorted.count / 2].inWords
    return sorted.count == 1 ? median : "\(median) (\((least...most).inWords))"
  }
}

extension SlowRequest.Outcome {
  fileprivate var text: String {
    switch self {
    case .continued: "an open connection continued"
    case .ended: "an open connection ended, and its client was told"
    case .hung: "an open connection was lost, and its client was not told"
    }
  }
}
