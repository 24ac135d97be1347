// Warnings about priorities and weights that are valid but unlikely to be intended. The most frequent mistake is a
// weight too small to move the address. Each warning shows the numbers and, where possible, weights that work.
//
// A weight is the amount by which a tracker changes a node's priority. An automatic weight is one that vipd computes
// because the file has none.

import TextOutput
import VRRP

/// Checks the priorities and weights of a whole configuration.
struct WeightChecks {
  private let cluster: ClusterConfiguration
  private let root: YAMLNode
  /// For each tracker, the weight that works in every virtual router that tracks it.
  private let suggestions: [TrackerName: Int]

  private typealias VirtualRouterEntry = ClusterConfiguration.VirtualRouterEntry

  init(of cluster: ClusterConfiguration, _ root: YAMLNode) {
    self.cluster = cluster
    self.root = root
    let weights = cluster.virtualRouters.flatMap { router in
      router.trackers.map { ($0.tracker, router.automaticWeight) }
    }
    suggestions = Dictionary(weights, uniquingKeysWith: min)
  }

  /// All warnings, in the file's order of virtual routers. They are costly, and computed only when they are read.
  var warnings: some Sequence<Diagnostic> {
    zip(cluster.virtualRouters, root.entries(of: "virtual_routers")).lazy.flatMap { router, yaml -> [Diagnostic] in
      let cases = cluster.failoverCases(of: router)
      let aboutRanking = [
        warningIfFailureOutranksDemotion(router, yaml, cases),
        warningIfTiedAtMaximum(router, yaml, cases),
        warningIfRankingBreaks(router, yaml),
      ]
      return weightsTooSmall(router, yaml, cases) + aboutRanking.compactMap(\.self)
    }
  }

  private func warning(
    _ router: VirtualRouterEntry, _ message: String, at position: SourcePosition?, details: [String], hint: String
  ) -> Diagnostic {
    Diagnostic(
      severity: .warning, position: position ?? .start, message: "virtual router '\(router.name)': \(message)",
      details: details, hint: hint)
  }

  /// Where the priorities of a virtual router come from.
  private func positionOfPriorities(of yaml: YAMLNode) -> SourcePosition? {
    (root["nodes"]?.elements.first?["priority"] ?? yaml["name"])?.position
  }

  // MARK: Weights that are too small

  private func weightsTooSmall(_ router: VirtualRouterEntry, _ yaml: YAMLNode, _ cases: [FailoverCase]) -> [Diagnostic]
  {
    if let warning = warningIfNothingMoves(router, yaml, cases) { return [warning] }
    return router.trackers.compactMap { warningIfStuck($0.tracker, in: router, yaml, cases) }
  }

  /// A warning if no tracker at all can move the address away from the best node.
  private func warningIfNothingMoves(_ router: VirtualRouterEntry, _ yaml: YAMLNode, _ cases: [FailoverCase])
    -> Diagnostic?
  {
    guard let first = cases.first, let next = first.next, first.holder.base != .addressOwner else { return nil }
    let trackers = router.trackers.map(\.tracker).filter(first.tracks)
    guard !trackers.isEmpty, !trackers.contains(where: first.canMove) else { return nil }
    let holder = first.holder
    var details = [
      "without failures, \(holder.name) has \(holder.priority) and holds the address; "
        + "\(next.name) is next with \(next.priority)"
    ]
    details += trackers.map { first.message(for: $0) }
    if trackers.count > 1, let left = first.priority(failed: Set(trackers)) {
      let all = trackers.count == 2 ? "both" : "all \(trackers.count)"
      details.append(
        "\(all) fail on \(holder.name): \(holder.priority) → \(left), "
          + "and \(next.name) (\(next.priority)) still does not take over")
    }
    return warning(
      router, "as written, no failure of a check can move the address", at: yaml["track"]?.keyPosition,
      details: details, hint: hint(for: trackers, in: router))
  }

  /// A warning if there is a node from which `tracker` cannot move the address.
  private func warningIfStuck(
    _ tracker: TrackerName, in router: VirtualRouterEntry, _ yaml: YAMLNode, _ cases: [FailoverCase]
  ) -> Diagnostic? {
    let stuck = cases.compactMap { failover in failover.whyStuck(tracker).map { (failover: failover, cause: $0) } }
    guard let first = stuck.first?.failover else { return nil }
    let stuckAtNext = stuck.map(\.failover).filter { !$0.canMove(tracker) }
    let problem =
      if stuckAtNext.count == cases.count(where: { $0.next != nil }) {
        "the weight of '\(tracker)' is too small to ever move the address"
      } else if let failover = stuckAtNext.first {
        "a failure of '\(tracker)' on \(failover.holder.name) cannot move the address"
      } else {
        "a failure of '\(tracker)' on \(first.holder.name) cannot move the address to every standby"
      }
    let weight = root["trackers"]?[tracker.rawValue]?["weight"]
    let place = weight ?? yaml["track"]?.elements.first { $0.text == tracker.rawValue }
    let suffix = router.trackers.count > 1 ? ", whatever else fails" : ""
    let details = stuck.map { $0.cause + suffix }
    return warning(router, problem, at: place?.position, details: details, hint: hint(for: [tracker], in: router))
  }

  /// With `failover: true`, one warning about all trackers whose failure costs less than two demotion steps.
  private func warningIfFailureOutranksDemotion(
    _ router: VirtualRouterEntry, _ yaml: YAMLNode, _ cases: [FailoverCase]
  ) -> Diagnostic? {
    guard let step = router.demotionStep, cluster.obstacleToDemotion(in: router) == nil else { return nil }
    let minPenalty = -router.automaticWeight
    let tooSmall = router.trackers.filter { tracked in
      abs(tracked.weight) < minPenalty && cases.contains { $0.appliesWeight(of: tracked.tracker) }
    }
    guard !tooSmall.isEmpty else { return nil }
    let rule = "a demotion lowers the priority by \(step), so a failed check must lower it by at least \(minPenalty)"
    let weights = tooSmall.map { "the weight of \($0.tracker) is \($0.weight)" }
    return warning(
      router, "a demoted node may not be able to replace a holder with a failed check", at: yaml["track"]?.keyPosition,
      details: [rule] + weights, hint: hint(for: tooSmall.map(\.tracker), in: router))
  }

  /// Weights that work or, if there are none for these priorities, how to change the priorities.
  private func hint(for trackers: [TrackerName], in router: VirtualRouterEntry) -> String {
    let weights = trackers.map { tracker in (tracker, suggestions[tracker] ?? -1) }
    guard works(weights, in: router) else {
      return "leave 'priority' and 'weight' out everywhere: vipd then finds priorities and weights that work"
    }
    let list = weights.map { tracker, weight in "\(tracker) \(weight)" }.joined(separator: ", ")
    let numbers = weights.count == 1 ? "a weight that would work" : "weights that would work"
    let hasRoom = router.failuresUntilRankingBreaks(withAutomatic: trackers) == nil
    let leaveOut = hasRoom ? "'weight'" : "'priority' and 'weight'"
    return "\(numbers): \(list); or leave \(leaveOut) out, and vipd finds what works"
  }

  /// Whether each tracker with one of these weights moves the address by itself, from every node to each later one.
  private func works(_ weights: [(tracker: TrackerName, weight: Int)], in router: VirtualRouterEntry) -> Bool {
    guard weights.allSatisfy({ PriorityRules.weights.contains($0.weight) }) else { return false }
    var changed = router
    for index in changed.trackers.indices {
      guard let new = weights.first(where: { $0.tracker == changed.trackers[index].tracker }) else { continue }
      changed.trackers[index].weight = new.weight
    }
    return cluster.failoverCases(of: changed).allSatisfy { failover in
      guard let last = failover.standbys.last, failover.holder.base != .addressOwner else { return true }
      let trackers = weights.map(\.tracker).filter(failover.tracks)
      return trackers.compactMap { failover.priority(failed: [$0]) }.allSatisfy { $0 < last.priority }
    }
  }

  // MARK: The bounds of a priority

  /// A warning if positive weights lift different priorities to the same 254.
  private func warningIfTiedAtMaximum(_ router: VirtualRouterEntry, _ yaml: YAMLNode, _ cases: [FailoverCase])
    -> Diagnostic?
  {
    let ranking = cases.map(\.holder)
    for (one, other) in zip(ranking, ranking.dropFirst()) where one.priority == other.priority && one.base != other.base
    {
      let bonus = router.trackers.bonus
      return warning(
        router,
        "without failures, \(one.name) and \(other.name) both have \(one.priority), although their priorities differ",
        at: positionOfPriorities(of: yaml),
        details: [max(one.base, other.base), min(one.base, other.base)].map { base in
          "priority \(base) + weights of \(bonus) = \(Int(base.rawValue) + bonus); the maximum is 254"
        },
        hint: "use negative weights, or lower priorities")
    }
    return nil
  }

  /// A warning if automatic weights cannot rank nodes by their number of failed checks, because 1 is the lowest
  /// priority.
  private func warningIfRankingBreaks(_ router: VirtualRouterEntry, _ yaml: YAMLNode) -> Diagnostic? {
    guard let failures = router.failuresUntilRankingBreaks() else { return nil }
    return warning(
      router,
      "a node with \(counted(failures, "failed check")) may rank no lower than one with \(failures - 1)",
      at: positionOfPriorities(of: yaml),
      details: [
        "with the priorities \(router.contendingPriorities.map(\.description).joined(separator: ", ")) "
          + "a failed check must cost \(-router.automaticWeight), and a priority does not go below 1"
      ],
      hint: PriorityRules.areImplicit(in: cluster.nodes)
        ? "track fewer checks here (one script can run several), or give priorities that are closer together"
        : "use high priorities that are close together, such as 250, 240, 230 (the default)")
  }
}
