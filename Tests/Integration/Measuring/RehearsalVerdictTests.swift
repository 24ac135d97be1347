import TestTraits
import Testbed
import Testing

/// A busy machine can miss a predicted time, so `RehearseCommandTests` accepts either verdict. This suite has the
/// machine to itself, and fails if failovers have become slower.
@Suite("The rehearsal's verdict", .secondTier, .needsNamespaces, .usesRealTime)
struct RehearsalVerdictTests {
  @Test("Each step of the example's rehearsal goes as predicted")
  func example() async throws {
    try await Testbed.with(.lan(nodes: 1)) { outer in
      let command = try outer.client.spawn(Programs.beside("rehearse"), ["--svg", "/dev/null"])
      let status = try await command.wait(within: .seconds(600))
      #expect(status == .exited(0), "\(command.log)")
      #expect(command.log.contains("steps went as the cluster file predicts"))
    }
  }
}
