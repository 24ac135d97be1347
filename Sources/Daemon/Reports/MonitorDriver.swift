import Failover
import HostTools
import Logging
import NetworkTypes
import Status

/// Updates the `ClusterMonitor` when that is due, and performs its directives. Use it only on the VRRP thread, which
/// keeps the timer and copies its state. The status thread does the rest.
final class MonitorDriver {
  /// When ``timerFired(at:inputs:)`` is due; nil before the start, and during an update.
  private(set) var deadline: Instant?
  private let monitor: SharedMonitor
  private let context: NodeContext
  private let history: History
  private let trackers: TrackerSupervisor
  private let alerts: Alerts
  private var examineFiles: () -> Void = {}
  /// The ID of the subscription to this node's events.
  private var listener: UInt64 = 0
  /// Whether there was an event since the last update began.
  private var hasNews: Bool = false
  private var isStopped: Bool = false

  init(_ monitor: SharedMonitor, _ context: NodeContext, history: History, trackers: TrackerSupervisor, alerts: Alerts)
  {
    self.monitor = monitor
    self.context = context
    self.history = history
    self.trackers = trackers
    self.alerts = alerts
  }

  func start(examineFiles: @escaping () -> Void) {
    self.examineFiles = examineFiles
    let wake = context.driver.callback { (_: Void) in
      self.hasNews = true
      self.deadline = self.deadline.map { min($0, .now() + ClusterMonitor.minInterval) }
    }
    listener = context.reporter.events.listen { wake(()) }
    deadline = .now()
  }

  /// Ends the updates, so that the report that vipd was stopped stays the last one.
  func stop() {
    isStopped = true
    examineFiles = {}
    deadline = nil
    context.reporter.events.removeListener(listener)
  }

  func timerFired(at now: Instant, inputs: () -> StatusInputs) {
    guard deadline.takeIfDue(at: now) else { return }
    hasNews = false
    context.reporter.events.rearm(listener)
    let finish = context.driver.callback { self.finishUpdate($0) }
    let events = context.reporter.events
    monitor.change { [inputs = inputs(), history, logger = context.reporter.logger] monitor in
      let directives = monitor.update(with: inputs.snapshot, history: history.log)
      for directive in directives {
        switch directive {
        case .record(let entry): history.add(entry)
        case .log(let message): logger.log(message)
        case .publish(let event): events.publish(event)
        case .serviceStatus(let line): ServiceManager.notify("STATUS=\(line)")
        case .report, .demotion, .surveyOutages, .surveyPorts, .repeatProbes, .repeatChecks, .alert: break
        }
      }
      return directives
    } then: { directives in
      finish(directives)
    }
  }

  /// Performs the directives that need the VRRP thread.
  private func finishUpdate(_ directives: [ClusterMonitor.Directive]) {
    guard !isStopped else { return }
    let verifications: Verifications = trackers.verifications
    deadline = .now() + (hasNews ? ClusterMonitor.minInterval : monitor.latest.interval)
    for directive in directives {
      switch directive {
      case .report(let encoded): context.driver.submit(.status(encoded))
      case .alert(let message, let receiver): alerts.deliver(message, to: receiver)
      case .demotion(let demotion, let vrid):
        if !context.isStopping { context.driver.submit(.demotion(demotion, in: vrid)) }
      case .surveyOutages(let vrids):
        let names = vrids.compactMap { context.driver.node.routers[$0]?.configuration.name }
        if !context.isStopping { verifications.surveyOutages(only: Set(names), with: context.helper(.checks)) }
      case .surveyPorts(let liveNodes):
        if !context.isStopping { verifications.surveyPorts(liveNodes: liveNodes, with: context.helper(.checks)) }
      case .repeatProbes:
        guard !context.isStopping else { continue }
        verifications.repeatPortSurveys(with: context.helper(.checks))
        context.driver.submit(.recheckRoutes)
        examineFiles()
      case .repeatChecks: if !context.isStopping { trackers.recheckAll() }
      case .record, .log, .publish, .serviceStatus: break
      }
    }
  }
}
