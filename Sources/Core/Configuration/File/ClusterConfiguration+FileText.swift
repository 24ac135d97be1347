// A configuration as a cluster file, for tools that create or change one. Values that equal their default are not
// written, which gives equal configurations the same text.

extension ClusterConfiguration {
  /// A cluster file that reads as this configuration. Ends with a newline. It has all priorities, but only explicit
  /// weights.
  public var fileText: String {
    var lines = ["cluster: \(name.yaml)", "nodes:"]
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

extension ClusterConfiguration.Tracker {
  /// A hash that identifies the check in another process that reads the same file. The weight does not count.
  public var digest: String {
    var check = self
    check.weight = nil
    let lines = [name.rawValue] + Self.keys.lines(for: check)
    return helperDigest(of: lines)
  }
}

extension ClusterConfiguration.VirtualRouterEntry {
  /// A hash that identifies the addresses with their hooks in another process that reads the same file.
  public var hookDigest: String {
    var part = Self(name: name, vrid: advertisedVRID, addresses: addresses, candidates: [])
    part.notify = notify
    part.timeout = timeout
    return helperDigest(of: Self.keys.lines(for: part))
  }
}

/// Hashes the lines of a definition, without the quotes around arguments that look like numbers or Booleans.
///
/// The hashed text must stay as it is in vipd 0.10. During an upgrade or a downgrade, the running vipd may start a
/// helper of the other version, which finds the definition of its job by this digest.
private func helperDigest(of lines: [String]) -> String {
  let text = lines.joined(separator: "\n").replacing(#/, "(?<word>[\w.-]+)"(?=[,\]])/#) { match in
    String(match.word).looksLikeNumberOrBool ? ", \(match.word)" : String(match.0)
  }
  return ClusterFile.digest(of: Array(text.utf8))
}
