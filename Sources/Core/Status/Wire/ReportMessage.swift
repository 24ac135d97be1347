import ProblemTypes
import TextOutput

/// The message that a node sends to its peers for their status: its report and its recent history. This type limits and
/// validates the contents, and `ReportMessage+Wire.swift` encodes them.
public struct ReportMessage: Sendable, Hashable {
  public var report: NodeReport
  /// The node's latest transitions, the oldest first.
  public var transitions: [ControlEvent] = []
  /// The latest moves that the node knows of, whichever node has recorded them.
  public var moves: [HistoryEntry] = []
  /// Likewise, the latest losses and returns of a ready standby.
  public var standbyChanges: [HistoryEntry] = []
  /// The latest cluster files that have taken effect on the node.
  var fileChanges: [ControlEvent] = []
  var recheck = Rechecks.Message()
  var lastAlert: LastAlert?
}

extension ReportMessage {
  /// A message repeats the history of this period, because earlier messages may be lost.
  private static let repeatPeriod = Duration.seconds(3)
  private static let minTransitions = 4
  private static let maxTransitions = 64
  /// A change, and its rollback.
  private static let maxFileChanges: Int = 2
  /// A message repeats at least this many of the latest moves, so that a node that was absent learns of them.
  private static let minMoves = 32
  /// The maximum number of moves in a message. It is high because hundreds of virtual routers may move together.
  private static let maxMoves = 256
  /// How far in the future an entry of a received history may be.
  private static let maxClockLead = Duration.seconds(86_400)

  /// This node's message.
  ///
  /// - Parameter wallClock: the time since 1970.
  public init(_ report: NodeReport, history: HistoryLog, wallClock: Duration) {
    let periodStart = (wallClock - Self.repeatPeriod).timestamp()
    let transitions = history.transitions
    let moves = history.moves
    let recentTransitions = transitions.suffix(Self.maxTransitions).count { $0.time > periodStart }
    let recentMoves = moves.count { $0.time > periodStart }
    self.init(
      limiting: report, transitions: transitions.suffix(max(Self.minTransitions, recentTransitions)),
      moves: moves.suffix(max(Self.minMoves, recentMoves)), standbyChanges: history.standbyChanges)
  }

  /// Applies the limits on texts and lists. The receiver does this again, because the sender may have other limits.
  init(limiting report: NodeReport, transitions: [ControlEvent], moves: [HistoryEntry], standbyChanges: [HistoryEntry])
  {
    self.standbyChanges = standbyChanges.suffix(Self.minMoves)
    self.report = report.limited
    self.moves = moves.suffix(Self.maxMoves)
    self.transitions = transitions.suffix(Self.maxTransitions).map { event in
      var event = event
      event.message = NodeReport.short(event.message)
      return event
    }
  }

  /// Returns a received message without unknown names and implausible times, and within the size limits. The sender may
  /// have another version, or a wrong clock.
  ///
  /// - Parameters:
  ///   - nodes: the names of the nodes in this node's cluster file.
  ///   - names: the names of this node's virtual routers.
  ///   - wallClock: the time since 1970.
  public func checked(nodes: Set<String>, virtualRouters names: Set<String>, wallClock: Duration) -> ReportMessage {
    func isPlausible(_ timestamp: String) -> Bool {
      guard let time = Duration(timestamp: timestamp) else { return false }
      return time <= wallClock + Self.maxClockLead
    }
    let usableTransitions = transitions.filter { event in
      if let router = event.virtualRouter, !names.contains(router) { return false }
      return isPlausible(event.time)
    }
    func isUsable(_ entry: HistoryEntry) -> Bool {
      entry.virtualRouters.contains(where: names.contains) && isPlausible(entry.time)
    }
    return ReportMessage(
      limiting: report.restricted(to: nodes, virtualRouters: names), transitions: usableTransitions,
      moves: moves.filter(isUsable), standbyChanges: standbyChanges.filter(isUsable)
    ).adding(fileChanges: fileChanges.filter { isPlausible($0.time) })
  }

  /// This message with the latest of these changes, within the limits.
  func adding(fileChanges: [ControlEvent]) -> ReportMessage {
    var message: ReportMessage = self
    message.fileChanges = fileChanges.suffix(Self.maxFileChanges).map { event in
      ControlEvent(time: event.time, kind: .configuration, message: NodeReport.short(event.message))
    }
    return message
  }
}

extension NodeReport {
  /// How many of a report's problems reach the other nodes if there is room, and how many always do.
  static let maxProblems: Int = 256
  static let minProblems: Int = 16
  /// A cluster file has no more trackers.
  private static let maxTrackers: Int = 32
  /// The longest text in a report, in Unicode scalars.
  private static let maxTextLength = 200

  /// Truncates a text to the limit for reports, marks the cut, and makes it safe to print.
  static func short(_ text: String) -> String {
    guard text.unicodeScalars.count > maxTextLength else { return printable(text) }
    return printable(String(text.unicodeScalars.prefix(maxTextLength - 1))) + "…"
  }

  /// The report as it is sent to peers, with its texts and lists truncated.
  var limited: NodeReport {
    var report = self
    report.version = Self.short(version)
    report.digest = Self.short(digest)
    report.restartObstacle = restartObstacle.map(Self.short)
    report.health.problems = problemsInOrderOfImportance.prefix(Self.maxProblems).map(\.asReported)
    for (index, role) in roles.enumerated() {
      report.roles[index].fault = role.fault.map(Self.short)
      report.roles[index].failedRuns = role.failedRuns.prefix(Self.maxTrackers).map(Self.short)
      report.roles[index].timedOutRuns = role.timedOutRuns.prefix(Self.maxTrackers).map(Self.short)
      report.roles[index].unlistedFailedRun = role.unlistedFailedRun.map(Self.short)
      report.roles[index].reachability?.detail = role.reachability?.detail.map(Self.short)
    }
    report.trackers = trackers.prefix(Self.maxTrackers).map { tracker in
      Tracker(name: Self.short(tracker.name), up: tracker.up, detail: tracker.detail.map(Self.short))
    }
    return report
  }

  /// A list that may be cut begins with one problem of each kind, so that a fault in many virtual routers hides no other.
  private var problemsInOrderOfImportance: [Problem] {
    guard health.problems.count > Self.minProblems else { return health.problems }
    var firsts: [Problem] = []
    var others: [Problem] = []
    for problem in health.problems {
      if firsts.contains(where: { $0.kind == problem.kind }) { others.append(problem) } else { firsts.append(problem) }
    }
    return firsts + others
  }

  /// The report without unknown nodes, and without unknown or repeated virtual routers.
  fileprivate func restricted(to nodes: Set<String>, virtualRouters: Set<String>) -> NodeReport {
    var unseen = virtualRouters
    var report = self
    report.roles = roles.compactMap { role in
      guard unseen.remove(role.name) != nil else { return nil }
      var role = role
      if let holder = role.activeNode, !nodes.contains(holder) { role.activeNode = nil }
      if let open = role.reachability?.outageSurvey?.openNodes {
        role.reachability?.outageSurvey = OutageSurvey(openNodes: nodes.intersection(open).sorted())
      }
      if let survey = role.reachability?.portSurvey {
        role.reachability?.portSurvey = PortSurvey(
          openNodes: nodes.intersection(survey.openNodes).sorted(),
          closedNodes: nodes.intersection(survey.closedNodes).sorted()
        ).updated(liveNodes: survey.liveClosedNodes ?? [])
      }
      role.muteStandbys = nodes.intersection(role.muteStandbys).sorted()
      return role
    }
    return report
  }
}

extension Problem {
  /// The problem in few words, without severity and commands: the receiver of a report judges, and text from a peer must not
  /// end up in an admin's shell.
  var asReported: Problem {
    let limit = NodeReport.short
    var reported = Problem(
      Kind(rawValue: limit(kind.rawValue)), virtualRouter: virtualRouter.map(limit), address: address.map(limit),
      subject: subject.map(limit), limit(text), advice: fix.advice.map(limit))
    reported.peer = peer.map(limit)
    return reported
  }
}
