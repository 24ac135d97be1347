import NetworkTypes
import ProblemTypes
import TextOutput

/// The last report of each other node, decoded and checked.
struct ReceivedReports: Sendable {
  /// Smaller differences between the nodes' clocks are not shown, in seconds.
  private static let clockTolerance: Int = 10

  private var entries: [String: Entry] = [:]

  private struct Entry {
    /// The hash of the encoded report.
    var digest: UInt64
    /// The digest of this node's cluster file when the report was read. Reading drops the nodes and virtual routers that
    /// this file does not name, so the report is read again with another one.
    var fileDigest: String
    var report: NodeReport
    /// When the node's roles or its cluster file last changed.
    var lastChange: Instant
    var recheck: Rechecks.Message
    var lastAlert: LastAlert?
  }

  /// The latest request of each node that has made one.
  var recheckRequests: [String: Duration] { entries.compactMapValues(\.recheck.request) }

  /// Reads the reports that have changed, and adds their moves and transitions to the history.
  mutating func read(from local: LocalState, into history: inout HistoryLog, at now: Instant, wallClock: Duration)
    -> [ClusterMonitor.Directive]
  {
    let nodes = Set(local.peers.map(\.name) + [local.name])
    entries = entries.filter { nodes.contains($0.key) }
    var directives: [ClusterMonitor.Directive] = []
    for peer in local.peers {
      guard let sent = peer.report else { continue }
      let old = entries[peer.name]
      if let old, old.digest == sent.digest, old.fileDigest == local.report.digest { continue }
      guard var whole = ReportMessage(decoding: sent.encoded) else { continue }
      whole.report.renameVirtualRouters(asIn: local.report)
      let message = whole.checked(
        nodes: nodes, virtualRouters: Set(local.report.roles.map(\.name)), wallClock: wallClock)

      for var event in message.transitions {
        event.node = peer.name
        guard history.add(HistoryEntry(event)) else { continue }
        directives.append(.record(HistoryEntry(event)))
        // The transitions in the first report after a start are old.
        if old != nil { directives.append(.publish(announcement(of: event, by: peer.name, wallClock: wallClock))) }
      }
      let files: [HistoryEntry] = message.fileChanges.map { event in
        HistoryEntry(time: event.time, virtualRouter: "", kind: .file(node: peer.name), cause: event.message)
      }
      for entry in message.moves + message.standbyChanges + files where history.add(entry) {
        directives.append(.record(entry))
      }

      var entry = Entry(
        digest: sent.digest, fileDigest: local.report.digest, report: message.report, lastChange: now,
        recheck: whole.recheck, lastAlert: whole.lastAlert)
      if let old, old.report.hasSameState(as: message.report) { entry.lastChange = old.lastChange }
      entries[peer.name] = entry
    }
    return directives
  }

  /// The reports with their ages, by node name.
  func known(to local: LocalState, at now: Instant) -> [String: ClusterView.KnownReport] {
    var reports: [String: ClusterView.KnownReport] = [:]
    for peer in local.peers {
      guard let entry = entries[peer.name], let sent = peer.report else { continue }
      reports[peer.name] = ClusterView.KnownReport(
        report: entry.report, age: sent.age, unchanged: now - entry.lastChange,
        clockError: abs(sent.clockOffset) > Self.clockTolerance ? sent.clockOffset : nil, recheck: entry.recheck,
        lastAlert: entry.lastAlert)
    }
    return reports
  }

  private func announcement(of transition: ControlEvent, by node: String, wallClock: Duration) -> ControlEvent {
    ControlEvent(
      time: wallClock.timestamp(), kind: .peer, message: "\(node): \(transition.message)",
      virtualRouter: transition.virtualRouter, node: node)
  }
}

extension NodeReport {
  /// While a new name is rolled out, two reports call one virtual router differently. Its addresses identify it.
  fileprivate mutating func renameVirtualRouters(asIn own: NodeReport) {
    let ownNames: Set<String> = Set(own.roles.map(\.name))
    let theirNames: Set<String> = Set(roles.map(\.name))
    let unreported: [Role] = own.roles.filter { !theirNames.contains($0.name) && !$0.addresses.isEmpty }
    for (index, role) in roles.enumerated() where !ownNames.contains(role.name) {
      guard let name = unreported.first(where: { Set($0.addresses) == Set(role.addresses) })?.name else { continue }
      roles[index].name = name
      for (index, problem) in health.problems.enumerated() where problem.virtualRouter == role.name {
        health.problems[index].virtualRouter = name
      }
    }
  }
}
