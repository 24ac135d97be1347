// Renders the output of `vipctl plan`: a table for each virtual router, with the faults on its holder and all others that move the
// address. Pure.

import Configuration
import Plan
import TextOutput

struct PlanPage {
  let plan: FailoverPlan
  let fileName: String
  let width: Int
  let style: TextStyle

  var text: String { (plan.virtualRouters.map(section) + [verdict]).joined(separator: "\n") }

  private var verdict: String {
    let faults = plan.virtualRouters.map(\.rows.count).reduce(0, +)
    let chains = plan.virtualRouters.map(\.chains.count).reduce(0, +)
    let counts = "\(faults) faults" + (chains > 0 ? " and \(chains) successive failures" : "") + " predicted"
    let count = plan.warningCount
    let warnings = count == 0 ? "no warnings" : counted(count, "warning")
    return style("\(fileName): \(counts), \(warnings)", count == 0 ? .good : .warning) + "\n"
  }

  private func section(_ router: FailoverPlan.VirtualRouter) -> String {
    let addresses = router.addresses.map(\.address.description).joined(separator: ", ")
    if let tracker = router.primaryTracker {
      return style("virtual router \(router.name)", .bold)
        + ": \(addresses) is where '\(tracker)' passes\n  no prediction: the database decides when that changes\n"
    }
    let holder = router.holder.map { "held by \($0)" } ?? "no holder"
    var table =
      isWide
      ? TextTable("FAULT", "ADDRESS", "MOVES AFTER", "NO HOLDER FOR", "BECAUSE")
      : TextTable("FAULT", "ADDRESS", "MOVES AFTER", "NO HOLDER FOR")
    for row in router.rows where row.node == router.holder || row.isMove || row.warning != nil { add(row, to: &table) }
    for chain in router.chains where chain.warning != nil || (chain.isUniform && chain.failures.count > 1) {
      add(chain, to: &table)
    }
    if let line = quiet(router) { table.addNote(line, .dim) }
    return style("virtual router \(router.name)", .bold)
      + ": \(addresses), advertised every \(router.interval), \(holder)\n\n"
      + table.rendered(width: width, style: style)
  }

  /// Whether there is room for a column with the reasons. Otherwise they are notes.
  private var isWide: Bool { width >= 110 }

  private func add(_ row: FailoverPlan.Row, to table: inout TextTable) {
    let tone: Tone = row.warning == nil ? .plain : .warning
    var cells = [
      TextTable.Cell("\(row.fault.words) \(row.fault.preposition) \(row.node)", tone),
      TextTable.Cell(row.journey, tone),
      TextTable.Cell(row.movedAfter.map { $0.upperBound == .zero ? "at once" : $0.inWords } ?? "–"),
      TextTable.Cell(row.noHolder?.inWords ?? "forever"),
    ]
    if isWide { cells.append(TextTable.Cell(row.reason)) }
    table.addRow(cells)
    if !isWide { table.addNote(row.reason, .dim) }
    if row.fault == .cutOff, row.splitBrain.upperBound > .zero {
      table.addNote(
        "both hold it during the partition, and for up to \(row.splitBrain.upperBound.inWords) after it", .dim)
    }
    if let warning = row.warning { table.addNote("! \(warning.words)", .warning) }
  }

  private func add(_ chain: FailoverPlan.Chain, to table: inout TextTable) {
    let path = chain.holders.map { $0?.rawValue ?? "no node" }.joined(separator: " → ")
    table.addNote("\(chain.words): \(path)", chain.warning == nil ? .plain : .warning)
    if let warning = chain.warning { table.addNote("! \(warning.words)", .warning) }
  }

  /// The faults that do not move the address, on the nodes that do not hold it.
  private func quiet(_ router: FailoverPlan.VirtualRouter) -> String? {
    let rows = router.rows.filter { $0.node != router.holder && !$0.isMove && $0.warning == nil }
    guard !rows.isEmpty else { return nil }
    let nodes = rows.map(\.node.rawValue).uniqued.joined(separator: ", ")
    let faults = rows.map(\.fault.words).uniqued.joined(separator: ", ")
    return "no move: \(faults) on \(nodes)"
  }
}

extension FailoverPrediction {
  fileprivate var journey: String {
    let before = self.before?.rawValue ?? "no node"
    let after = after.isEmpty ? "no node" : self.after.map(\.rawValue).joined(separator: " and ")
    if self.after.count > 1 { return after }
    return isMove ? "\(before) → \(after)" : "no move"
  }
}

extension FailoverPlan.Chain {
  /// `docker fails on swarm1, then on swarm2`, `docker fails on swarm1, then proxy on swarm2`.
  fileprivate var words: String {
    let later = failures.dropFirst().map { ", then \(isUniform ? "" : "\($0.tracker) ")on \($0.node)" }.joined()
    return (failures.first.map { "\($0.tracker) fails on \($0.node)" } ?? "") + later
  }
}

extension FailoverPlan.Fault {
  var words: String {
    switch self {
    case .trackerFails(let tracker): "\(tracker) fails"
    case .hostDies: "host dies"
    case .linkCut: "link cut"
    case .stopped: "vipd stopped"
    case .cutOff: "partition"
    }
  }

  fileprivate var preposition: String { self == .cutOff ? "around" : "on" }
}

extension PlanWarning {
  var words: String {
    switch self {
    case .noHolder: "NO HOLDER: no node holds the address"
    case .neverMoves: "NEVER MOVES: the weight is too small, whatever else fails (see `vipctl check`)"
    case .unhealthyHolder:
      "UNHEALTHY HOLDER: the address ends on a node with a failed check, although another node has none"
    }
  }
}
