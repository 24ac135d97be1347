// The results, as tables and as JSON.

import ControlAPI
import Glibc
import Testbed
import TextOutput

struct Report: Sendable, Codable {
  var seed: UInt64
  var runs: Int
  var stabilitySeconds: Int
  var splitBrainSeconds: Int
  var versions: [String: String] = [:]
  var failovers: [Failover] = []
  var faultCases: [FaultCaseRow] = []
  var splitBrains: [SplitBrainMeasurement] = []
  var stability: [StabilityMeasurement] = []
  var endurance: [Endurance] = []
  var connections: [ConnectionMeasurement] = []
  var standstills: [Standstill] = []
  var falseAlarms: [FalseAlarms] = []
  var footprints: [Footprint] = []
  var scale: [ScaleMeasurement] = []
  /// Measurements that came to nothing.
  var failures: [String] = []

  struct Failover: Sendable, Codable {
    var contender: Contender
    var fault: Fault
    /// In milliseconds, like all times below.
    var interval: Int
    var boundMinimum: Double
    var boundMaximum: Double
    var outages: [Double] = []
    /// The longest time in which the client itself did not run. Outages are not measured more precisely than this.
    var longestStall = 0.0
    /// Why runs failed.
    var failures: [String] = []

    init(contender: Contender, fault: Fault, interval: Int) {
      self.contender = contender
      self.fault = fault
      self.interval = interval
      let bound = fault.bound(interval: interval)
      boundMinimum = bound.lowerBound
      boundMaximum = bound.upperBound
    }

    var minimum: Double { outages.min() ?? .nan }
    var maximum: Double { outages.max() ?? .nan }

    var median: Double {
      let sorted = outages.sorted()
      guard !sorted.isEmpty else { return .nan }
      let middle = sorted.count / 2
      return sorted.count % 2 == 1 ? sorted[middle] : (sorted[middle - 1] + sorted[middle]) / 2
    }

    enum CodingKeys: String, CodingKey {
      case contender, fault, failures
      case interval = "interval_ms"
      case boundMinimum = "bound_minimum_ms"
      case boundMaximum = "bound_maximum_ms"
      case outages = "outages_ms"
      case longestStall = "longest_stall_ms"
    }
  }

  enum CodingKeys: String, CodingKey {
    case seed, runs, versions, failovers, faultCases, stability, endurance, connections, standstills, footprints, scale,
      failures
    case falseAlarms = "false_alarms"
    case splitBrains = "split_brains"
    case stabilitySeconds = "stability_seconds"
    case splitBrainSeconds = "split_brain_seconds"
  }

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
    [
      failoverTable, faultCaseTable, connectionTables, falseAlarmTable, standstillTable, splitBrainTable,
      stabilityTable, enduranceTable,
      footprintTable,
      scaleTable,
      failureLines,
    ]
    .compactMap(\.self).joined(
      separator: "\n")
  }

  private var contenders: [Contender] { Contender.allCases.filter { versions[$0.rawValue] != nil } }

  private func title(_ contender: Contender) -> String { "\(contender.rawValue) \(versions[contender.rawValue] ?? "")" }

  private var connectionTables: String? {
    guard let idle = connections.first?.idle else { return nil }
    return Self.table(
      ["rolling reboot, \(idle / 10) slow transfers", "finished", "broken", "failed requests"],
      connections.map { [title($0.contender), "\($0.finished)", "\($0.broken)", "\($0.refused)"] }) + "\n"
      + Self.table(
        ["death, \(idle) idle clients", "told", "ms after the takeover: half / all", "CPU: holder / backup"],
        connections.map {
          [
            title($0.contender), "\($0.told)", $0.delays.map(Self.number).joined(separator: " / "),
            $0.shares.map(Self.percent).joined(separator: " / "),
          ]
        })
  }

  private var falseAlarmTable: String? {
    guard let runs = falseAlarms.first?.pauses.first?.runs else { return nil }
    let titles = falseAlarms.map {
      "\($0.contender.rawValue), \($0.interval) ms" + ($0.keepsConnections ? ", keep" : "")
    }
    let pauses = Pause.allCases.enumerated().map { index, pause in
      [pause.rawValue]
        + falseAlarms.map { column in "\(column.pauses[index].broken) (\(column.pauses[index].takeovers))" }
    }
    func spread(_ times: [Double]) -> String {
      "\(Self.number(times.sorted()[times.count / 2])) / \(Self.number(times.max() ?? 0))"
    }
    let deaths = [
      ["new clients are served"] + falseAlarms.map { spread($0.outages) },
      ["busy connections are refused"] + falseAlarms.map { spread($0.refusals) },
    ]
    return Self.table(["what stands still"] + titles, pauses)
      + "(broken connections of \(runs * 10), and takeovers in \(runs) pauses of 0.1 to 2.5 s)\n\n"
      + Self.table(["ms after a death: median / max"] + titles, deaths)
  }

  private var standstillTable: String? {
    guard !standstills.isEmpty else { return nil }
    let rows = [false, true].flatMap { isWholeHost in
      Standstill.pauses.map { pause in
        ["\(isWholeHost ? "whole host" : "processes"), \(pause) ms"]
          + standstills.filter { $0.isWholeHost == isWholeHost && $0.pause == pause }.map {
            "\($0.hasMoved ? "moves" : "stays") \(Int($0.outage)) \($0.connection?.rawValue ?? "–")"
          }
      }
    }
    return Self.table(["what stands still"] + Standstill.intervals.map { "interval \($0) ms" }, rows)
      + "(the address; milliseconds without an answer; an open connection)\n"
  }

  private var failoverTable: String? {
    guard !failovers.isEmpty else { return nil }
    var titles = ["what happens to the holder", "interval", "timers allow"]
    titles += contenders.map { "\(title($0)): min / median / max" }
    if contenders.count > 1 { titles.append("ratio of medians") }
    titles.append("vipd's max beyond timers")
    var rows: [[String]] = []
    for vipd in failovers where vipd.contender == .vipd {
      var row = [vipd.fault.words, "\(vipd.interval) ms", Self.bound(vipd)]
      let all = contenders.map { contender in
        failovers.first { $0.contender == contender && $0.fault == vipd.fault && $0.interval == vipd.interval }
      }
      row += all.map { $0.map(Self.spread) ?? "–" }
      if contenders.count > 1 { row.append(Self.ratio(vipd, all.last ?? nil)) }
      row.append(vipd.outages.isEmpty ? "–" : Self.signed(vipd.maximum - vipd.boundMaximum))
      rows.append(row)
    }
    let stall = failovers.map(\.longestStall).max() ?? 0
    return "Outage as a client sees it, in ms, \(runs) runs each; priorities 250, 240, 230; seed \(seed)\n\n"
      + Self.table(titles, rows) + "\nThe client asked every millisecond (every half at intervals below 100 ms), and "
      + "was itself kept from asking for \(Self.number(stall)) ms at worst.\n"
  }

  private var faultCaseTable: String? {
    guard let first = faultCases.first else { return nil }
    var titles = ["the fault table, at \(first.interval) ms"]
    titles += contenders.map { "\(title($0)): outage, median / max" }
    titles += contenders.flatMap { ["\($0.rawValue): two holders, max", "moves"] }
    let rows = faultCases.filter { $0.contender == .vipd }.map { vipd in
      let all = contenders.map { contender in
        faultCases.first { $0.contender == contender && $0.faultCase == vipd.faultCase }
      }
      return [vipd.faultCase] + all.map { $0.map(Self.outages) ?? "–" }
        + all.flatMap { [$0.map { Self.number($0.twoHolders.max() ?? .nan) } ?? "–", $0.map(Self.moves) ?? "–"] }
    }
    let runs = faultCases.map(\.outages.count).max() ?? 0
    return "In ms, \(runs) runs each; a cluster of three, and what is done to its holder is undone\n\n"
      + Self.table(titles, rows)
  }

  private var splitBrainTable: String? {
    guard !splitBrains.isEmpty else { return nil }
    let rows = SplitBrainMeasurement.Cause.allCases.map { cause in
      [cause.rawValue]
        + contenders.map { contender in
          splitBrains.first { $0.contender == contender && $0.cause == cause }.map { Self.number($0.twoHolders) } ?? "–"
        }
    }
    return Self.table(["two holders within \(splitBrainSeconds) s, in ms"] + contenders.map(title), rows)
  }

  private static func outages(_ row: FaultCaseRow) -> String {
    let sorted = row.outages.sorted()
    guard let longest = sorted.last else { return row.failures.isEmpty ? "–" : "\(row.failures.count) failed" }
    let lost = row.failures.isEmpty ? "" : " (\(row.failures.count) failed)"
    return "\(number(sorted[sorted.count / 2])) / \(number(longest))" + lost
  }

  private static func moves(_ row: FaultCaseRow) -> String {
    guard let least = row.moves.min(), let most = row.moves.max() else { return "–" }
    return least == most ? "\(most)" : "\(least)–\(most)"
  }

  private var stabilityTable: String? {
    guard !stability.isEmpty else { return nil }
    let titles = [
      "ten virtual routers at 10 ms, \(stabilitySeconds) s", "processors", "false transitions", "processor time",
      "machine stood still",
    ]
    let rows = stability.map {
      [
        title($0.contender), $0.isBusy ? "busy" : "free", "\($0.falseTransitions)", Self.percent($0.processorShare),
        "\($0.standstills) times, at most \($0.longestStandstill.rounded()) ms",
      ]
    }
    return Self.table(titles, rows)
  }

  private var enduranceTable: String? {
    guard let first = endurance.first else { return nil }
    return Self.table(
      ["\(first.seconds) s with busy processors, disk, and network changes", "transitions", "longest stall"],
      endurance.map {
        [
          "\($0.isRealTime ? "with" : "without") real-time scheduling", "\($0.transitions)",
          "\(Self.number($0.longestStandstill)) ms",
        ]
      })
  }

  private var footprintTable: String? {
    guard !footprints.isEmpty else { return nil }
    let titles = [
      "one virtual router", "interval", "role", "processes", "threads", "resident",
      "private", "CPU time", "least and most in \(Footprint.period.components.seconds) s",
    ]
    let rows = footprints.map {
      [
        title($0.contender), "\($0.interval) ms", $0.role.rawValue, "\($0.processes)", "\($0.threads)",
        Self.mebibytes($0.residentKiB),
        Self.mebibytes($0.privateKiB), Self.percent($0.processorShare),
        [$0.processorShares.min(), $0.processorShares.max()].map { Self.percent($0 ?? 0) }.joined(separator: " – "),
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
    let rows = scale.map {
      [
        title($0.contender), Self.percent($0.activeShare), Self.percent($0.backupShare),
        "\(Self.hundredths($0.jitter)) ms",
        "\(Self.hundredths($0.lastAddress)) ms",
      ]
    }
    return Self.table(titles, rows)
  }

  private var failureLines: String? {
    let lines =
      failovers.flatMap { series in
        series.failures.map { "\(series.contender.rawValue), \(series.fault.words) at \(series.interval) ms: \($0)" }
      }
      + faultCases.flatMap { row in row.failures.map { "\(row.contender.rawValue), \(row.faultCase): \($0)" } }
      + failures
    return lines.isEmpty ? nil : "Runs that came to nothing:\n" + lines.map { "  \($0)\n" }.joined()
  }

  private static func bound(_ series: Failover) -> String {
    series.boundMinimum == series.boundMaximum
      ? number(series.boundMaximum) : "\(number(series.boundMinimum))–\(number(series.boundMaximum))"
  }

  private static func spread(_ series: Failover) -> String {
    guard !series.outages.isEmpty else { return "–" }
    let lost = series.failures.isEmpty ? "" : " (\(series.failures.count) failed)"
    return [series.minimum, series.median, series.maximum].map(number).joined(separator: " / ") + lost
  }

  private static func ratio(_ vipd: Failover, _ other: Failover?) -> String {
    guard let other, !other.outages.isEmpty, !vipd.outages.isEmpty, other.median > 0 else { return "–" }
    return hundredths(vipd.median / other.median)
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

  private static func signed(_ value: Double) -> String { (value > 0 ? "+" : "") + number(value) }

  private static func hundredths(_ value: Double) -> String {
    guard value.isFinite else { return "–" }
    let hundredths = Int((value * 100).rounded())
    return "\(hundredths / 100).\(hundredths % 100 < 10 ? "0" : "")\(hundredths % 100)"
  }

  private static func percent(_ share: Double) -> String { "\(hundredths(share * 100)) %" }

  private static func mebibytes(_ kibibytes: Int) -> String { "\(number(Double(kibibytes) / 1024)) MiB" }
}
