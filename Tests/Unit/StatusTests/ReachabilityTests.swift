import NetworkTypes
import Testing

@testable import Status

/// How the attempts of `verify` add up: on one node, among the nodes, and in the history.
@Suite struct ReachabilityTests {
  /// One attempt a second: `+` is answered, `-` fails, `?` is impossible, and a space is none.
  private func play(_ attempts: String) -> (result: Reachability.Result, outages: [Duration]) {
    let meanings: [Character: ConnectionAttempt] = ["+": .answered, "-": .failed("no"), "?": .impossible("no")]
    var log = AttemptLog()
    var now = Instant(sinceBoot: .zero)
    var outages: [Duration] = []
    for character in attempts {
      now = now + .seconds(1)
      guard let attempt = meanings[character],
        let outage = log.record(attempt, at: now, wallClock: now.sinceBoot)?.endedOutage
      else { continue }
      outages.append(outage.length)
    }
    return (log.reachability(at: now).result, outages)
  }

  @Test(
    "The recent attempts decide whether an address is reachable",
    arguments: [
      ("", Reachability.Result.unknown), ("-", .unknown), ("+?", .unknown), ("+    ", .unknown), ("+    -", .unknown),
      ("+", .reachable), ("+-", .reachable), ("+---+-+", .reachable), ("+--", .unreachable), ("+-+--+-+", .unreliable),
      ("+-+--+-++++++++++++++", .reachable),
    ])
  func result(attempts: String, expected: Reachability.Result) { #expect(play(attempts).result == expected) }

  @Test(
    "An outage needs an answer before it, and two failures",
    arguments: [("+---+", [3]), ("+--?", [2]), ("+-+", []), ("---+", []), ("+--     --+", [2, 2])])
  func outages(attempts: String, seconds: [Int]) { #expect(play(attempts).outages == seconds.map { .seconds($0) }) }

  @Test("A success before the start is reported, but does not turn the first failures into an outage")
  func earlierSuccess() {
    var log = AttemptLog(wasReachedBeforeStart: true)
    let now = Instant(sinceBoot: .zero)
    for _ in 1...3 { _ = log.record(.failed("no"), at: now, wallClock: wallClock) }
    #expect(log.reachability(at: now) == Reachability(result: .unreachable, detail: "no", hasSucceeded: true))
    let change = log.record(.answered, at: now, wallClock: wallClock)
    #expect(change != nil && change?.endedOutage == nil)
  }

  @Test("An outage names the addresses that failed during it, also on other nodes")
  func outageAddresses() throws {
    var log = AttemptLog()
    var outages: [HistoryEntry] = []
    for (second, failed) in [[], [40], [41], [], [42], [42], []].enumerated() {
      let change = log.record(
        failed.isEmpty ? .answered : .failed("no"), failedAddresses: failed.map(ip),
        at: Instant(sinceBoot: .seconds(second)), wallClock: wallClock)
      if let outage = change?.endedOutage { outages.append(.init(outage, of: "r", seenFrom: "n2", endedAt: wallClock)) }
    }
    #expect(outages.map(\.addresses) == [[ip(40), ip(41)], [ip(42)]])
    #expect(ReportMessage(decoding: ReportMessage(report: swarm1().report, moves: outages).encoded)?.moves == outages)
  }

  @Test("The history shows an outage once, with all nodes that have measured it")
  func merging() {
    let entries = [("n3", 100), ("n2", 101), ("n2", 110)].map { node, end in
      HistoryEntry(.init(length: .seconds(3), cause: "it times out"), of: "r", seenFrom: node, endedAt: .seconds(end))
    }
    #expect(entries.mergingObservers.map(\.cause) == ["it times out from n2 and n3", "it times out from n2"])
  }
}
