// What members say in hellos, and the table of decisions in the documentation.

import FoundationEssentials
import NetworkTypes
import ProtocolFixtures
import Repository
import Testing

@testable import VRRP

@Suite("Members")
struct MemberTests {
  @Test("A better Backup asks the holder after Skew_Time, repeats that, and takes over when the holder agrees")
  func request() {
    expectTranscript(
      of: configuration(priority: 200),
      """
      0s startup
        initialize → backup: startup
        = backup, Active_Down_Timer 3.21875s at 1s
      1s hear 50 from low with hellos
        = backup, Active_Down_Timer 4.21875s at 1s, asks low at 1.21875s
      1.21875s deadline
        ask low
        = backup, Active_Down_Timer 4.21875s at 1s, asks low at 2.21875s
      2s hear 50 from low with hellos                    # the request was lost
        = backup, Active_Down_Timer 5.21875s at 1s, asks low at 2.21875s
      2.21875s deadline
        ask low
        = backup, Active_Down_Timer 5.21875s at 1s, asks low at 3.21875s
      2.219s told backup 50 by low consent
        send 200 every 1s of 10.0.0.39 to all
        forward connections to 10.0.0.39/24 to low
        install 10.0.0.39/24
        announce 10.0.0.39/24
        backup → active: preemption of low (50)
        = active, Adver_Timer 3.219s, announces 2.419s
      """)
  }

  @Test("A holder lets a better Backup take over that asks, but no other one, and serves until it has")
  func consent() {
    expectTranscript(
      of: configuration(priority: 100),
      resumption
        + """
        0.1s told backup 50 by low request
          = active, Adver_Timer 1s, announces 0.2s
        0.15s told backup 200 by high request
          let high take over
          = active, Adver_Timer 1s, announces 0.2s
        0.16s told active 200 by high
          retire 10.0.0.39/24
          let high take over
          active → backup: superseded by high (200)
          = backup, Active_Down_Timer 3.769375s at 1s
        """)
  }

  @Test(
    "A holder leaves the addresses to a member that has not received it for 150 ms, and then asks that member for them")
  func unheard() {
    expectTranscript(
      of: configuration(priority: 100),
      resumption
        + """
        0.1s told active 50 by low deaf
          send 100 every 1s of 10.0.0.39 to all
          announce 10.0.0.39/24
          = active, Adver_Timer 1s, announces 0.3s
        0.3s told active 50 by low deaf
          remove 10.0.0.39/24
          commend 10.0.0.39/24 at low
          active → backup: not heard by low (50), gives way
          = backup, Active_Down_Timer 3.909375s at 1s
        1s hear 50 from low with hellos
          = backup, Active_Down_Timer 4.609375s at 1s, asks low at 1.609375s
        """)
  }

  @Test("A Backup does not preempt while a member's file lacks it")
  func unnamed() {
    var player = TranscriptPlayer(router: VirtualRouter(configuration: configuration(priority: 200)))
    player.router.isNamedByAll = false
    _ = player.play("0s startup")
    #expect(player.play("1s hear 50 from low with hellos") == ["= backup, Active_Down_Timer 4.21875s at 1s"])
  }
}

/// The table in `VRRP.md` that says who holds the addresses: each row is played, and must be there word by word.
@Suite("Table of decisions")
struct DecisionTableTests {
  struct Row: Sendable {
    var state: String
    var input: String
    /// The configuration's priority is 100.
    var events: [String]
    var configure: @Sendable (inout VirtualRouterConfiguration) -> Void = { _ in }
    var explanation: String
  }

  static let rows = [
    Row(
      state: "Backup", input: "A member with at least its priority is Active",
      events: ["0s startup", "1s told active 200 by high"],
      explanation: "until Active_Down_Interval after the member's last advertisement"),
    Row(
      state: "Backup", input: "A healthy member of lower priority is Active, `preempt: false`",
      events: ["0s startup", "1s told active 50 by low", "1.7s deadline"], configure: { $0.preemption = .never },
      explanation: "as above"),
    Row(
      state: "Backup", input: "A member of lower priority is Active",
      events: ["0s startup", "1s told active 50 by low", "1.7s deadline"],
      explanation: "after Skew_Time, and again once an interval"),
    Row(
      state: "Backup", input: "That member agrees",
      events: ["0s startup", "1s told active 50 by low", "1.7s deadline", "1.8s told backup 50 by low consent"],
      explanation: "immediately"),
    Row(
      state: "Backup", input: "A router of lower priority that sends no hellos is Active",
      events: ["0s startup", "1s hear 50 from low", "1.7s deadline"], explanation: "after Skew_Time (FSM-7)"),
    Row(
      state: "Backup", input: "Priority 0", events: ["0s startup", "1s hear 0 from high", "1.7s deadline"],
      explanation: "after Skew_Time (FSM-5)"),
    Row(
      state: "Backup",
      input: "Active_Down_Timer expires; the kernel of a silent member still answers for the addresses",
      events: ["0s startup", "0.5s told active 200 by high", "4s answered", "4.2s deadline"],
      configure: { $0.isLeased = true }, explanation: "until that kernel's lease ends"),
    Row(
      state: "Backup", input: "Active_Down_Timer expires; only unknown hosts answer, or none",
      events: ["0s startup", "3.609375s deadline"], explanation: "exactly then (FSM-4)"),
    Row(
      state: "Active", input: "A better member is Active",
      events: ["0s resume", "1s told active 200 by high"],
      explanation: "(FSM-11). If such a member only asks, this node agrees"),
    Row(
      state: "Active", input: "A member of lower priority is Active",
      events: ["0s resume", "1s told active 50 by low"],
      explanation: "and advertises immediately (FSM-12)"),
    Row(
      state: "Active", input: "The same member says 150 ms later that it has not received this node",
      events: ["0s resume", "1s told active 50 by low deaf", "1.2s told active 50 by low deaf"],
      explanation: "until that member receives it again"),
    Row(
      state: "Active", input: "A member is Active whose cluster file does not name this node",
      events: ["0s resume", "1s told active 50 by low unnamed"], explanation: "it would stay Active"),
    Row(
      state: "Active", input: "Any host claims the addresses without VRRP", events: ["0s resume", "2s contest"],
      explanation: "announces them again, and warns"),
  ]

  @Test("Every row is in the documentation, and the state machine does what it says")
  func documented() throws {
    let path = Repository.root + "/Packaging/Documentation/Protocol.md"
    let text = String(decoding: try Data(contentsOf: URL(filePath: path)), as: UTF8.self)
    let table = Self.rows.map { row in
      "| \(row.state) | \(row.input) | **\(decision(of: row))** | \(row.explanation) |"
    }
    let missing = table.filter { !text.contains($0) }
    #expect(missing.isEmpty, "Protocol.md must contain:\n\(table.joined(separator: "\n"))")
  }

  private func decision(of row: Row) -> String {
    var own = configuration(priority: 100)
    row.configure(&own)
    var player = TranscriptPlayer(router: VirtualRouter(configuration: own))
    var lines: [String] = []
    for event in row.events { lines = player.play(event) }
    let hasAsked = lines.contains { $0.hasPrefix("ask ") }
    return switch (row.state, player.router.state.name) {
    case ("Backup", .active): "takes over"
    case ("Backup", _): hasAsked ? "asks" : "waits"
    case (_, .active): "keeps them"
    default: "yields"
    }
  }
}
