import TextOutput

/// Decides the steps of `vipctl apply` after the trial: it installs the file on one node at a time, and then either
/// commits it on all nodes, or restores all of them. It is a value without a clock or I/O.
struct Rollout: Sendable {
  /// For how long no node must reach an address before that is clear evidence.
  static let maxUnreachableTime: Duration = .seconds(8)
  /// The nodes need this long to see that the holder has a new address, and to probe that one too.
  static let timeBeforeRecheck: Duration = .milliseconds(1500)

  /// What the caller must do next.
  enum Step: Sendable, Equatable {
    case install(on: String)
    case observe([String], recheck: Bool)
    /// On all nodes at once, so that a kill is unlikely to come between.
    case commit(on: [String])
    case restore(on: String)
    case end
  }

  /// How a step has ended.
  enum Outcome: Sendable {
    case done
    /// The vipd of each observed node that runs one.
    case observed([String: DaemonState])
    case failed(String)
  }

  private enum Phase {
    case installing
    case settlingNode
    case settlingCluster(hasRechecked: Bool)
    case committing, restoring
  }

  /// Why the file is not on all nodes; nil while nothing has failed.
  private(set) var failure: String?
  private var messages: [String] = []
  private var phase: Phase = .installing
  private var phaseBegin: Duration = .zero
  /// The nodes that the phase has yet to handle, the present one first.
  private var queue: [ApplyNode]
  private var touched: [ApplyNode] = []
  private var unreachableSince: Duration?
  private var isRecheckDue: Bool = false

  private let nodes: [ApplyNode]
  private let digest: String
  private let isForced: Bool
  private let timeout: Duration

  /// - Parameter nodes: in the order in which they change.
  init(_ nodes: [ApplyNode], digest: String, isForced: Bool, timeout: Duration) {
    self.nodes = nodes
    self.digest = digest
    self.isForced = isForced
    self.timeout = timeout
    queue = nodes.filter(\.needsChange)
  }

  var step: Step {
    switch (phase, queue.first) {
    case (.settlingCluster, _): .observe(nodes.map(\.name), recheck: isRecheckDue)
    case (_, nil): .end
    case (.installing, let node?): .install(on: node.name)
    case (.settlingNode, let node?):
      .observe(node.leftRouters.isEmpty ? [node.name] : nodes.map(\.name), recheck: false)
    case (.committing, _): .commit(on: queue.map(\.name))
    case (.restoring, let node?): .restore(on: node.name)
    }
  }

  /// Removes and returns the lines for the admin.
  mutating func takeMessages() -> [String] { exchange(&messages, with: []) }

  /// Rolls back, unless it is too late for that.
  mutating func interrupt() {
    switch phase {
    case .installing, .settlingNode, .settlingCluster: rollBack(because: "interrupted")
    case .committing, .restoring: break
    }
  }

  /// Records how ``step`` has ended.
  ///
  /// - Parameter now: the time since any fixed moment.
  mutating func record(_ outcome: Outcome, at now: Duration) {
    if case .installing = phase { touched.append(queue[0]) }
    switch (phase, outcome) {
    case (.restoring, .failed(let cause)):
      messages.append("The rollback has failed on \(cause)")
      queue.removeFirst()
    case (.committing, .failed(let cause)):
      // Other nodes can no longer go back. This one does so by itself, unless the commit has reached it.
      failure = cause
      messages.append(cause)
      queue = []
    case (_, .failed(let cause)): return rollBack(because: cause)
    case (.installing, _): return begin(.settlingNode, at: now)
    case (.settlingNode, .observed(let daemons)): return judgeNode(queue[0], daemons, at: now)
    case (.settlingCluster(let hasRechecked), .observed(let daemons)):
      return judgeCluster(daemons, hasRechecked: hasRechecked, at: now)
    case (.settlingNode, .done), (.settlingCluster, .done): return
    case (.committing, _): queue = []
    case (.restoring, _): queue.removeFirst()
    }
  }

  private mutating func begin(_ next: Phase, at now: Duration) {
    phase = next
    phaseBegin = now
    unreachableSince = nil
  }

  private mutating func rollBack(because cause: String) {
    failure = cause
    messages += [cause, "Rolling back."]
    phase = .restoring
    queue = touched.reversed()
  }

  private var viewsBefore: [DaemonState.Router] { nodes.flatMap { $0.before.daemon?.routers ?? [] } }

  private func views(in daemons: [String: DaemonState]) -> [DaemonState.Router] {
    nodes.flatMap { daemons[$0.name]?.routers ?? [] }
  }

  /// Why a node that ran vipd does not run the new file; nil if it does.
  private func fileObstacle(of node: ApplyNode, _ daemons: [String: DaemonState]) -> Settling.Obstacle? {
    guard node.before.daemon != nil, daemons[node.name]?.digest != digest else { return nil }
    return Settling.Obstacle(text: daemons[node.name] == nil ? "vipd is not running" : "vipd runs another file")
  }

  private mutating func judgeNode(_ node: ApplyNode, _ daemons: [String: DaemonState], at now: Duration) {
    let views: [DaemonState.Router] = views(in: daemons)
    // With --force, whatever is broken now counts as intended.
    var obstacle: Settling.Obstacle? =
      fileObstacle(of: node, daemons)
      ?? Settling.obstacle(afterDepartureOf: node, views: views, before: isForced ? views : viewsBefore)
    if obstacle == nil, !isForced, let daemon = daemons[node.name], let before = node.before.daemon {
      obstacle = Settling.obstacle(onNode: daemon, before: before)
    }
    guard isSettled(despite: obstacle, on: node.name, at: now) else { return }
    messages.append("\(node.name): applied")
    queue.removeFirst()
    begin(queue.isEmpty ? .settlingCluster(hasRechecked: false) : .installing, at: now)
  }

  private mutating func judgeCluster(_ daemons: [String: DaemonState], hasRechecked: Bool, at now: Duration) {
    let hasRechecked: Bool = hasRechecked || exchange(&isRecheckDue, with: false)
    phase = .settlingCluster(hasRechecked: hasRechecked)
    if let node = nodes.first(where: { fileObstacle(of: $0, daemons) != nil }) {
      _ = isSettled(despite: fileObstacle(of: node, daemons), on: node.name, at: now)
      return
    }
    let views: [DaemonState.Router] = views(in: daemons)
    if !isForced, !views.isEmpty {
      guard isSettled(despite: Settling.obstacle(in: views, before: viewsBefore), on: nil, at: now) else { return }
      guard hasRechecked else {
        isRecheckDue = now - phaseBegin >= Self.timeBeforeRecheck
        return
      }
      if let awaited = awaitedEvidence(daemons) {
        guard now - phaseBegin >= timeout else { return }
        messages.append("The cluster is not ready for maintenance yet: \(awaited)")
      }
    }
    phase = .committing
    queue = touched
  }

  /// What may still show a fault: a probe, or a failback. A degraded cluster cannot become ready.
  private func awaitedEvidence(_ daemons: [String: DaemonState]) -> String? {
    let members: [ApplyNode] = nodes.filter { daemons[$0.name]?.routers.isEmpty == false }
    let isComplete: Bool = nodes.allSatisfy { $0.before.daemon != nil || $0.role == .removed }
    let wasReady: Bool = isComplete && members.allSatisfy { $0.before.daemon?.isReady == true }
    return members.lazy.compactMap { node -> String? in
      guard let daemon = daemons[node.name] else { return nil }
      if !daemon.hasNewEvidence { return "the checks of \(node.name) have not all passed again yet" }
      if let router = daemon.routers.first(where: \.isInTransition) {
        return "\(router.name) has just moved, or its hooks still run"
      }
      return wasReady ? daemon.waitReason : nil
    }.first
  }

  /// Rolls back if the obstacle is clear evidence, or has outlasted the timeout.
  private mutating func isSettled(despite obstacle: Settling.Obstacle?, on node: String?, at now: Duration) -> Bool {
    unreachableSince = obstacle?.weight == .unreachable ? unreachableSince ?? now : nil
    guard let obstacle else { return true }
    let subject: String = node.map { "\($0): " } ?? ""
    if obstacle.weight == .failure || now - (unreachableSince ?? now) >= Self.maxUnreachableTime {
      rollBack(because: subject + obstacle.text)
    } else if now - phaseBegin >= timeout {
      rollBack(because: "\(subject)not settled after \(timeout.inWords): \(obstacle.text)")
    }
    return false
  }
}
