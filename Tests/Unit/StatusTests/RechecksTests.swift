import NetworkTypes
import Testing

@testable import Status

/// When a node repeats its checks for a command, and when it responds.
struct RechecksTests {
  private func at(_ milliseconds: Int) -> Instant { Instant(sinceBoot: .milliseconds(milliseconds)) }

  /// Returns whether the checks must run.
  private func update(
    _ rechecks: inout Rechecks, _ requests: [String: Duration], evidence: Instant?, offset: Duration = .zero,
    at now: Instant
  ) -> Bool {
    let evidence = Rechecks.Evidence(checksBegin: evidence, probesBegin: now)
    return rechecks.update(requests: requests, evidence: evidence, offset: offset, at: now).contains(.repeatChecks)
  }

  @Test("A node whose check has failed still responds with its probes")
  func failedCheck() {
    var rechecks = Rechecks()
    _ = update(&rechecks, ["a": .seconds(7)], evidence: nil, at: at(1000))
    #expect(rechecks.message == Rechecks.Message(probeResponses: ["a": .seconds(7)]))
  }

  @Test("The nodes run their checks one after another, within a second", arguments: [1, 2, 3, 20])
  func offsets(count: Int) {
    let runs = (0..<count).map { place in
      var rechecks = Rechecks()
      let offset = Rechecks.offset(ofPlace: place, among: count)
      return stride(from: 0, through: 3000, by: 10).filter { now in
        update(&rechecks, ["a": .seconds(7)], evidence: nil, offset: offset, at: at(now))
      }
    }
    #expect(runs.allSatisfy { $0.count == 1 && $0[0] < 1000 })
    #expect(zip(runs, runs.dropFirst()).allSatisfy { $1[0] - $0[0] >= 800 / count })
  }

  @Test("A node whose only check is down responds at once, and still repeats that check after its offset")
  func responseBeforeOffset() {
    var rechecks = Rechecks()
    let runs = [1000, 1100, 1900].map { now in
      let evidence = at(now == 1000 ? 900 : now)
      let runs = update(&rechecks, ["a": .seconds(7)], evidence: evidence, offset: .milliseconds(900), at: at(now))
      #expect((rechecks.updateInterval(at: at(now)) == nil) == runs)
      return runs
    }
    #expect(runs == [false, false, true] && rechecks.message.responses == ["a": .seconds(7)])
  }

  @Test("A node responds only once all of its evidence has begun after the request has arrived")
  func response() {
    var rechecks = Rechecks()
    let steps: [(now: Int, evidence: Int?, runs: Bool, responds: Bool)] = [
      (1000, 900, true, false), (1100, 999, false, false), (2500, nil, false, false), (2600, 1000, false, true),
      (9000, nil, false, true),
    ]
    for step in steps {
      let runs = update(&rechecks, ["a": .seconds(7)], evidence: step.evidence.map(at), at: at(step.now))
      #expect(runs == step.runs && (rechecks.message.responses["a"] == .seconds(7)) == step.responds, "\(step)")
    }
    #expect(rechecks.updateInterval(at: at(9000)) == nil)
  }

  @Test("A stream of requests causes one run a second, and still gets responses")
  func stream() {
    var rechecks = Rechecks()
    var runs: [Int] = []
    for now in stride(from: 100, through: 10000, by: 100) {
      // The checks take 2.5 s.
      let evidence = runs.last { now - $0 >= 2500 }.map(at)
      let requests: [String: Duration] = ["a": .milliseconds(now), "b": .milliseconds(now)]
      if update(&rechecks, requests, evidence: evidence, at: at(now)) { runs.append(now) }
    }
    #expect(runs == Array(stride(from: 100, through: 10000, by: 1000)))
    #expect((Duration.seconds(3)...Duration.milliseconds(7500)).contains(rechecks.message.responses["a"] ?? .zero))
  }

  @Test("A response does not outlive the vipd that has asked", arguments: [nil, Duration.seconds(2)])
  func restart(newRequest: Duration?) {
    var rechecks = Rechecks()
    _ = update(&rechecks, ["a": .seconds(7)], evidence: at(1000), at: at(1000))
    #expect(rechecks.message.responses == ["a": .seconds(7)])
    _ = update(&rechecks, ["a": newRequest].compactMapValues(\.self), evidence: at(1000), at: at(5000))
    #expect(rechecks.message.responses == [:])
  }

  @Test("Requests and responses reach the other nodes, also after months")
  func wire() {
    var message = ReportMessage(report: report(priority: 100).report)
    let request = Duration.seconds(9_000_000)
    for recheck in [
      Rechecks.Message(),
      .init(request: request, responses: ["a": .milliseconds(1234)], probeResponses: ["b": request]),
    ] {
      message.recheck = recheck
      #expect(ReportMessage(decoding: message.encoded)?.recheck == recheck)
    }
  }
}
