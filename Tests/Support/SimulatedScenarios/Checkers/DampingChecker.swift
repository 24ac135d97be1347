import NetworkTypes
import RouterTypes
import Simulator
import VRRP

/// Bounds the failback delay that a node claims, which the other checkers accept as an excuse.
///
/// It ends no later than the documented delay after the last event that can have changed the node's health, for as many
/// failures as the node can have had.
struct DampingChecker: Checker {
  /// How long after an event the delay may still begin: a switch port is on probation for 60 s, and a network is reviewed in 5.
  private static let detectionTime: Duration = .seconds(65)
  private static let rejoinDelay: Duration = .seconds(30)
  private static let minSecondDelay: Duration = .seconds(10)
  private static let maxDelay: Duration = .seconds(600)

  /// One for each delay that a node has claimed.
  private(set) var verdicts: Int = 0
  /// The most failures that each node can have had since its start.
  private var failures: [String: Int] = [:]
  /// When each node last got a result of a tracker.
  private var lastResults: [String: Instant] = [:]
  /// When an event last may have changed what any node knows of its networks.
  private var lastNetworkEvent = Instant(sinceBoot: .zero)

  mutating func observe(_ step: Step, _ model: ClusterModel) -> [String] {
    for event in step.trace { record(event, model) }
    var violations: [String] = []
    for case .noticed(let name, .damped(let ends)) in step.trace {
      guard let node = model[name] else { continue }
      let networkEnd: Instant = max(lastNetworkEvent, model.attackEnd, model.stalledUntil) + Self.detectionTime
      let begin: Instant = min(step.time, max(lastResults[name] ?? networkEnd, networkEnd))
      for (vrid, end) in ends {
        guard let router = node.configuration(of: vrid) else { continue }
        verdicts += 1
        guard end > begin + longestDelay(of: node, router.preemption) else { continue }
        violations.append("\(name), VRID \(vrid): puts off its failback for too long, until \(end.transcriptText)")
      }
    }
    return violations.sorted()
  }

  private mutating func record(_ event: TraceEvent, _ model: ClusterModel) {
    switch event {
    case .noticed(let name, .started): failures[name] = 0
    case .noticed(let name, .tracker(_, let isUp)):
      lastResults[name] = model.time
      if !isUp { failures[name, default: 0] += 1 }
    case .incident(let incident): record(incident, model)
    default: break
    }
  }

  private mutating func record(_ incident: ExternalEvent, _ model: ClusterModel) {
    switch incident {
    case .tracker, .fail, .drain, .resume, .move, .overrule, .route, .port, .spoofingFilter: return
    case .start, .stop, .heal, .linkUp, .on(_, .heal), .on(_, .linkUp), .firewall(_, false): break
    case .quality(let quality) where quality.isClean: break
    case .linkDown(let name), .firewall(let name, true): failures[name, default: 0] += 1
    default: for node in model.nodes { failures[node.name, default: 0] += 1 }
    }
    lastNetworkEvent = model.time
  }

  private func longestDelay(of node: NodeModel, _ preemption: Preemption) -> Duration {
    let first: Duration = max(preemption.delay, node.swarmChecks.isEmpty ? .zero : Self.rejoinDelay)
    let count: Int = failures[node.name, default: 0]
    guard count > 1 else { return first }
    let doubled: Duration = max(preemption.delay * 2, Self.minSecondDelay) * (1 << min(count - 2, 10))
    return max(first, min(doubled, Self.maxDelay))
  }
}
