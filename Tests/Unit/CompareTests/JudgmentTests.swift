import FoundationEssentials
import NetworkTypes
import Repository
import Testing

@testable import Testbed
@testable import compare

/// How the comparison gets from what clients have seen to its verdict, its exit status, and its page.
struct JudgmentTests {
  private static let baseline = Outcome(failedNew: 40, secondsWithoutService: 2.3)
  private static let resultsPath = "\(Repository.root)/\(BenchmarksPage.resultsPath)"

  /// - Parameter failed: vipd's failed connections in each run. keepalived has 40.
  private func result(_ name: String = "a", failed: [Int], errors: [String] = []) -> CaseResult {
    let outcomes = failed.map { Outcome(failedNew: $0, secondsWithoutService: 2.3) }
    return CaseResult(name: name, runs: outcomes.map { Round(vipd: $0, keepalived: Self.baseline) }, errors: errors)
  }

  private func report(_ cases: CaseResult...) throws -> Report {
    let accepted = try AcceptedLosses(text: "# A comment.\n\nstall/*\n  The lease\n  has ended.\n")
    return Report(results: Results(vipdVersion: "1", keepalivedVersion: "2", cases: cases), accepted: accepted)
  }

  private func committedPage() throws -> String {
    try String(contentsOfFile: "\(Repository.root)/\(BenchmarksPage.path)", encoding: .utf8)
  }

  @Test("A loss is more than half a second's worth of clients, in connections or in time")
  func tolerance() {
    #expect(!Outcome(failedNew: 50, secondsWithoutService: 2.8).isWorse(than: Self.baseline))
    #expect(Outcome(failedOpen: 1, failedNew: 50).isWorse(than: Self.baseline))
    #expect(!Outcome(delayed: 50).isWorse(than: Self.baseline))
    #expect(Outcome(delayed: 51).isWorse(than: Self.baseline))
    #expect(Outcome(secondsWithoutService: 2.85).isWorse(than: Self.baseline))
  }

  @Test("A win needs more than 20 connections, or more than a second")
  func winMargin() {
    #expect(result(failed: [20, 20, 20]).verdict == .same)
    #expect(result(failed: [19, 19, 19]).verdict == .better)
    #expect(!Outcome(failedNew: 40, secondsWithoutService: 1.3).isBetter(than: Self.baseline))
    #expect(Outcome(failedNew: 40, secondsWithoutService: 1.25).isBetter(than: Self.baseline))
  }

  @Test("The page, the chart, and the README's totals follow from the committed results")
  func rawResults() throws {
    let results = try Results(file: Self.resultsPath)
    let report = try Report(results: results, accepted: .committed())
    let isPageCurrent = try BenchmarksPage(report: report).inserted(into: committedPage()) == committedPage()
    let chart = try String(contentsOfFile: "\(Repository.root)/\(BenchmarksPage.chartPath)", encoding: .utf8)
    let isChartCurrent = Chart(report: report).svg == chart
    #expect(isPageCurrent && isChartCurrent, "run Tests/Tools/compare/run --results \(BenchmarksPage.resultsPath)")
    let totals =
      "Of \(results.cases.count) cases, vipd is better in \(report.cases(.better).count), "
      + "the same in \(report.cases(.same).count), and worse in \(report.cases(.worse).count)."
    #expect(try String(contentsOfFile: "\(Repository.root)/README.md", encoding: .utf8).contains(totals))
  }

  @Test("The committed results have each case of the fixed set, as the comparison writes them")
  func resultsFile() throws {
    let results = try Results(file: Self.resultsPath)
    #expect(try results.cases.map(\.name) == Case.fixedSet().map(\.name))
    let isCurrent = try results.jsonWithOneCasePerLine() == String(contentsOfFile: Self.resultsPath, encoding: .utf8)
    #expect(isCurrent, "run Tests/Tools/compare/run --results \(BenchmarksPage.resultsPath)")
  }

  @Test("Two of three runs decide")
  func majority() {
    #expect(result(failed: [400, 40, 40]).verdict == .same)
    #expect(result(failed: [60, 0, 60]).verdict == .worse)
    #expect(result(failed: [0, 0, 60]).verdict == .better)
    #expect(result(failed: [0, 0], errors: ["no holder"]).verdict == .unknown)
    let stalled = Round(vipd: Outcome(secondsStalled: 1), keepalived: Self.baseline)
    #expect(CaseResult(name: "a", runs: [stalled, stalled, stalled], errors: []).verdict == .unknown)
  }

  @Test(
    "vipd is judged against the better of keepalived's two configurations, and both are reported",
    arguments: [(100, 0, CaseResult.Verdict.worse), (0, 100, .worse), (100, 50, .same), (100, 80, .better)])
  func rivals(plain: Int, weighted: Int, verdict: CaseResult.Verdict) {
    let round = Round(
      vipd: Outcome(failedNew: 50), keepalived: Outcome(failedNew: plain),
      weightedKeepalived: Outcome(failedNew: weighted))
    let result = CaseResult(name: "a", runs: [round, round, round], errors: [])
    #expect(result.verdict == verdict)
    #expect(result.median(\.failed, of: result.bestRival) == min(plain, weighted))
    #expect(result.columns[0] == "50 / \(plain) / \(weighted)")
  }

  @Test("A failback that vipd has only postponed is no win")
  func pendingFailback() {
    let round = Round(vipd: Outcome(isFailbackPending: true), keepalived: Self.baseline)
    #expect(CaseResult(name: "a", runs: [round, round, round], errors: []).verdict == .same)
  }

  @Test("A loss that is not on the list exits with 1, and a case that was not played with 2")
  func exitStatus() throws {
    let accepted = result("stall/holder", failed: [90, 90, 90])
    #expect(try report(accepted, result(failed: [40, 40, 40])).exitStatus == 0)
    #expect(try report(accepted, result(failed: [90, 90, 90])).exitStatus == 1)
    #expect(try report(accepted, result(failed: [], errors: ["no holder"])).exitStatus == 2)
  }

  @Test("Each accepted loss has a reason, and names cases that exist")
  func acceptedLosses() throws {
    #expect(throws: InputError.self) { try AcceptedLosses(text: "stall/*\n") }
    var situations: [String] = []
    for fault in Fault.allCases {
      for place in Place.allCases {
        situations += fault.lengths.map { "\(fault.rawValue)/\(place.rawValue)/\($0.rawValue)" }
      }
    }
    for pattern in try AcceptedLosses.committed().entries.flatMap(\.patterns) {
      let features = Feature.allCases.map(\.rawValue).filter { pattern.contains($0) }
      let setup = features.isEmpty ? "plain" : features.joined(separator: "+")
      let names = situations.map { "\($0)/\(setup)" }
      let isUsed = names.contains(where: AcceptedLosses.Entry(patterns: [pattern]).matches)
      #expect(isUsed, "\(pattern)")
    }
  }

  @Test("The page shows each loss and each win, and no tie")
  func page() throws {
    let committed = try committedPage()
    for result in try Results(file: Self.resultsPath).cases {
      let isShown = committed.contains("| `\(result.name)` |")
      #expect(isShown == (result.verdict != .same), "\(result.name)")
    }

    let report = try report(result("pause/x", failed: [70, 90, 80]), result("stall/x", failed: [90, 90, 90]))
    let page = try BenchmarksPage(report: report).inserted(into: committed)
    #expect(page.contains("| `pause/x` | 80 / 40 | 2.3 / 2.3 |"))
    #expect(page.contains("- `stall/x`: The lease has ended."))
    #expect(try BenchmarksPage(report: report).inserted(into: page) == page)
  }

  @Test("A win that a loss's reason cites is not among the losses")
  func citedCase() throws {
    let holder = result("port-drops-ip/holder/for-good/plain", failed: [90, 90, 90])
    let standby = result("port-drops-ip/standby/for-good/plain", failed: [0, 0, 0])
    let report = try Report(results: report(holder, standby).results, accepted: .committed())
    let page = try BenchmarksPage(report: report).inserted(into: committedPage())
    let table = try #require(page.split(separator: "\n\n").first { $0.contains("| `\(holder.name)` |") })
    #expect(!table.contains(standby.name) && page.contains("| `\(standby.name)` |"))
  }

  @Test("The page gives a cause for each false OK and each false alarm in the results")
  func probeCauses() throws {
    let page = try committedPage()
    let causes = try #require(page.split(separator: "\n## ").first { $0.hasPrefix("When monitoring misleads") })
    for result in try Results(file: Self.resultsPath).cases where result.hasFalseOk || result.hasFalseAlarm {
      let faultAndPlace = result.name.split(separator: "/").prefix(2).joined(separator: "/")
      #expect(causes.contains("`\(faultAndPlace)`"))
    }
  }

  @Test("The chart describes cases of the fixed set in words")
  func chart() throws {
    let highlighted = Set(Highlights.all.flatMap(\.cases).map(\.key))
    #expect(try highlighted.subtracting(Case.fixedSet().map(\.name)) == [])
    let svg = Chart(report: try report(result("host-crash/holder/for-good/plain", failed: [70, 90, 80]))).svg
    #expect(svg.contains(">It loses power<") && svg.contains(">80<"))
  }

  @Test(
    "A probe is wrong if it says OK more than 3 s into an outage, even if only one family fails",
    arguments: [(1.0, false), (4.5, false), (5.5, true), (7.5, false), (10.5, false)])
  func probe(time: Double, isWrong: Bool) {
    var record = ClientRecord(time: Instant(sinceBoot: .seconds(12)))
    record.visits = (0..<200).map { number in
      // From second 2 to second 7, every second connection waits for a second.
      let isLate = (40..<140).contains(number) && number.isMultiple(of: 2)
      let start = Instant(sinceBoot: ClientRecord.visitInterval * number)
      return ClientRecord.Visit(start: start, firstAnswer: start + .milliseconds(isLate ? 1000 : 1))
    }
    let lines = [
      "VIPD WARNING - comparison: it is reachable from n2; …", "VIPD CRITICAL - comparison: it is unreachable; …",
    ]
    let answers = lines.compactMap { ProbeAnswer(line: $0, at: Instant(sinceBoot: .seconds(time))) }
    let outcome = Outcome(record, moves: 0, probeAnswers: answers)
    #expect(outcome.hasFalseAlarm == !(2...10).contains(time))
    #expect(outcome.hasFalseOk == isWrong)
    #expect(outcome.secondsWithoutService == 2.5 && outcome.failed == 0)
  }
}
