// When gratuitous ARP and unsolicited Neighbor Advertisements are repeated.

import NetworkTypes
import ProtocolFixtures
import Testing
import VRRP

@Suite("Announcements")
struct AnnouncementTests {
  @Test(
    "FSM-12: announcements after becoming Active, with advertisements of a lower-priority Active Router",
    arguments: [
      // times of the other router's advertisements, times of the announcements (both in ms)
      ([], [0, 200, 1_200, 6_200, 66_200]),  // each after the previous one: 200 ms, 1 s, 5 s
      ([60_000], [0, 200, 1_200, 6_200, 60_000, 60_200, 61_200, 66_200]),  // the whole series is repeated
      ([300], [0, 200, 300, 500, 1_500, 6_500, 66_500]),
      ([50], [0, 50, 250, 1_250, 6_250, 66_250]),
      ([10, 20, 40], [0, 50, 250, 1_250, 6_250, 66_250]),  // at most one every 50 ms, and none is skipped
      ([220], [0, 200, 250, 450, 1_450, 6_450, 66_450]),
    ])
  func schedule(received: [Int], expected: [Int]) {
    var router = VirtualRouter(configuration: configuration(priority: 255, every: 4_095))
    var made: [Int] = []
    func note(_ actions: [VirtualRouter.Action], _ time: Int) {
      for case .announceAddresses in actions { made.append(time) }
    }
    note(router.handle(.startup, at: at(.zero)), 0)
    for time in stride(from: 0, through: 72_000, by: 10) {
      if received.contains(time) {
        note(router.handle(.advertisement(advertisement(100)), at: at(.milliseconds(time))), time)
      }
      note(router.handle(.deadline, at: at(.milliseconds(time))), time)
    }
    #expect(made == expected)
  }

  @Test(
    "Another host claims the address: announced again immediately, at most three times in 10 s, and always last",
    arguments: [
      // claims, announcements after the regular ones (both in ms, from 70 s on)
      ([0], [0, 200]),
      // keepalived announces five times in a row, and again after 5 s.
      ([0, 1, 2, 3, 4, 5_000, 5_001, 5_002, 5_003, 5_004], [0, 200, 5_000, 5_200]),
      ([0, 2_000, 4_000, 6_000, 8_000], [0, 200, 2_000, 2_200, 4_000, 4_200, 10_000]),
    ])
  func claims(claims: [Int], expected: [Int]) {
    var router = VirtualRouter(configuration: configuration(priority: 255, every: 4_095))
    _ = router.handle(.startup, at: at(.zero))
    var made: [Int] = []
    for time in 0...90_000 {
      let now = at(.milliseconds(time))
      var actions = router.nextDeadline.map { $0 <= now } ?? false ? router.handle(.deadline, at: now) : []
      if claims.contains(time - 70_000) { actions += router.handle(.addressConflict, at: now) }
      for case .announceAddresses in actions where time >= 70_000 { made.append(time - 70_000) }
    }
    #expect(made == expected)
  }

  @Test("A late announcement delays the ones after it")
  func late() {
    expectTranscript(
      of: configuration(priority: 255, every: 4_095),
      """
      0s startup
        send 255 every 40950ms of 10.0.0.39 to all
        install 10.0.0.39/24
        announce 10.0.0.39/24
        initialize → active: address owner
        = active, Adver_Timer 40.95s, announces 0.2s
      3s deadline
        announce 10.0.0.39/24
        = active, Adver_Timer 40.95s, announces 4s
      """)
  }

  @Test(
    "FSM-12: advertisements every 10 ms get a response each, and an announcement every 50 ms")
  func flood() {
    var router = VirtualRouter(configuration: configuration(priority: 255))
    _ = router.handle(.startup, at: at(.zero))
    var answers = 0
    var announcements = 0
    func count(_ actions: [VirtualRouter.Action]) {
      for action in actions {
        switch action {
        case .sendAdvertisement: answers += 1
        case .announceAddresses: announcements += 1
        case .installAddresses, .renewAddresses, .removeAddresses, .removeKeepingConnections, .forwardConnections,
          .announceForPeer, .request, .consent, .transition:
          Issue.record("\(action)")
        }
      }
    }
    for step in 1...99 {
      let now = at(.milliseconds(10 * step))
      if let due = router.nextDeadline, due <= now { count(router.handle(.deadline, at: now)) }
      count(router.handle(.advertisement(advertisement(100, every: 1)), at: now))
    }
    #expect(answers == 99)
    #expect((17...20).contains(announcements), "\(announcements)")
  }

  @Test("FSM-12: the transcript of a won conflict")
  func transcript() {
    expectTranscript(
      of: configuration(priority: 255),
      """
      0s startup
        send 255 every 1s of 10.0.0.39 to all
        install 10.0.0.39/24
        announce 10.0.0.39/24
        initialize → active: address owner
        = active, Adver_Timer 1s, announces 0.2s
      0.01s hear 100 from high                       # too soon to announce again: put off to 50 ms
        send 255 every 1s of 10.0.0.39 to all
        = active, Adver_Timer 1s, announces 0.05s
      0.05s deadline
        announce 10.0.0.39/24
        = active, Adver_Timer 1s, announces 0.25s
      0.25s deadline
        announce 10.0.0.39/24
        = active, Adver_Timer 1s, announces 1.25s
      """)
  }
}
