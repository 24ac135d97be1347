// One virtual router with all its nodes in the simulation: predicts what a fault or a repair does to the addresses.
// `vipctl plan` prints these predictions; `Packaging/rehearse` compares its measurements with them.

import Configuration
import NetworkTypes
import VRRP

/// What a change does to the addresses. It is simulated at several moments between two advertisements of the holder, since
/// the outage depends on the moment: times are the minimum and the maximum.
public struct FailoverPrediction: Sendable, Hashable {
  public var before: NodeName?
  /// The nodes that hold the addresses in the end: none, one, or one on each side while a node is cut off.
  public var after: [NodeName]
  /// From the change until the new holder has the addresses, the trackers' detection included; nil if no other node takes
  /// over.
  public var movedAfter: ClosedRange<Duration>?
  /// How long no node held the addresses where clients reach them: not on a node that is cut off. Nil if it does not end.
  public var noHolder: ClosedRange<Duration>?
  /// How long two nodes held the addresses although they can reach each other: after a partition, once it is healed.
  public var splitBrain: ClosedRange<Duration>
  /// How long it takes until vipd notices; nil for what no tracker reports.
  public var detection: ClosedRange<Duration>?
  public var reason: String

  public var isMove: Bool { after != [before].compactMap(\.self) }
}

public struct SimulatedRouter: Sendable {
  private let router: ClusterConfiguration.VirtualRouter
  private let configuration: ClusterConfiguration
  let cases: [FailoverCase]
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
    cases = configuration.failoverCases(of: router)
    run = PlanRun(router, in: configuration, failed: failed, holder: holder)
    starts = run.moments()
  }

  public var holder: NodeName? { names(run.holders).first }

  /// Simulates faults that happen to a node at the same time, or their repair, and continues from there.
  public mutating func apply(
    _ faults: [FailoverPlan.Fault], on node: NodeName, isRepair: Bool = false
  ) -> FailoverPrediction {
    let runs = simulate(faults, on: node, isRepair: isRepair)
    let result = prediction(of: faults, on: node, isRepair: isRepair, runs)
    run = runs[0].run
    starts = run.moments()
    return result
  }

  /// Simulates one fault, without continuing from there.
  func prediction(of fault: FailoverPlan.Fault, on node: NodeName) -> FailoverPrediction {
    prediction(of: [fault], on: node, isRepair: false, simulate([fault], on: node, isRepair: false))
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
  ) -> FailoverPrediction {
    let before = holder
    let isPartition = faults == [.cutOff] && !isRepair
    // Clients are on the side of the other nodes, and cannot reach a node that is cut off.
    let unreachable = isPartition ? [node.rawValue] : []
    let after = names(runs[0].run.holders)
    let detection = detection(of: faults, isRepair: isRepair)
    let moved = runs.compactMap { begin, run in
      run.firstHeld(by: run.holders.filter { $0 != before?.rawValue }, since: begin).map { $0 - begin }
    }
    return FailoverPrediction(
      before: before, after: after,
      movedAfter: moved.range.map { range in
        range.lowerBound + (detection?.lowerBound ?? .zero)...range.upperBound + (detection?.upperBound ?? .zero)
      },
      noHolder: after.isEmpty
        ? nil : runs.map { begin, run in run.time(since: begin) { $0.allSatisfy(unreachable.contains) } }.range,
      splitBrain: runs.map { begin, run in
        let during = isPartition && !router.needsMajority ? .zero : run.time(since: begin) { $0.count > 1 }
        return isPartition ? during + splitBrainAfterHealing(run) : during
      }.range ?? .zero ... .zero,
      detection: detection,
      reason: PlanReason(cases: cases, holder: before, takeovers: runs[0].run.takeovers)
        .message(for: faults, on: node, isRepair: isRepair, after: after))
  }

  /// While a node is cut off, the two holders cannot reach each other. This is how long both remain when they can.
  private func splitBrainAfterHealing(_ run: PlanRun) -> Duration {
    var healed = run
    healed.schedule(.heal)
    healed.run(until: run.now + router.interval.duration * 5)
    return healed.time(since: run.now) { $0.count > 1 }
  }

  /// Processes are reported immediately, other checks fail when they run next; then a number of results in a row is needed.
  /// A check that hangs takes its timeout longer, and a lost Swarm quorum its grace period.
  private func detection(of faults: [FailoverPlan.Fault], isRepair: Bool) -> ClosedRange<Duration>? {
    let times = faults.flatMap { fault -> [TrackerName] in
      switch fault {
      case .trackerFails(let tracker): [tracker]
      // A vipd that was started waits for the first results of all trackers.
      case .hostDies, .stopped: isRepair ? router.trackers.map(\.tracker) : []
      case .linkCut, .cutOff: []
      }
    }.compactMap(configuration.tracker(named:)).map { tracker in
      let least = tracker.interval * ((isRepair ? tracker.rise : tracker.fall) - 1)
      return (least, tracker.kind.reportsImmediately ? least : least + tracker.interval)
    }
    guard let least = times.map(\.0).min(), let most = times.map(\.1).max() else { return nil }
    return least...most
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
