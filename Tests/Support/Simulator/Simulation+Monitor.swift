// Drives each node's `ClusterMonitor` as the daemon does. Reports cost much time, so only clusters with `verify` have one,
// and others while a command waits for the gate.

import Failover
import NetworkTypes
import Status
import VRRP

/// What one run of vipd keeps for its monitor.
struct Monitoring: Sendable {
  var monitor = ClusterMonitor()
  var startedAt = Instant(sinceBoot: .zero)
  /// When the next update is due.
  var deadline: Instant?
  var verifyLogs: [String: VerifyLog] = [:]
  var outageSurveys: Set<VRID> = []
  var liveMembers = 0
  /// What the port surveys were told.
  var liveNodes: [String] = []
  var nextPortSurvey = Instant(sinceBoot: .zero)
  /// As an uptime.
  var filesExaminedAt: Duration = .zero
}

extension Simulation {
  /// The time since 1970.
  var wallClock: Duration { .seconds(1_800_000_000) + now.sinceBoot }

  /// Schedules an update, after an event that may have changed the status.
  mutating func wakeMonitor(on node: Int) {
    if hasMonitors { scheduleMonitor(on: node, at: now + ClusterMonitor.minInterval) }
  }

  private mutating func scheduleMonitor(on node: Int, at time: Instant) {
    if let deadline = hosts[node].monitoring.deadline, deadline <= time { return }
    hosts[node].monitoring.deadline = time
    queue.add(.monitor(node: node), at: time)
  }

  mutating func updateMonitor(on node: Int) {
    guard hasMonitors, let vipd = hosts[node].vipd, hosts[node].monitoring.deadline.takeIfDue(at: now) else { return }
    guard now >= hosts[node].stalledUntil else { return scheduleMonitor(on: node, at: hosts[node].stalledUntil) }
    let snapshot = snapshot(of: vipd, on: node)
    let history = hosts[node].history
    let directives = hosts[node].monitoring.monitor.update(with: snapshot, history: history)
    scheduleMonitor(on: node, at: now + hosts[node].monitoring.monitor.interval)
    for directive in directives {
      switch directive {
      case .report(let encoded): handle(.status(encoded), on: node)
      case .record(let entry): _ = hosts[node].history.add(entry)
      case .surveyOutages(let vrids): hosts[node].monitoring.outageSurveys = vrids
      case .surveyPorts(let liveNodes):
        hosts[node].monitoring.liveNodes = liveNodes
        hosts[node].monitoring.nextPortSurvey = now
        for name in hosts[node].monitoring.verifyLogs.keys {
          hosts[node].monitoring.verifyLogs[name]?.recordLiveNodes(liveNodes)
        }
      case .demotion(let demotion, let vrid):
        if !hosts[node].isStopping { handle(.demotion(demotion, in: vrid), on: node) }
      case .repeatProbes:
        handle(.recheckRoutes, on: node)
        hosts[node].monitoring.nextPortSurvey = now
        hosts[node].monitoring.filesExaminedAt = uptime(on: node)
      case .repeatChecks:
        let polled: [String] = vipd.configurations.trackerNames.filter { hosts[node].checks[$0] != nil }
        for check in polled { lineUp(.run(check: check), for: node) }
      case .alert, .log, .publish, .serviceStatus: break
      }
    }
  }

  func uptime(on node: Int) -> Duration { now - hosts[node].monitoring.startedAt }

  func snapshot(of vipd: Node, on node: Int) -> StatusSnapshot {
    let uptime: Duration = uptime(on: node)
    var snapshot = StatusSnapshot(
      of: vipd, among: hosts.map(\.name), version: "simulated", uptime: uptime,
      file: ConfigurationStatus("vipd.yaml", digest: "", loaded: uptime, rejected: nil), at: now, wallClock: wallClock)
    snapshot.verifyLogs = hosts[node].monitoring.verifyLogs
    snapshot.filesExaminedAt = hosts[node].monitoring.filesExaminedAt
    snapshot.trackers = vipd.configurations.trackerNames.map { name in
      var tracker = TrackerStatus(pending: name, kind: "script", since: .zero)
      tracker.pending = vipd.conditions.trackers[name] == nil
      tracker.up = vipd.conditions.trackers[name]?.isUp == true
      // The result of a tracker that is not polled is always current.
      let poll: TrackerResult.Poll? = hosts[node].checks[name]?.last?.poll
      tracker.lastBegin = tracker.pending ? nil : poll?.begin ?? now
      // Only the gate reads this, so other runs save the reports that it would cause.
      let isInDoubt: Bool = poll?.hasPassed == false || poll?.quorum == .doubtful
      tracker.isFalling = isInquiring && tracker.up && isInDoubt
      return tracker
    }
    return snapshot
  }
}
