import NetworkTypes
import ProtocolFixtures
import RouterTypes
import Testing
import VRRP

/// RFC 9568 §6.4 as a table: each state with each event. The ids are those of Protocol.md.
@Suite("The state machine")
struct StateMachineTests {
  /// An event at 10 s, for a router with priority 100, an interval of 1 s, and the address 10.0.0.2.
  struct Row: Sendable, CustomTestStringConvertible {
    var testDescription: String
    var from: StateName
    var event: VirtualRouter.Event
    var actions: [VirtualRouter.Action] = []
    /// Nil if it stays as it was.
    var to: VirtualRouter.State?
  }

  private static func hear(_ field: UInt8, from node: String = "high", preempt: Bool = true) -> VirtualRouter.Event {
    .advertisement(
      AdvertisedPriority(fieldValue: field), every(200), sender: primaryAddress(of: node, .ipv4), preemptMode: preempt)
  }

  private static let own = VirtualRouter.Action.advertise(.contending(priority(100)))
  private static let active = VirtualRouter.State.active(adverTimer: at(.seconds(11)))
  /// 3 intervals, and 156/256 of one.
  private static let waiting = VirtualRouter.State.backup(
    activeDownTimer: at(.microseconds(13_609_375)), activeAdverInterval: every(100))
  private static let following = VirtualRouter.State.backup(
    activeDownTimer: at(.microseconds(17_218_750)), activeAdverInterval: every(200))

  private static let rows = [
    Row(testDescription: "FSM-2", from: .initialize, event: .startup, to: waiting),
    Row(testDescription: "FSM-3", from: .backup, event: .shutdown, to: .initialize),
    Row(testDescription: "FSM-4", from: .backup, event: .timer, actions: [own, .announce], to: active),
    Row(testDescription: "takeOver", from: .backup, event: .takeOver, actions: [own, .announce], to: active),
    Row(
      testDescription: "FSM-5", from: .backup, event: hear(0),
      to: .backup(activeDownTimer: at(.microseconds(10_609_375)), activeAdverInterval: every(100))),
    Row(testDescription: "FSM-6, higher", from: .backup, event: hear(101), to: following),
    Row(testDescription: "FSM-6, equal", from: .backup, event: hear(100, from: "low"), to: following),
    Row(testDescription: "FSM-6, Preempt_Mode false", from: .backup, event: hear(99, preempt: false), to: following),
    Row(testDescription: "FSM-7", from: .backup, event: hear(99)),
    Row(testDescription: "FSM-8", from: .active, event: .shutdown, actions: [.advertise(.releasing)], to: .initialize),
    Row(testDescription: "FSM-9, early", from: .active, event: .timer, actions: [own], to: active),
    Row(testDescription: "FSM-10", from: .active, event: hear(0), actions: [own], to: active),
    Row(testDescription: "FSM-11, higher", from: .active, event: hear(101, from: "low", preempt: false), to: following),
    Row(testDescription: "FSM-11, greater address", from: .active, event: hear(100), to: following),
    Row(testDescription: "FSM-12, lower", from: .active, event: hear(99), actions: [own]),
    Row(testDescription: "FSM-12, lesser address", from: .active, event: hear(100, from: "low"), actions: [own]),
    Row(testDescription: "yield", from: .active, event: .yield, to: waiting),
  ]

  private static let ignored: [(StateName, [VirtualRouter.Event])] = [
    (.initialize, [.shutdown, .timer, .takeOver, .yield, hear(0), hear(200)]), (.backup, [.startup, .yield]),
    (.active, [.startup, .takeOver]),
  ]

  private func router(in state: StateName, priority own: UInt8 = 100, version: VRRPVersion = .v3, interval: Int = 100)
    -> VirtualRouter
  {
    let parameters = VirtualRouter.Parameters(
      version: version, primaryAddress: primaryAddress(of: we, .ipv4), interval: every(interval))
    var router = VirtualRouter(parameters, priority: priority(own))
    if state != .initialize { _ = router.handle(.startup, at: at(.seconds(9))) }
    if state == .active { _ = router.handle(.takeOver, at: at(.milliseconds(9500))) }
    return router
  }

  @Test(
    "Each event in each state gives the expected actions and next state",
    arguments: rows
      + ignored.flatMap { state, events in
        events.map { Row(testDescription: "\(state), \($0)", from: state, event: $0) }
      })
  func table(_ row: Row) {
    var router = router(in: row.from)
    let before = router.state
    #expect(router.handle(row.event, at: at(.seconds(10))) == row.actions)
    #expect(router.state == row.to ?? before)
  }

  @Test("FSM-1: the address owner becomes Active at startup")
  func owner() {
    var router = router(in: .initialize, priority: 255)
    #expect(router.handle(.startup, at: at(.seconds(10))) == [.advertise(.contending(.addressOwner)), .announce])
    #expect(router.state == Self.active)
  }

  @Test("FSM-9: delays do not add up, and a missed advertisement is not sent later")
  func drift() {
    var router = router(in: .active)
    _ = router.handle(.timer, at: at(.milliseconds(10_700)))
    #expect(router.deadline == at(.milliseconds(11_500)))
    _ = router.handle(.timer, at: at(.milliseconds(14_200)))
    #expect(router.deadline == at(.milliseconds(15_200)))
  }

  @Test("A Backup's timer moves with its Skew_Time")
  func changedPriority() {
    var router = router(in: .backup)
    router.priority = priority(228)
    #expect(router.deadline == at(.microseconds(12_109_375)))
  }

  @Test("RFC 3768 §6.1: in version 2, Skew_Time is in 256ths of a second for any interval")
  func version2() {
    #expect(router(in: .backup, version: .v2, interval: 300).deadline == at(.microseconds(18_609_375)))
  }
}
