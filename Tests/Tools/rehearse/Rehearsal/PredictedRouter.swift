import Configuration
import Failover
import NetworkTypes
import RouterTypes
import Testbed
import VRRP

/// What a change does to the addresses. The outage depends on the moment between two advertisements, so times are
/// ranges. They leave out the latency of the network.
struct FailoverPrediction: Sendable, Hashable {
  var before: NodeName?
  /// The node that holds the addresses in the end.
  var after: NodeName?
  /// From the change until the new holder has the addresses, the trackers' detection included; nil if no other node
  /// takes over.
  var movedAfter: ClosedRange<Duration>?
  /// How long no node held the addresses where clients reach them: not on a node that is cut off. Nil if it does not
  /// end.
  var noHolder: ClosedRange<Duration>?
  /// How long it takes until vipd notices; nil for what no tracker reports.
  var detection: ClosedRange<Duration>?
  var reason: String

  var isMove: Bool { after != before }
}

/// Predicts what a fault or a repair does to the addresses of one virtual router. The rehearsal compares its
/// measurements with that.
///
/// Where the addresses go is the answer of `successor(of:among:)`, which the holder itself asks. A holder that runs
/// names its successor at once. After silence, the RFC's Active_Down_Interval passes.
struct PredictedRouter: Sendable {
  enum Change: Sendable, Hashable {
    case trackerFails(TrackerName)
    case node(Fault)
  }

  private let router: ClusterConfiguration.VirtualRouterEntry
  private let configuration: ClusterConfiguration
  let cases: [FailoverCase]
  /// That of each node which can hold the addresses.
  private let views: [NodeName: VirtualRouterConfiguration]
  private var faults: [NodeName: Set<Change>]
  /// The holder that clients reach.
  private(set) var holder: NodeName?

  private static let noTime = Duration.zero ... .zero

  /// A cluster whose first election is over.
  ///
  /// - Parameters:
  ///   - failed: the trackers that are down from the start.
  ///   - holder: keeps the addresses unless another node preempts it. Default: the best node.
  init(
    _ router: ClusterConfiguration.VirtualRouterEntry, in configuration: ClusterConfiguration,
    failed: [NodeName: Set<TrackerName>] = [:],
    holder: NodeName? = nil
  ) {
    self.router = router
    self.configuration = configuration
    cases = configuration.failoverCases(of: router)
    views = router.candidates.reduce(into: [:]) { views, candidate in
      views[candidate.node] = configuration.virtualRouters(for: candidate.node).first { $0.vrid == router.vrid }
    }
    faults = failed.mapValues { trackers in Set(trackers.map(Change.trackerFails)) }
    self.holder = settledHolder(after: holder)
  }

  /// Predicts faults that happen to a node at the same time, or their repair, and continues from there. A repair is
  /// that of the node's first failure: flap damping makes later ones wait longer.
  mutating func apply(_ changes: [Change], on node: NodeName, isRepair: Bool = false)
    -> FailoverPrediction
  {
    let before = holder
    if isRepair { faults[node]?.subtract(changes) } else { faults[node, default: []].formUnion(changes) }
    let isSilent = !isRepair && node == before && !isReachable(node) && changes.contains(where: \.isSilent)
    holder = settledHolder(after: holder)

    let detection = detection(of: changes, isRepair: isRepair)
    let outage = isSilent ? holder.map(silence) : Self.noTime
    let wait = isRepair ? failbackTime(from: before, after: changes) : outage
    let hasNewHolder = holder != nil && holder != before
    return FailoverPrediction(
      before: before, after: holder,
      movedAfter: hasNewHolder ? wait.map { $0 + (detection ?? Self.noTime) } : nil,
      noHolder: holder == nil ? nil : before == nil ? wait : outage,
      detection: detection,
      reason: PredictionReason(cases: cases, holder: before).message(
        for: changes, on: node, isRepair: isRepair, successor: holder)
    )
  }

  // MARK: Where

  /// When every delay is over.
  private func settledHolder(after holder: NodeName?) -> NodeName? {
    let reachable = configuration.participants(in: router).map(\.name).filter(isReachable)
    var holder = holder.flatMap { reachable.contains($0) && fitness(of: $0).priority > 0 ? $0 : nil }
    // Each successor has a higher priority, so this ends.
    while let next = best(replacing: holder.map(fitness) ?? .absent, among: reachable) { holder = next }
    return holder
  }

  private func best(replacing holder: Fitness, among nodes: [NodeName]) -> NodeName? {
    let addresses = nodes.compactMap { node in views[node].map { (node: node, address: $0.families[0].primaryAddress) }
    }
    let candidates = addresses.map { Candidate(address: $0.address, fitness: fitness(of: $0.node)) }
    return successor(of: holder, among: candidates).flatMap { best in
      addresses.first { $0.address == best.address }?.node
    }
  }

  private func fitness(of node: NodeName) -> Fitness {
    guard let view = views[node] else { return .absent }
    let health = EffectivePriority(
      of: view.priority, weights: view.trackers, releasesWhenUnhealthy: view.releasesWhenUnhealthy
    ) { tracker in
      TrackerName(tracker).map { faults[node]?.contains(.trackerFails($0)) != true }
    }
    let failback: Fitness.Failback = view.preemption == .never && view.priority != .addressOwner ? .never : .atOnce
    return health.blocker == nil ? Fitness(health.priority, of: view.healthyPriority, failback: failback) : .absent
  }

  /// Whether the other nodes receive this one. Without VRRP's link, they use the networks of the addresses.
  private func isReachable(_ node: NodeName) -> Bool {
    let own = faults[node] ?? []
    return own.isDisjoint(with: [.node(.hostCrash), .node(.stop)])
      && (!own.contains(.node(.linkDown)) || views[node]?.hasLinksOfItsOwn == true)
  }

  // MARK: When

  /// From the moment at which the holder falls silent until this node takes over. RFC 9568 §6.1
  private func silence(until node: NodeName) -> ClosedRange<Duration> {
    let priority = Priority(rawValue: fitness(of: node).priority) ?? .least
    let down = router.version.activeDownInterval(of: priority, at: router.interval)
    return down - router.interval.duration...down
  }

  private func failbackTime(from before: NodeName?, after repairs: [Change]) -> ClosedRange<Duration>? {
    guard let holder else { return nil }
    guard let before else { return silence(until: holder).upperBound...silence(until: holder).upperBound }
    let waits = fitness(of: holder).penalty >= fitness(of: before).penalty && views[holder]?.priority != .addressOwner
    guard waits else { return Self.noTime }
    let rejoinsSwarm: Bool = repairs.contains { repair in
      guard case .trackerFails(let name) = repair, case .swarm? = configuration.tracker(named: name)?.kind else {
        return false
      }
      return router.trackers.contains { $0.tracker == name }
    }
    let delay: Duration = rejoinsSwarm ? router.preemption.rejoinDelay : router.preemption.delay
    return delay...delay
  }

  /// Processes are reported immediately, other checks fail when they run next; then a number of results in a row is
  /// needed. A check that hangs takes its timeout longer, and a lost Swarm quorum its grace period.
  private func detection(of faults: [Change], isRepair: Bool) -> ClosedRange<Duration>? {
    let times = faults.flatMap { fault -> [TrackerName] in
      switch fault {
      case .trackerFails(let tracker): [tracker]
      // A vipd that was started waits for the first results of all trackers.
      case .node(.hostCrash), .node(.stop): isRepair ? router.trackers.map(\.tracker) : []
      case .node: []
      }
    }.compactMap(configuration.tracker(named:)).map { tracker -> (Duration, Duration) in
      let least = tracker.interval * ((isRepair ? tracker.rise : tracker.fall) - 1)
      switch tracker.kind {
      // These kinds notice a change immediately, and the others at their next check.
      case .process, .unit, .file, .interface: return (least, least)
      case .script, .http, .tcp, .docker, .swarm: return (least, least + tracker.interval)
      }
    }
    guard let least = times.map(\.0).min(), let most = times.map(\.1).max() else { return nil }
    return least...most
  }
}

extension PredictedRouter.Change {
  /// Whether the other nodes learn of it only because nothing arrives.
  var isSilent: Bool { [.node(.hostCrash), .node(.linkDown)].contains(self) }
}

extension VirtualRouterConfiguration {
  /// Whether all addresses are on other interfaces than VRRP.
  fileprivate var hasLinksOfItsOwn: Bool {
    families.allSatisfy { family in
      family.addresses.allSatisfy { virtual in
        virtual.interface.map { $0 != family.interface && !virtual.address.network(contains: family.localAddress) }
          ?? virtual.address.ip.isLinkLocal
      }
    } && addresses.contains { $0.interface != nil }
  }
}

private func + (one: ClosedRange<Duration>, other: ClosedRange<Duration>) -> ClosedRange<Duration> {
  one.lowerBound + other.lowerBound...one.upperBound + other.upperBound
}
