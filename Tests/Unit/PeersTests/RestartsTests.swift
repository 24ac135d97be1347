import NetworkTypes
import Testing

@testable import Peers

struct RestartsTests {
  private static let burst = Array(1...10)
  private static let rows: [(restarts: [Int], now: Int, isLoop: Bool)] = [
    (Array(1...9), 9, false), (burst, 10, true), (burst, 69, true), (burst, 70, false),
    (burst + [65], 124, true), (burst + [71], 71, false), (burst.map { $0 * 7 }, 70, false),
  ]

  @Test("Ten restarts within a minute are a crash loop, until a minute passes without one", arguments: rows)
  func crashLoop(seconds: [Int], now: Int, isLoop: Bool) {
    var restarts = Restarts()
    for second in seconds { restarts.record(at: Instant(sinceBoot: .seconds(second))) }
    #expect(restarts.isCrashLoop(at: Instant(sinceBoot: .seconds(now))) == isLoop)
  }

  @Test(arguments: [([5], 6, false), ([5, 20], 21, true), ([5, 20], 64, true), ([5, 20], 65, false)])
  func repeated(seconds: [Int], now: Int, areRepeated: Bool) {
    var restarts = Restarts()
    for second in seconds { restarts.record(at: Instant(sinceBoot: .seconds(second))) }
    #expect(restarts.areRepeated(at: Instant(sinceBoot: .seconds(now))) == areRepeated)
  }
}
