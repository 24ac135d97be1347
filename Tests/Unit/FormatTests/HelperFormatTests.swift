import Configuration
import HealthChecks
import HookScheduling
import NetworkTypes
import RouterTypes
import Status
import Testing
import TextOutput

@testable import Daemon

/// The messages between vipd and its helpers, which differ in version during an upgrade or a downgrade.
@Suite("The helpers' formats")
struct HelperFormatTests {
  private func contents<Content>(of name: String) throws -> [Content] where Content: Codable & Sendable {
    try LastRelease.lines(name).compactMap { try JSON.decode(JobMessage<Content>.self, from: $0.utf8).content }
  }

  @Test("Each job and each result is written as it was read, also beside unknown keys")
  func messages() throws {
    func check<Content: Codable & Sendable>(_ type: Content.Type, in name: String) throws {
      for text in try LastRelease.lines(name) {
        let extended = text.replacing(#/"(digest|name|id|isRunning)":/#) { #""new":1,\#($0.0)"# }
        for input in [text, extended] {
          try expect(JSON.decode(JobMessage<Content>.self, from: input.utf8), isWrittenAs: text)
        }
      }
    }
    try check(Job.self, in: "jobs.jsonl")
    try check(Job.Result.self, in: "results.jsonl")
  }

  @Test("The values of jobs")
  func jobs() throws {
    let jobs: [Job] = try contents(of: "jobs.jsonl")
    let summaries = jobs.map { job in
      switch job {
      case .tracker(let digest, let wasUp, let mesh, _):
        "tracker \(digest) \(wasUp?.description ?? "-") \(mesh?.ports ?? [])"
      case .recheck(let id): "recheck \(id)"
      case .verify(let digest): "verify \(digest)"
      case .outageSurvey(let digest): "outage survey \(digest)"
      case .portSurvey(let digest, _): "port survey \(digest)"
      case .follow(let target): "\(target.from) to \(target.role), \(target.priority), \(target.lease?.inWords ?? "-")"
      case .alert(let digest, let message): "alert \(digest) \(message?.holders ?? "-")"
      case .mesh: "mesh"
      case .keepFile(let digest): "keep file \(digest)"
      }
    }
    #expect(
      summaries == [
        "alert 5bfa3902f4ea20f6 n1 and n2", "alert 5bfa3902f4ea20f6 -", "outage survey c0d939c451385d0f",
        "active to backup, 169, 3 s", "initialize to backup, 250, 3 s", "mesh", "port survey c0d939c451385d0f",
        "recheck 1", "tracker 41e08a961bcf7ed0 false [80, 443]", "tracker 41e08a961bcf7ed0 - [80, 443]",
        "tracker 958342fd93c06bed - []", "verify c0d939c451385d0f",
      ])
  }

  @Test("The values of results")
  func results() throws {
    let results: [Job.Result] = try contents(of: "results.jsonl")
    #expect(
      results.compactMap(\.hookProgress) == [
        HookProgress(failure: "POST 127.0.0.1:8081: HTTP status 500: “OK”"), .done, .running,
        HookProgress(warning: "notify /bin/false: exit status 1 as user nobody"),
      ])
    var trackers: [String: TrackerReport] = [:]
    for case .tracker(let report) in results { trackers[report.name] = report }
    #expect(trackers["load"]?.dynamicWeight == 3 && trackers["load"]?.isUp == true)
    #expect(trackers["manager"]?.benignCause == .noQuorum && trackers["manager"]?.isUp == false)
    #expect(trackers["page"]?.rejection == .clientError && trackers["page"]?.checks == 26)
    #expect(trackers["site"]?.output == "site is down" && trackers["site"]?.failures == 1)

    guard case .attempt(let attempt, let survey, let addresses) = results[1] else { throw CancellationError() }
    #expect(attempt == .failed("port 8080 of 10.0.10.40 times out") && survey == OutageSurvey(openNodes: ["n2"]))
    #expect(addresses?.map(\.description) == ["10.0.10.39", "10.0.10.40"])
  }

  @Test("An alert's Retry-After reaches vipd, within its limits", arguments: [(120, 120), (-1, 0), (999_999, 3600)])
  func retryAfter(sent: Int, received: Int) throws {
    var failure = HookFailure("HTTP status 429")
    failure.retryAfter = .seconds(sent)
    let line = try JSON.line(Job.Result(ofAlert: failure))
    #expect(try JSON.decode(Job.Result.self, from: line.utf8).retryAfter == .seconds(received))
  }

  @Test("The digests of a cluster file and of its parts")
  func digests() throws {
    let outcome = try LastRelease.cluster("every-job")
    let cluster = try outcome.get()
    #expect(outcome.digest == "fa3c5be901dc4f75")
    #expect(
      Dictionary(uniqueKeysWithValues: cluster.trackers.map { ($0.name.rawValue, $0.digest) }) == [
        "site": "958342fd93c06bed", "page": "03ae773051e1596e", "port": "c839bf026aeb108b",
        "daemon": "461286588137d0ba", "load": "e573f2ed99026471", "link": "eb37e78ababfda2f",
        "line": "f17708f0703d3c56", "proxy": "41e08a961bcf7ed0", "manager": "e6226986730c4cad",
        "backend": "8d563d4394b6167c",
      ])
    #expect(cluster.virtualRouters.map(\.hookDigest) == ["617a2daf7af007af", "eb4a58abff51e370"])
    #expect(cluster.alerts.map { $0.alertDigest(inCluster: "lab") } == ["5bfa3902f4ea20f6", "c20eb87fddc67c40"])
    let verifications = cluster.virtualRouters.compactMap(cluster.verification(of:))
    #expect(verifications.map(\.digest) == ["c0d939c451385d0f", "1abe496f5355c288"])
    #expect(verifications.map(\.targetDigest) == ["47b09d7ce5c9fea8", "1abe496f5355c288"])
  }
}
