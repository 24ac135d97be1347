// Leases, and what a holder does after an absence, without a successor, and without VRRP.

import NetworkTypes
import ProtocolFixtures
import Testing

@testable import VRRP

/// How a node becomes the holder at 0 s. Most transcripts in this file begin with it.
let resumption = """
  0s resume
    send 100 every 1s of 10.0.0.39 to all
    install 10.0.0.39/24
    announce 10.0.0.39/24
    initialize → active: resumption
    = active, Adver_Timer 1s, announces 0.2s

  """

@Suite("Leases")
struct LeaseTests {
  @Test(
    "A lease ends before the peer with the highest priority takes over, if whole seconds allow it",
    arguments: [
      // interval in centiseconds, version, lease in seconds
      (1, VRRPVersion.v3, 2), (10, .v3, 2), (99, .v3, 2), (100, .v3, 2), (100, .v2, 2), (134, .v3, 3),
      (200, .v3, 5), (1000, .v3, 29), (4095, .v3, 122),
    ])
  func duration(interval: Int, version: VRRPVersion, seconds: Int) throws {
    var own = configuration(every: interval, isLeased: true)
    own.version = version
    let lease = try #require(own.lease)
    #expect(lease == .seconds(seconds))
    if interval >= 100 { #expect(lease + .seconds(1) < own.shortestActiveDownInterval) }
    own.isLeased = false
    #expect(own.lease == nil)
  }

  @Test("If a host has the addresses but does not advertise, a Backup waits at most until the lease ends")
  func answered() {
    func takeover(isLeased: Bool = true, lastAnswer: Instant) -> Instant? {
      var router = VirtualRouter(configuration: configuration(every: 10, isLeased: isLeased))
      _ = router.handle(.startup, at: at(.zero))
      _ = router.handle(.advertisement(advertisement(200, every: 10)), at: at(.seconds(1)))
      while let due = router.nextDeadline {
        let answer = due - .milliseconds(5)
        if answer <= lastAnswer { #expect(router.handle(.answered, at: answer) == []) }
        if !router.handle(.deadline, at: due).isEmpty { return due }
      }
      return nil
    }
    let skewTime = Duration.nanoseconds(60_937_500)
    let inTime = at(.milliseconds(1300)) + skewTime
    #expect(takeover(lastAnswer: at(.zero)) == inTime, "Active_Down_Interval")
    #expect(takeover(isLeased: false, lastAnswer: at(.seconds(9))) == inTime)
    #expect(
      takeover(lastAnswer: inTime) == inTime + .milliseconds(115) + skewTime, "120 ms and Skew_Time after the answer")
    #expect(
      takeover(lastAnswer: at(.seconds(9))) == at(.milliseconds(4100)) + skewTime,
      "100 ms, a lease of 2 s, and the kernel's delay"
    )
  }

  @Test("The lease is renewed with the advertisements, at most four times per lease, and before it ends")
  func renewal() {
    for (interval, expected) in [(134, 7), (100, 10), (99, 10), (80, 12), (30, 16), (10, 20), (1, 20)] {
      var router = VirtualRouter(configuration: configuration(priority: 255, every: interval, isLeased: true))
      _ = router.handle(.startup, at: at(.zero))
      var renewals = 0
      while let due = router.nextDeadline, due <= at(.seconds(10)) {
        renewals += router.handle(.deadline, at: due).count { if case .renewAddresses = $0 { true } else { false } }
      }
      #expect(renewals == expected, "at \(interval) centiseconds")
    }
  }

  @Test("Every advertisement renews the lease, even if another router keeps restarting Adver_Timer")
  func renewalInConflict() {
    var router = VirtualRouter(configuration: configuration(priority: 200, isLeased: true))
    _ = router.handle(.resume, at: at(.zero))
    var renewed = at(.zero)
    for step in 1...50 {
      let now = at(.milliseconds(100 * step))
      // FSM-10 restarts Adver_Timer each time, so it never expires.
      for case .renewAddresses in router.handle(.advertisement(advertisement(0)), at: now) { renewed = now }
      #expect(now - renewed <= .milliseconds(500))
    }
  }
}

@Suite("Stopping without a successor")
struct UnsucceededStopTests {
  @Test("A holder leaves the addresses to their lease, so that a restart continues; without a lease, it removes them")
  func stop() {
    for isLeased in [true, false] {
      var router = VirtualRouter(configuration: configuration(priority: 200, isLeased: isLeased))
      _ = router.handle(.resume, at: at(.zero))
      _ = router.handle(.shutdown(.stopped), at: at(.milliseconds(500)))
      let addresses = router.configuration.addresses
      #expect(
        router.handle(.deadline, at: at(.milliseconds(1520))) == [
          isLeased ? .renewAddresses(addresses) : .removeAddresses(addresses),
          .transition(Transition(from: .active, to: .initialize, reason: .blocker(.stopped))),
        ])
    }
  }
}

@Suite("Fencing")
struct FencingTests {
  private func holder(isLeased: Bool = true) -> VirtualRouter {
    var router = VirtualRouter(configuration: configuration(priority: 200, isLeased: isLeased))
    _ = router.handle(.resume, at: at(.zero))
    return router
  }

  private static let events: [VirtualRouter.Event] = [
    .deadline, .advertisement(advertisement(100)), .priorityChanged(priority(150)), .startup,
  ]

  @Test(
    "After an absence in which others may have taken over, a holder first releases the addresses", arguments: events)
  func releasesFirst(event: VirtualRouter.Event) {
    var router = holder()
    let actions = router.handle(event, at: at(.milliseconds(3004)))
    #expect(actions.first == .removeAddresses(router.configuration.addresses))
    #expect(
      actions.last == .transition(Transition(from: .active, to: .backup, reason: .absence(.milliseconds(3004)))))
    #expect(
      !actions.contains { if case .sendAdvertisement = $0 { true } else { false } }, "no advertisement to its successor"
    )
  }

  @Test("After a shorter absence it stays Active, and reinstalls addresses that the kernel has removed")
  func outlivesLease() {
    var router = holder()
    #expect(!router.hasOutlivedLease(at: at(.milliseconds(1999))) && router.hasOutlivedLease(at: at(.seconds(2))))
    let actions = router.handle(.deadline, at: at(.milliseconds(3003)))
    #expect(actions.contains(.renewAddresses(router.configuration.addresses)))
    #expect(router.state.name == .active)
  }

  @Test("Without a lease, a holder also steps down once others may have taken over")
  func withoutLease() {
    var router = holder(isLeased: false)
    _ = router.handle(.deadline, at: at(.milliseconds(3003)))
    #expect(router.state.name == .active)
    router = holder(isLeased: false)
    _ = router.handle(.deadline, at: at(.milliseconds(3004)))
    #expect(router.state.name == .backup)
  }
}

@Suite("Resuming")
struct ResumingTests {
  @Test("A holder that resumes advertises and installs its addresses immediately")
  func resumes() {
    expectTranscript(of: configuration(), resumption)
  }
}

@Suite("Without a successor")
struct LastResortTests {
  @Test("After priority 0, a holder keeps the addresses until any other node takes over")
  func resigns() {
    expectTranscript(
      of: configuration(),
      resumption
        + """
        0.1s resign
          send 0 every 1s of 10.0.0.39 to all
          = active until anyone takes over, Adver_Timer 1.0765625s
        0.5s hear 0 from high                         # another one resigns too
          = active until anyone takes over, Adver_Timer 1.0765625s
        0.6s hear 2 from low
          retire 10.0.0.39/24
          send 1 every 1s of 10.0.0.39 to low at 10.0.0.1
          active → backup: superseded by low (2)
          = backup, Active_Down_Timer 4.59609375s at 1s
        """)
  }

  @Test("If no node takes over, it stays Active with priority 1, and later with its own priority")
  func stays() {
    expectTranscript(
      of: configuration(),
      resumption
        + """
        0.1s resign
          send 0 every 1s of 10.0.0.39 to all
          = active until anyone takes over, Adver_Timer 1.0765625s
        1.0765625s deadline                           # just before another last resort would take over
          send 1 every 1s of 10.0.0.39 to all
          announce 10.0.0.39/24
          = active, Adver_Timer 2.0765625s, announces 2.0765625s
        1.5s priority 100
          send 100 every 1s of 10.0.0.39 to all
          = active, Adver_Timer 2.5s, announces 2.0765625s
        """)
  }

  @Test("A forced drain releases the addresses even without a successor")
  func forced() {
    var player = TranscriptPlayer(router: VirtualRouter(configuration: configuration()))
    for line in ["0s resume", "0.1s resign", "1.12s deadline"] { _ = player.play(line) }
    #expect(player.play("1.3s drain").last == "= active, leaves at 2.32s")
    #expect(player.play("2.32s deadline").last == "= initialize")
  }

}
