import FoundationEssentials
import TextOutput

/// What was measured. This is the JSON that is printed and saved.
struct Results: Sendable, Codable {
  var vipdVersion: String
  var keepalivedVersion: String
  var tuning = Tuning.expert
  var cases: [CaseResult]

  /// The text of results.json. Each case has one line, so that grep finds all of its numbers.
  func jsonWithOneCasePerLine() throws -> String {
    let encoder = JSONEncoder()
    encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
    encoder.keyEncodingStrategy = .convertToSnakeCase
    let lines = try cases.map { String(decoding: try encoder.encode($0), as: UTF8.self) }
    return try """
    {
      "vipd_version": \(JSON.line(vipdVersion)),
      "keepalived_version": \(JSON.line(keepalivedVersion)),
      "tuning": \(JSON.line(tuning)),
      "cases": [
        \(lines.joined(separator: ",\n    "))
      ]
    }

    """
  }
}

/// The results of a comparison, judged with the list of accepted losses: the table, the summary, and the exit status.
struct Report {
  let results: Results
  let accepted: AcceptedLosses

  func cases(_ verdict: CaseResult.Verdict) -> [CaseResult] { results.cases.filter { $0.verdict == verdict } }

  var unlistedLosses: [CaseResult] { cases(.worse).filter { !accepted.contains($0.name) } }
  var acceptedLosses: [CaseResult] { cases(.worse).filter { accepted.contains($0.name) } }

  var exitStatus: Int32 {
    if !unlistedLosses.isEmpty { return 1 }
    return cases(.unknown).isEmpty ? 0 : 2
  }

  var summary: String {
    let rival = results.tuning == .expert ? "a tuned keepalived" : "the defaults of keepalived"
    return
      "Compared with \(rival) \(results.keepalivedVersion), vipd \(results.vipdVersion) is better in \(cases(.better).count) "
      + "of \(results.cases.count) cases, the same in \(cases(.same).count), and worse in \(cases(.worse).count)."
  }

  /// What a developer should look into.
  var findings: String {
    "Losses that are not on the accepted list: \(unlistedLosses.count). "
      + "Cases with a false OK: \(results.cases.count(where: \.hasFalseOk)). "
      + "With a false alarm: \(results.cases.count(where: \.hasFalseAlarm))."
  }

  /// For a terminal. Names are never truncated, because they are needed to play a case again.
  func text(style: TextStyle) -> String {
    var table = TextTable("VIPD IS", "FAILED", "DELAYED", "NO RESET", "NO SERVICE", "MOVES", "PROBE", "CASE")
    for result in results.cases {
      table.addRow([verdictCell(result)] + (result.columns + [result.name]).map { TextTable.Cell($0) })
      for error in result.errors.uniqued { table.addNote(error, .bad) }
      if !result.runs.allSatisfy(\.isReliable) {
        table.addNote("The machine was too busy in a run, which does not count. Try a lower --jobs.", .warning)
      }
    }
    return """
      \(table.rendered(width: 250, style: style))
      Each cell is vipd / keepalived / keepalived with a weighted check, the median of three runs.
      FAILED, DELAYED, and NO RESET are connections, and NO SERVICE is seconds.
      A + after the moves means that the failback had not happened by the end.
      \(summary)
      \(findings)

      """
  }

  private func verdictCell(_ result: CaseResult) -> TextTable.Cell {
    switch result.verdict {
    case .better: .init("better", .good)
    case .same: .init("same")
    case .worse where accepted.contains(result.name): .init("worse, accepted", .warning)
    case .worse: .init("WORSE", .bad)
    case .unknown: .init("UNKNOWN", .bad)
    }
  }
}

extension CaseResult {
  /// Failed, delayed, and silently lost connections, seconds without service, moves, and the probe.
  var columns: [String] {
    guard verdict != .unknown else { return Array(repeating: "", count: 6) }
    func cell(_ value: (Contender) -> String) -> String { ([.vipd] + rivals).map(value).joined(separator: " / ") }
    return [
      cell { "\(median(\.failed, of: $0))" },
      cell { "\(median(\.delayed, of: $0))" },
      cell { "\(median(\.lostSilently, of: $0))" },
      cell { median(\.secondsWithoutService, of: $0).withOneDecimal },
      cell(moves),
      [hasFalseOk ? "false OK" : nil, hasFalseAlarm ? "false alarm" : nil].compactMap(\.self).joined(separator: ", "),
    ]
  }

  private func moves(of contender: Contender) -> String {
    let isFailbackPending = runs.count { $0[contender].isFailbackPending } >= 2
    return "\(median(\.moves, of: contender))" + (isFailbackPending ? "+" : "")
  }
}

extension Double {
  var withOneDecimal: String { "\((self * 10).rounded() / 10)" }
}
