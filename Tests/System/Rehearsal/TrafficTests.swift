// How the measuring client evaluates its answers.

import Configuration
import NetworkTypes
import Testing

@testable import Testbed

@Suite("Traffic record")
struct TrafficTallyTests {
  private let start = Instant(sinceBoot: .seconds(100))

  private func at(_ milliseconds: Double) -> Instant { start + .nanoseconds(Int(milliseconds * 1_000_000)) }

  /// Sends the requests `numbers`, one per millisecond. Each is answered after 0.25 ms.
  private func ask(_ tally: inout TrafficTally, _ numbers: Range<Int>, answeredBy responder: String?) {
    for number in numbers {
      tally.sent(number, at: at(Double(number)))
      if let responder { tally.answered(number, by: responder, at: at(Double(number) + 0.25)) }
    }
  }

  @Test("An outage lasts from the first request without an answer to the next answer")
  func outage() {
    var tally = TrafficTally(startedAt: start, noticed: .milliseconds(5))
    ask(&tally, 0..<10, answeredBy: "a")
    ask(&tally, 10..<40, answeredBy: nil)
    #expect(tally.record(at: at(40)).ongoingOutage == at(10))
    for _ in 10..<20 { tally.failed(.noAnswer) }
    ask(&tally, 40..<50, answeredBy: "b")
    for _ in 20..<40 { tally.failed(.noAnswer) }
    let record = tally.record(at: at(50))
    #expect(
      record.outages == [
        .init(start: at(10), end: at(40.25), before: "a", after: "b")
      ])
    #expect(record.spans.map(\.responder) == ["a", "b"])
    #expect(record.spans.map(\.answers) == [10, 10])
    #expect(record.ongoingOutage == nil)
    #expect((record.sent, record.answered, record.failed) == (50, 20, 30))
  }

  @Test("Answers that arrive together after a pause end one outage, not many")
  func pile() {
    var tally = TrafficTally(startedAt: start, noticed: .milliseconds(5))
    ask(&tally, 0..<10, answeredBy: "a")
    ask(&tally, 10..<60, answeredBy: nil)
    for number in 10..<60 { tally.answered(number, by: "a", at: at(60)) }
    let record = tally.record(at: at(60))
    #expect(record.outages == [.init(start: at(10), end: at(60), before: "a", after: "a")])
  }

  @Test("A single lost request is counted as failed, but is not an outage")
  func loss() {
    var tally = TrafficTally(startedAt: start, noticed: .milliseconds(5))
    ask(&tally, 0..<10, answeredBy: "a")
    ask(&tally, 10..<11, answeredBy: nil)
    ask(&tally, 11..<20, answeredBy: "a")
    tally.failed(.noAnswer)
    let record = tally.record(at: at(20))
    #expect(record.outages.isEmpty)
    #expect(record.failures == [.noAnswer: 1])
    #expect(record.spans.count == 1)
  }

  @Test("A time in which the client sent no requests is not an outage")
  func stall() {
    var tally = TrafficTally(startedAt: start, noticed: .milliseconds(5))
    ask(&tally, 0..<10, answeredBy: "a")
    tally.stalled(for: .milliseconds(50))
    tally.sent(10, at: at(60))
    tally.answered(10, by: "a", at: at(60.25))
    let record = tally.record(at: at(61))
    #expect(record.outages.isEmpty)
    #expect(record.longestStall == .milliseconds(50))
  }

  @Test(
    "The client tells complete, incomplete, and invalid HTTP responses apart",
    arguments: [
      ("HTTP/1.0 200 OK\r\nContent-Length: 3\r\n\r\nn1\n", false, AnswerReader.Outcome.good(responder: "n1")),
      ("HTTP/1.1 200 OK\r\ncontent-length:2\r\nX: y\r\n\r\nn1", false, .good(responder: "n1")),
      ("HTTP/1.0 200 OK\r\nContent-Length: 3\r\n\r\nn", false, .incomplete),
      ("HTTP/1.0 200 OK\r\n\r\nn1\nmore", false, .incomplete),
      ("HTTP/1.0 200 OK\r\n\r\nn1\nmore", true, .good(responder: "n1")),
      ("HTTP/1.0 503 Busy\r\n\r\n", false, .bad),
      ("SSH-2.0-x\r\n\r\n", false, .bad),
      ("HTTP/1.0 2", true, .bad),
      ("", true, .incomplete),
    ])
  func answers(_ text: String, _ isComplete: Bool, _ outcome: AnswerReader.Outcome) {
    var reader = AnswerReader()
    #expect(reader.read(Array(text.utf8), isComplete: isComplete) == outcome)
    #expect(reader.read(Array(text.utf8), isComplete: isComplete) == outcome)
  }

  @Test(
    "The service's port is found in a check's arguments",
    arguments: [
      (["--port", "443"], 443), (["--port=8080"], 8080), (["-p", "81"], 81), (["http://127.0.0.1:8000/x"], 8000),
      (["https://[::1]/"], 443), (["http://localhost"], 80), (["--port", "x"], nil), ([], nil),
    ] as [([String], UInt16?)])
  func ports(_ arguments: [String], _ port: UInt16?) {
    #expect(ClusterConfiguration.ScriptCheck.port(in: arguments) == port)
  }
}
