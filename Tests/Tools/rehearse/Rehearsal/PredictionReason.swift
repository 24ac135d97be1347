import Configuration
import Testbed
import VRRP

/// Why the addresses moved or stayed, in one line.
struct PredictionReason {
  let cases: [FailoverCase]
  /// Before the change.
  let holder: NodeName?

  func message(
    for faults: [PredictedRouter.Change], on node: NodeName, isRepair: Bool, successor: NodeName?
  ) -> String {
    var failed: Set<TrackerName> = []
    for case .trackerFails(let tracker) in faults where !isRepair { failed.insert(tracker) }
    guard let successor else {
      return failed.isEmpty ? "no other node is left" : "\(node) does not participate, and no other node is left"
    }
    let change = failed.isEmpty ? "" : "\(node): \(change(failed, on: node)); "
    if successor != holder { return change + takeover(by: successor, after: isRepair ? [] : faults) }
    if isRepair { return "\(successor) keeps the addresses" }
    if node != holder { return "\(node) does not hold them" }
    return failed.isEmpty ? "no other node is left" : stays(despite: failed, on: node)
  }

  private func takeover(by successor: NodeName, after faults: [PredictedRouter.Change]) -> String {
    guard let holder else { return "\(successor) receives no advertisements" }
    if faults.contains(where: \.isSilent) { return "\(successor) receives nothing from \(holder)" }
    return faults == [.node(.stop)]
      ? "it asks for a successor, and \(successor) takes over" : "\(successor) (\(priority(successor))) takes over"
  }

  private func stays(despite failed: Set<TrackerName>, on node: NodeName) -> String {
    let change = change(failed, on: node)
    guard let failover = failover(from: node), let next = failover.next else {
      return "\(change); no other node is left"
    }
    if failover.holder.base == .addressOwner { return "it owns the addresses: checks do not count" }
    let comparison = "\(change), not below \(next.name) (\(next.priority))"
    return comparison
      + (failed.contains(where: failover.canMove) ? "; moves only if more fails" : ", whatever else fails")
  }

  private func change(_ failed: Set<TrackerName>, on node: NodeName) -> String {
    let left = failover(from: node)?.priority(failed: failed)
    return left.map { "\(priority(node)) → \($0)" } ?? "does not participate"
  }

  private func priority(_ node: NodeName) -> String { failover(from: node).map { "\($0.holder.priority)" } ?? "?" }

  private func failover(from node: NodeName) -> FailoverCase? { cases.first { $0.holder.name == node } }
}
