import Configuration
import HealthChecks
import Testing

@testable import Daemon

/// Which first results of a new file's health checks are a reason to refuse it.
struct CheckTrialTests {
  private static let cases: [(trial: CheckTrial, isRefused: Bool, text: String)] = [
    (trial(isUp: true), false, "passes"),
    (trial(isUp: true, wasUp: false), false, "passes"),
    (trial(isUp: false), true, "now fails"),
    (trial(isUp: nil), true, "now fails"),
    (trial(isUp: false, wasUp: true), true, "now fails"),
    (trial(isUp: false, wasUp: false), false, "still fails"),
    (trial(isUp: false, wasUp: false, isStricterOnHolder: true), true, "now fails"),
    (trial(isUp: false, isPrimary: true), false, "does not pass on this node"),
    (trial(isUp: false, wasUp: true, isPrimary: true), true, "now fails"),
    (trial(isUp: nil, isPrimary: true), true, "now fails"),
    (trial(isUp: false, cause: .elsewhere), false, "does not pass on this node"),
    (trial(isUp: false, cause: .noQuorum), true, "now fails"),
    (trial(isUp: false, isDrained: true), false, "does not pass on this node"),
    (trial(isUp: false, wasUp: true, isDrained: true), true, "now fails"),
  ]

  @Test("Only a failure that the file causes is a reason", arguments: cases.indices)
  func verdict(row: Int) {
    let (trial, isRefused, text) = Self.cases[row]
    #expect(trial.makesThingsWorse == isRefused)
    #expect(trial.result.text.hasPrefix("tracker app \(text)"))
  }

  private static func trial(
    isUp: Bool?, wasUp: Bool? = nil, isPrimary: Bool = false, cause: TrackerReport.BenignCause? = nil,
    isStricterOnHolder: Bool = false, isDrained: Bool = false
  ) -> CheckTrial {
    let file = Harness.clusterFile(keys: ["track: [app]"], more: "trackers: {app: {tcp: 80, primary: \(isPrimary)}}")
    let check = ClusterFile.parse(text: file, fileName: "vipd.yaml").configuration!.trackers[0]
    var report = TrackerReport(pending: check)
    report.isUp = isUp
    report.benignCause = cause
    return CheckTrial(
      check: check, report: report, wasUp: wasUp, isStricterOnHolder: isStricterOnHolder, isDrained: isDrained)
  }

  @Test("Privileges are advised only if the cause of a script's failure is unknown", arguments: [true, false])
  func privileges(isMissing: Bool) throws {
    let file = Harness.clusterFile(keys: ["track: [app]"], more: "trackers: {app: {script: [/check]}}")
    let check = try ClusterFile.parse(text: file, fileName: "vipd.yaml").get().trackers[0]
    var report = TrackerReport(pending: check)
    report.isUp = false
    report.needsNoPrivileges = isMissing
    #expect(CheckTrial(check: check, report: report).result.text.contains("root: true") == !isMissing)
  }

  @Test("A check that passes only on a redirect gets a remark, and is no reason to refuse")
  func redirect() throws {
    let file = Harness.clusterFile(keys: ["track: [app]"], more: "trackers: {app: {http: 'http://127.0.0.1/'}}")
    let check = try ClusterFile.parse(text: file, fileName: "vipd.yaml").get().trackers[0]
    var report = TrackerReport(pending: check)
    report.isUp = true
    report.redirect = "https://www.example.com/"
    let trial = CheckTrial(check: check, report: report)
    #expect(trial.result.text.contains(/only on a redirect.*`host: www.example.com`/) && !trial.makesThingsWorse)
  }
}
