import Configuration
import HookScheduling
import NetworkTypes
import RouterTypes
import Status
import Testing
import TextOutput

@testable import Daemon
@testable import HealthChecks

/// The messages between vipd and its helpers, which differ in version during an upgrade or a downgrade.
@Suite("The helpers' formats")
struct HelperFormatTests {
  private func contents<Content: Codable & Sendable>(of name: String, in release: Release) throws -> [Content] {
    try release.lines(name).compactMap { try JSON.decode(JobMessage<Content>.self, from: $0.utf8).content }
  }

  @Test("Each job and each result is written as it was read, also beside unknown keys", arguments: [Release.v0_14_0])
  func messages(release: Release) throws {
    func check<Content: Codable & Sendable>(_ type: Content.Type, in name: String) throws {
      for text in try release.lines(name) {
        let extended = text.replacing(#/"(digest|name|id|isRunning)":/#) { #""new":1,\#($0.0)"# }
        for input in [text, extended] {
          try expect(JSON.decode(JobMessage<Content>.self, from: input.utf8), isWrittenAs: text)
        }
      }
    }
    try check(Job.self, in: "jobs.jsonl")
    try check(Job.Result.self, in: "results.jsonl")
  }

  private func summary(of job: Job) -> String {
    switch job {
    case .tracker(let digest, let wasUp, let mesh, let isQuiet):
      "tracker \(digest) \(wasUp?.description ?? "-") \(mesh?.ports ?? [])\(isQuiet == true ? " quiet" : "")"
    case .recheck(let id): "recheck \(id)"
    case .verify(let digest, let except): "verify \(digest) \(except?.map(\.description) ?? [])"
    case .outageSurvey(let digest): "outage survey \(digest)"
    case .portSurvey(let digest, let liveNodes): "port survey \(digest) \(liveNodes?.description ?? "-")"
    case .follow(let target): "\(target.from) to \(target.role), \(target.priority), \(target.lease?.inWords ?? "-")"
    case .alert(let digest, let message): "alert \(digest) \(message?.holders ?? "-")"
    case .mesh: "mesh"
    case .keepFile(let digest): "keep file \(digest)"
    }
  }

  @Test("The values of the jobs of 0.14.0, with an address that is withheld")
  func jobsWithWithheldAddress() throws {
    let jobs: [Job] = try contents(of: "jobs.jsonl", in: .v0_14_0)
    let summaries = jobs.map(summary(of:))
    #expect(
      summaries == [
        "alert c20eb87fddc67c40 n1 and n2", "alert c20eb87fddc67c40 -", "outage survey c0d939c451385d0f",
        "active to backup, 211, 3 s", "initialize to backup, 250, 3 s", "initialize to backup, 250, 3 s",
        "keep file 45d69aeccfdb9393", "mesh",
        #"port survey c0d939c451385d0f ["n2", "n3"]"#, "recheck 5", "tracker 41e08a961bcf7ed0 - [80, 443] quiet",
        "tracker 461286588137d0ba - [] quiet", #"verify bb03a5acdd856f89 ["10.0.10.42"]"#, "verify c0d939c451385d0f []",
      ])
    guard case .follow(let target) = jobs[5] else { throw CancellationError() }
    #expect(target.withheldAddresses?.map(\.description) == ["10.0.10.42"])
  }

  @Test("The values of the results of 0.14.0, with the times at which probes began, and a redirect")
  func resultsWithBegin() throws {
    let results: [Job.Result] = try contents(of: "results.jsonl", in: .v0_14_0)
    #expect(results[5].retryAfter == .seconds(120))
    var takeover = HookProgress.running
    takeover.isTakeoverScriptRunning = true
    let warning = HookProgress(warning: "notify /bin/false: exit status 1 as user vipd-checks")
    #expect(results[6...8].compactMap(\.hookProgress) == [.done, takeover, warning])
    #expect(results[9].hookProgress?.failure == "POST “127.0.0.1:8081”: HTTP status 500: “broken”")

    guard case .attempt(_, let outageSurvey, let failedAddresses, _, let attemptBegin) = results[1] else {
      throw CancellationError()
    }
    #expect(outageSurvey?.openNodes == ["n2", "n3"])
    #expect(failedAddresses?.map(\.description) == ["10.0.10.39", "10.0.10.40"])
    #expect(attemptBegin?.sinceBoot.components.seconds == 1586)

    guard case .portSurvey(let survey, let surveyBegin) = results[12] else { throw CancellationError() }
    #expect(surveyBegin?.sinceBoot.components.seconds == 1732)
    #expect(survey.openNodes == ["n2"] && survey.closedNodes == ["n3"])
    #expect(survey.liveClosedNodes == ["n3"])

    var trackers: [String: TrackerReport] = [:]
    for case .tracker(let report) in results { trackers[report.name] = report }
    #expect(trackers["load"]?.dynamicWeight == 3)
    #expect(trackers["manager"]?.benignCause == .noQuorum)
    #expect(trackers["site"]?.output == "site is down")
    #expect(trackers["site"]?.needsNoPrivileges == false)
    #expect(trackers["page"]?.rejection == .clientError)
    #expect(trackers["page"]?.httpStatus == 404)
    #expect(trackers["front"]?.redirect == "https://www.example.com/front")
  }

  @Test("An alert's Retry-After reaches vipd, within its limits", arguments: [(120, 120), (-1, 0), (999_999, 3600)])
  func retryAfter(sent: Int, received: Int) throws {
    var failure = HookFailure("HTTP status 429")
    failure.retryAfter = .seconds(sent)
    let line = try JSON.line(Job.Result(ofAlert: failure))
    #expect(try JSON.decode(Job.Result.self, from: line.utf8).retryAfter == .seconds(received))
  }

  @Test(
    "The digests of a cluster file and of its parts",
    arguments: [
      (Release.v0_11_6, "fa3c5be901dc4f75", ["5bfa3902f4ea20f6", "c20eb87fddc67c40"]),
      (Release.v0_12_0, "45d69aeccfdb9393", ["5bfa3902f4ea20f6", "d81df9a38340009f", "c20eb87fddc67c40"]),
      (Release.v0_13_0, "45d69aeccfdb9393", ["5bfa3902f4ea20f6", "d81df9a38340009f", "c20eb87fddc67c40"]),
      (Release.v0_14_0, "45d69aeccfdb9393", ["5bfa3902f4ea20f6", "d81df9a38340009f", "c20eb87fddc67c40"]),
    ])
  func digests(release: Release, file: String, alerts: [String]) throws {
    let outcome = try release.cluster("every-job")
    let cluster = try outcome.get()
    #expect(outcome.digest == file)
    #expect(
      Dictionary(uniqueKeysWithValues: cluster.trackers.map { ($0.name.rawValue, $0.digest) }) == [
        "site": "958342fd93c06bed", "page": "03ae773051e1596e", "port": "c839bf026aeb108b",
        "daemon": "461286588137d0ba", "load": "e573f2ed99026471", "link": "eb37e78ababfda2f",
        "line": "f17708f0703d3c56", "proxy": "41e08a961bcf7ed0", "manager": "e6226986730c4cad",
        "backend": "8d563d4394b6167c",
      ])
    #expect(cluster.virtualRouters.map(\.hookDigest) == ["617a2daf7af007af", "eb4a58abff51e370"])
    #expect(cluster.alerts.map { $0.alertDigest(inCluster: "lab") } == alerts)
    let verifications = cluster.virtualRouters.compactMap(cluster.verification(of:))
    #expect(verifications.map(\.digest) == ["c0d939c451385d0f", "1abe496f5355c288"])
    #expect(verifications.map(\.targetDigest) == ["47b09d7ce5c9fea8", "1abe496f5355c288"])
  }
}
