import Testing
import TextOutput

@testable import Status

/// The JSON of an address's summary, which vipd writes and vipctl reads.
@Suite("The JSON of an address's summary")
struct AddressSummaryTests {
  static let rows: [(SuccessorStatus, String)] = [
    (.ready(node: "n2"), #""next":"n2","pinned":false,"ready":true"#),
    (.notReady(node: "n2", reason: "why"), #""next":"n2","pinned":false,"ready":false,"reason":"why""#),
    (.nextPrimary, #""next":null,"pinned":false,"ready":true"#),
    (.nobody(reason: "why"), #""next":null,"pinned":false,"ready":false,"reason":"why""#),
    (.unknown(reason: "why"), #""next":null,"next_unknown":true,"pinned":false,"ready":false,"reason":"why""#),
    (.noHolder, #""next":null,"pinned":false,"ready":false"#),
  ]

  @Test("Each kind of successor round-trips through its keys", arguments: rows)
  func roundTrip(successor: SuccessorStatus, keys: String) throws {
    let outlook = #""outlook":{"next_on_probation":false,"peers":["n2"]}"#
    let fields = keys.replacing(#""pinned""#, with: outlook + #","pinned""#)
    let json = """
      {"addresses":["10.0.0.9"],"holders":["n1"],"moves_last_hour":2,\(fields),\
      "since_seconds":null,"state":"held","virtual_router":"web"}
      """
    let summary = try JSON.decode(AddressSummary.self, from: json.utf8)
    let encoded = try JSON.line(summary)
    #expect(summary.successor == successor)
    #expect(encoded == json)
  }
}
