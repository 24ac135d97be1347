import SimulatedScenarios
import Testing

/// Reduced scenarios of `explore` in which vipd is wrong, each beside a case in which it is right.
struct KnownIssueTests {
  /// n3 declines while n1's last hello says that n1 is the holder. With the default interval, that hello has expired
  /// before n2 takes over. See Limits.md.
  @Test(
    "If the new holder's check fails right after a failover, the third node takes over at once",
    arguments: [("1s", 3200), ("100ms", 800)])
  func secondFailover(_ interval: String, _ millisecondsAfterCrash: Int) throws {
    let scenario = try Scenario(
      text: """
        node n1 10.0.10.31
        node n2 10.0.10.32
        node n3 10.0.10.33
        router r vrid 1 addresses 10.0.10.39/24 members n1:200,n2:190,n3:180 interval \(interval) track docker:-100

        at 0s: start n1
        at 0s: start n2
        at 0s: start n3
        at 20500ms: crash n1
          expect n2 active for r within \(millisecondsAfterCrash)ms
        at \(20500 + millisecondsAfterCrash)ms: tracker docker on n2 down
          expect n3 active for r within 100ms
        end 40s
        """)
    let violations = scenario.run().violations
    withKnownIssue("a standby counts a dead holder for 2.5 s after its last hello") {
      #expect(violations.isEmpty, "\(violations.joined(separator: "\n"))")
    } when: {
      interval == "100ms"
    }
  }
}
