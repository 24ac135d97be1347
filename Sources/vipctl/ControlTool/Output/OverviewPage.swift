import HostTools
import ProblemTypes
import Status
import TextOutput

/// The output of `vipctl status`: a verdict, what is wrong, and where each address is.
struct OverviewPage {
  let status: NodeStatus
  /// The latest move of an address; nil if there was none lately.
  var lastMove: HistoryEntry?
  let width: Int
  let style: TextStyle

  /// The page, which ends with a newline.
  var text: String {
    let layout = AddressEntries(status.summary, routers: status.virtualRouters)
    let parts = [
      heading(with: layout.general), table(of: layout.entries), unverified, pins, reasonsToWait,
      failbacks, oldConnections, lastMoveLine,
    ]
    return parts.filter { !$0.isEmpty }.joined(separator: "\n")
  }

  private func heading(with problems: [Problem]) -> String {
    let summary = status.summary
    let verdict = "\(status.cluster): \(summary.firstLine)"
    let viewer = printable("  (as \(status.node) sees it)")
    let gap = verdict.displayWidth + viewer.displayWidth > width ? "\n" : ""
    let lines = printable(verdict).wrapped(to: width).map { line in style(line, summary.level.tone) }
    var text = lines.joined(separator: "\n") + gap + style(viewer, .dim) + "\n"
    for problem in problems.merged {
      for (index, line) in printable(problem.description).wrapped(to: width - 4).enumerated() {
        text += (index == 0 ? "  " : "    ") + style(line, problem.severity.tone) + "\n"
      }
    }
    return text
  }

  /// Why this node does not take over from a holder with a lower priority.
  private var reasonsToWait: String {
    let routers = status.virtualRouters.filter { router in
      guard router.state == .backup, router.problem == nil, let holder = router.activeRouter else { return false }
      return holder.priority < router.effectivePriority
    }
    let facts = routers.map { router in (router.name, router.reason) }
    return paragraphs(facts) { names, reason in "\(names): \(reason)" }
  }

  /// The pending failbacks to other nodes. ``reasonsToWait`` has those to this node.
  private var failbacks: String {
    let facts = status.summary.addresses.compactMap { address -> (String, String)? in
      guard let node = address.outlook.failback, node != status.node else { return nil }
      return (address.title, node)
    }
    return paragraphs(facts) { addresses, node in "\(addresses): a failback to \(node) is pending" }
  }

  /// A paragraph about the addresses that `vipctl move` has pinned to a node.
  private var pins: String {
    let pinned = status.summary.addresses.filter(\.isPinned)
    return paragraphs(pinned.map { ($0.title, $0.holders.inWords) }) { addresses, holder in
      "an admin keeps \(addresses) on \(holder), until `vipctl resume` there"
    }
  }

  /// Why an address is not called reachable, although the file has `verify`.
  private var unverified: String {
    let facts = status.summary.addresses.compactMap { address -> (String, String)? in
      guard [.held, .healthy].contains(address.state), let view = address.outsideView,
        view.hasSucceeded && !view.nodes.isEmpty || view.wasNeverPossible
      else {
        return nil
      }
      return (address.title, view.sentence)
    }
    return paragraphs(facts) { addresses, reason in "\(addresses): \(reason)" }
  }

  /// One paragraph for all subjects that share a fact.
  private func paragraphs(_ facts: [(subject: String, fact: String)], text: (String, String) -> String) -> String {
    facts.map(\.fact).uniqued.map { fact in
      let subjects = facts.filter { $0.fact == fact }.map(\.subject).uniqued
      return style.paragraph(text(subjects.inWords, fact), width: width)
    }.joined()
  }

  private var oldConnections: String {
    let connections = status.connections
    var lines = connections.oldElsewhere.sorted(by: <).map { node, count in
      "\(node) still serves \(counted(count, "old connection"))"
    }
    if connections.old > 0 {
      // Over TCP, vipd does not name clients.
      let example = connections.oldest.first.map { oldest in
        ": \(oldest.client) for \(oldest.age.ageInWords)" + (connections.old > 1 ? ", …" : "")
      }
      lines.append("\(status.node) still serves \(counted(connections.old, "old connection"))\(example ?? "")")
    }
    if let problem = connections.problem { lines.append("\(problem); \(ConnectionsStatus.consequence)") }
    return lines.map { style.paragraph($0, width: width) }.joined()
  }

  private var lastMoveLine: String {
    guard let move = lastMove, let time = Duration(timestamp: move.time) else { return "" }
    let age = (Duration.wallClock - time).ageInWords
    let places = "\(move.from ?? "no node") → \(move.to ?? "no node")"
    return style.paragraph(
      "last move \(age) ago: \(move.title) \(places): \(move.cause)", .dim, width: width)
  }

  /// A line for each address, so that a search for it finds everything.
  private func table(of entries: [AddressEntries.Entry]) -> String {
    // If all addresses are in the same state, the page's first line names that state.
    let showsStates = Set(status.summary.addresses.map(\.state)).count > 1
    var table =
      showsStates
      ? TextTable("ADDRESS", "STATE", "NAME", "ON", "SINCE", "NEXT")
      : TextTable("ADDRESS", "NAME", "ON", "SINCE", "NEXT")
    for entry in entries {
      let rows = entry.addresses.flatMap { self.rows(of: $0, showsState: showsStates) }
      for row in rows { table.addRow(row) }
      for (index, problem) in entry.problems.enumerated() {
        let scope = index == 0 && rows.count > 1 ? "each of these \(rows.count): " : ""
        table.addNote(scope + problem.description, problem.severity.tone)
      }
    }
    return table.rendered(width: width, style: style)
  }

  private func rows(of summary: AddressSummary, showsState: Bool) -> [[TextTable.Cell]] {
    let isUnknown = summary.holders.isEmpty && summary.state != .notHeld
    let holders = summary.holders.isEmpty ? "no node" : summary.holders.joined(separator: " and ")
    let state = TextTable.Cell(
      summary.state.rawValue.replacing("_", with: " "), summary.state.isFailure ? .bad : .plain)
    let cells: [TextTable.Cell] = [
      .init(summary.virtualRouter),
      .init(isUnknown ? "unknown" : holders, summary.holders.count == 1 ? .bold : .bad),
      .init(summary.since?.ageInWords ?? "–"),
      .init(isUnknown ? "unknown" : summary.nextInWords, summary.isReady ? .plain : .warning),
    ]
    let addresses = summary.addresses.isEmpty ? ["–"] : summary.addresses
    return addresses.map { [TextTable.Cell($0)] + (showsState ? [state] : []) + cells }
  }
}

extension NodeStatus {
  /// For each virtual router that this node holds: which node is next, and whether it is ready. A line is left out if
  /// another node holds the addresses in the status `after` a drain.
  func successorLines(confirmedBy after: NodeStatus) -> [String] {
    summary.addresses.filter { $0.holders == [node] }.compactMap { address in
      // A drain also tries hosts whose vipd is silent, because they may run keepalived. Only its result shows that.
      if case .nobody = address.successor { return nil }
      let holders: [String] = after.summary.addresses.first { $0.virtualRouter == address.virtualRouter }?.holders ?? []
      if let next = address.next, !holders.contains(next) { return nil }
      return printable("\(address.virtualRouter): \(address.successorSentence)")
    }
  }
}

extension ClusterSummary.Level {
  var tone: Tone {
    switch self {
    case .ok: .good
    case .starting: .plain
    case .warning: .warning
    case .critical: .bad
    }
  }
}

extension Problem.Severity {
  var tone: Tone {
    switch self {
    case .note: .plain
    case .warning: .warning
    case .error, .critical: .bad
    }
  }
}

extension HistoryEntry {
  /// The addresses that the entry was about when it was recorded, or else its virtual routers.
  var title: String {
    let maxListed = 3
    let titles = addresses.isEmpty ? virtualRouters : addresses.map(\.description)
    return titles.count > maxListed ? "\(titles[0]) and \(titles.count - 1) more" : titles.joined(separator: ", ")
  }
}
