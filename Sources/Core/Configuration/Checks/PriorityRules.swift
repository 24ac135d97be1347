import VRRP

/// Priorities and weights that the cluster file leaves out, and the limits of those that it gives.
enum PriorityRules {
  /// The valid weights: up to the largest difference between two priorities, which go from 1 to 254.
  static let weights = -253...253
  /// The number of default priorities: 250, 240, … 10.
  static let maxImplicitPriorities = 25

  /// The default priority of the node at this place in the file: 250, 240, 230, … High priorities have a short
  /// Skew_Time.
  static func implicitPriority(at index: Int) -> Priority { Priority(clamping: 250 - 10 * index) }

  /// Whether each node has the default priority of its place in the list.
  static func areImplicit(in nodes: [ClusterConfiguration.NodeEntry]) -> Bool {
    nodes.enumerated().allSatisfy { index, node in node.priority == implicitPriority(at: index) }
  }

  /// The members of a virtual router with its own list of `nodes`. They get the priorities of these nodes in descending
  /// order, so the first node is preferred even if the priorities are explicit.
  ///
  /// An address owner keeps priority 255: the addresses are on its interface, wherever it is listed.
  static func candidates(_ nodes: [ClusterConfiguration.NodeEntry]) -> [ClusterConfiguration.Participant] {
    var priorities = nodes.map(\.priority).filter { $0 != .addressOwner }.sorted(by: >)
    return nodes.map { node in
      let priority = node.priority == .addressOwner ? node.priority : priorities.removeFirst()
      return ClusterConfiguration.Participant(node: node.name, priority: priority)
    }
  }
}

extension ClusterConfiguration.VirtualRouterEntry {
  /// The priorities that trackers can change: all but that of an address owner.
  var contendingPriorities: [Int] {
    candidates.filter { $0.priority != .addressOwner }.map { Int($0.priority.rawValue) }
  }

  /// The smallest loss of priority that puts the first node behind the last one.
  private var step: Int { (contendingPriorities.max() ?? 0) - (contendingPriorities.min() ?? 0) + 1 }

  /// By how much a demotion lowers the priority; nil if no holder is ever demoted.
  var demotionStep: Int? { verify?.failsOver == true && !tracksPrimary ? step : nil }

  /// The default weight of a tracker. A failure costs a step, so a node ranks below every node with fewer failed
  /// trackers. With `failover: true`, it costs two, so that a demoted node still replaces one whose check fails.
  var automaticWeight: Int {
    demotionStep == nil ? -step : max(-2 * step, PriorityRules.weights.lowerBound)
  }

  /// The number of failed automatic trackers at which a node no longer ranks below one with fewer failures, because 1
  /// is the lowest priority. Nil if there is none.
  ///
  /// - Parameter more: trackers to treat as if their weights were automatic too.
  func failuresUntilRankingBreaks(withAutomatic more: [TrackerName] = []) -> Int? {
    let explicit = trackers.filter { !$0.isAutomatic && !more.contains($0.tracker) }
    // The priorities with all trackers up, not limited to 254.
    let bases = contendingPriorities.map { $0 + explicit.bonus }
    let weight = automaticWeight
    return stride(from: 1, through: trackers.count - explicit.count, by: 1).first { failures in
      // Priorities fall with each failure, so consecutive counts are the hardest to tell apart.
      bases.indices.contains { worse in
        bases.indices.contains { better in
          guard worse != better else { return false }
          let withMoreFailures = Priority(clamping: bases[worse] + failures * weight)
          let withFewerFailures = Priority(clamping: bases[better] + (failures - 1) * weight)
          return withMoreFailures >= withFewerFailures
        }
      }
    }
  }
}

extension [ClusterConfiguration.TrackedBy] {
  /// What these trackers add to a priority while all are up.
  var bonus: Int { map { Swift.max($0.weight, 0) }.reduce(0, +) }
}
