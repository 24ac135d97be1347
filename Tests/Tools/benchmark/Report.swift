// The results, as tables and as JSON.

import Glibc
import Status
import Testbed
import TextOutput

struct Report: Sendable, Codable {
  var stabilitySeconds: Int
  var versions: [String: String] = [:]
  var stability: [StabilityMeasurement] = []
  var endurance: [Endurance] = []
  var connections: [ConnectionMeasurement] = []
  var footprints: [Footprint] = []
  var scale: [ScaleMeasurement] = []
  /// Measurements that came to nothing.
  var failures: [String] = []

  func json() throws -> String { try JSON.document(self) }

  func save(to path: String) throws {
    let text = try json()
    guard let file = fopen(path, "w") else {
      throw TestbedError("cannot write \(path)", cause: String(cString: strerror(errno)))
    }
    fputs(text, file)
    guard fclose(file) == 0 else {
      throw TestbedError("cannot write \(path)", cause: String(cString: strerror(errno)))
    }
  }
}

// MARK: - Tables

extension Report {
  var text: String {
    let parts = [connectionTables, stabilityTable, enduranceTable, footprintTable, scaleTable, failureLines]
    return parts.compactMap(\.self).joined(separator: "\n")
  }

  private func title(_ contender: Contender) -> String { "\(contender.rawValue) \(versions[contender.rawValue] ?? "")" }

  private var connectionTables: String? {
    guard let idle = connections.first?.idle else { return nil }
    return Self.table(
      ["rolling reboot, \(idle / 10) slow transfers", "finished", "broken", "failed requests"],
      connections.map { [title($0.contender), "\($0.finished)", "\($0.broken)", "\($0.refused)"] }) + "\n"
      + Self.table(
        ["death, \(idle) idle clients", "told", "ms after the takeover: half / all", "CPU: holder / backup"],
        connections.map { row in
          [
            title(row.contender), "\(row.told)", row.delays.map(Self.number).joined(separator: " / "),
            row.shares.map(Self.percent).joined(separator: " / "),
          ]
        })
  }

  private var stabilityTable: String? {
    guard !stability.isEmpty else { return nil }
    let titles = [
      "ten virtual routers at 10 ms, \(stabilitySeconds) s", "processors", "false transitions", "processor time",
      "machine stood still",
    ]
    let rows = stability.map { row in
      [
        title(row.contender), row.isBusy ? "busy" : "free", "\(row.falseTransitions)", Self.percent(row.processorShare),
        "\(row.standstills) times, at most \(row.longestStandstill.rounded()) ms",
      ]
    }
    return Self.table(titles, rows)
  }

  private var enduranceTable: String? {
    guard let first = endurance.first else { return nil }
    return Self.table(
      ["\(first.seconds) s with busy processors, disk, and network changes", "transitions", "longest stall"],
      endurance.map { row in
        [
          "\(row.isRealTime ? "with" : "without") real-time scheduling", "\(row.transitions)",
          "\(Self.number(row.longestStandstill)) ms",
        ]
      })
  }

  private var footprintTable: String? {
    guard !footprints.isEmpty else { return nil }
    let titles = [
      "one virtual router", "interval", "checks", "role", "processes", "memory", "CPU time",
    ]
    let rows = footprints.map { row in
      [
        title(row.contender), "\(row.interval) ms", row.checks.rawValue, row.role.rawValue, "\(row.processes)",
        Self.mebibytes(row.residentKiB), Self.percent(row.processorShare),
      ]
    }
    return Self.table(titles, rows)
  }

  private var scaleTable: String? {
    guard let first = scale.first else { return nil }
    let titles = [
      "\(first.virtualRouters) virtual routers at \(ScaleMeasurement.interval) ms", "active", "backup", "jitter (p99)",
      "last address beyond timers",
    ]
    let rows = scale.map { row in
      [
        title(row.contender), Self.percent(row.activeShare), Self.percent(row.backupShare),
        "\(Self.hundredths(row.jitter)) ms",
        "\(Self.hundredths(row.lastAddress)) ms",
      ]
    }
    return Self.table(titles, rows)
  }

  private var failureLines: String? {
    failures.isEmpty ? nil : "Runs that came to nothing:\n" + failures.map { "  \($0)\n" }.joined()
  }

  private static func table(_ titles: [String], _ rows: [[String]]) -> String {
    let widths = titles.indices.map { column in ([titles] + rows).map { $0[column].count }.max() ?? 0 }
    func line(_ cells: [String]) -> String {
      cells.indices.map { column in
        let padding = String(repeating: " ", count: widths[column] - cells[column].count)
        return column == 0 ? cells[column] + padding : padding + cells[column]
      }.joined(separator: "   ") + "\n"
    }
    return line(titles) + rows.map(line).joined()
  }

  /// With one decimal below 100.
  private static func number(_ value: Double) -> String {
    guard value.isFinite else { return "–" }
    if abs(value) >= 100 { return "\(Int(value.rounded()))" }
    let tenths = Int((value * 10).rounded())
    return "\(tenths < 0 ? "-" : "")\(abs(tenths) / 10).\(abs(tenths) % 10)"
  }

  private static func hundredths(_ value: Double) -> String {
    guard value.isFinite else { return "–" }
    let hundredths = Int((value * 100).rounded())
    return "\(hundredths / 100).\(hundredths % 100 < 10 ? "0" : "")\(hundredths % 100)"
  }

  private static func percent(_ share: Double) -> String { "\(hundredths(share * 100)) %" }

  private static func mebibytes(_ kibibytes: Int) -> String { "\(number(Double(kibibytes) / 1024)) MiB" }
}
