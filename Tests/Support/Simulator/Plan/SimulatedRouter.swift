// One virtual router with all its nodes in the simulation: what a fault or a repair does to the addresses. The tests compare `vipctl plan`,
// which only calculates, with this.

import Configuration
import NetworkTypes
import Plan
import VRRP

/// As `FailoverPrediction`, without the time that trackers need. It is simulated at several moments between two advertisements of the holder.
public struct SimulatedChange: Sendable, Hashable {
  public var after: [NodeName]
  public var movedAfter: ClosedRange<Duration>?
  public var noHolder: ClosedRange<Duration>?
}

public struct SimulatedRouter: Sendable {
  private let router: ClusterConfiguration.VirtualRouter
  private let configuration: ClusterConfiguration
  /// The cluster after its latest change has settled.
  private(set) var run: PlanRun
  /// The moments from which changes are simulated.
  private var starts: [PlanRun]

  /// Starts all nodes and waits until the election is over.
  /// - Parameters:
  ///   - failed: the trackers that are down from the start.
  ///   - holder: becomes Active before the other nodes start, and keeps the addresses unless another node preempts it.
  public init(
    _ router: ClusterConfiguration.VirtualRouter, in configuration: ClusterConfiguration,
    failed: [NodeName: Set<TrackerName>] = [:], holder: NodeName? = nil
  ) {
    self.router = router
    self.configuration = configuration
    run = PlanRun(router, in: configuration, failed: failed, holder: holder)
    starts = run.moments()
  }

  public var holder: NodeName? { names(run.holders).first }

  /// Simulates faults that happen to a node at the same time, or their repair, and continues from there.
  public mutating func apply(
    _ faults: [FailoverPlan.Fault], on node: NodeName, isRepair: Bool = false
  ) -> SimulatedChange {
    let runs = simulate(faults, on: node, isRepair: isRepair)
    let result = prediction(of: faults, on: node, isRepair: isRepair, runs)
    run = runs[0].run
    starts = run.moments()
    return result
  }

  /// - Returns: for each moment, when the change happened and how the run continued.
  private func simulate(
    _ faults: [FailoverPlan.Fault], on node: NodeName, isRepair: Bool
  ) -> [(begin: Instant, run: PlanRun)] {
    let others = configuration.participants(in: router).map(\.name).filter { $0 != node }
    return starts.reduce(into: []) { results, start in
      var run = start
      let begin = run.now
      for fault in faults { run.schedule(fault.event(on: node, others: others, isRepair: isRepair)) }
      if let first = results.first {
        // The first run shows how long it takes; the others need not be simulated for much longer.
        run.run(until: begin + max(first.run.lastChange - first.begin, .zero) + router.period * 5)
      } else {
        run.settle()
      }
      results.append((begin, run))
    }
  }

  private func prediction(
    of faults: [FailoverPlan.Fault], on node: NodeName, isRepair: Bool, _ runs: [(begin: Instant, run: PlanRun)]
  ) -> SimulatedChange {
    let before = holder
    let isPartition = faults == [.cutOff] && !isRepair
    // Clients are on the side of the other nodes, and cannot reach a node that is cut off.
    let unreachable = isPartition ? [node.rawValue] : []
    let after = names(runs[0].run.holders)
    let moved = runs.compactMap { begin, run in
      run.firstHeld(by: run.holders.filter { $0 != before?.rawValue }, since: begin).map { $0 - begin }
    }
    let outages = runs.map { begin, run in run.time(since: begin) { $0.allSatisfy(unreachable.contains) } }
    return SimulatedChange(after: after, movedAfter: moved.range, noHolder: after.isEmpty ? nil : outages.range)
  }

  func names(_ holders: [String]) -> [NodeName] { router.members.map(\.node).filter { holders.contains($0.rawValue) } }
}

extension FailoverPlan.Fault {
  fileprivate func event(on node: NodeName, others: [NodeName], isRepair: Bool) -> ExternalEvent {
    let name = node.rawValue
    switch self {
    case .trackerFails(let tracker): return .tracker(tracker.rawValue, on: name, isUp: isRepair)
    case .hostDies: return isRepair ? .start(name) : .crash(name)
    case .stopped: return isRepair ? .start(name) : .stop(name)
    case .linkCut: return isRepair ? .linkUp(name) : .linkDown(name)
    case .cutOff: return isRepair ? .heal : .partition([[name], others.map(\.rawValue)])
    }
  }
}

extension [Duration] {
  /// Nil if there are none.
  fileprivate var range: ClosedRange<Duration>? { self.min().flatMap { least in self.max().map { least...$0 } } }
}
