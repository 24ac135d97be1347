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

/// One node's rule, and what happens to its vipd.
private struct AlertingNode {
  enum Condition: Equatable {
    case running, dead
    case stalled(since: Int)
  }

  var condition = Condition.running
  var rule = AlertRule()
  var hasUplink = true
  /// The number of messages that this run of vipd has delivered.
  var deliveries = 0

  mutating func resume(at second: Int) {
    if case .stalled(let since) = condition, .seconds(second - since) >= AlertRule.minStall { rule.recordStall() }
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
  private var lastMessage: (state: AlertState, author: Int)?

  init(seed: UInt64) { random = SplitMix64(seed: seed) }

  var isLastMessageTrue: Bool { lastMessage?.state == state }

  /// Whether a documented limit applies: a node is throttled, or the last message's author cannot correct it.
  var isExempt: Bool {
    if nodes.contains(where: { $0.deliveries >= 10 }) { return true }
    guard let lastMessage else { return false }
    let hasAuthorExited = nodes[lastMessage.author].deliveries == 0
    return hasAuthorExited
  }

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
        let keepsCounting = second > noticesAt[index] && nodes[index].rule.isCounting
        if second == noticesAt[index] || keepsCounting {
          let failure = nodes[index].rule.failure
          evaluate(state, on: index, isSender: isSender)
          if nodes[index].rule.failure != failure { noticesAt = nodes.map { _ in second + 1 } }
        }
        if nodes[index].rule.failure == nil { isSender = false }
      }
      second += 1
    }
  }

  private mutating func evaluate(_ state: AlertState, on index: Int, isSender: Bool) {
    let now = Instant(sinceBoot: .seconds(second))
    guard nodes[index].rule.evaluate(state, isSender: isSender, at: now) else { return }
    let isDelivered = nodes[index].hasUplink
    nodes[index].rule.finishDelivery(failure: isDelivered ? nil : "no route", at: now)
    guard isDelivered else { return }
    nodes[index].deliveries += 1
    lastMessage = (state, index)
  }
}
