import Connections
import NetworkTypes
import Peers
import ProtocolFixtures
import RouterTypes
import Testing
import VRRP

@testable import Failover

@Suite("Retries and backoffs")
struct RepetitionTests {
  @Test("An incomplete report makes the node send its desired state again", arguments: [true, false])
  func incompleteReport(isComplete: Bool) {
    var leases = Leases()
    let desired = leases.nextDesiredState(of: Routers([]), renewsNow: false, at: at(.zero))
    var report = KernelReport(number: desired.number)
    report.isComplete = isComplete
    leases.record(report, at: at(.zero))
    #expect(leases.deadline == (isComplete ? nil : at(.milliseconds(500))))
  }

  @Test("A refused address doubles the backoff, but not while that is running")
  func refusedAddress() {
    var failures = AddressFailures()
    let refusals = [ip("10.0.0.39"): "first", ip("10.0.0.40"): "second"]
    for second in [0, 1] { failures.recordInstallation(refusals: refusals, at: at(.seconds(second))) }
    #expect(failures.deadline == at(.seconds(5)))
    #expect(failures.blocker == .addressesRefused("first"))
    failures.endBackoff()
    failures.recordInstallation(refusals: refusals, at: at(.seconds(5)))
    #expect(failures.deadline == at(.seconds(15)))
  }

  @Test("Earlier failures no longer count after a quiet hour", arguments: [(3599, 2), (3600, 1)])
  func quietHour(second: Int, failures: Int) {
    var damping = FlapDamping(since: at(.zero))
    for down: Set<String> in [[], ["proxy"], []] { damping.record(down: down, isPlanned: false, at: at(.zero)) }
    damping.record(down: ["proxy"], isPlanned: false, at: at(.seconds(second)))
    #expect(damping.failures == failures)
  }

  @Test("An announcement is not repeated early")
  func announcement() {
    var schedule = AnnouncementSchedule(dueAt: at(.seconds(1)))
    let results = [999, 1000, 1000].map { schedule.takeIfDue(at: at(.milliseconds($0))) }
    #expect(results == [false, true, false])
  }

  @Test("A holder defends its address up to three times in 10 s, and once for each burst of claims")
  func defenses() {
    var schedule = AnnouncementSchedule(announcedAt: at(.zero))
    let claims = [1000, 1199, 1200, 3000, 4000, 10_999, 11_000]
    let defended = claims.filter { schedule.defend(at: at(.milliseconds($0))) }
    #expect(defended == [1000, 1200, 3000, 11_000])
  }

  @Test("A lasting split brain holds back resets at most once in 2.5 s")
  func resetPauses() {
    let node = TestNode.started([configuration()]).node
    let contest = Directive.connections(.contested(vrid(12)))
    var observer = NodeObserver()
    let counts = [0, 2499, 2500].map { observer.events(for: [contest], of: node, at: at(.milliseconds($0))).count }
    #expect(counts == [1, 0, 1])
  }

  @Test("After a partition, hooks are repeated three times, until the other holder's must have timed out")
  func hooksAfterPartition() {
    var file = configuration()
    file.hookTimeout = .seconds(20)
    var hooks = HookState()
    hooks.scheduleRepetitions(file, at: at(.zero))
    for second in [3, 8, 23] {
      #expect(hooks.nextRepetition == at(.seconds(second)))
      hooks.removeDueRepetitions(at: at(.seconds(second)))
    }
    #expect(hooks.nextRepetition == nil)
  }

  @Test("A successor repeats its hooks if its predecessor's were still running", arguments: [true, false])
  func unfinishedHooks(isRunning: Bool) throws {
    var harness = ChannelHarness()
    for number in 1...2 {
      var file = ChannelHarness.file(of: number)
      file.hookTimeout = .seconds(20)
      harness.start(file)
    }
    harness.run(for: .seconds(2))
    harness.tell(0, .hooks(vrid(12), HookProgress(isRunning: isRunning)))
    harness.run(for: .seconds(1))
    harness.hosts[0].node = nil
    harness.run(for: .seconds(2))
    let successor = try #require(harness.hosts[1].node).routers[0]
    #expect(successor.isActive)
    #expect((successor.hooks.nextRepetition != nil) == isRunning)
  }

  @Test("After a repair, the hooks run again, and only an expired lease counts as a contest", arguments: [true, false])
  func repairedAddress(hasExpired: Bool) {
    var node = TestNode.started([configuration()])
    _ = node.handle(.deadline, at: at(.seconds(6)))
    let lost = [virtual("10.0.0.39/24").address]
    var report = KernelReport(number: 0)
    report.installed = [vrid(12)]
    report.outcomes[vrid(12)] = KernelReport.Outcome(repair: hasExpired ? .expired(lost) : .removed(lost))
    let directives = node.handle(.confirmed(report), at: at(.seconds(6)))
    let repetition = DaemonDirective.repeatHooks(
      vrid(12), includesAllScripts: true, reason: "an address was installed again")
    #expect(directives.contains(.daemon(repetition)))
    #expect(directives.contains(.connections(.contested(vrid(12)))) == hasExpired)
  }

  @Test("A repair does not repeat hooks that are still waiting for the addresses")
  func repairBeforeHooks() {
    var node = TestNode([configuration(priority: 255)])
    node.isHanging = true
    _ = node.start(at: at(.zero))
    var report = KernelReport(number: 0)
    report.installed = [vrid(12)]
    report.outcomes[vrid(12)] = KernelReport.Outcome(repair: .removed([virtual("10.0.0.39/24").address]))
    let directives = node.handle(.confirmed(report), at: at(.zero))
    #expect(directives.contains { if case .kernel(.announce) = $0 { true } else { false } })
    #expect(!directives.contains { if case .daemon(.repeatHooks) = $0 { true } else { false } })
  }

  @Test("Hellos may be sent up to 150 ms early, except for the first ones")
  func earlyHellos() {
    var schedule = HelloSchedule()
    schedule.setRunning(true, at: at(.seconds(1)))
    let kinds = [999, 1000, 1850, 1851].map { schedule.takeIfDue(at: at(.milliseconds($0))) }
    #expect(kinds == [nil, .statements, nil, .statements])
  }

  @Test("A member's envelopes cause at most one probe in 5 ms, until its hardware address is known")
  func hardwareAddressProbes() throws {
    var members = TestNode.started([configuration()]).node.members
    let counts = [1000, 1004, 1005].map { members.claimDueProbe(for: 0, at: at(.milliseconds($0))).count }
    #expect(counts == [1, 0, 1])

    let hardware = try #require(MACAddress(bytes: [2, 0, 0, 0, 0, 9]))
    _ = members.recordProbeReply(from: hardware, for: 0, at: at(.seconds(2)))
    let probed = members.claimDueProbe(for: 0, at: at(.seconds(2)))
    #expect(probed.isEmpty)
  }
}
