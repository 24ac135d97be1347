import NetworkTypes
import Testing

@testable import Status

/// When a standby records a move that no other node has recorded.
struct HistoryWriterTests {
  /// What swarm1 records while it follows swarm2.
  ///
  /// - Parameters:
  ///   - timeline: for each second, the number of the node to which the history's last move has led.
  ///   - hellosEnd: the second from which swarm2 sends no hellos.
  private func recordedMoves(in timeline: String, hellosEnd: Int = 0) -> [HistoryEntry.Kind] {
    let local = swarm1(state: .backup, holder: "swarm2", successor: "swarm1")
    var writer = HistoryWriter()
    return timeline.enumerated().flatMap { second, number in
      let lastMove = HistoryEntry(
        time: "2026-03-01T12:00:00.000Z", virtualRouter: "ingress", kind: .move(from: nil, to: "swarm\(number)"),
        cause: "no other node held it")
      let reports = second < hellosEnd ? ["swarm2": report(priority: 250, state: .active, holder: "swarm2")] : [:]
      let view = clusterView(local, reports: reports, history: [lastMove])
      return writer.newEntries(in: view, at: Instant(sinceBoot: .seconds(second)), wallClock: .zero).map(\.kind)
    }
  }

  @Test("A move to a router without vipd is recorded if the history still lacks it after a few seconds")
  func missingMove() {
    #expect(recordedMoves(in: "33333").first == .move(from: "swarm3", to: "swarm2"))
  }

  @Test("The previous holder's own entry is not repeated")
  func lateEntry() { #expect(recordedMoves(in: "33222222") == []) }

  @Test("A takeover that is newer than the snapshot is no move back to the dead holder")
  func historyIsAhead() { #expect(recordedMoves(in: "2222221") == []) }

  @Test("A holder that has just died is not taken for a router without vipd")
  func death() { #expect(recordedMoves(in: "3333333", hellosEnd: 6) == []) }
}
