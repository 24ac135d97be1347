import Doctor
import ProblemTypes
import TextOutput

/// Renders the findings of `vipctl doctor`, each with what was seen, why it matters, and what to do. Pure.
struct DoctorPage {
  private static let labelWidth = 5
  /// The columns to the left of a finding's text: two spaces, the label, and one space.
  private static let margin = labelWidth + 3

  let findings: [Problem]
  let file: String
  /// The names of the file's health checks.
  let trackers: [String]
  let hasDaemon: Bool
  let width: Int
  let style: TextStyle

  /// The page, which ends with a newline.
  var text: String { (findings.merged.map(page) + [summary]).joined(separator: "\n") }

  private var summary: String {
    let skipped = findings.filter { $0.kind == .notChecked }.compactMap(\.subject)
    var suffix = skipped.contains(where: trackers.contains) ? "; some health checks were not run" : ""
    if skipped.contains(Doctor.allChecks) { suffix = "; the health checks were not run" }
    if !hasDaemon { suffix += "; without vipd's status, the cluster and the firewall were not checked" }
    let counts = Problem.Severity.allCases.reversed().compactMap { severity -> String? in
      let count = findings.merged.count { $0.severity == severity }
      guard count > 0 else { return nil }
      return counted(count, severity == .critical ? "critical problem" : severity.rawValue)
    }
    let verdict = counts.isEmpty ? "no problems found" : counts.joined(separator: ", ")
    return style(printable("\(file): \(verdict)\(suffix)"), findings.worstFirst.first?.severity.tone ?? .good) + "\n"
  }

  private func page(_ finding: Problem) -> String {
    let symbol =
      switch finding.severity {
      case .error, .critical: "✗"
      case .warning: "!"
      case .note: "·"
      }
    let subject = finding.node ?? finding.subject ?? finding.address ?? finding.virtualRouter ?? "the cluster"
    let title = style("\(symbol) \(finding.severity.rawValue): \(printable(subject))", finding.severity.tone)
    // Commands are not wrapped, so that they can be copied.
    var commands = finding.fix.commands.map { style(printable($0), .bold) }
    if let host = finding.fix.host, !commands.isEmpty { commands.insert(printable("# on \(host):"), at: 0) }
    var text = title + "\n"
    text += lines("seen", wrapped(finding.text))
    text += lines("why", wrapped(finding.consequence ?? ""))
    if let advice = finding.fix.advice { text += lines("fix", wrapped(advice)) }
    return text + lines("run", commands)
  }

  private func wrapped(_ text: String) -> [String] { printable(text).wrapped(to: width - Self.margin) }

  /// Lines below each other, with a label before the first one.
  private func lines(_ label: String, _ lines: [String]) -> String {
    lines.enumerated().map { index, line in
      "  " + style((index == 0 ? label : "").padded(to: max(Self.labelWidth, label.count)), .dim) + " " + line + "\n"
    }.joined()
  }
}
