import NetworkTypes
import Testing

@testable import Status

/// When a node repeats its checks for `vipctl wait`, and when it responds.
struct RechecksTests {
  private func at(_ milliseconds: Int) -> Instant { Instant(sinceBoot: .milliseconds(milliseconds)) }

  @Test("A node responds only once all of its evidence has begun after the request has arrived")
  func response() {
    var rechecks = Rechecks()
    let steps: [(now: Int, evidence: Int?, runs: Bool, responds: Bool)] = [
      (1000, 900, true, false), (1100, 999, false, false), (2500, nil, false, false), (2600, 1000, false, true),
      (9000, nil, false, true),
    ]
    for step in steps {
      let runs = rechecks.update(requests: ["a": .seconds(7)], evidenceBegin: step.evidence.map(at), at: at(step.now))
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
      if rechecks.update(requests: requests, evidenceBegin: evidence, at: at(now)) { runs.append(now) }
    }
    #expect(runs == Array(stride(from: 100, through: 10000, by: 1000)))
    #expect((Duration.seconds(3)...Duration.milliseconds(7500)).contains(rechecks.message.responses["a"] ?? .zero))
  }

  @Test("A response does not outlive the vipd that has asked", arguments: [nil, Duration.seconds(2)])
  func restart(newRequest: Duration?) {
    var rechecks = Rechecks()
    _ = rechecks.update(requests: ["a": .seconds(7)], evidenceBegin: at(1000), at: at(1000))
    #expect(rechecks.message.responses == ["a": .seconds(7)])
    _ = rechecks.update(requests: ["a": newRequest].compactMapValues(\.self), evidenceBegin: at(1000), at: at(5000))
    #expect(rechecks.message.responses == [:])
  }

  @Test("Requests and responses reach the other nodes, also after months")
  func wire() {
    var message = ReportMessage(report: report(priority: 100).report)
    #expect(ReportMessage(decoding: message.encoded)?.recheck == nil)
    for recheck in [Rechecks.Message(), .init(request: .seconds(9_000_000), responses: ["a": .milliseconds(1234)])] {
      message.recheck = recheck
      #expect(ReportMessage(decoding: message.encoded)?.recheck == recheck)
    }
  }
}
