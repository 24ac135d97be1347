import TextOutput

/// The results, as a table and as JSON.
struct Report: Sendable, Encodable {
  var versions: [String: String] = [:]
  var footprints: [Footprint] = []
  /// Why set-ups could not be measured.
  var failures: [String] = []

  var text: String {
    var table = TextTable("SET-UP", "DAEMON", "ROLE", "PROCESSES", "MEMORY", "CPU TIME")
    for row in footprints {
      let daemon = "\(row.contender) \(versions[row.contender.rawValue] ?? "")"
      let memory = "\((Double(row.residentKib) / 1024 * 10).rounded() / 10) MiB"
      let time = "\((row.processorShare * 10_000).rounded() / 100) %"
      table.addRow(
        [row.setup.name, daemon, "\(row.role)", "\(row.processes)", memory, time].map { TextTable.Cell($0) })
    }
    return table.rendered(width: 120, style: .plain) + failures.map { "not measured: \($0)\n" }.joined()
  }
}
