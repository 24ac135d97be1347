// Each node sends the other nodes a report: a summary of its roles, problems, and recent history. This file writes this
// node's report, combines the received ones into a view of the cluster, and logs what changes in that view.
//
// The election never reads a report, so this runs on the Unix socket's thread, and so do `DemotionPolicy` and
// `AlertRule`. It wakes after each event, and once a second while anything is wrong; the VRRP thread only copies its state.

import ControlAPI
import Failover
import HostTools
import Logging
import NIOCore
import NetworkTypes
import Peers
import ProblemTypes
import Status
import TextOutput

/// This node's view of the whole cluster, made of its own status and the other nodes' reports.
public actor ClusterWatch {
  /// Time between two refreshes: after an event, while the level is not OK, and otherwise.
  private static let minInterval = TimeAmount.milliseconds(100)
  private static let problemInterval = TimeAmount.seconds(1)
  private static let quietInterval = TimeAmount.seconds(30)
  /// Smaller differences between the nodes' clocks are not shown, in seconds.
  private static let clockTolerance = 10
  /// How long a node must be absent before the log says so.
  private static let minAbsence = Duration.milliseconds(1500)

  private let eventLoop: any EventLoop
  private let events: EventBroadcaster
  private let history: History
  private let logger: Logger
  private let source: any ControlSource
  /// Whether the watch has started, and has not been stopped.
  private var isRunning = false
  /// The timer of the next refresh.
  private var timer: Scheduled<Void>?
  /// The ID of the subscription to this node's events.
  private var listener: UInt64?
  private var isRefreshDue = false
  private var isAwaitingStatus = false

  private var demotions = DemotionPolicy()
  private var historyWriter = HistoryWriter()
  private var fileDigest: String?
  /// The last report of each other node, by its name.
  private var received: [String: ReceivedReport] = [:]
  /// What the log has last said about each virtual router's successor.
  private var loggedSuccessors: [String: AddressSummary] = [:]
  /// When each virtual router lost its successor.
  private var successorGaps: [String: Instant] = [:]
  /// The address that the log calls unreachable, by the virtual router's name.
  private var outages: [String: String] = [:]
  /// What `systemctl status` shows.
  private var serviceLine = ""
  /// The nodes that are silent or stopped.
  private var absences: [String: (since: Instant, isLogged: Bool)] = [:]

  private struct ReceivedReport {
    /// The hash of the encoded report, to skip a report that has not changed.
    var reportDigest: UInt64
    var mustBeReadAgain = false
    var report: NodeReport
    /// When the node's roles or its cluster file last changed.
    var lastChange: Instant
  }

  public nonisolated var unownedExecutor: UnownedSerialExecutor { eventLoop.executor.asUnownedSerialExecutor() }

  public init(_ source: any ControlSource, eventLoop: any EventLoop, logger: Logger) {
    self.source = source
    events = source.events
    history = source.history
    self.eventLoop = eventLoop
    self.logger = logger
  }

  nonisolated func start() {
    eventLoop.execute { self.assumeIsolated { $0.begin() } }
  }

  private func begin() {
    listener = events.listen {
      self.eventLoop.execute { self.assumeIsolated { $0.refreshSoon() } }
    }
    isRunning = true
    scheduleRefresh(in: .zero)
  }

  /// Ends the refreshes.
  func stop() {
    isRunning = false
    timer?.cancel()
    timer = nil
    if let listener { events.removeListener(listener) }
  }

  // MARK: Refreshing

  private func refreshSoon() {
    guard isRunning, !isRefreshDue else { return }
    isRefreshDue = true
    // If the VRRP thread hangs, at most one request for its status is open.
    if !isAwaitingStatus { scheduleRefresh(in: Self.minInterval) }
  }

  private func scheduleRefresh(in delay: TimeAmount) {
    timer?.cancel()
    timer = eventLoop.scheduleTask(in: delay) { self.assumeIsolated { $0.beginRefresh() } }
  }

  private func beginRefresh() {
    isRefreshDue = false
    isAwaitingStatus = true
    // The broadcaster wakes a listener only once. Rearming asks it to do so again at the next event.
    if let listener { events.rearm(listener) }
    Task {
      let local = await source.localState()
      isAwaitingStatus = false
      guard isRunning else { return }
      let view = refresh(local)
      updateDemotions(in: view)
      let isAlertPending = source.updateAlerts(with: view)
      scheduleRefresh(in: interval(after: view.summary, isAlertPending: isAlertPending))
    }
  }

  private func interval(after summary: ClusterSummary, isAlertPending: Bool) -> TimeAmount {
    if isRefreshDue || demotions.isConfirming { return Self.minInterval }
    let isSettling = summary.addresses.contains(where: \.hasJustMoved)
    let isCounting = isAlertPending || demotions.closedPorts.isCounting
    let isQuiet = !isSettling && !isCounting && summary.level == .ok
    return isQuiet ? Self.quietInterval : Self.problemInterval
  }

  /// Brings the history, the log, and this node's report up to date.
  public func refresh(_ local: LocalState) -> ClusterView {
    let view = view(from: local)
    for entry in historyWriter.newEntries(in: view, at: .now(), wallClock: .wallClock) { history.add(entry) }
    source.publishReport(ReportMessage(local.report, history: history.log, wallClock: .wallClock))
    logAbsences(in: view, among: local.nodeNames)
    updateServiceStatus(view.summary.line(for: local.name))
    logSuccessorChanges(in: view.summary)
    logOutages(in: view.summary, on: local.name)
    return view
  }

  private func updateDemotions(in view: ClusterView) {
    for action in demotions.evaluate(view.policyEvidence, at: .now()) {
      switch action {
      case .surveyOutages(let vrids): source.perform(.surveyOutages(vrids))
      case .demote(let vrid): source.perform(.setDemotion(Demotion(cause: view.causeOfDemotion(in: vrid)), in: vrid))
      case .restore(let vrid): source.perform(.setDemotion(nil, in: vrid))
      }
    }
  }

  private func updateServiceStatus(_ line: String) {
    guard line != serviceLine else { return }
    serviceLine = line
    ServiceManager.notify("STATUS=\(printable(line))")
  }

  // MARK: The other nodes' reports

  /// Reads the reports that have changed.
  private func readReports(in local: LocalState, at now: Instant) {
    // Reading a report drops the nodes and virtual routers that this node's cluster file does not name. A new file may
    // name them, so all reports are read again.
    if local.report.digest != fileDigest {
      for peer in received.keys { received[peer]?.mustBeReadAgain = true }
    }
    fileDigest = local.report.digest
    let nodes = Set(local.peers.map(\.name) + [local.name])
    received = received.filter { nodes.contains($0.key) }
    for peer in local.peers {
      guard let sent = peer.report else { continue }
      let old = received[peer.name]
      if let old, old.reportDigest == sent.digest, !old.mustBeReadAgain { continue }
      guard let whole = ReportMessage(decoding: sent.encoded) else { continue }
      let message = whole.checked(
        nodes: nodes, virtualRouters: Set(local.report.roles.map(\.name)), wallClock: .wallClock)
      recordTransitions(message.transitions, of: peer.name)
      for entry in message.moves { history.add(entry) }
      var lastChange = now
      if let old, old.report.hasSameState(as: message.report) { lastChange = old.lastChange }
      received[peer.name] = ReceivedReport(reportDigest: sent.digest, report: message.report, lastChange: lastChange)
    }
  }

  /// Records the transitions that the history does not have, and publishes them as events.
  private func recordTransitions(_ reported: [ControlEvent], of node: String) {
    let isFirstReport = received[node] == nil
    for var event in reported {
      event.node = node
      guard history.add(HistoryEntry(event)) else { continue }
      // The transitions in the first report after a start are old, and are not published.
      if isFirstReport { continue }
      events.publish(
        ControlEvent(kind: .peer, message: "\(node): \(event.message)", virtualRouter: event.virtualRouter, node: node))
    }
  }

  /// Reads the other nodes' new reports, adds their moves to the history, and publishes their transitions as events.
  /// Returns the resulting view of the cluster.
  func view(from local: LocalState) -> ClusterView {
    let now = Instant.now()
    readReports(in: local, at: now)
    var reports: [String: ClusterView.KnownReport] = [:]
    for peer in local.peers {
      guard let known = received[peer.name], let sent = peer.report else { continue }
      reports[peer.name] = ClusterView.KnownReport(
        report: known.report, age: sent.age, unchanged: now - known.lastChange,
        clockError: abs(sent.clockOffset) > Self.clockTolerance ? sent.clockOffset : nil)
    }
    let log = history.log
    return ClusterView(
      local, reports: reports, history: log.moves, earlierTenures: log.earlierTenures(localNode: local.name),
      closedPorts: demotions.closedPorts.confirmed, wallClock: .wallClock)
  }

  // MARK: The log

  /// Logs when the standbys stop reaching an address that this node holds, and when they reach it again.
  private func logOutages(in summary: ClusterSummary, on node: String) {
    outages = outages.filter { outage in summary.addresses.contains { $0.virtualRouter == outage.key } }
    for address in summary.addresses {
      guard let outside = address.outsideView else { continue }
      let name = address.virtualRouter
      if outside.state == .unreachable, address.holders == [node], outages[name] == nil {
        outages[name] = address.affectedTitle
        logger.warning("\(name): \(address.affectedTitle) is unreachable: \(outside.sentence)")
      } else if outside.hasResponse, let title = outages.removeValue(forKey: name) {
        logger.notice("\(name): \(title) is reachable again, on \(address.holders.inWords)")
      }
    }
  }

  /// Logs when another node stops answering, and when it answers again. Without that, a dead Backup would leave no
  /// trace.
  private func logAbsences(in view: ClusterView, among nodes: [String]) {
    let kinds: [Problem.Kind] = [.silentNode, .stoppedNode, .plainVRRP, .wrongKey]
    let problems = view.summary.problems.filter { kinds.contains($0.kind) }
    for (node, absence) in absences {
      let isStillAbsent = problems.contains { $0.node == node }
      if isStillAbsent { continue }
      if absence.isLogged, nodes.contains(node) {
        if view.isSilent(node) { continue }
        logger.notice("\(node): it answers again")
      }
      absences[node] = nil
    }
    for problem in problems {
      guard let node = problem.node, absences[node]?.isLogged != true else { continue }
      let since = absences[node]?.since ?? .now()
      // A short absence is not logged: if this node itself was paused or had no link, the other nodes' next reports are
      // still to come.
      let shouldLog = .now() - since > Self.minAbsence
      absences[node] = (since: since, isLogged: shouldLog)
      if shouldLog { logger.log(level: problem.kind == .stoppedNode ? .notice : .warning, "\(problem.description)") }
    }
  }

  /// Logs and publishes changes in which node is next, and whether it is ready.
  private func logSuccessorChanges(in new: ClusterSummary) {
    let known = exchange(&loggedSuccessors, with: [:])
    let knownGaps = exchange(&successorGaps, with: [:])
    for address in new.addresses {
      let old = known[address.virtualRouter]
      // During a move, the nodes' hellos and reports show no successor for a moment.
      let lacksSuccessor = address.next == nil && !address.isReady
      let lackingSince = lacksSuccessor ? knownGaps[address.virtualRouter] ?? .now() : nil
      successorGaps[address.virtualRouter] = lackingSince
      if let lackingSince, .now() - lackingSince < PeerTiming.peerTimeout {
        loggedSuccessors[address.virtualRouter] = old ?? address
        continue
      }
      loggedSuccessors[address.virtualRouter] = address
      // The text of `successorSentence` is not compared, because it may change at each check: "exited 12 seconds ago".
      guard let old, old.next != address.next || old.isReady != address.isReady else { continue }
      // The sentence may quote another host's text, so it is made printable.
      let sentence = address.holders.isEmpty ? "no holder is known at the moment" : address.successorSentence
      let text = printable("\(address.virtualRouter): \(sentence)")
      logger.log(level: address.isReady ? .notice : .warning, "\(text)")
      events.publish(ControlEvent(kind: .peer, message: text, virtualRouter: address.virtualRouter))
    }
  }
}
