// Whole nodes with `when_cut_off: release` in the simulator, and which kernels have had the addresses.

import NetworkTypes
import RouterTypes
import Simulator
import VRRP

public struct QuorumCluster {
  public let names: [String]
  public private(set) var holders: Set<String> = []
  /// The time without a holder during the last ``play(_:for:)``.
  public private(set) var gap = Duration.zero
  public private(set) var violation: String?
  /// Events and transitions, to read after a failure.
  public private(set) var history: [Step] = []
  private var simulation: Simulation
  private let interval: AdvertisementInterval
  private let witness: Int?

  /// Starts the nodes n1, n2, … of the file, and waits for the first election.
  ///
  /// - Parameter spares: the number of further hosts, which are off.
  public init(
    count: Int = 3, spares: Int = 0, witness: Int? = nil, interval: AdvertisementInterval = .oneSecond, seed: UInt64 = 1
  ) {
    (self.interval, self.witness) = (interval, witness)
    names = (1...count + spares).map { "n\($0)" }
    let nodes = (1...count + spares).map {
      SimulatedCluster.NodeSetup(name: "n\($0)", virtualRouters: Self.file(Array(1...count), on: $0, witness, interval))
    }
    simulation = Simulation(SimulatedCluster(nodes: nodes), random: SplitMix64(seed: seed))
    play(names.prefix(count).map(ExternalEvent.start), for: .seconds(6))
  }

  /// One node reads a file with these nodes.
  public func reload(_ node: Int, with nodes: [Int]) -> ExternalEvent {
    .reload("n\(node)", Self.file(nodes, on: node, witness, interval))
  }

  public mutating func play(_ events: [ExternalEvent], for duration: Duration) {
    var last = simulation.now
    let end = last + duration
    for event in events { simulation.schedule(event, at: last) }
    gap = .zero
    while let step = simulation.next(until: end) {
      if holders.isEmpty { gap += step.time - last }
      last = step.time
      for event in step.trace { observe(event, at: step.time) }
    }
    if holders.isEmpty { gap += end - last }
  }

  public var transcript: String {
    history.map { "\($0.time.sinceBoot) \("\($0.trace[0])".prefix(200))" }.joined(separator: "\n")
  }

  private mutating func observe(_ event: TraceEvent, at time: Instant) {
    switch event {
    case .installed(let node, _, _): holders.insert(node)
    case .removed(let node, _, _), .expired(let node, _, _), .taken(let node, _, _), .incident(.crash(let node)):
      holders.remove(node)
    case .spinning(let node): violation = violation ?? "\(node) spins at \(time)"
    case .incident, .transition: break
    default: return
    }
    history.append(Step(time: time, trace: [event]))
    if holders.count > 1 { violation = violation ?? "\(holders.sorted()) have the address at \(time)" }
  }

  private static func file(
    _ nodes: [Int], on own: Int, _ witness: Int?, _ interval: AdvertisementInterval
  ) -> [VirtualRouterConfiguration] {
    guard nodes.contains(own) else { return [] }
    func address(_ node: Int) -> IPAddress { given(IPAddress("10.0.10.3\(node)")) }
    func priority(_ node: Int) -> Priority? { node == witness ? nil : Priority(clamping: 260 - 10 * node) }
    let peers = nodes.filter { $0 != own }.map {
      Peer(node: "n\($0)", address: address($0), healthyPriority: priority($0))
    }
    let family = FamilyConfiguration(
      localAddress: address(own), peers: peers, addresses: [VirtualAddress(given(InterfaceAddress("10.0.10.39/24")))])
    return [
      VirtualRouterConfiguration(
        name: "db", vrid: given(VRID(rawValue: 12)), settings: .simulated(keepsConnections: false),
        priority: priority(own) ?? .least, interval: interval,
        families: [family],
        trackers: [TrackerWeight(tracker: "db", weight: -50)],
        quorumRule: QuorumRule(
          voters: nodes.map { Voter(node: "n\($0)", address: address($0)) }, isWitness: own == witness))
    ]
  }
}

// MARK: - Random runs

extension QuorumCluster {
  /// Twenty random events, and then the repair of everything. After that, a node must hold the address without
  /// interruption.
  public static func drawn(seed: UInt64) -> QuorumCluster {
    var random = SplitMix64(seed: seed)
    let count = [3, 3, 4, 5][random.below(4)]
    var cluster = QuorumCluster(
      count: count, witness: random.below(3) == 0 ? 3 : nil, interval: random.below(2) == 0 ? .oneSecond : .oneSecond,
      seed: seed)
    for _ in 0..<20 {
      let longest = [5, 500, 6000][random.below(3)]
      cluster.play([cluster.drawEvent(&random)], for: random.duration(upTo: .milliseconds(longest)))
    }
    let repairs = cluster.names.flatMap { [.thaw($0), .linkUp($0), .start($0)] as [ExternalEvent] }
    cluster.play([.heal, .quality(LinkQuality())] + repairs, for: .seconds(12))
    // A vipd that was frozen has stopped only now.
    let files = (1...count).map { cluster.reload($0, with: Array(1...count)) }
    cluster.play(files + repairs + cluster.names.map(ExternalEvent.resume), for: .seconds(5))
    if cluster.holders.count != 1 { cluster.violation = cluster.violation ?? "no holder 5 s after the last fault" }
    cluster.play([], for: .seconds(4))
    if cluster.gap > .milliseconds(200) {
      cluster.violation = cluster.violation ?? "no holder for \(cluster.gap) in the end"
    }
    return cluster
  }

  private func drawEvent(_ random: inout SplitMix64) -> ExternalEvent {
    let (any, other) = (names[random.below(names.count)], names[random.below(names.count)])
    let node = random.below(2) == 0 ? holders.min() ?? any : any
    let side = names.filter { _ in random.below(2) == 0 }
    var late = LinkQuality()
    late.lossPerMille = 200
    late.duplicationPerMille = 200
    late.reorderingPerMille = 200
    late.reorderingDelay = .seconds(12)
    let without = names.count > 3 ? 2 + random.below(names.count) : 0
    let events: [ExternalEvent] = [
      .partition([side, names.filter { !side.contains($0) }]), .cut(from: node, to: other, nil),
      .cut(from: other, to: node, nil),
      .block(from: node, to: other), .heal, .heal, .quality(late), .quality(LinkQuality()), .crash(node), .kill(node),
      .stop(node),
      .start(any), .start(any), .start(any), .start(node), .freeze(node), .thaw(any), .thaw(node), .linkDown(node),
      .linkUp(any),
      .linkUp(any), .drain(node, isForced: side.count > 1), .resume(any), .move(any, to: other),
      .flush(node),
      .tracker("db", on: node, isUp: side.count > 1), .stall(node, .seconds(3)),
      reload(1 + random.below(names.count), with: (1...names.count).filter { $0 != without }),
    ]
    return events[random.below(events.count)]
  }
}
