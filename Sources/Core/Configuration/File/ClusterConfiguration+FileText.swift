// A configuration as a cluster file, for tools that create or change one. Values that equal their default are not
// written, which gives equal configurations the same text.

extension ClusterConfiguration {
  /// A cluster file that reads as this configuration. Ends with a newline. It has all priorities, but only explicit
  /// weights.
  public var fileText: String {
    var lines = ["cluster: \(name.yamlString)", "nodes:"]
    lines += nodes.map { "  - \(NodeEntry.keys.inline($0))" }
    if !trackers.isEmpty { lines.append("trackers:") }
    for tracker in trackers {
      lines.append("  \(tracker.name.rawValue.yaml):")
      lines += Tracker.keys.lines(for: tracker).map { "    \($0)" }
    }
    lines.append("virtual_routers:")
    for var router in virtualRouters {
      // An empty list leaves out the key `nodes`.
      if router.candidates == defaultCandidates { router.candidates = [] }
      for (index, line) in VirtualRouterEntry.keys.lines(for: router).enumerated() {
        let indentation = index == 0 ? "  - " : "    "
        lines.append(indentation + line)
      }
    }
    if !alerts.isEmpty { lines += ["alerts:"] + alerts.map { "  - \(Program.alertKeys.inline($0))" } }
    if let signing { lines += ["signing:"] + SigningEntry.keys.lines(for: signing).map { "  \($0)" } }
    let control = Control.keys.lines(for: control)
    if !control.isEmpty { lines += ["control:"] + control.map { "  \($0)" } }
    return lines.joined(separator: "\n") + "\n"
  }
}
