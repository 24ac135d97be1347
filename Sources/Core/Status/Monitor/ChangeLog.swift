import Failover
import NetworkTypes
import Peers
import ProblemTypes
import TextOutput

/// Finds the changes of the cluster that belong in this node's log, and leaves out those that last only a moment.
struct ChangeLog: Sendable {
  typealias Directive = ClusterMonitor.Directive

  /// How long a node must be absent before the log says so. If this node itself was paused or had no link, the other
  /// nodes' next reports are still to come.
  private static let minAbsence: Duration = .milliseconds(1500)

  /// The nodes that are silent or stopped.
  private var absences: [String: (since: Instant, isLogged: Bool)] = [:]
  /// What `systemctl status` shows.
  private var serviceLine: String = ""
  /// What the log has last said about each virtual router's successor.
  private var loggedSuccessors: [String: AddressSummary] = [:]
  /// When each virtual router lost its successor.
  private var successorGaps: [String: Instant] = [:]
  /// The address that the log calls unreachable, by the virtual router's name.
  private var outages: [String: String] = [:]

  mutating func changes(in view: ClusterView, at now: Instant, wallClock: Duration) -> [Directive] {
    let node = view.cluster.local.name
    var directives = absenceChanges(in: view, at: now).map(Directive.log)
    let line = printable(view.summary.line(for: node))
    if exchange(&serviceLine, with: line) != line { directives.append(.serviceStatus(line)) }
    for address in changedSuccessors(in: view.summary, at: now) {
      let sentence = address.holders.isEmpty ? "no holder is known at the moment" : address.successorSentence
      // The sentence may quote another host's text.
      let text = printable("\(address.virtualRouter): \(sentence)")
      let event = ControlEvent(
        time: wallClock.timestamp(), kind: .peer, message: text, virtualRouter: address.virtualRouter)
      directives += [.log(Message(level: address.isReady ? .notice : .warning, text: text)), .publish(event)]
    }
    return directives + outageChanges(in: view.summary, on: node).map(Directive.log)
  }

  /// When another node stops answering, and when it answers again. Without that, a dead Backup would leave no trace.
  private mutating func absenceChanges(in view: ClusterView, at now: Instant) -> [Message] {
    let kinds: [Problem.Kind] = [.silentNode, .stoppedNode, .plainVRRP, .wrongKey]
    let problems = view.summary.problems.filter { kinds.contains($0.kind) }
    var messages: [Message] = []
    for (node, absence) in absences where !problems.contains(where: { $0.node == node }) {
      if absence.isLogged, view.cluster.nodeNames.contains(node) {
        if view.cluster.isSilent(node) { continue }
        messages.append(Message(level: .notice, text: "\(node): it answers again"))
      }
      absences[node] = nil
    }
    for problem in problems {
      guard let node = problem.node, absences[node]?.isLogged != true else { continue }
      let since = absences[node]?.since ?? now
      let isLasting = now - since > Self.minAbsence
      absences[node] = (since: since, isLogged: isLasting)
      guard isLasting else { continue }
      messages.append(Message(level: problem.kind == .stoppedNode ? .notice : .warning, text: problem.description))
    }
    return messages
  }

  /// The virtual routers in which another node is next, or that node's readiness has changed.
  private mutating func changedSuccessors(in summary: ClusterSummary, at now: Instant) -> [AddressSummary] {
    let known = exchange(&loggedSuccessors, with: [:])
    let knownGaps = exchange(&successorGaps, with: [:])
    var changed: [AddressSummary] = []
    for address in summary.addresses {
      let old = known[address.virtualRouter]
      // During a move, the nodes' hellos and reports show no successor for a moment.
      let lacksSuccessor = address.next == nil && !address.isReady
      let lackingSince = lacksSuccessor ? knownGaps[address.virtualRouter] ?? now : nil
      successorGaps[address.virtualRouter] = lackingSince
      if let lackingSince, now - lackingSince < PeerTiming.peerTimeout {
        loggedSuccessors[address.virtualRouter] = old ?? address
        continue
      }
      loggedSuccessors[address.virtualRouter] = address
      // The reason is not compared, because it may change at each check: "exited 12 seconds ago".
      if let old, old.next != address.next || old.isReady != address.isReady { changed.append(address) }
    }
    return changed
  }

  /// When the standbys stop reaching an address that this node holds, and when they reach it again.
  private mutating func outageChanges(in summary: ClusterSummary, on node: String) -> [Message] {
    outages = outages.filter { outage in summary.addresses.contains { $0.virtualRouter == outage.key } }
    var messages: [Message] = []
    for address in summary.addresses {
      guard let outside = address.outsideView else { continue }
      let name = address.virtualRouter
      if outside.state == .unreachable, address.holders == [node], outages[name] == nil {
        outages[name] = address.affectedTitle
        let text = "\(name): \(address.affectedTitle) is unreachable: \(outside.sentence)"
        messages.append(Message(level: .warning, text: text))
      } else if outside.hasResponse, let title = outages.removeValue(forKey: name) {
        messages.append(
          Message(level: .notice, text: "\(name): \(title) is reachable again, on \(address.holders.inWords)"))
      }
    }
    return messages
  }
}
