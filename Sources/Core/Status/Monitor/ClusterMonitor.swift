// Each node sends the other nodes a report: a summary of its roles, problems, and recent history. The election never
// reads one. Everything that follows from them is decided here, so that the daemon and the simulator run the same code.

import Failover
import NetworkTypes
import VRRP

/// Watches the whole cluster from one node. That node's state and the time go in, and directives come out.
public struct ClusterMonitor: Sendable {
  /// How long the caller waits before the update that an event makes necessary, so that a burst of events costs one.
  public static let minInterval: Duration = .milliseconds(100)
  private static let problemInterval: Duration = .seconds(1)
  private static let quietInterval: Duration = .seconds(30)

  /// One task for the caller.
  public enum Directive: Sendable, Equatable {
    /// Give this encoded report to the node, as ``NodeEvent/status(_:)``.
    case report([UInt8])
    case record(HistoryEntry)
    /// Give this to the node, as ``NodeEvent/demotion(_:in:)``.
    case demotion(Demotion?, in: VRID)
    /// Survey the standbys' ports once a second in these virtual routers, and in no others.
    case surveyOutages(Set<VRID>)
    /// Begin the port surveys again, because other nodes are alive now. These are tried once a second while they are closed.
    case surveyPorts(liveNodes: [String])
    /// Run the port surveys now, and examine the files on disk.
    case repeatProbes
    /// Run all health checks now.
    case repeatChecks
    /// Answered by ``AlertRules/finishDelivery(to:failure:retryAfter:at:)``.
    case alert(AlertMessage, to: AlertRules.Receiver)
    case log(Message)
    case publish(ControlEvent)
    /// The line for `systemctl status` has changed.
    case serviceStatus(String)
  }

  public var alerts = AlertRules()
  /// When the next update is due unless an event comes first, as the time after the last one.
  public private(set) var interval: Duration = .zero
  private var reports = ReceivedReports()
  private var demotions = DemotionPolicy()
  private var historyWriter = HistoryWriter()
  private var standbys = StandbyWatch()
  private var liveNodes: [String] = []
  private var changeLog = ChangeLog()
  private var rechecks = Rechecks()

  public init() {}

  /// Reads the reports that have arrived, and returns all that follows from the cluster's present state.
  ///
  /// - Parameter history: the history, with all entries that this monitor has asked to record.
  public mutating func update(with snapshot: StatusSnapshot, history: HistoryLog) -> [Directive] {
    update(with: snapshot.localState, history: history, at: snapshot.now, wallClock: snapshot.wallClock)
  }

  /// Asks all nodes for new evidence. An update must follow.
  public mutating func requestRecheck(atUptime uptime: Duration) { rechecks.request(atUptime: uptime) }

  /// Records `vipctl resume --force`.
  public mutating func overruleClosedPorts() { demotions.overruleClosedPorts() }

  /// The cluster and its history as the next update will find them. This changes nothing.
  public func view(from snapshot: StatusSnapshot, history: HistoryLog) -> (view: ClusterView, history: HistoryLog) {
    let local = snapshot.localState
    var copy = self
    var history = history
    _ = copy.reports.read(from: local, into: &history, at: snapshot.now, wallClock: snapshot.wallClock)
    return (copy.view(from: local, history: history, at: snapshot.now, wallClock: snapshot.wallClock), history)
  }

  mutating func update(with local: LocalState, history: HistoryLog, at now: Instant, wallClock: Duration) -> [Directive]
  {
    var history = history
    var directives = reports.read(from: local, into: &history, at: now, wallClock: wallClock)
    var requests: [String: Duration] = reports.recheckRequests
    requests[local.name] = rechecks.message.request
    let place: Int = local.nodeNames.firstIndex(of: local.name) ?? 0
    let offset: Duration = Rechecks.offset(ofPlace: place, among: local.nodeNames.count)
    directives += rechecks.update(requests: requests, evidence: local.evidence, offset: offset, at: now)
    let view = view(from: local, history: history, at: now, wallClock: wallClock)
    var entries = historyWriter.newEntries(in: view, at: now, wallClock: wallClock)
    entries += standbys.newEntries(
      for: view.summary.addresses, on: local.name, history: history.standbyChanges, at: now, wallClock: wallClock)
    for entry in entries.map(view.summary.addingAddresses) where history.add(entry) {
      directives.append(.record(entry))
    }
    let dueAlerts: [Directive] = alerts.dueAlerts(in: view, at: now)
    var message = ReportMessage(local.report, history: history, wallClock: wallClock)
    message = message.adding(fileChanges: history.fileChanges.filter { $0.node == local.name })
    message.recheck = rechecks.message
    message.lastAlert = alerts.lastAlert
    directives.append(.report(message.encoded))
    directives += changeLog.changes(in: view, at: now, wallClock: wallClock)
    directives += demotions.evaluate(view.policyEvidence, at: now).compactMap { directive(for: $0, in: view) }
    let live = local.peers.map(\.name).filter(view.cluster.sendsHellos)
    if exchange(&liveNodes, with: live) != live { directives.append(.surveyPorts(liveNodes: live)) }
    directives += dueAlerts
    interval = min(interval(after: view.summary), rechecks.updateInterval(at: now) ?? Self.quietInterval)
    return directives
  }

  func view(from local: LocalState, history: HistoryLog, at now: Instant, wallClock: Duration) -> ClusterView {
    var local: LocalState = local
    local.recheck = rechecks.message
    return ClusterView(
      local, reports: reports.known(to: local, at: now), history: history.moves,
      earlierTenures: history.earlierTenures(localNode: local.name), closedPorts: demotions.closedPorts.confirmed,
      wallClock: wallClock)
  }

  private func directive(for action: DemotionPolicy.Action, in view: ClusterView) -> Directive? {
    func demotion(in vrid: VRID, _ make: (ElectionState) -> Demotion?) -> Directive? {
      view.cluster.local.elections.first { $0.vrid == vrid }.map { .demotion(make($0), in: vrid) }
    }
    switch action {
    case .surveyOutages(let vrids): return .surveyOutages(vrids)
    case .demoteHolder(let vrid): return demotion(in: vrid, view.demotionOfHolder)
    case .demoteStandby(let vrid): return demotion(in: vrid) { .closedStandby(port: $0.verifiedPortInWords) }
    case .restore(let vrid): return .demotion(nil, in: vrid)
    case .expire(let vrid): return demotion(in: vrid) { $0.demotion?.afterExpiry }
    }
  }

  private func interval(after summary: ClusterSummary) -> Duration {
    if demotions.isConfirming { return Self.minInterval }
    let isSettling = summary.addresses.contains(where: \.hasJustMoved)
    let isCounting = alerts.isCounting || demotions.closedPorts.isCounting || standbys.isCounting
    let isQuiet = !isSettling && !isCounting && summary.level == .ok
    return isQuiet ? Self.quietInterval : Self.problemInterval
  }
}
