// The output of `vipctl status`: a verdict, what is wrong, and where each address is. Pure.

import ProblemTypes
import Status
import TextOutput

struct OverviewPage {
  let status: NodeStatus
  /// Nil if there was none lately.
  var lastMove: AddressMove?
  let width: Int
  let style: TextStyle

  /// Ends with a newline.
  var text: String {
    [heading, addresses, unusedLabels, pins, waiting, votes, oldConnections, latestNews].filter { !$0.isEmpty }.joined(
      separator: "\n")
  }

  private var heading: String {
    let summary = status.clusterSummary
    let verdict = "\(status.cluster): \(summary.level.rawValue.uppercased()), \(summary.service)"
    let viewer = printable("  (as \(status.node) sees it)")
    let gap = verdict.displayWidth + viewer.displayWidth > width ? "\n" : ""
    let lines = printable(verdict).wrapped(to: width).map { line in style(line, summary.level.tone) }
    var text = lines.joined(separator: "\n") + gap + style(viewer, .dim) + "\n"
    for problem in summary.problems.merged {
      for (index, line) in printable(problem.description).wrapped(to: width - 4).enumerated() {
        text += (index == 0 ? "  " : "    ") + style(line, problem.severity.tone) + "\n"
      }
    }
    return text
  }

  /// Why this node does not take over from a holder with a lower priority.
  private var waiting: String {
    let routers = status.virtualRouters.filter { router in
      router.state == .backup && router.problem == nil
        && router.activeRouter.map { $0.priority < router.effectivePriority } == true
    }
    return routers.map { "\($0.service ?? $0.name): \($0.reason)" }.uniqued.map { style.paragraph($0, width: width) }
      .joined()
  }

  private var pins: String {
    status.clusterSummary.addresses.filter(\.isPinned).map { address in
      let holder = address.holders.inWords
      return style.paragraph("an admin keeps \(address.title) on \(holder), until `vipctl resume` there", width: width)
    }.joined()
  }

  private var unusedLabels: String {
    guard let ranges = status.labels?.ranges, status.virtualRouters.allSatisfy({ $0.service == nil }) else { return "" }
    let text =
      "no service has an address; give one the label vipd.address, with one of \(ranges.joined(separator: ", "))"
    return style.paragraph(text, width: width)
  }

  private var votes: String {
    status.virtualRouters.compactMap { router in router.majority.map { "votes on \(router.name): \($0.inWords)" } }
      .uniqued.map { style.paragraph($0, width: width) }.joined()
  }

  private var oldConnections: String {
    guard let connections = status.connections else { return "" }
    var lines = connections.oldElsewhere.sorted(by: <).map { "\($0) still serves \(counted($1, "old connection"))" }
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

  private var latestNews: String {
    guard let move = lastMove, let time = Duration(timestamp: move.time) else { return "" }
    let age = (Duration.wallClock - time).ageInWords
    let places = "\(move.from ?? "no node") → \(move.to ?? "no node")"
    return style.paragraph(
      "last move \(age) ago: \(status.title(of: move)) \(places): \(move.cause)", .dim, width: width)
  }

  /// A line for each address, so that a search for it finds everything.
  private var addresses: String {
    guard status.labels == nil || !status.virtualRouters.isEmpty else { return "" }
    var table = TextTable("ADDRESS", "NAME", "ON", "SINCE", "NEXT")
    for summary in status.clusterSummary.addresses {
      let isUnknown = summary.holders.isEmpty && summary.clients != .notServed
      let holders =
        summary.holders.isEmpty ? isUnknown ? "unknown" : "no node" : summary.holders.joined(separator: " and ")
      let next = isUnknown ? "unknown" : summary.nextInWords
      let holder = TextTable.Cell(holders, summary.holders.count == 1 ? .bold : .bad)
      for address in summary.addresses.isEmpty ? ["–"] : summary.addresses {
        table.addRow(
          .init(address), .init(summary.service ?? summary.virtualRouter), holder,
          .init(summary.since?.ageInWords ?? "–"),
          .init(next, summary.isReady ? .plain : .warning))
      }
    }
    return table.rendered(width: width, style: style)
  }
}

extension NodeStatus {
  /// A status without a summary has no reports of other nodes either, so this node's own state is all that is known.
  var clusterSummary: ClusterSummary {
    if let summary { return summary }
    let own = ClusterView(self, reports: [:]).summary
    return ClusterSummary(problems: own.problems.filter { $0.kind != .plainVRRP }, addresses: own.addresses)
  }

  /// The address that moved; the virtual router's name if this node does not know it.
  func title(of move: AddressMove) -> String {
    clusterSummary.addresses.first { $0.virtualRouter == move.virtualRouter }?.addresses.first ?? move.virtualRouter
  }

  /// For each virtual router that this node holds: which node is next, and whether it is ready.
  var successors: [String] {
    clusterSummary.addresses.filter { $0.holders == [node] }.map {
      printable("\($0.service == nil ? $0.virtualRouter : $0.title): \($0.outlook)")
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
