// Single runs of the comparison with keepalived. `Tests/Tools/compare/run` plays many more cases, on a quiet machine.

import TestTraits
import Testing

@testable import compare

/// The clients have real timeouts, and would count the load of other tests as failures. So this suite runs alone.
@Suite("What clients see, beside keepalived", .needsNamespaces, .usesRealTime)
struct ComparisonTests {
  private func play(_ name: String, with contender: Contender) async throws -> Outcome {
    try await Run(subject: Case(name: name), contender: contender, phase: .zero).play()
  }

  @Test(
    "With a default file, a pause and a flapping link cost no more than with keepalived",
    arguments: ["host-pause/holder/2s/plain", "link-down/holder/repeated/plain"])
  func noHarm(name: String) async throws {
    async let vipd = play(name, with: .vipd)
    async let keepalived = play(name, with: .keepalived)
    let pair = try await Round(vipd: vipd, keepalived: keepalived)
    #expect(!pair.vipd.isWorse(than: pair.keepalived), "\(pair)")
  }

  @Test("With keepalived, a host's death breaks all open connections, and the clients measure the outage")
  func death() async throws {
    let outcome = try await play("host-crash/holder/for-good/unit+two-networks+dual-stack+nat", with: .keepalived)
    #expect(outcome.failedOpen == 20 && outcome.failedNew >= 20, "\(outcome)")
    #expect(outcome.secondsWithoutService > 1 && outcome.failedNew < outcome.opened / 2, "\(outcome)")
    #expect(outcome.moves == 1)
  }

  @Test("A backend that fails everywhere takes keepalived's address away, unless the check has a weight")
  func sharedFailure() async throws {
    async let plain = play("backend-failure/all/2s/script", with: .keepalived)
    async let weighted = play("backend-failure/all/2s/script", with: .weightedKeepalived)
    let outcomes = try await [plain, weighted]
    #expect(outcomes[0].secondsWithoutService > 1 && outcomes[1].failed == 0 && outcomes[1].moves == 0, "\(outcomes)")
  }

  @Test("A drill hits each new holder")
  func drill() async throws {
    let outcome = try await play("service-crash/holder/drill/script+notify-log", with: .keepalived)
    #expect(outcome.moves == 6, "\(outcome)")
  }

  @Test("A reload of a mixed cluster of gateways costs no connection")
  func reload() async throws {
    let outcome = try await play("reload/standby/moment/three+gateway+keepalived-first+vrrp-only", with: .vipd)
    #expect(outcome.failed == 0 && outcome.moves == 0 && outcome.opened > 300, "\(outcome)")
  }

  @Test("vipctl probe does not say OK while all clients are refused")
  func probe() async throws {
    let outcome = try await play("service-crash/holder/for-good/plain", with: .vipd)
    #expect(outcome.secondsWithoutService > 10)
    #expect(!outcome.hasFalseOk && !outcome.hasFalseAlarm)
  }
}
