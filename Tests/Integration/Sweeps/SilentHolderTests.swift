import TestTraits
import Testing

/// A holder whose vipd does not run, while its kernel does.
@Suite(.secondTier, .runsClusters)
struct SilentHolderTests {
  @Test(
    "After the lease of a killed vipd, the best Backup takes over within 100 ms",
    arguments: [10, 80, 300, 1000, 1300, 5000])
  func killed(interval: Int) async throws {
    for phase in 0..<12 {
      let events = """
        at \(30_000 + phase * 137)ms: kill n1
          expect n2 active for r within 16s
          expect r unheld for at most 100ms
          expect r held twice for at most 0s
        """
      try await expectNoViolation(interval, events)
    }
  }

  @Test("A Backup that was delayed shortly before the end of the lease keeps its turn", arguments: [300, 1000])
  func delayedBackup(interval: Int) async throws {
    for begin in [32_200, 32_600] {
      let events = """
        at 30s: kill n1
        at \(begin)ms: freeze n2
        at \(begin + 60)ms: thaw n2
          expect r moves n1 > n2
          expect r unheld for at most 100ms
        """
      try await expectNoViolation(interval, events)
    }
  }

  @Test(
    "A vipd that stands still for less than its lease keeps the address", arguments: [30, 80, 300], [200, 1000, 1400])
  func frozen(interval: Int, pause: Int) async throws {
    let events = """
      at 30s: freeze n1
        expect r unheld for at most 0s
      at \(30_000 + pause)ms: thaw n1
        expect r unheld for at most 0s
        expect r held twice for at most 0s
      """
    try await expectNoViolation(interval, events)
  }

  @Test(
    "At the default interval, a killed vipd that is started again within 1.4 s keeps the address",
    arguments: [200, 1400])
  func restarted(pause: Int) async throws {
    for kill in stride(from: 30_000, to: 30_600, by: 50) {
      let events = """
        at \(kill)ms: kill n1
          expect n1 keeps r
        at \(kill + pause)ms: start n1
          expect n1 keeps r
        """
      try await expectNoViolation(80, events)
    }
  }

  private func expectNoViolation(_ interval: Int, _ events: String) async throws {
    try await ShippedProgram.explore.expectSuccess(
      file: """
        node n1 10.0.10.31
        node n2 10.0.10.32
        node n3 10.0.10.33
        router r vrid 12 addresses 10.0.10.39/24 members n1:200,n2:100,n3:99 interval \(interval)ms
        client laptop
        at 0s: start n1 n2 n3
        \(events)
        end 50s

        """)
  }
}
