// One virtual router in a simulated cluster, and which nodes held its addresses when. A value: each copy can be given
// another fault.

import Configuration
import NetworkTypes
import VRRP

struct PlanRun: Sendable {
  /// From `begin` until the next period, these nodes held the addresses.
  struct Period: Sendable {
    var begin: Instant
    var holders: [String]
  }

  /// In order of time. Not empty.
  private(set) var periods = [Period(begin: Instant(sinceBoot: .zero), holders: [])]
  private var simulation: Simulation
  private let router: ClusterConfiguration.VirtualRouter

  /// Starts all nodes and waits until the election is over. See ``SimulatedRouter``.
  init(
    _ router: ClusterConfiguration.VirtualRouter, in configuration: ClusterConfiguration,
    failed: [NodeName: Set<TrackerName>], holder: NodeName?
  ) {
    self.router = router
    let cluster = SimulatedCluster(router, of: configuration)
    // A clean network draws no random numbers, so the seed does not matter.
    simulation = Simulation(cluster, random: SplitMix64(seed: 1))
    for member in router.members {
      for tracker in failed[member.node] ?? [] {
        schedule(.tracker(tracker.rawValue, on: member.node.rawValue, isUp: false))
      }
    }
    if let holder {
      if router.needsMajority { elect(holder.rawValue, in: cluster) }
      schedule(.start(holder.rawValue))
      settle()
    }
    for node in cluster.nodes where node.name != holder?.rawValue { schedule(.start(node.name)) }
    settle()
  }

  /// A node that is alone gets no majority, so the others start too, and are drained until it has one.
  private mutating func elect(_ holder: String, in cluster: SimulatedCluster) {
    let others = cluster.nodes.map(\.name).filter { $0 != holder }
    for node in cluster.nodes { schedule(.start(node.name)) }
    for other in others { schedule(.drain(other, isForced: true)) }
    settle()
    for other in others { schedule(.resume(other)) }
  }

  var now: Instant { simulation.now }
  var holders: [String] { periods.last?.holders ?? [] }
  var lastChange: Instant { periods.last?.begin ?? now }

  mutating func schedule(_ event: ExternalEvent) { simulation.schedule(event, at: now) }

  /// Runs until every election that an event can cause is over.
  ///
  /// In the worst case, a holder with a low priority fails (Active_Down_Interval: less than four intervals), and a node that is
  /// not the best takes over and advertises (one interval). After the delay of `preempt: {after: …}`, it advertises again (one
  /// interval), and the best node replaces it after Skew_Time (less than one interval).
  mutating func settle() {
    var delay = router.preemption.delay
    // After its link is back, a Backup waits 3 s for the advertisement of a holder whose addresses are on another link.
    if router.addresses.contains(where: { $0.interface != nil }) { delay = max(delay, .seconds(3)) }
    delay = max(delay, router.provisionalTime)
    if let term = router.term { delay += term + .seconds(2) }
    run(until: now + router.interval.duration * 7 + delay + LinkQuality().latency * 4)
  }

  mutating func run(until end: Instant) {
    while let step = simulation.next(until: end) { record(step) }
  }

  /// This run at twelve moments between two advertisements of the holder: the first just after one, the last just before
  /// the next, where the extremes are.
  func moments() -> [PlanRun] {
    var run = self
    if let holder = holders.first { run.runToAdvertisement(of: holder, limit: now + router.interval.duration * 2) }
    let margin = Duration.microseconds(1)
    let step = (router.period - margin * 2) / 11
    let begin = run.now + margin
    return (0..<12).map { number in
      run.run(until: begin + step * number)
      return run
    }
  }

  /// Runs until this node has just sent an advertisement, or until `limit`.
  mutating func runToAdvertisement(of node: String, limit: Instant) {
    while let step = simulation.next(until: limit) {
      record(step)
      let hasSent = step.trace.contains { event in
        if case .sent(let sending) = event { sending.sender == node } else { false }
      }
      if hasSent { return }
    }
  }

  private mutating func record(_ step: Step) {
    let holders = simulation.holders(of: router.vrid)
    guard self.holders != holders else { return }
    if periods.last?.begin == step.time { periods.removeLast() }
    periods.append(Period(begin: step.time, holders: holders))
  }

  /// How long, from `begin` until now, the holders met a condition.
  func time(since begin: Instant, where condition: ([String]) -> Bool) -> Duration {
    let ends = periods.dropFirst().map(\.begin) + [now]
    return zip(periods, ends).filter { condition($0.0.holders) }
      .map { max($0.1 - max($0.0.begin, begin), .zero) }
      .reduce(.zero, +)
  }

  /// When one of these nodes first held the addresses, at or after `begin`.
  func firstHeld(by nodes: [String], since begin: Instant) -> Instant? {
    periods.first { $0.begin >= begin && !$0.holders.filter(nodes.contains).isEmpty }?.begin
  }
}

extension ClusterConfiguration.VirtualRouter {
  /// The time after which a holder repeats what it sends. It asks for a majority twice a second.
  var period: Duration { needsMajority ? max(interval.duration, .milliseconds(500)) : interval.duration }
}
