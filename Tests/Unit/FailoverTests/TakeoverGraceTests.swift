// The time in which a new holder's own script may make its checks fail.

import NetworkTypes
import Testing

@testable import Failover

@Suite struct TakeoverGraceTests {
  @Test("The grace doubles while checks end each tenure early, and starts afresh after a long one")
  func doubling() {
    var grace = TakeoverGrace()
    var now = Instant(sinceBoot: .zero)
    var lengths: [Duration?] = []
    for tenure in [4, 8, 3600, 4] {
      grace.update(isHolder: true, hasFailedCheck: false, restartTime: .seconds(4), at: now)
      lengths.append(grace.end.map { $0 - now })
      now = now + .seconds(tenure)
      grace.update(isHolder: false, hasFailedCheck: true, restartTime: .seconds(4), at: now)
    }
    #expect(lengths == [.seconds(4), .seconds(8), .seconds(16), .seconds(4)])
  }
}
