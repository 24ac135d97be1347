import SimulatedScenarios
import Testing

/// Reduced scenarios of `explore` in which vipd is wrong, each beside a case in which it is right.
struct KnownIssueTests {
  /// n3 declines while n1's last hello says that n1 is the holder. See Limits.md.
  @Test("With a short interval, the third node takes over if the new holder's check fails right after a failover")
  func secondFailover() throws {
    #expect(
      try scenario(interval: "100ms", afterMilliseconds: 800, within: "2100ms").run(checkers: []).violations == [])
    let prompt = try scenario(interval: "100ms", afterMilliseconds: 800, within: "100ms").run()
    withKnownIssue("a standby counts a dead holder for 2.5 s after its last hello") { #expect(prompt.violations == []) }
  }

  @Test("The second failover is prompt if the first one has outlasted the dead holder's hello")
  func secondFailoverAtDefaultInterval() throws {
    #expect(try scenario(interval: "1s", afterMilliseconds: 3200, within: "100ms").run().violations == [])
  }

  /// n1 dies, and after `delay`, the check of its successor fails.
  private func scenario(interval: String, afterMilliseconds delay: Int, within limit: String) throws -> Scenario {
    try Scenario(
      text: """
        node n1 10.0.10.31
        node n2 10.0.10.32
        node n3 10.0.10.33
        router r vrid 1 addresses 10.0.10.39/24 members n1:200,n2:190,n3:180 interval \(interval) track docker:-100

        at 0s: start n1 n2 n3
        at 20500ms: crash n1
          expect n2 active for r within \(delay)ms
        at \(20500 + delay)ms: tracker docker on n2 down
          expect n3 active for r within \(limit)
        end 40s
        """)
  }
}
