import NetworkTypes
import Peers
import ProtocolFixtures
import RouterTypes
import Testing
import VRRP

@testable import Failover

/// Three nodes whose checks run only when a test says so, which gives each order of results.
@Suite("A failure that all nodes share")
struct CheckComparisonTests {
  @Test("Nothing moves at the failure or at the recovery, with or without `rise` and `fall`", arguments: [false, true])
  func shared(hasHysteresis: Bool) {
    var harness = ChannelHarness.checked()
    harness.poll(0, passes: false)
    #expect(harness.hosts.map(\.rechecks) == [1, 1, 1])
    harness.poll(0, passes: false)
    for standby in 1...2 { harness.poll(standby, passes: false, isUp: hasHysteresis) }
    harness.run(for: .seconds(3))
    for _ in 1...2 { harness.poll(1, passes: true) }
    harness.run(for: .milliseconds(500))
    harness.poll(0, passes: true, isUp: !hasHysteresis)
    harness.run(for: .seconds(3))
    #expect(harness.holders == [0] && harness.hosts[1].node?.routers[0].roleHistory.takeoverReason == nil)
  }

  @Test("The holder's own failure moves the address to the best node whose check passes", arguments: [1, 2])
  func local(successor: Int) {
    var harness = ChannelHarness.checked()
    for _ in 1...2 { harness.poll(0, passes: false) }
    harness.poll(2, passes: true)
    #expect(harness.holders == [0])
    harness.poll(1, passes: successor == 1)
    #expect(harness.holders == [successor])
  }

  @Test("A preferred node whose check has failed all along does not get the address during the comparison")
  func secondFailure() {
    var harness = ChannelHarness.checked()
    for _ in 1...2 { harness.poll(0, passes: false) }
    harness.poll(1, passes: true)
    harness.run(for: .seconds(30))
    for _ in 1...2 { harness.poll(1, passes: false) }
    #expect(harness.holders == [1])
    harness.poll(2, passes: true)
    #expect(harness.holders == [2])
  }

  @Test("A holder whose service hangs does not wait for one more timeout")
  func hangingHolder() {
    var harness = ChannelHarness.checked()
    harness.poll(0, passes: false, took: .seconds(1))
    harness.poll(1, passes: true)
    #expect(harness.holders == [0])
    harness.run(for: .milliseconds(50))
    #expect(harness.holders == [1])
  }

  @Test("A standby that gives no result delays the move by the check's timeout plus 0.15 s")
  func silentStandby() {
    var harness = ChannelHarness.checked()
    let deadline = harness.now + .milliseconds(1150)
    harness.poll(0, passes: false)
    harness.run(for: deadline - harness.now)
    #expect(harness.holders == [0])
    harness.run(for: .milliseconds(30))
    #expect(harness.holders == [1])
  }

  @Test(
    "A drain, a stop, and a process that has exited do not wait",
    arguments: [NodeEvent.drain(Drain(isForced: false)), .stop, .tracker("process", isUp: false)])
  func facts(_ event: NodeEvent) {
    var harness = ChannelHarness.checked()
    harness.poll(0, passes: false)
    harness.tell(0, event)
    harness.run(for: .milliseconds(30))
    #expect(harness.holders == [1])
  }

  @Test("A check with weight 0 does not wait")
  func weightZero() {
    var harness = ChannelHarness.checked(weight: 0)
    harness.poll(0, passes: false)
    #expect(harness.holders == [1])
  }

  @Test("A failed check does not wait while any node runs keepalived", arguments: [true, false])
  func plainPeer(isRunning: Bool) {
    var harness = ChannelHarness.checked(among: [1, 2, 3, 4])
    if isRunning { harness.tell(0, .frame(claim("10.0.0.4"))) }
    harness.run(for: .seconds(1))
    harness.poll(0, passes: false)
    #expect(harness.holders == (isRunning ? [1] : [0]))
  }

  @Test("A pin and the old holder's connections outlast a shared failure, but the connections not a local one")
  func afterMove() {
    var harness = ChannelHarness.checked()
    harness.tell(0, .move([vrid(12)], to: "n2"))
    harness.run(for: .seconds(1))
    for host in 0...2 {
      harness.poll(host, passes: false)
      #expect(harness.hosts[0].node?.routers[0].isFailureShared == true)
    }
    harness.run(for: .seconds(2))
    #expect(harness.holders == [1])
    for _ in 1...2 { harness.poll(1, passes: true) }
    harness.poll(0, passes: false)
    #expect(harness.hosts[0].node?.routers[0].isFailureShared == false)
  }

  @Test("A change of the polled trackers is announced at once, although the sum stays the same")
  func earlyHello() {
    var harness = ChannelHarness.checked()
    harness.poll(1, passes: false, isUp: true)
    let before = harness.hosts[0].node?.routers[0].members["n2"]?.report.toleratedFailures
    let poll = TrackerResult.Poll(hasPassed: true, begin: harness.now, timeout: .seconds(1))
    harness.tell(1, .tracker("process", TrackerResult(isUp: true, poll: poll)))
    harness.run(for: .milliseconds(30))
    let after = harness.hosts[0].node?.routers[0].members["n2"]?.report.toleratedFailures
    #expect(before?.contains(0) == true && after?.contains(1) == true)
  }

  /// `web` is down on this node, and `disk` has a tolerated failure on the member. Each weighs 60 here.
  @Test(
    "Only nodes with the same polled trackers ignore a tolerated failure, in whichever order they list them",
    arguments: [
      (["web", "disk"], -60, true), (["disk", "web"], -60, true), (["web", "disk"], -70, false),
      (["site", "disk"], -60, false), (["web", "disk", "site"], -60, false),
    ])
  func sameTrackers(names: [String], weight: Int, isIgnored: Bool) {
    var member = RawHealth.polling(names, weight: weight, tolerating: "disk").report
    #expect(RawHealth.polling(down: "web").isWorse(than: member) == isIgnored)
    #expect(RawHealth.polling(down: "web").isEqual(to: member) == (!isIgnored && weight == -60))
    member.toleratedFailures = nil
    #expect(!RawHealth.polling(down: "web").isWorse(than: member), "the member has no polled trackers")
  }

  @Test("This node's own tolerated failure does not hide a shared one, unless the member has no polled trackers")
  func ownToleratedFailure() {
    let own = RawHealth.polling(down: "web", tolerating: "disk")
    var member = RawHealth.polling(tolerating: "web").report
    #expect(!own.isWorse(than: member))
    member.toleratedFailures = nil
    #expect(own.isWorse(than: member))
  }

  @Test("Only a polled check must run again to be fresh", arguments: [true, false])
  func freshWithoutPoll(isPolled: Bool) {
    let poll = TrackerResult.Poll(hasPassed: true, begin: at(.zero), timeout: .seconds(1))
    let result = TrackerResult(isUp: true, poll: isPolled ? poll : nil)
    let health = RawHealth(of: [TrackerWeight(tracker: "proxy", weight: -60)], results: ["proxy": result])
    #expect(health.isFresh(since: at(.seconds(1))) == !isPolled)
  }
}

extension RawHealth {
  fileprivate static func polling(
    _ names: [String] = ["web", "disk"], weight: Int = -60, down: String = "", tolerating tolerated: String = ""
  ) -> RawHealth {
    var results: [String: TrackerResult] = [:]
    for name in names {
      let poll = TrackerResult.Poll(hasPassed: name != down && name != tolerated, begin: at(.zero), timeout: .zero)
      results[name] = TrackerResult(isUp: name != down, poll: poll)
    }
    return RawHealth(of: names.map { TrackerWeight(tracker: $0, weight: weight) }, results: results)
  }

  fileprivate var report: Hello.RouterReport {
    var report = Hello.RouterReport(vrid: vrid(12), fitness: .absent, healthyPriority: .least, interval: .oneSecond)
    report.rawPenalty = penalty
    report.toleratedFailures = toleratedFailures
    return report
  }
}

extension ChannelHarness {
  fileprivate static func checked(weight: Int = -120, among numbers: [Int] = [1, 2, 3]) -> ChannelHarness {
    var harness = ChannelHarness()
    for host in 0...2 {
      var file = file(of: host + 1, among: numbers)
      file.trackers = [TrackerWeight(tracker: "web", weight: weight), TrackerWeight(tracker: "process", weight: -120)]
      for peer in file.families[0].peers.indices.dropFirst(2) {
        file.families[0].peers[peer].healthyPriority = priority(50)
      }
      harness.start(file)
      harness.tell(host, .tracker("process", isUp: true))
      harness.poll(host, passes: true)
    }
    harness.run(for: .seconds(3))
    return harness
  }

  fileprivate var holders: [Int] { hosts.indices.filter(isActive) }

  /// Reports one run of the check, and lets the nodes react.
  fileprivate mutating func poll(_ host: Int, passes: Bool, isUp: Bool? = nil, took duration: Duration = .zero) {
    let poll = TrackerResult.Poll(hasPassed: passes, begin: now - duration, timeout: .seconds(1))
    tell(host, .tracker("web", TrackerResult(isUp: isUp ?? passes, poll: poll)))
    run(for: .milliseconds(30))
  }
}
