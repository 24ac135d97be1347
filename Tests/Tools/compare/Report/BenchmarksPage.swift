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
    var paragraphs = [
      report.findings,
      "### Where vipd is unexpectedly worse", table(of: report.unlistedLosses),
      "### Where vipd is worse, and we accept it",
    ]
    for entry in report.accepted.entries {
      let losses = report.acceptedLosses.filter { entry.matches($0.name) }
      let cited = report.results.cases.filter { entry.cites($0.name) }
      if !losses.isEmpty { paragraphs += [entry.reason, table(of: losses + cited)] }
    }
    paragraphs += ["### Where vipd is better", table(of: report.cases(.better))]
    paragraphs += [
      "### Faults and set-ups",
      table(["fault", "what happens"], Fault.allCases.map { ["`\($0.rawValue)`", $0.meaning] }),
      table(["set-up", "difference from `plain`"], Feature.allCases.map { ["`\($0.rawValue)`", $0.meaning] }),
    ]
    return paragraphs + files
  }

  private var files: [String] {
    let setup = Setup(features: [.script])
    return [
      "### The configuration files",
      "This is vipd's file in the set-up `script`:",
      "```yaml\n\(setup.vipdFile)```",
      "This is keepalived's file on n1:",
      "```text\n\(setup.keepalivedFile(for: "n1", .expert, isWeighted: false))```",
      "The weighted variant has `weight -50`, and no `preempt_delay`.",
    ]
  }

  private func table(of results: [CaseResult]) -> String {
    guard !results.isEmpty else { return "None." }
    let titles = [
      "case", "failed connections: vipd / keepalived / weighted", "delayed", "no reset", "seconds without service",
      "moves", "probe",
    ]
    return table(titles, results.map { ["`\($0.name)`"] + $0.columns })
  }

  private func table(_ titles: [String], _ rows: [[String]]) -> String {
    let rule = titles.map { _ in "---" }
    return ([titles, rule] + rows).map { cells in "| \(cells.joined(separator: " | ")) |" }.joined(separator: "\n")
  }
}
