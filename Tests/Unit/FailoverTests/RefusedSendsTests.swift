import NetworkTypes
import Testing

@testable import Failover

/// Real timers fire a little late, and each by a different amount. The simulator's do not.
struct RefusedSendsTests {
  @Test(
    "The third refused advertisement counts even if the first was late, but three in a brief time do not",
    arguments: [([0, 1000, 2000], true), ([5, 1000, 2000], true), ([0, 1000], false), ([0, 1000, 1500], false)])
  func lasting(milliseconds: [Int], areLasting: Bool) {
    var sends = RefusedSends()
    for time in milliseconds {
      sends.recordSend()
      sends.recordRefusal(interval: .seconds(1), at: Instant(sinceBoot: .seconds(10) + .milliseconds(time)))
    }
    #expect(sends.areLasting == areLasting)
  }
}
