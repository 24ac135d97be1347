import Configuration
import HealthChecks
import HostTools
import NetworkTypes
import ProblemTypes
import Status
import Synchronization
import TestTraits
import Testing
import VRRP

@testable import Daemon

/// Trackers that report nothing, although their helper sends heartbeats.
@Suite(.usesRealTime) struct StalledTrackerTests {
  /// It allows 80 heartbeats without a report.
  private let fresh = StallWatch(interval: .seconds(10), timeout: .seconds(5))

  @Test("A report may be a minute later than the interval and two timeouts")
  func limit() {
    var watch = fresh
    #expect(watch.verdict(afterHeartbeats: 80) == .working)
    watch.reportArrived()
    #expect(watch.verdict(afterHeartbeats: 80) == .working)
    #expect(watch.verdict(afterHeartbeats: 1) == .needsNewHelper)
  }

  @Test("A tracker that has recovered gets a new helper at its next stall")
  func laterStall() {
    var watch = fresh
    #expect(watch.verdict(afterHeartbeats: 81) == .needsNewHelper)
    watch.helperReplaced()
    #expect(watch.verdict(afterHeartbeats: 81) == .stalled)
    watch.helperReplaced()
    #expect(watch.verdict == .stalled)
    watch.reportArrived()
    #expect(watch.verdict(afterHeartbeats: 81) == .needsNewHelper)
  }

  @Test("A replacement for another tracker counts for this one, unless it reports", arguments: [false, true])
  func otherTracker(reports: Bool) {
    var watch = fresh
    watch.helperReplaced()
    if reports { watch.reportArrived() }
    #expect(watch.verdict(afterHeartbeats: 81) == (reports ? .needsNewHelper : .stalled))
  }

  @Test("After one replacement, the status warns until the tracker reports again, and the address stays")
  func warning() async throws {
    let helpers = StallingHelpers()
    let harness = try Harness(
      Harness.clusterFile(keys: ["track: [flag]"], more: "trackers: {flag: {file: /flag, weight: 0}}"),
      adjust: { setup in
        let tracker = setup.configuration.cluster.trackers[0]
        setup.connect = { _ in helpers.start(for: tracker) }
      })
    func warns() async -> Bool {
      await harness.runningNode.status().health.problems.contains { $0.kind == .stalledTracker }
    }
    try await harness.becomesActive()
    try await eventually("the status warns") { await warns() }
    let status = await harness.runningNode.status()
    #expect(status.trackers.first?.up == true && status.virtualRouters.first?.state == .active)
    #expect(helpers.starts.load(ordering: .relaxed) == 2)

    helpers.areRepaired.store(true, ordering: .relaxed)
    try await eventually("the warning has ended") { await !warns() }
    await harness.end()
  }
}

/// Helpers that report one passed check, and then send only heartbeats, a hundred times faster than real ones.
private final class StallingHelpers: Sendable {
  let starts = Atomic(0)
  let areRepaired = Atomic(false)

  func start(for tracker: ClusterConfiguration.Tracker) -> CInt {
    starts.add(1, ordering: .relaxed)
    let ends = socketPair()
    HostThread.run { self.run(tracker, on: JobChannel(ends[1])) }
    return ends[0]
  }

  private func run(_ tracker: ClusterConfiguration.Tracker, on channel: JobChannel<Job.Result, Job>) {
    var report = TrackerReport(pending: tracker)
    report.isUp = true
    var response: JobMessage<Job.Result>?
    while true {
      switch channel.receive(until: .now() + .milliseconds(10)) {
      case .message(let job):
        let passed = JobMessage(id: job.id, serial: job.serial, content: Job.Result.tracker(report))
        channel.send(passed)
        response = passed
      case .timeout:
        guard let response else { continue }
        channel.sendHeartbeat()
        if areRepaired.load(ordering: .relaxed) { channel.send(response) }
      case .heartbeat, .unknown: continue
      case .closed: return
      }
    }
  }
}

extension StallWatch {
  fileprivate mutating func verdict(afterHeartbeats count: Int) -> Verdict {
    for _ in 0..<count { heartbeatArrived() }
    return verdict
  }
}
