import Failover
import NetworkTypes
import Peers
import ProtocolFixtures
import RouterTypes
import Testing
import VRRP

/// The rules at the head of `Election.swift`, one at a time. Whole clusters are in the simulator's scenarios.
@Suite("The election's rules")
struct ElectionTests {
  /// A node with priority 100 and an interval of 1 s. Times are in milliseconds.
  private struct Harness {
    var election = Election(VirtualRouter(configuration().parameters, priority: priority(100)))
    var conditions = ElectionConditions()

    /// It is Active from 1 s on, if at all.
    init(as role: StateName, failback: Fitness.Failback = .atOnce) {
      conditions.fitness = Fitness(priority: 100, failback: failback)
      _ = update(at: 0)
      if role == .active { _ = update(.atOnce, at: 1000) }
    }

    var role: StateName { election.phase.role }

    mutating func update(_ permission: HolderProbe.Permission = .byTimer, at now: Int) -> [Election.Action] {
      election.handle(.timer(permission), under: conditions, at: time(now))
    }

    mutating func hear(_ field: UInt8, of healthy: UInt8? = nil, from node: String = "high", at now: Int) -> [Election
      .Action]
    {
      let router = ActiveRouter(
        address: address(node), priority: AdvertisedPriority(fieldValue: field), lastHeardAt: time(now))
      let observed = Election.ObservedRouter(
        router, interval: every(100), healthyPriority: priority(healthy ?? max(field, 1)))
      return election.handle(.advertisement(observed), under: conditions, at: time(now))
    }

    /// A hello of a member that has been there for a while, and receives this node.
    mutating func hello(
      _ field: UInt8, penalty: UInt8 = 0, from node: String = "high", at now: Int,
      _ edit: (inout MemberState) -> Void = { _ in }
    ) -> [Election.Action] {
      let report = Hello.RouterReport(
        vrid: vrid(12), fitness: Fitness(priority: field, penalty: penalty),
        healthyPriority: priority(max(field + penalty, 1)),
        interval: every(100))
      var member = MemberState(
        node: node, address: address(node), report: report, time: time(now), since: time(0), confirmedAt: time(now - 1))
      edit(&member)
      conditions.members = conditions.members.filter { $0.node != node } + [member]
      return election.handle(.hello(member), under: conditions, at: time(now))
    }
  }

  @Test("Hello-as-advertisement rule: a holder's hello counts as its advertisement, from the time when that was sent")
  func helloCounts() {
    var harness = Harness(as: .backup)
    _ = harness.hello(200, at: 2000) { ($0.report.isHolder, $0.report.silence) = (true, .milliseconds(400)) }
    #expect(harness.election.stateMachine.deadline == at(.microseconds(5_209_375)))
    _ = harness.hear(200, at: 2600)
    _ = harness.hello(200, at: 2700) { ($0.report.isHolder, $0.report.silence) = (true, .milliseconds(1100)) }
    #expect(
      harness.election.stateMachine.deadline == at(.microseconds(6_209_375)), "an older one does not shorten the timer")
  }

  @Test("Hello-as-advertisement rule: yielding to a hello after a stall starts a whole Active_Down_Interval")
  func hellosAfterStall() {
    var harness = Harness(as: .active)
    _ = harness.update(at: 3000)
    // The member answers the requests in its queue before it advertises again. Its last advertisement was at 0 s.
    for now in [3700, 3720] {
      _ = harness.hello(200, at: now) { member in
        member.report.isHolder = true
        member.report.silence = .milliseconds(now)
      }
    }
    _ = harness.update(at: 7300)
    #expect(harness.role == .backup)
    _ = harness.update(at: 7310)
    #expect(harness.role == .active, "the member has stalled again")
  }

  @Test("Deaf-holder rule: a holder that receives nothing is replaced, whatever its priority")
  func deafHolder() {
    var harness = Harness(as: .backup, failback: .never)
    _ = harness.hello(200, at: 3000) { ($0.report.isHolder, $0.hearing, $0.confirmedAt) = (true, .nothing, nil) }
    _ = harness.hear(200, at: 3500)
    _ = harness.update(at: 3700)
    _ = harness.hear(200, at: 4500)
    #expect(harness.role == .active)
  }

  /// A holder that has just got this fitness and has asked the better one of two members.
  private func leavingHolder(priority: UInt8, because blocker: ParticipationBlocker?) -> Harness {
    var harness = Harness(as: .active)
    _ = harness.hello(90, at: 1100)
    _ = harness.hello(80, from: "low", at: 1100)
    harness.conditions.fitness = Fitness(priority: priority, penalty: 100 - priority)
    harness.conditions.blocker = blocker
    #expect(harness.update(at: 1200) == [] && harness.election.request(to: address("high")) == .prepare)
    return harness
  }

  @Test(
    "Handover rule: each reason to leave takes the same steps",
    arguments: [(50, nil), (1, .drained(isForced: false)), (0, .trackerDown("disk")), (0, .stopped)]
      as [(UInt8, ParticipationBlocker?)])
  func steps(priority: UInt8, blocker: ParticipationBlocker?) {
    var harness = leavingHolder(priority: priority, because: blocker)
    let actions = harness.hello(90, at: 1210) { $0.report.isReady = true }
    #expect(actions == [.advertise(AdvertisedPriority(fieldValue: priority))])
    #expect(harness.election.request(to: address("high")) == .takeOver)

    _ = harness.hear(90, at: 1301)
    _ = harness.hello(90, at: 1302) { member in
      member.report.isHolder = true
      member.report.isInstalling = true
    }
    #expect(harness.role == .active)
    _ = harness.hello(90, at: 1303) { $0.report.isHolder = true }
    #expect(harness.role == (priority == 0 ? .initialize : .backup))
  }

  @Test(
    "Handover rule: during the transfer, the advertised priority may fall, but not rise",
    arguments: [(30, 30), (100, 50)] as [(UInt8, UInt8)])
  func priorityInTransfer(new: UInt8, advertised: UInt8) {
    var harness = leavingHolder(priority: 50, because: nil)
    _ = harness.hello(90, at: 1210) { $0.report.isReady = true }
    harness.conditions.fitness = Fitness(priority: new, penalty: 100 - new)
    #expect(harness.update(at: 2210).last == .advertise(.contending(priority(advertised))))
    #expect(harness.election.request(to: address("high")) == .takeOver)
  }

  @Test(
    "Handover rule: a third router ends the transfer only if it wins the election",
    arguments: [(40, .active), (60, .backup)] as [(UInt8, StateName)])
  func thirdRouterInTransfer(priority: UInt8, role: StateName) {
    var harness = leavingHolder(priority: 50, because: nil)
    _ = harness.hello(90, at: 1210) { $0.report.isReady = true }
    harness.conditions.members.removeAll { $0.node == "low" }
    _ = harness.hear(priority, from: "low", at: 1220)
    #expect(harness.role == role)
  }

  @Test(
    "Handover rule: without members, a holder hands over only to a better plain peer",
    arguments: [(51, .plainVRRP), (50, nil)] as [(UInt8, Successor?)])
  func onlyPlainPeer(priority: UInt8, successor: Successor?) {
    var harness = Harness(as: .active)
    harness.conditions.bestPlainPeer = priority
    harness.conditions.fitness = Fitness(priority: 50, penalty: 50)
    _ = harness.update(at: 1200)
    #expect(harness.election.phase.handover?.successor == successor)
  }

  @Test("Handover rule: a standby declines a request if a plain peer has already taken over", arguments: [true, false])
  func requestBesidePlainPeer(hasTakenOver: Bool) {
    var harness = Harness(as: .backup)
    harness.conditions.bestPlainPeer = 150
    if hasTakenOver { _ = harness.hear(150, from: "low", at: 1000) }
    _ = harness.hello(80, penalty: 120, at: 1100) { member in
      member.report.isHolder = true
      member.report.request = .takeOver
      member.report.silence = .milliseconds(200)
    }
    #expect(harness.role == (hasTakenOver ? .backup : .active))
  }

  @Test("Handover rule: after a fault, the next candidate replaces a successor that is not ready")
  func unreadySuccessor() {
    var harness = leavingHolder(priority: 50, because: nil)
    _ = harness.update(at: 1700)
    #expect(harness.election.request(to: address("low")) == .prepare)
  }

  @Test(
    "Handover rule: a retry waits 2.5 s for each candidate, but only 0.5 s for one that it asks after a stop",
    arguments: [(false, 8200), (true, 6200)])
  func retryTimeout(stops: Bool, end: Int) {
    var harness = leavingHolder(priority: 50, because: nil)
    func advance(to now: Int) -> Handover.Step? {
      _ = harness.hello(90, at: now)
      _ = harness.hello(80, from: "low", at: now)
      _ = harness.update(at: now)
      return harness.election.phase.handover?.step
    }
    #expect(advance(to: 1700) == .preparing(since: time(1700), until: time(2200)))
    #expect(advance(to: 2200) == nil)
    #expect(advance(to: 3200) == .preparing(since: time(3200), until: time(5700)))
    if stops { harness.conditions.fitness = .absent }
    #expect(advance(to: 4500) == .preparing(since: time(3200), until: time(5700)))
    #expect(advance(to: 5700) == .preparing(since: time(5700), until: time(end)))
  }

  @Test(
    "Handover rule: a late request counts only in an unhealthy holder's retry, and while that holder is alive",
    arguments: [
      (.notReady, 120, 2400, .active), (.noTakeover, 120, 1200, .active), (.notReady, 120, 2500, .backup),
      (.notReady, 0, 1200, .backup), (.betterNode, 120, 1200, .backup), (nil, 120, 1200, .backup),
      (nil, 0, 900, .active),
    ] as [(HandoverObstacle?, UInt8, Int, StateName)])
  func lateRequest(obstacle: HandoverObstacle?, penalty: UInt8, age: Int, role: StateName) {
    var harness = Harness(as: .backup)
    _ = harness.hello(80, penalty: penalty, at: 3000) { member in
      member.time = time(3000 - age)
      member.report.isHolder = true
      member.report.request = .takeOver
      member.report.succession.obstacles[AddressDigest(address("low"))] = obstacle
    }
    #expect(harness.role == role)
  }

  @Test("Handover rule: a drain is aborted if the successor is not ready")
  func drainWithUnreadySuccessor() {
    var harness = leavingHolder(priority: 1, because: .drained(isForced: false))
    _ = harness.hello(90, at: 3000)
    _ = harness.hello(80, from: "low", at: 3000)
    #expect(harness.update(at: 3700).last == .aborted(.member(address("high")), .notReady))
    #expect(harness.election.phase.handover == nil && harness.role == .active)
  }

  @Test("Handover rule: after a failed transfer, the same handover waits for 30 s")
  func backoff() {
    var harness = leavingHolder(priority: 1, because: .drained(isForced: false))
    var idleSeconds = 0
    for now in stride(from: 2000, through: 40_000, by: 1000) {
      _ = harness.hello(90, at: now) { $0.report.isReady = true }
      _ = harness.update(at: now)
      if harness.election.phase.handover == nil { idleSeconds += 1 } else if idleSeconds > 0 { break }
    }
    #expect(idleSeconds == 30)
  }

  @Test("Handover rule: if the best peer sends no hellos, it sees the lower priority at once")
  func plainSuccessor() {
    var harness = Harness(as: .active)
    harness.conditions.bestPlainPeer = 90
    _ = harness.hello(80, from: "low", at: 1100)
    harness.conditions.fitness = Fitness(priority: 50, penalty: 50)
    #expect(harness.update(at: 1200) == [.advertise(.contending(priority(50)))])
    #expect(harness.election.phase.handover?.successor == .plainVRRP)
    _ = harness.hear(90, at: 5000)
    #expect(harness.role == .backup)
  }

  @Test("Handover rule: the successor takes over at once, and its predecessor's last advertisement does not undo that")
  func named() {
    var harness = Harness(as: .backup)
    _ = harness.hello(80, penalty: 120, at: 1000) { $0.report.isHolder = true }
    _ = harness.update(at: 4000)
    #expect(harness.role == .backup, "it does not preempt a member")
    _ = harness.hello(80, penalty: 120, at: 4100) { ($0.report.isHolder, $0.report.request) = (true, .takeOver) }
    #expect(harness.hear(200, at: 4101) == [] && harness.role == .active)
  }

  @Test(
    "Handover rule: a plain peer is preempted as in the RFC, and `preempt: false` protects it only while healthy",
    arguments: [
      (Fitness.Failback.atOnce, 80, StateName.active), (.never, 80, .backup), (.later, 80, .backup),
      (.never, 200, .active),
    ])
  func plainHolder(_ failback: Fitness.Failback, _ healthy: Int, _ role: StateName) {
    var harness = Harness(as: .backup, failback: failback)
    for now in [1000, 2000, 3000] { _ = harness.hear(80, of: UInt8(healthy), at: now) }
    _ = harness.update(at: 3610)
    #expect(harness.role == role)
  }

  @Test("FSM-5: priority 0 of a third router starts no election, and a repetition does not restart Skew_Time")
  func thirdRelease() {
    var harness = Harness(as: .backup)
    _ = harness.hear(200, at: 1000)
    _ = harness.hear(0, from: "low", at: 1100)
    #expect(harness.election.stateMachine.deadline == at(.microseconds(4_609_375)))
    _ = harness.hear(0, at: 1200)
    _ = harness.hear(0, at: 1500)
    #expect(harness.election.stateMachine.deadline == at(.microseconds(1_809_375)))
  }

  @Test(
    "One-way-link rule: a holder yields to one that does not receive it, if that one can serve",
    arguments: [
      (Hello.Hearing.members, 0, StateName.backup), (.noMember, 0, .active),
      (.members, 20, .active),
    ])
  func oneWay(_ hearing: Hello.Hearing, _ penalty: Int, _ role: StateName) {
    var harness = Harness(as: .active)
    for now in [1500, 1600, 1700] {
      #expect(harness.role == .active, "it has had no time to answer")
      _ = harness.hello(50, penalty: UInt8(penalty), at: now) {
        ($0.report.isHolder, $0.hearing, $0.roleSince, $0.confirmedAt) = (true, hearing, time(1500), time(900))
      }
    }
    #expect(harness.role == role)
  }

  @Test(
    "One-way-link rule: a holder does not yield to one that asks it to take over",
    arguments: [(.takeOver, .active), (.prepare, .backup), (.none, .backup)] as [(Hello.Request, StateName)])
  func lateAcknowledgment(request: Hello.Request, role: StateName) {
    var harness = Harness(as: .active)
    _ = harness.hello(50, at: 1300) { member in
      member.report.isHolder = true
      member.report.request = request
      member.confirmedAt = time(900)
    }
    #expect(harness.role == role)
  }

  @Test("Lease-wait rule: a Backup waits for the probe")
  func waiting() {
    var harness = Harness(as: .backup)
    #expect(harness.update(.wait, at: 5000) == [] && harness.election.deadline(.wait) == nil)
    _ = harness.update(at: 5200)
    #expect(harness.role == .active)
  }

  @Test(
    "Handover rule: a holder that leaves serves until another router advertises, or until any would have",
    arguments: [true, false])
  func leaving(hasSuccessor: Bool) {
    var harness = Harness(as: .active)
    harness.conditions.fitness = .absent
    #expect(harness.update(at: 1100) == [.advertise(.releasing)] && harness.role == .active)
    #expect(harness.election.deadline(.byTimer) == time(2120))
    let actions = hasSuccessor ? harness.hear(1, at: 1200) : harness.update(at: 2120)
    #expect(actions == [.transition(Transition(from: .active, to: .initialize, reason: .blocker(.stopped)))])
  }

  @Test("Stall rule: a holder steps down after it was stalled for too long")
  func givingUp() {
    var harness = Harness(as: .active)
    #expect(harness.update(at: 3900) == [.advertise(.contending(priority(100)))])
    #expect(
      harness.hear(50, at: 6900) == [.transition(Transition(from: .active, to: .backup, reason: .absence(.seconds(3))))]
    )
  }

  @Test("A holder that wakes just in time does not step back a moment later, before its next advertisement")
  func wakesInTime() {
    var harness = Harness(as: .active)
    _ = harness.update(at: 3900)
    for milliseconds in [6890, 6910] {
      _ = harness.election.handle(.conditions, under: harness.conditions, at: time(milliseconds))
    }
    #expect(harness.election.phase.role == .active)
  }

  @Test("FSM-12: at most one reply in 10 ms. A router that yields advertises once more, to the winner")
  func replies() {
    var harness = Harness(as: .active)
    let replies = [1100, 1105, 1110].map { harness.hear(50, at: $0).contains(.advertise(.contending(priority(100)))) }
    #expect(replies == [true, false, true])
    #expect(harness.hear(200, at: 1200).first == .farewell(priority(100), to: address("high")))
  }
}

private func time(_ milliseconds: Int) -> Instant { at(.milliseconds(milliseconds)) }
private func address(_ node: String) -> IPAddress { primaryAddress(of: node, .ipv4) }
