// Single runs of the comparison with keepalived. `Tests/Tools/compare/run` plays many more cases, on a quiet machine.

import TestTraits
import Testing

@testable import compare

/// The clients have real timeouts, and would count the load of other tests as failures. So this suite runs alone.
@Suite("What clients see, beside keepalived", .secondTier, .needsNamespaces, .usesRealTime)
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
