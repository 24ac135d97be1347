// Predicts every fault of one virtual router, and warns of what the admin should change.

import Configuration
import VRRP

struct Planner {
  private let router: ClusterConfiguration.VirtualRouter
  private let participants: [NodeName]
  /// The virtual router without faults.
  private let predicted: PredictedRouter
  private var holder: NodeName? { predicted.holder }

  init(_ router: ClusterConfiguration.VirtualRouter, in configuration: ClusterConfiguration) {
    self.router = router
    participants = configuration.participants(in: router).map(\.name)
    predicted = PredictedRouter(router, in: configuration)
  }

  func plan(nodes: Set<NodeName>?) -> FailoverPlan.VirtualRouter {
    let rows = participants.filter { nodes?.contains($0) ?? true }.flatMap { node in
      var own = router.on(node)
      if !router.members.contains(where: { $0.node == node }) { own.trackers = [] }
      return FailoverPlan.Fault.all(of: own).map { fault in
        var run = predicted
        let prediction = run.apply([fault], on: node)
        return FailoverPlan.Row(
          fault: fault, node: node, prediction: prediction, warning: warning(fault, on: node, prediction.after))
      }
    }
    return FailoverPlan.VirtualRouter(
      name: router.name, addresses: router.addresses, interval: router.interval, holder: holder, rows: rows,
      chains: chains())
  }

  private func warning(
    _ fault: FailoverPlan.Fault, on node: NodeName, _ after: [NodeName]
  ) -> PlanWarning? {
    if after.isEmpty { return .noHolder }
    guard case .trackerFails(let tracker) = fault, node == holder, after == [node] else { return nil }
    guard let failover = predicted.cases.first(where: { $0.holder.name == node }), failover.next != nil,
      failover.holder.base != .addressOwner
    else { return nil }
    return failover.canMove(tracker) ? nil : .neverMoves
  }
}

// MARK: - One failure after another

extension Planner {
  private func chains() -> [FailoverPlan.Chain] {
    let trackers = router.trackers.map(\.tracker)
    guard holder != nil, router.members.count > 1 else { return [] }
    return trackers.flatMap { first in trackers.map { chain(first, then: $0) } }.filter { chain in
      chain.failures.allSatisfy { failure in router.on(failure.node).trackers.contains { $0.tracker == failure.tracker }
      }
    }
  }

  private func chain(_ first: TrackerName, then second: TrackerName) -> FailoverPlan.Chain {
    var run = predicted
    var chain = FailoverPlan.Chain(failures: [], holders: [holder])
    var tracker = first
    while let holder = chain.holders.last ?? nil, !chain.failures.contains(where: { $0.node == holder }) {
      chain.failures.append(FailoverPlan.Chain.Failure(tracker: tracker, node: holder))
      let next = run.apply([.trackerFails(tracker)], on: holder).after.first
      chain.holders.append(next)
      if next == holder { break }
      tracker = second
    }
    chain.warning = warning(chain)
    return chain
  }

  /// If the first failure does not move the addresses, its row has the warning.
  private func warning(_ chain: FailoverPlan.Chain) -> PlanWarning? {
    guard let last = chain.holders.last, let holder = last else { return .noHolder }
    let failed = Set(chain.failures.map(\.node))
    let hasMoved = chain.failures.count > 1
    let hasHealthier = router.members.contains { !failed.contains($0.node) }
    return hasMoved && failed.contains(holder) && hasHealthier ? .unhealthyHolder : nil
  }
}
