import FoundationEssentials
import Repository
import Testbed
import TextOutput

/// Writes the fixed set's results into Benchmarks.md, between marks, and saves the chart and the raw results.
struct BenchmarksPage {
  static let path = "Packaging/Documentation/reference/Benchmarks.md"
  static let resultsPath = "Tests/Tools/compare/results.json"
  static let chartPath = "Packaging/Documentation/pictures/comparison.svg"
  private static let summaryMark = "<!-- Tests/Tools/compare/run writes the summary from here -->"
  private static let tablesMark = "<!-- Tests/Tools/compare/run writes the tables from here -->"
  private static let endMark = "<!-- to here -->"

  let report: Report

  func write() throws {
    let path = "\(Repository.root)/\(Self.path)"
    try Files.write(inserted(into: String(contentsOfFile: path, encoding: .utf8)), to: path)
    try Files.write(report.results.jsonWithOneCasePerLine(), to: "\(Repository.root)/\(Self.resultsPath)")
    try Files.write(Chart(report: report).svg, to: "\(Repository.root)/\(Self.chartPath)")
  }

  func inserted(into page: String) throws -> String {
    let withSummary = try inserting([report.summary], after: Self.summaryMark, into: page)
    return try inserting(tables, after: Self.tablesMark, into: withSummary)
  }

  private func inserting(_ paragraphs: [String], after beginMark: String, into page: String) throws -> String {
    guard let begin = page.firstRange(of: beginMark),
      let end = page[begin.upperBound...].firstRange(of: Self.endMark)
    else { throw InputError("\(Self.path) needs the lines '\(beginMark)' and '\(Self.endMark)'") }
    let parts = [String(page[..<begin.upperBound])] + paragraphs + [String(page[end.lowerBound...])]
    return parts.joined(separator: "\n\n")
  }

  private var tables: [String] {
    var paragraphs: [String] = []
    if !report.unlistedLosses.isEmpty {
      paragraphs += ["### Where vipd is worse, for no known reason", table(of: report.unlistedLosses)]
    }
    var shown: [CaseResult] = []
    var reasons: [String] = []
    for entry in report.accepted.entries {
      let losses = report.acceptedLosses.filter { entry.matches($0.name) }
      guard let first = losses.first else { continue }
      shown += losses
      let faultAndPlace: String = first.name.split(separator: "/").prefix(2).joined(separator: "/")
      reasons.append("- `\(faultAndPlace)`: \(entry.reason)")
    }
    paragraphs += ["### Where vipd is worse by design", table(of: shown)]
    if !reasons.isEmpty { paragraphs.append(reasons.joined(separator: "\n")) }
    paragraphs += ["### Where vipd is better", table(of: report.cases(.better))]
    return paragraphs
  }

  private func table(of results: [CaseResult]) -> String {
    guard !results.isEmpty else { return "None." }
    let titles = ["case", "failed connections: vipd / keepalived", "seconds without service"]
    return table(titles, results.map { row(of: $0) })
  }

  private func row(of result: CaseResult) -> [String] {
    let contenders: [Contender] = [.vipd, result.bestRival]
    let connections = contenders.map { contender -> String in
      let failed: Int = result.median(\.failed, of: contender)
      let delayed: Int = result.median(\.delayed, of: contender)
      return delayed == 0 ? "\(failed)" : "\(failed) (\(delayed) delayed)"
    }
    let seconds = contenders.map { contender -> String in
      result.median(\.secondsWithoutService, of: contender).withOneDecimal
    }
    return ["`\(result.name)`", connections.joined(separator: " / "), seconds.joined(separator: " / ")]
  }

  private func table(_ titles: [String], _ rows: [[String]]) -> String {
    let rule = titles.map { _ in "---" }
    return ([titles, rule] + rows).map { cells in "| \(cells.joined(separator: " | ")) |" }.joined(separator: "\n")
  }
}
