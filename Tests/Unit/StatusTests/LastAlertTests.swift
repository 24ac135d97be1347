import NetworkTypes
import ProblemTypes
import Simulator
import Testing

@testable import Status

/// The promise of `alerts`, for three nodes' rules and random faults in virtual time.
struct LastAlertTests {
  @Test("After a quiet period, the last message is true")
  func lastMessage() {
    let seeds: ClosedRange<UInt64> = 1...1000
    var exempt = 0
    for seed in seeds {
      var cluster = AlertingCluster(seed: seed)
      cluster.runFaultsAndQuietPeriod()
      if cluster.isExempt {
        exempt += 1
      } else {
        #expect(cluster.isLastMessageTrue, "seed \(seed)")
      }
    }
    #expect(exempt < seeds.count / 20)
  }
}

/// One node's rules, and what happens to its vipd.
private struct AlertingNode {
  enum Condition: Equatable {
    case running, dead
    case stalled(since: Int)
  }

  static let receiver = AlertRules.Receiver(digest: "a", cluster: "web", destination: "phone")

  var condition: Condition
  var rules = AlertRules()
  var hasUplink = true

  init(condition: Condition = .running) {
    self.condition = condition
    rules.use([Self.receiver])
  }

  mutating func resume(at second: Int) {
    if case .stalled(let since) = condition, .seconds(second - since) >= AlertRule.minStall { rules.recordStall() }
    condition = .running
  }
}

/// Three nodes that send to one receiver, in steps of a second.
private struct AlertingCluster {
  /// Each possible state, by the service's fault (none, a warning, an outage), and by a bit mask of the absent nodes.
  private static let states: [[AlertState]] = [nil, Problem.Severity.warning, .critical].map { severity in
    (0..<8).map { absent in
      var peer = report(priority: 150)
      if let severity { peer.report.health.problems.append(Problem(.tracker, severity: severity, "")) }
      if absent != 0 { peer.report.health.problems.append(Problem(.silentNode, subject: "\(absent)", "")) }
      return AlertState(clusterView(swarm1(), reports: ["swarm2": peer, "swarm3": report(priority: 100)]))
    }
  }

  private var random: SplitMix64
  private var nodes = Array(repeating: AlertingNode(), count: 3)
  private var serviceFault = 0
  private var second = 0
  private var lastMessage: AlertState?

  init(seed: UInt64) { random = SplitMix64(seed: seed) }

  var isLastMessageTrue: Bool { lastMessage == state }

  /// Whether a documented limit applies: a node is throttled.
  var isExempt: Bool { nodes.contains { $0.rules.lastAlert?.deliveries ?? 0 >= 10 } }

  private var state: AlertState {
    let absent = nodes.indices.filter { nodes[$0].condition != .running }
    return Self.states[serviceFault][absent.reduce(0) { mask, index in mask | 1 << index }]
  }

  mutating func runFaultsAndQuietPeriod() {
    run(for: 20)
    for _ in 0..<3 { runNodeFault() }
    // A fault of the service that is near the length at which it is reported.
    let lastingFault = exchange(&serviceFault, with: random.below(3))
    run(for: 1 + random.below(20))
    serviceFault = lastingFault
    for index in nodes.indices {
      nodes[index].hasUplink = true
      if nodes[index].condition != .dead { nodes[index].resume(at: second) }
    }
    run(for: 50)
  }

  /// Begins a fault of one node, and usually ends it. One node always stays alive.
  private mutating func runNodeFault() {
    let running = nodes.indices.filter { nodes[$0].condition == .running }
    let index = random.below(2) == 0 ? running[0] : random.one(of: running)
    switch random.below(4) {
    case 0: nodes[index] = AlertingNode(condition: .dead)
    case 1: nodes[index].hasUplink = false
    default: nodes[index].condition = .stalled(since: second)
    }
    if random.below(3) == 0 { serviceFault = random.below(3) }
    run(for: random.below(35))

    let isLasting = running.count > 1 && random.below(5) == 0
    if isLasting { return }
    nodes[index].hasUplink = true
    nodes[index].resume(at: second)
    run(for: 1 + random.below(20))
  }

  /// Like the daemon, a node evaluates its rule only after a change, and while the rule is counting. It notices a
  /// change up to a second late.
  private mutating func run(for seconds: Int) {
    let state = state
    var noticesAt = nodes.map { _ in second + random.below(2) }
    for _ in 0..<seconds {
      var isSender = true
      for index in nodes.indices where nodes[index].condition == .running {
        let keepsCounting = second > noticesAt[index] && nodes[index].rules.isCounting
        if second == noticesAt[index] || keepsCounting {
          let reported = (nodes[index].rules.problems, nodes[index].rules.lastAlert)
          evaluate(state, on: index, isSender: isSender)
          let hasNews = reported != (nodes[index].rules.problems, nodes[index].rules.lastAlert)
          if hasNews { noticesAt = nodes.indices.map { $0 > index ? second : second + 1 } }
        }
        if nodes[index].rules.problems.isEmpty { isSender = false }
      }
      second += 1
    }
  }

  private mutating func evaluate(_ state: AlertState, on index: Int, isSender: Bool) {
    let now = Instant(sinceBoot: .seconds(second))
    var peers = PeerAlerts()
    for other in 0..<index where nodes[other].condition == .running {
      peers.earlier["\(other)"] = nodes[other].rules.lastAlert
    }
    for other in nodes.indices.dropFirst(index + 1) { peers.later["\(other)"] = nodes[other].rules.lastAlert }
    guard nodes[index].rules.evaluate(state, isSender: isSender, peers: peers, at: now) == [0] else { return }
    let failure = nodes[index].hasUplink ? nil : "no route"
    _ = nodes[index].rules.finishDelivery(to: AlertingNode.receiver, failure: failure, retryAfter: .zero, at: now)
    if failure == nil { lastMessage = state }
  }
}
