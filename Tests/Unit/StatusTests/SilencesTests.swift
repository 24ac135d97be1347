import Testing
import TextOutput

@testable import Status

/// The silences of the last week, as doctor and the metrics show them.
struct SilencesTests {
  private static let today = Duration.seconds(1_800_000_000)

  private func entry(_ router: String = "web", secondsAgo: Double, silence: Double?) -> HistoryEntry {
    HistoryEntry(
      time: (Self.today - .seconds(secondsAgo)).timestamp(), virtualRouter: router,
      kind: silence.map { .silence(.seconds($0), holder: "a") } ?? .move(from: "a", to: "b"), cause: "")
  }

  @Test("Moves and entries that are older than a week do not count, and the three longest come first")
  func week() {
    let lengths = [1.5, 2.5, 1.0, 2.0]
    let history =
      [entry(secondsAgo: 8 * 86_400, silence: 9), entry(secondsAgo: 86_400, silence: nil)]
      + lengths.enumerated().map { index, length in entry(secondsAgo: Double(1000 - index * 100), silence: length) }
      + [entry("db", secondsAgo: 5, silence: 1)]
    let all = Silences.all(in: history, at: Self.today)
    #expect(all.map(\.virtualRouter) == ["db", "web"] && all.map(\.count) == [1, 4])
    #expect(all[1].longest.map(\.length) == [.seconds(2.5), .seconds(2), .seconds(1.5)])
  }

  @Test("A silence that two nodes have recorded counts once")
  func switchStandsStill() {
    let history = [entry(secondsAgo: 10, silence: 2), entry(secondsAgo: 9.75, silence: 2.25)]
    let all = Silences.all(in: history, at: Self.today)
    #expect(all.map(\.count) == [1] && all[0].longest.map(\.length) == [.seconds(2.25)])
  }
}
