import NetworkTypes
import Testing

@testable import Failover

/// The time in which a new holder's own script may make its checks fail.
@Suite struct TakeoverGraceTests {
  /// The end of the grace, in seconds, after a holder has seen at these times whether its script runs.
  private func end(after observations: KeyValuePairs<Int, Bool>) -> Int? {
    var grace = TakeoverGrace()
    for (second, isRunning) in observations {
      grace.update(
        isHolder: true, scriptTimeout: isRunning ? .seconds(30) : nil, restartTime: .seconds(3),
        at: Instant(sinceBoot: .seconds(second)))
    }
    return grace.end.map { Int($0.sinceBoot.components.seconds) }
  }

  @Test("The grace lasts while the script runs, and for the restart time after that")
  func length() {
    #expect(end(after: [0: false]) == 3)
    #expect(end(after: [0: false, 3: false]) == nil)
    #expect(end(after: [0: true, 7: false]) == 10)
  }

  @Test("A script whose end is never reported gets its timeout, once")
  func limit() {
    #expect(end(after: [0: true, 20: true]) == 33)
    #expect(end(after: [0: true, 33: true, 40: false]) == nil)
  }
}
