import NetworkTypes
import Synchronization
import TestTraits
import Testing
import Watches

@testable import HealthChecks

@Suite(.usesRealTime) struct HysteresisTests {
  struct Row: Sendable, CustomTestStringConvertible {
    let rise: Int
    let fall: Int
    /// `+` is a success, `-` a failure, `t` a timeout.
    let results: String
    /// `u` for up, `d` for down, or `?` for unknown, after each result.
    let verdicts: String
    var testDescription: String { "rise \(rise), fall \(fall): \(results)" }
  }

  @Test(
    "A tracker changes its state only after `rise` successes or `fall` failures",
    arguments: [
      Row(rise: 1, fall: 1, results: "+-+--+", verdicts: "ududdu"),
      // The first result decides immediately, whatever `rise` and `fall` are.
      Row(rise: 3, fall: 3, results: "+", verdicts: "u"),
      Row(rise: 3, fall: 3, results: "-", verdicts: "d"),
      Row(rise: 1, fall: 3, results: "+--+---+", verdicts: "uuuuuudu"),
      Row(rise: 3, fall: 1, results: "-++-+++-", verdicts: "ddddddud"),
      Row(rise: 2, fall: 2, results: "+-+-+--+-++", verdicts: "uuuuuuddddu"),
      Row(rise: 2, fall: 1, results: "+-++-", verdicts: "uddud"),
      // One timeout is not a failure, and two in a row are. Any other failure counts at once.
      Row(rise: 1, fall: 1, results: "+t+tt+t-", verdicts: "uuuuduud"),
      Row(rise: 1, fall: 1, results: "t+", verdicts: "?u"),
      Row(rise: 1, fall: 3, results: "tt", verdicts: "?d"),
      Row(rise: 1, fall: 3, results: "+ttt", verdicts: "uuud"),
    ])
  func verdicts(row: Row) {
    let tracker = processTracker("x", rise: row.rise, fall: row.fall)
    var report = TrackerReport(pending: tracker)
    var verdicts = ""
    for result in row.results {
      let verdict: CheckResult.Verdict = result == "+" ? .success : result == "t" ? .timeout : .failure
      report.record(CheckResult(verdict, ""), of: tracker, took: .zero)
      verdicts += report.isUp.map { $0 ? "u" : "d" } ?? "?"
    }
    #expect(verdicts == row.verdicts)
  }

  @Test("The last number that a file had applies until the tracker is down")
  func weightOutlivesOneFailure() {
    let tracker = processTracker("x", rise: 1, fall: 2)
    var report = TrackerReport(pending: tracker)
    report.record(CheckResult(.success, "", dynamicWeight: -50), of: tracker, took: .zero)
    report.record(CheckResult(.failure, ""), of: tracker, took: .zero)
    #expect(report.isUp == true && report.dynamicWeight == -50)
  }

  /// Wakes up all the time, such as an `interface` tracker on a host whose links change.
  private struct RestlessProbe: Probe {
    let checks: Counter
    func check() async -> CheckResult {
      checks.value.add(1, ordering: .relaxed)
      return CheckResult(.failure, "no carrier")
    }
    func rest(until nextCheck: Instant, _ descriptors: any DescriptorWaiting) async {}
  }

  @Test("A result that repeats counts once per interval, even if the probe wakes up early, and that is limited")
  func earlyChecks() async {
    let log = ReportLog()
    let checks = Counter()
    let start = ContinuousClock.now
    let task = Task {
      let tracker = processTracker("x", interval: .seconds(3600), fall: 3)
      await TrackerHost(descriptors: CheckLoop.shared).run(RestlessProbe(checks: checks), tracker) { log.append($0) }
    }
    await eventually("ten checks") { checks.value.load(ordering: .relaxed) >= 10 }
    task.cancel()
    await task.value
    #expect(log.reports.count >= 9, "each finished check is reported")
    #expect(log.reports.allSatisfy { $0.failures == 1 })
    #expect(start.duration(to: .now) >= .milliseconds(100))
  }

  private struct StubProbe: Probe {
    let verdict: @Sendable () -> CheckResult.Verdict

    func check() async -> CheckResult { CheckResult(verdict(), "") }
  }

  /// Expects that a tracker runs exactly this many checks before it waits for its interval of an hour.
  private func expectChecks(
    _ count: Int, of probe: StubProbe, fall: Int = 1, recheck: WakeSignal = WakeSignal()
  ) async throws {
    let log = ReportLog()
    let hourly = tracker(shell("unused"), interval: .seconds(3600), timeout: .milliseconds(10), fall: fall)
    let task = Task {
      await TrackerHost(descriptors: CheckLoop.shared).run(probe, hourly, wasUp: true, recheck: recheck) {
        log.append($0)
      }
    }
    defer { task.cancel() }
    await eventually("\(count) checks") { log.reports.count >= count }
    try await Task.sleep(for: .milliseconds(200))
    #expect(log.reports.count == count)
  }

  @Test("A quiet tracker leaves out repeated results, but neither a requested one nor a step toward `fall`")
  func quiet() async throws {
    let recheck = WakeSignal()
    let checks = Counter()
    let probe = StubProbe {
      let number = checks.value.add(1, ordering: .relaxed).newValue
      if number == 19 { recheck.raise() }
      return number >= 30 ? .failure : .success
    }
    let log = ReportLog()
    let fast = tracker(shell("unused"), interval: .milliseconds(1), fall: 8)
    let task = Task { await TrackerHost().run(probe, fast, recheck: recheck, isQuiet: true) { log.append($0) } }
    defer { task.cancel() }
    await log.wait(for: "it is down") { $0.isUp == false }
    #expect(log.reports.count { $0.failures == 0 } < 20)
    #expect(log.reports.contains { [19, 20].contains($0.successes) })
    #expect(log.reports.map(\.failures).filter { (1...8).contains($0) } == Array(1...8))
  }

  @Test("A recheck that is requested during a check causes one more check")
  func recheckDuringCheck() async throws {
    let recheck = WakeSignal()
    let checks = Counter()
    let probe = StubProbe {
      let isFirst = checks.value.add(1, ordering: .relaxed).oldValue == 0
      if isFirst { recheck.raise() }
      return .success
    }
    try await expectChecks(2, of: probe, recheck: recheck)
  }

  @Test("A hung service takes two timeouts to detect, and `fall: 2` adds an interval", arguments: [(1, 2), (2, 1)])
  func secondTimeout(fall: Int, immediateChecks: Int) async throws {
    try await expectChecks(immediateChecks, of: StubProbe { .timeout }, fall: fall)
  }

  @Test func unknownBeforeTheFirstResult() {
    #expect(TrackerReport(pending: processTracker("x")).isUp == nil)
  }

  @Test("A failure ends a streak of successes")
  func streaks() {
    let tracker = processTracker("x", rise: 5, fall: 5)
    var report = TrackerReport(pending: tracker)
    for _ in 0..<3 { report.record(CheckResult(.success, ""), of: tracker, took: .zero) }
    #expect(report.successes == 3 && report.failures == 0)
    report.record(CheckResult(.failure, ""), of: tracker, took: .zero)
    #expect(report.successes == 0 && report.failures == 1)
  }

  @Test("While `rise` counts, a successful check is not given as the cause of the failure")
  func recovery() {
    let tracker = processTracker("x", rise: 2, fall: 1)
    var report = TrackerReport(pending: tracker)
    let results = [CheckResult(.failure, "refused"), CheckResult(.success, "200"), CheckResult(.success, "200")]
    let explanations = results.map { result in
      report.record(result, of: tracker, took: .zero)
      return report.explanation(rise: tracker.rise)
    }
    let recovering = "it is recovering, and has passed 1 of the 2 checks that `rise` requires"
    #expect(explanations == ["refused", recovering, "200"])
  }
}
