// Which router takes over while both are alive: fast preemption, Preempt_Mode, a delay, and an unhealthy holder.

import NetworkTypes
import ProtocolFixtures
import Testing
import VRRP

@Suite("Preemption")
struct PreemptionTests {
  @Test("immediate: a holder whose priority drops is replaced within Skew_Time")
  func holderDrops() {
    expectTranscript(
      of: configuration(priority: 150),
      """
      0s startup
        initialize → backup: startup
        = backup, Active_Down_Timer 3.4140625s at 1s
      1s hear 200 from high
        = backup, Active_Down_Timer 4.4140625s at 1s
      1.3s hear 80 from high                         # its proxy died: (256 - 150) / 256 s
        = backup, Active_Down_Timer 1.7140625s at 1s, will preempt high
      1.7140625s deadline
        send 150 every 1s of 10.0.0.39 to all
        forward connections to 10.0.0.39/24 to high
        install 10.0.0.39/24
        announce 10.0.0.39/24
        backup → active: preemption of high (80)
        = active, Adver_Timer 2.7140625s, announces 1.9140625s
      """)
  }

  @Test("immediate: a holder that recovers in time stays Active")
  func holderRecovers() {
    expectTranscript(
      of: configuration(priority: 150),
      """
      0s startup
        initialize → backup: startup
        = backup, Active_Down_Timer 3.4140625s at 1s
      1s hear 80 from high
        = backup, Active_Down_Timer 1.4140625s at 1s, will preempt high
      1.2s hear 200 from high
        = backup, Active_Down_Timer 4.6140625s at 1s
      """)
  }

  @Test("immediate: if our priority drops too, the holder stays Active")
  func weDropToo() {
    expectTranscript(
      of: configuration(priority: 150),
      """
      0s startup
        initialize → backup: startup
        = backup, Active_Down_Timer 3.4140625s at 1s
      1s hear 80 from high
        = backup, Active_Down_Timer 1.4140625s at 1s, will preempt high
      1.1s priority 80                               # as if its advertisement at 1 s had been adopted
        = backup, Active_Down_Timer 4.6875s at 1s
      """)
  }

  @Test("immediate: if our priority drops but stays above the holder's, we still take over")
  func weDropLess() {
    expectTranscript(
      of: configuration(priority: 150),
      """
      0s startup
        initialize → backup: startup
        = backup, Active_Down_Timer 3.4140625s at 1s
      1s hear 80 from high
        = backup, Active_Down_Timer 1.4140625s at 1s, will preempt high
      1.1s priority 86                               # Skew_Time grows by 64/256 s
        = backup, Active_Down_Timer 1.6640625s at 1s, will preempt high
      """)
  }

  /// In a partial partition, `low` does not receive `high`'s advertisements and is Active too. If we reacted to `low`'s
  /// advertisements, each one would make us Active for a moment, once a second.
  @Test("immediate, FSM-7: a third router's lower priority has no effect while the Active Router is alive")
  func thirdRouter() {
    expectTranscript(
      of: configuration(priority: 240),
      """
      0s startup
        initialize → backup: startup
        = backup, Active_Down_Timer 3.0625s at 1s
      1s hear 250 from high
        = backup, Active_Down_Timer 4.0625s at 1s
      1.5s hear 230 from low
        = backup, Active_Down_Timer 4.0625s at 1s
      2s hear 250 from high
        = backup, Active_Down_Timer 5.0625s at 1s
      2.5s hear 230 from low
        = backup, Active_Down_Timer 5.0625s at 1s
      5.0625s deadline                               # high is gone: what the RFC allows, and no more
        send 240 every 1s of 10.0.0.39 to all
        install 10.0.0.39/24
        announce 10.0.0.39/24
        backup → active: silence of high (250) since 2s
        = active, Adver_Timer 6.0625s, announces 5.2625s
      """)
  }

  /// After a partition of all three nodes, there are three Active Routers. We yield to `high`, and `low` yields to us. The last
  /// advertisement of `low` may arrive after we have yielded.
  @Test("immediate: after we yielded, the last advertisement of a router that yielded to us has no effect")
  func lateFarewell() {
    expectTranscript(
      of: configuration(priority: 240),
      """
      0s startup
        initialize → backup: startup
        = backup, Active_Down_Timer 3.0625s at 1s
      3.0625s deadline
        send 240 every 1s of 10.0.0.39 to all
        install 10.0.0.39/24
        announce 10.0.0.39/24
        backup → active: no advertisement
        = active, Adver_Timer 4.0625s, announces 3.2625s
      3.1s hear 250 from high
        retire 10.0.0.39/24
        send 240 every 1s of 10.0.0.39 to high at 10.0.0.3
        active → backup: superseded by high (250)
        = backup, Active_Down_Timer 6.1625s at 1s
      3.101s hear 230 from low
        = backup, Active_Down_Timer 6.1625s at 1s
      """)
  }

  @Test("never: a healthy holder stays Active, even with a lower priority")
  func never() {
    expectTranscript(
      of: configuration(priority: 200, preempt: .never, healthy: ["high": 150]),
      """
      0s startup
        initialize → backup: startup
        = backup, Active_Down_Timer 3.21875s at 1s
      1s hear 150 from high
        = backup, Active_Down_Timer 4.21875s at 1s
      2s hear 150 from high
        = backup, Active_Down_Timer 5.21875s at 1s
      """)
  }

  @Test("never and after: a holder below its healthy priority is still replaced", arguments: ["never", "after"])
  func neverUnfit(mode: String) {
    expectTranscript(
      of: configuration(
        priority: 140, preempt: mode == "never" ? .never : .after(.seconds(30)), healthy: ["high": 150]),
      """
      0s startup
        initialize → backup: startup
        = backup, Active_Down_Timer 3.453125s at 1s
      1s hear 150 from high
        = backup, Active_Down_Timer 4.453125s at 1s
      1.5s hear 130 from high                        # 20 less than in good health, and less than ours
        = backup, Active_Down_Timer 1.953125s at 1s, will preempt high
      1.953125s deadline
        send 140 every 1s of 10.0.0.39 to all
        forward connections to 10.0.0.39/24 to high
        install 10.0.0.39/24
        announce 10.0.0.39/24
        backup → active: preemption of high (130)
        = active, Adver_Timer 2.953125s, announces 2.153125s
      """)
  }

  @Test("never: an unhealthy holder with the highest priority stays Active")
  func neverUnfitButBest() {
    expectTranscript(
      of: configuration(priority: 100, preempt: .never, healthy: ["high": 200]),
      """
      0s startup
        initialize → backup: startup
        = backup, Active_Down_Timer 3.609375s at 1s
      1s hear 150 from high
        = backup, Active_Down_Timer 4.609375s at 1s
      """)
  }

  @Test("never: an unhealthy third router does not affect the Active Router")
  func neverThirdRouter() {
    expectTranscript(
      of: configuration(priority: 200, preempt: .never, healthy: ["high": 150, "low": 180]),
      """
      0s startup
        initialize → backup: startup
        = backup, Active_Down_Timer 3.21875s at 1s
      1s hear 150 from high
        = backup, Active_Down_Timer 4.21875s at 1s
      1.5s hear 60 from low
        = backup, Active_Down_Timer 4.21875s at 1s
      """)
  }

  @Test("after: a healthy holder with a lower priority is replaced when the damping is over", arguments: [1, 2])
  func after(secondsUntilAdvertisement seconds: Int) {
    var router = VirtualRouter(configuration: configuration(priority: 200, preempt: .after(.seconds(2))))
    router.dampedUntil = at(.seconds(2))
    _ = router.handle(.startup, at: at(.zero))
    _ = router.handle(.advertisement(advertisement(150)), at: at(.seconds(seconds)))
    let skewTime = Duration.microseconds(218_750)
    #expect(router.nextDeadline == at(.seconds(seconds) + skewTime + (seconds < 2 ? .seconds(3) : .zero)))
  }
}

@Suite("A holder whose priority changes")
struct HolderPriorityTests {
  @Test(
    "immediate and after: it advertises the new priority immediately and stays Active",
    arguments: [Preemption.immediate, .standard])
  func advertises(mode: Preemption) {
    expectTranscript(
      of: configuration(preempt: mode),
      active
        + """
        4s priority 40
          send 40 every 1s of 10.0.0.39 to all
          = active, Adver_Timer 5s, announces 3.809375s
        4.1s priority 100
          send 100 every 1s of 10.0.0.39 to all
          = active, Adver_Timer 5.1s, announces 3.809375s
        """)
  }

  @Test("never: it sends priority 0, and continues after Skew_Time if no node takes over")
  func resigns() {
    expectTranscript(
      of: configuration(preempt: .never),
      active
        + """
        3.809375s deadline
          announce 10.0.0.39/24
          = active, Adver_Timer 4.609375s, announces 4.809375s
        4s priority 64                               # (256 - 64) / 256 s
          send 0 every 1s of 10.0.0.39 to all
          = active until anyone takes over, Adver_Timer 4.75s
        4.75s deadline                               # no advertisement with a higher priority
          send 64 every 1s of 10.0.0.39 to all
          = active, Adver_Timer 5.75s, announces 4.809375s
        """)
  }

  @Test("never: after priority 0, it yields to the node that takes over")
  func resignsAndYields() {
    expectTranscript(
      of: configuration(preempt: .never),
      active
        + """
        4s priority 64
          send 0 every 1s of 10.0.0.39 to all
          = active until anyone takes over, Adver_Timer 4.75s
        4.2s hear 0 from high                          # another unhealthy one
          = active until anyone takes over, Adver_Timer 4.75s
        4.4s hear 90 from low
          retire 10.0.0.39/24
          send 64 every 1s of 10.0.0.39 to low at 10.0.0.1
          active → backup: superseded by low (90)
          = backup, Active_Down_Timer 8.15s at 1s
        """)
  }

  @Test("never: a holder whose priority rises, but not yet to its healthy one, does not send priority 0")
  func recovers() {
    expectTranscript(
      of: configuration(preempt: .never),
      active
        + """
        4s priority 64
          send 0 every 1s of 10.0.0.39 to all
          = active until anyone takes over, Adver_Timer 4.75s
        4.2s priority 80
          send 80 every 1s of 10.0.0.39 to all
          = active, Adver_Timer 5.2s, announces 3.809375s
        """)
  }

  @Test("never: a holder whose trackers fail one after another keeps the addresses if no other node takes over")
  func lastNode() {
    var router = VirtualRouter(configuration: configuration(preempt: .never))
    _ = router.handle(.resume, at: at(.zero))
    for (time, new) in [(950, 80), (1600, 60), (2330, 40)] {
      _ = router.handle(.priorityChanged(Priority(clamping: new)), at: at(.milliseconds(time)))
    }
    // 3.17 s after its last advertisement with a priority above 0.
    _ = router.handle(.deadline, at: at(.milliseconds(3174)))
    #expect(router.state.name == .active)
  }

  @Test("never: a lower priority in a changed file does not count as unhealthy")
  func fileLowersPriority() {
    expectTranscript(
      of: configuration(preempt: .never), files: ["lower": configuration(priority: 60, preempt: .never)],
      active
        + """
        4s reconfigure lower
          = active, Adver_Timer 4.609375s, announces 3.809375s
        4s priority 60
          send 60 every 1s of 10.0.0.39 to all
          = active, Adver_Timer 5s, announces 3.809375s
        """)
  }

  @Test("Backup: the timer changes by the difference in Skew_Time, and nothing is sent")
  func backup() {
    expectTranscript(
      of: configuration(),
      """
      0s startup
        initialize → backup: startup
        = backup, Active_Down_Timer 3.609375s at 1s
      1s priority 228                                # Skew_Time shrinks by 128/256 s
        = backup, Active_Down_Timer 3.109375s at 1s
      2s hear 250 every 2s from high                 # 28/256 × 2 s
        = backup, Active_Down_Timer 8.21875s at 2s
      3s priority 100                                # grows by 128/256 × 2 s
        = backup, Active_Down_Timer 9.21875s at 2s
      3s priority 100
        = backup, Active_Down_Timer 9.21875s at 2s
      """)
  }

  @Test("Initialize: the new priority applies at startup")
  func initialize() {
    expectTranscript(
      of: configuration(),
      """
      0s priority 228
        = initialize
      1s startup
        initialize → backup: startup
        = backup, Active_Down_Timer 4.109375s at 1s
      """)
  }

  private let active = """
    0s startup
      initialize → backup: startup
      = backup, Active_Down_Timer 3.609375s at 1s
    3.609375s deadline
      send 100 every 1s of 10.0.0.39 to all
      install 10.0.0.39/24
      announce 10.0.0.39/24
      backup → active: no advertisement
      = active, Adver_Timer 4.609375s, announces 3.809375s

    """
}
