// Names the settings that differ between two cluster files, for the plan of a reload.

extension ClusterConfiguration {
  /// The keys whose values cannot be a secret.
  private static let publicKeys: Set<Substring> = [
    "name", "vrid", "priority", "weight", "interval", "timeout", "rise", "fall", "preempt", "track", "nodes", "address",
  ]

  /// One phrase for each key of a node, a tracker, or a virtual router that both files have, and that differs:
  /// `tracker app: weight -90 → -60`.
  public func settingChanges(since old: ClusterConfiguration) -> [String] {
    let before = old.settings
    return settings.sorted { $0.key < $1.key }.flatMap { subject, values -> [String] in
      guard let oldValues = before[subject] else { return [] }
      let keys = Set(values.keys).union(oldValues.keys).filter { values[$0] != oldValues[$0] }
      return keys.sorted().map { key in
        guard Self.publicKeys.contains(key) else { return "\(subject): \(key) changed" }
        return "\(subject): \(key) \(oldValues[key] ?? "default") → \(values[key] ?? "default")"
      }
    }
  }

  /// The values as a file has them, by their subject and their key.
  private var settings: [String: [Substring: Substring]] {
    var lines: [String: [String]] = [:]
    for node in nodes { lines["node \(node.name)"] = NodeEntry.keys.lines(for: node) }
    for tracker in trackers { lines["tracker \(tracker.name)"] = Tracker.keys.lines(for: tracker) }
    for var router in virtualRouters {
      if router.candidates == defaultCandidates { router.candidates = [] }
      lines[router.name.rawValue] = VirtualRouterEntry.keys.lines(for: router)
    }
    return lines.mapValues { lines in
      let pairs = lines.map { $0.split(separator: ": ", maxSplits: 1, omittingEmptySubsequences: false) }
      return Dictionary(uniqueKeysWithValues: pairs.map { ($0[0], $0[1]) })
    }
  }
}
