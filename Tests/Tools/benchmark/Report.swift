import TextOutput

/// The results, as tables and as JSON.
struct Report: Sendable, Encodable {
  /// What vipd uses in one set-up, as a multiple of what keepalived uses. Each is the sum over its nodes.
  struct Ratio: Sendable, Encodable {
    var setup: Contender.Setup
    var processorTime: Double
    var memory: Double
  }

  private static let commandsNote: String = """
    Each command runs on a standby. `reload --dry-run` tries a changed script check. `apply` adds an address,
    through a stand-in for ssh that neither encrypts nor logs in. A real ssh adds its login time to each step.

    """

  var versions: [String: String] = [:]
  private(set) var footprints: [Footprint] = []
  /// For the set-ups in which both daemons were measured.
  private(set) var ratios: [Ratio] = []
  var commands: [CommandTimer.Timing] = []
  /// Why set-ups could not be measured.
  var failures: [String] = []

  mutating func add(_ measured: [Footprint]) {
    footprints += measured
    ratios = footprints.map(\.setup).uniqued.compactMap(ratio)
  }

  var text: String {
    var sections: [String] = []
    if !footprints.isEmpty { sections.append(footprintTable) }
    if !ratios.isEmpty { sections.append(ratioTable) }
    if !commands.isEmpty { sections.append(commandTable + Self.commandsNote) }
    return sections.joined(separator: "\n") + failures.map { "not measured: \($0)\n" }.joined()
  }

  private func ratio(in setup: Contender.Setup) -> Ratio? {
    let ours = footprints.filter { $0.setup == setup && $0.contender == .vipd }
    let theirs = footprints.filter { $0.setup == setup && $0.contender == .keepalived }
    guard !ours.isEmpty, !theirs.isEmpty else { return nil }
    func quotient(_ amount: (Footprint) -> Double) -> Double {
      ours.map(amount).reduce(0, +) / theirs.map(amount).reduce(0, +)
    }
    return Ratio(setup: setup, processorTime: quotient(\.processorShare), memory: quotient { Double($0.residentKib) })
  }

  private var footprintTable: String {
    let rows: [[String]] = footprints.map { row in
      [
        row.setup.name, "\(row.contender) \(versions[row.contender.rawValue] ?? "")", "\(row.node), \(row.role)",
        "\(row.processes)", "\(row.threads)", "\(rounded(Double(row.residentKib) / 1024, to: 10)) MiB",
        "\(rounded(row.processorShare * 100, to: 1000)) %",
      ]
    }
    return rendered(rows, in: TextTable("SET-UP", "DAEMON", "NODE", "PROCESSES", "THREADS", "MEMORY", "CPU TIME"))
  }

  private var ratioTable: String {
    let rows: [[String]] = ratios.map { ratio in
      [ratio.setup.name, "\(rounded(ratio.processorTime, to: 100))", "\(rounded(ratio.memory, to: 100))"]
    }
    return rendered(rows, in: TextTable("VIPD / KEEPALIVED, ALL THREE NODES", "CPU TIME", "MEMORY"))
  }

  private var commandTable: String {
    let rows: [[String]] = commands.map { timing in
      let runs = timing.seconds.map { "\(rounded($0, to: 100))" }.joined(separator: ", ")
      return ["vipctl \(timing.command)", "\(timing.nodes)", "\(rounded(timing.median, to: 100)) s", "\(runs) s"]
    }
    return rendered(rows, in: TextTable("COMMAND", "NODES", "MEDIAN", "ALL RUNS"))
  }

  private func rendered(_ rows: [[String]], in heading: TextTable) -> String {
    var table = heading
    for row in rows { table.addRow(row.map { TextTable.Cell($0) }) }
    return table.rendered(width: 120, style: .plain)
  }

  /// - Parameter fraction: 100 for hundredths.
  private func rounded(_ value: Double, to fraction: Double) -> Double { (value * fraction).rounded() / fraction }
}
