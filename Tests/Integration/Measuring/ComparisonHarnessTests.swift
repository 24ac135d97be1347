import TestTraits
import Testing

@testable import compare

/// Shows that the comparison injects its faults and counts their damage, by runs with known results.
@Suite("The comparison's measurements", .secondTier, .needsNamespaces, .usesRealTime)
struct ComparisonHarnessTests {
  private func play(_ name: String, with contender: Contender = .keepalived) async throws -> Outcome {
    try await Run(subject: Case(name: name), contender: contender, phase: .zero).play()
  }

  @Test("With keepalived, a host's death breaks all open connections, and the clients measure the outage")
  func death() async throws {
    let outcome = try await play("host-crash/holder/for-good/unit+two-networks+dual-stack+nat")
    #expect(outcome.failedOpen == 20 && outcome.failedNew >= 20, "\(outcome)")
    #expect(outcome.secondsWithoutService > 1 && outcome.failedNew < outcome.opened / 2, "\(outcome)")
    #expect(outcome.moves == 1)
  }

  @Test("A backend that fails everywhere takes keepalived's address away, unless the check has a weight")
  func sharedFailure() async throws {
    async let plain = play("backend-failure/all/2s/script")
    async let weighted = play("backend-failure/all/2s/script", with: .weightedKeepalived)
    let outcomes = try await [plain, weighted]
    #expect(outcomes[0].secondsWithoutService > 1 && outcomes[1].failed == 0 && outcomes[1].moves == 0, "\(outcomes)")
  }

  @Test("Clients are watched for long enough to see that a stop, unlike a drain, loses the kept connections")
  func stopAndDrain() async throws {
    async let stop = play("stop/holder/for-good/web-proxy", with: .vipd)
    async let drain = play("drain/holder/for-good/web-proxy", with: .vipd)
    let outcomes = try await [stop, drain]
    #expect(outcomes.map(\.failedOpen) == [20, 0] && outcomes.map(\.moves) == [1, 1], "\(outcomes)")
  }

  @Test("A drill hits each new holder")
  func drill() async throws {
    let outcome = try await play("service-crash/holder/drill/script+notify-log")
    #expect(outcome.moves == 6, "\(outcome)")
  }

}
