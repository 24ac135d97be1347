import NetworkTypes
import Peers
import Testing
import TextOutput

@testable import Status

/// The history's entries about a lost standby.
struct StandbyWatchTests {
  /// What swarm1 records if the standby is ready (true) or not for these numbers of seconds.
  private func entries(
    _ phases: [(Bool, Int)], routers: Int = 1, holder: String = "swarm1", peers: [String] = ["swarm2"]
  ) -> [HistoryEntry] {
    var watch = StandbyWatch()
    var history: [HistoryEntry] = []
    for (second, isReady) in phases.flatMap({ Array(repeating: $0.0, count: $0.1) }).enumerated() {
      let addresses = (1...routers).map { number in
        AddressSummary(
          virtualRouter: "r\(number)", addresses: [], holders: [holder],
          successor: isReady ? .ready(node: "swarm2") : .notReady(node: "swarm2", reason: "http fails"),
          state: .healthy,
          isPinned: false, movesLastHour: 0, outlook: .init(peers: peers, isSuccessorOnProbation: false))
      }
      history += watch.newEntries(
        for: addresses, on: "swarm1", history: history, at: Instant(sinceBoot: .seconds(second)),
        wallClock: wallClock + .seconds(second))
    }
    return history
  }

  private let night: [(Bool, Int)] = [(true, 10), (false, 12), (true, 10)]

  @Test("A loss and a return are recorded once, with their causes and the times at which they began")
  func lossAndReturn() {
    let found = entries(night)
    #expect(found.map(\.hasStandby) == [false, true])
    #expect(found.map(\.time) == [10, 22].map { (wallClock + .seconds($0)).timestamp() })
    #expect(found.map(\.cause) == ["swarm2 is next, but not ready: http fails", "swarm2 is next, and ready"])
  }

  @Test("Brief losses, a slow start, a single node, and another node's addresses leave no entry")
  func quiet() {
    #expect(entries([(true, 10), (false, 4), (true, 6), (false, 4), (true, 10)]) == [])
    #expect(entries([(false, 50), (true, 10)]) == [])
    #expect(entries([(false, 100)], peers: []) == [])
    #expect(entries(night, holder: "swarm3") == [])
  }

  @Test("Brief losses in quick succession count as one")
  func crashLoop() {
    let loop = [(false, 3), (true, 2), (false, 3), (true, 2), (false, 3)]
    #expect(entries([(true, 10)] + loop + [(true, 10)]).map(\.hasStandby) == [false, true])
  }

  @Test("A standby that never comes after a start is recorded")
  func missingAtStart() { #expect(entries([(false, 70)]).map(\.time) == [wallClock.timestamp()]) }

  @Test("A standby that keeps failing counts as lost until it stays")
  func flapping() {
    let found = entries((1...30).flatMap { _ in night } + [(true, 60)])
    #expect(found.map(\.hasStandby) == [false, true, false, true, false, true])
  }

  @Test("Many virtual routers share an entry")
  func manyRouters() { #expect(entries(night, routers: 200).map(\.virtualRouters.count) == [200, 200]) }

  @Test("Standby changes push out neither moves nor outages")
  func ownShare() {
    var log = HistoryLog()
    let kinds: [HistoryEntry.Kind] =
      [.move(from: "a", to: "b"), .outage(.seconds(3), observers: ["a"])]
      + Array(repeating: .standby(isReady: false, holder: "b", virtualRouters: ["r"]), count: 1100)
    for (second, kind) in kinds.enumerated() {
      _ = log.add(HistoryEntry(time: Duration.seconds(second).timestamp(), virtualRouter: "r", kind: kind, cause: ""))
    }
    #expect(log.moves.count == 2 && log.record.standbyChanges.count == 250)
  }

  @Test("A report carries them apart from the moves, which are all that version 0.11 reads")
  func wire() throws {
    var log = HistoryLog()
    for entry in entries(night, routers: 2) { _ = log.add(entry) }
    let encoded = ReportMessage(swarm1().report, history: log, wallClock: wallClock).encoded
    let received = ReportMessage(decoding: encoded)?.checked(nodes: [], virtualRouters: ["r2"], wallClock: wallClock)
    #expect(received?.standbyChanges == entries(night, routers: 2))
    #expect(try WireStatus(serializedBytes: encoded).moves.isEmpty)
  }
}
