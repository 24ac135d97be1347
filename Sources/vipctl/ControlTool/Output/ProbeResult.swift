import Status
import TextOutput

/// The output of `vipctl probe`: one line with performance data, and an exit code. Pure.
struct ProbeResult: Sendable, Hashable {
  /// The exit codes of monitoring plugins.
  enum Level: Int32, Sendable {
    case ok = 0
    case warning = 1
    case critical = 2
    /// There is no status, or vipd has just started.
    case unknown = 3
  }

  /// The most problems or addresses in the line. Monitoring systems cut off long lines.
  private static let maxDetails = 6

  let level: Level
  /// The plugin's output: `VIPD OK - swarm-prod: 10.0.10.39 passes its checks; 10.0.10.39 on swarm1 | active=1;;;0;1 …`
  let line: String

  init(_ status: NodeStatus) {
    let summary = status.summary
    level =
      switch summary.level {
      case .ok: .ok
      case .starting: .unknown
      case .warning: .warning
      case .critical: .critical
      }
    let places = summary.addresses.map { "\($0.title) on \($0.holders.first ?? "no node")" }
    let details = summary.problems.isEmpty ? places : summary.problems.merged.map(\.description)
    var text = [summary.headline ?? summary.verdict] + details.prefix(Self.maxDetails)
    if details.count > Self.maxDetails { text.append("and \(details.count - Self.maxDetails) more") }
    line = Self.line(level, "\(status.cluster): \(text.joined(separator: "; "))", Self.performanceData(status))
  }

  /// The result without a status: critical if vipd is probably down; unknown if the caller has no access.
  init(_ failure: ClientFailure) {
    level = failure.isOutage ? .critical : .unknown
    line = Self.line(level, failure.description, [])
  }

  private static func line(_ level: Level, _ text: String, _ data: [String]) -> String {
    // A bar separates the text from the data.
    let text = String(printable(text).map { $0 == "|" ? "/" : $0 })
    let levelName = "\(level)".uppercased()
    let dataSuffix = data.isEmpty ? "" : " | " + data.joined(separator: " ")
    return "VIPD \(levelName) - \(text)\(dataSuffix)"
  }

  /// The values for graphs, each in the plugins' format `label=value;warning;critical;min;max`. A `c` after the value
  /// marks a counter.
  private static func performanceData(_ status: NodeStatus) -> [String] {
    var data: [String] = []
    for router in status.virtualRouters {
      let name = "\(router.name)_\(router.family.rawValue)"
      data.append("\(label(name + "_active"))=\(router.state == .active ? 1 : 0);;;0;1")
      data.append("\(label(name + "_priority"))=\(router.effectivePriority);;;0;255")
      data.append("\(label(name + "_transitions"))=\(router.transitions)c")
    }
    data.append("trackers_down=\(status.trackers.count(where: \.isFailing));;;0;\(status.trackers.count)")
    return data
  }

  /// A name as a label of performance data: quoted, and without that format's special characters.
  private static func label(_ name: String) -> String {
    "'" + String(printable(name).map { "'=|".contains($0) ? "_" : $0 }) + "'"
  }
}
