import ProtocolFixtures
import Testing
import TextOutput

@testable import Failover

/// Every concern against every command.
@Suite("The policy on successors")
struct ConcernPolicyTests {
  /// The columns are the gates: status, wait, wait on others, handover, removal, and rescue.
  static let table: [(Concern, String)] = [
    (.unfit(fault: "app fails"), "refuse delay - refuse refuse refuse"),
    (.failedRun(check: "app"), "- delay delay delay delay delay"),
    (.lostRoute(gap: .brief), "refuse delay delay delay delay delay"),
    (.lostRoute(gap: .lasting), "refuse delay delay refuse refuse refuse"),
    (.noIPContact(holder: "n1", diagnosis: "n2 is at fault"), "refuse delay - refuse refuse refuse"),
    (.mute(holder: "n1"), "refuse delay - refuse refuse refuse"),
    (.silentNetwork(holder: "n1"), "refuse delay delay delay delay delay"),
    (.closedPort(port: "port 443"), "refuse delay delay delay delay delay"),
    (.missesAdvertisements(holder: "n1"), "refuse delay - - - -"),
    (.missingAddress(address: ip("10.0.0.40"), isSettled: true), "refuse delay - delay - -"),
    (.missingAddress(address: ip("10.0.0.40"), isSettled: false), "- delay - delay - -"),
    (.unprovenRepair, "refuse delay - refuse refuse -"),
    (.probation, "- delay - - - -"),
    (.unsurveyedPort(port: "port 443"), "- - - delay delay -"),
    (.oldEvidence, "- - - delay delay -"),
  ]

  @Test(arguments: table)
  func effects(concern: Concern, expected: String) {
    let names: [Concern.Effect: String] = [.none: "-", .delay: "delay", .refusal: "refuse"]
    #expect(Concern.Gate.allCases.compactMap { names[concern.effect(on: $0)] }.joined(separator: " ") == expected)
  }

  @Test("`wait` reads each concern from the status's JSON", arguments: table.map(\.0))
  func json(concern: Concern) throws {
    #expect(try JSON.decode(Concern.self, from: JSON.document(concern).utf8) == concern)
  }

  @Test("A node that a command refuses is not ready, and `wait` does not pass it", arguments: table.map(\.0))
  func agreement(concern: Concern) {
    let worst = [Concern.Gate.handover, .removal, .rescue].map(concern.effect).max()
    if worst == .refusal { #expect(concern.effect(on: .status) != .none) }
    if worst != Concern.Effect.none, !concern.isMissingEvidence { #expect(concern.effect(on: .wait) != .none) }
    #expect(concern.effect(on: .rescue) <= concern.effect(on: .handover))
    #expect(concern.words(about: "n2").explanation.contains("n2"))
  }
}
