// Runs trackers: one call for each, until its task is cancelled. The caller starts, stops, and replaces them.
//
// A tracker is a health check of the cluster file, and its probe performs the single checks. The tracker goes down
// after `fall` failures in a row, and up after `rise` successes. An early check is one that a notification, such as the
// end of a process, triggers before the interval is over.

import Configuration
import HostTools
import NetworkTypes
import Watches

/// Runs trackers and hooks.
public struct TrackerHost: Sendable {
  /// The `PATH` of scripts and hooks.
  static let searchPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
  /// An early check is followed by a sleep of this many times its duration, so that early checks use less than a tenth
  /// of a core.
  private static let earlyCheckBackoffFactor = 10

  let descriptors: any DescriptorWaiting
  let helperUser: String?

  /// - Parameter helperUser: the user of check scripts that name none, if root runs them in place of vipd-checks. By
  ///   default, they run as this process's user.
  public init(helperUser: String? = nil, descriptors: any DescriptorWaiting = CheckLoop.shared) {
    self.descriptors = descriptors
    self.helperUser = helperUser
  }

  /// Repeats the check until the task is cancelled, and reports each result. When this returns, the tracker has no
  /// processes left.
  ///
  /// - Parameters:
  ///   - wasUp: the earlier state, from which `rise` and `fall` count. With nil, the first check decides alone.
  ///   - mesh: the service in Swarm's routing mesh that the tracker checks, if any.
  ///   - recheck: triggers an early check, so that two nodes can compare results of the same moment. A request that
  ///     arrives during a check causes another one.
  ///   - isQuiet: whether a result that only repeats the last ones is reported just every few seconds.
  public func run(
    _ tracker: ClusterConfiguration.Tracker, wasUp: Bool? = nil, mesh: MeshService? = nil,
    recheck: WakeSignal = WakeSignal(), isQuiet: Bool = false,
    report: @Sendable (TrackerReport) -> Void
  ) async {
    await run(
      probe(for: tracker, wasUp: wasUp, mesh: mesh), tracker, wasUp: wasUp, recheck: recheck, isQuiet: isQuiet, report)
  }

  /// Runs the check once, for `vipctl doctor`. After a timeout, ``TrackerReport/isUp`` is nil.
  public func checkOnce(_ tracker: ClusterConfiguration.Tracker) async -> TrackerReport {
    var probe = probe(for: tracker, wasUp: nil, mesh: nil)
    var report = TrackerReport(pending: tracker)
    let start = Instant.now()
    let result = await probe.check()
    report.record(result, of: tracker, took: .now() - start)
    await probe.stop()
    return report
  }

  private func probe(for tracker: ClusterConfiguration.Tracker, wasUp: Bool?, mesh: MeshService?) -> any Probe {
    switch tracker.kind {
    case .process(let check): ProcessProbe(check)
    case .script(let check): ScriptProbe(check, of: tracker, self)
    case .http(let check): HTTPProbe(check, timeout: tracker.timeout).through(mesh)
    case .tcp(let service): TCPProbe(service: service, timeout: tracker.timeout).through(mesh)
    case .unit(let name): UnitProbe(name: name)
    case .file(let check): FileProbe(check, timeout: tracker.timeout)
    case .interface(let name): InterfaceProbe(name: name)
    case .docker(let check): DockerProbe(check, mesh: mesh, timeout: tracker.timeout)
    case .swarm(let check): SwarmProbe(check, timeout: tracker.timeout, wasHealthy: wasUp == true)
    }
  }

  func run(
    _ probe: consuming some Probe, _ tracker: ClusterConfiguration.Tracker, wasUp: Bool? = nil,
    recheck: WakeSignal = WakeSignal(), isQuiet: Bool = false,
    _ report: @Sendable (TrackerReport) -> Void
  ) async {
    var latest = TrackerReport(pending: tracker)
    latest.isUp = wasUp
    var nextCheck = Instant.now()
    var reported = latest
    while !Task.isCancelled {
      let isRequested = recheck.take()
      let start = Instant.now()
      let result = await probe.check()
      guard !Task.isCancelled else { break }
      latest.lastCheckBegin = start
      // A check that a change has triggered before its time counts only if it has another verdict.
      let isEarly = start < nextCheck
      if !isEarly || latest.contradicts(result) {
        latest.record(result, of: tracker, took: start.duration(to: .now()))
        nextCheck = start + Self.interval(after: latest, of: tracker)
      } else {
        latest.update(with: result)
      }
      if !isQuiet || isRequested || !latest.repeats(reported) {
        report(latest)
        reported = latest
      }
      let end = Instant.now()
      let backoff = max(ChangeWatch.minInterval, start.duration(to: end) * Self.earlyCheckBackoffFactor)
      let resting = copy probe
      await recheck.interrupting { [nextCheck] in
        if isEarly { await CheckLoop.shared.sleep(until: min(nextCheck, end + backoff)) }
        await resting.rest(until: nextCheck, descriptors)
      }
    }
    await probe.stop()
  }

  /// The time between the starts of the last check and the next one. The check that confirms a timeout does not wait
  /// for the interval, unless `fall` asks for several checks.
  private static func interval(after report: TrackerReport, of tracker: ClusterConfiguration.Tracker) -> Duration {
    let oneFailureDecides = tracker.fall == 1 || report.isUp == nil
    guard report.hasUnconfirmedTimeout, oneFailureDecides else { return tracker.interval }
    return min(tracker.timeout, tracker.interval)
  }
}

/// One kind of check.
protocol Probe: Sendable {
  /// Checks once. The result does not matter if the task was cancelled meanwhile.
  mutating func check() async -> CheckResult

  /// The notifications that trigger the next check early; nil if nothing can be watched.
  var changes: ChangeWatch? { get }

  /// Waits until the next check is due, or until something may have changed.
  func rest(until nextCheck: Instant, _ descriptors: any DescriptorWaiting) async

  /// Cleans up. The task is cancelled already.
  mutating func stop() async
}

extension Probe {
  var changes: ChangeWatch? { nil }

  func rest(until nextCheck: Instant, _ descriptors: any DescriptorWaiting) async {
    guard let changes else { return await CheckLoop.shared.sleep(until: nextCheck) }
    await changes.untilChange(or: nextCheck, descriptors)
  }

  mutating func stop() async {}
}
