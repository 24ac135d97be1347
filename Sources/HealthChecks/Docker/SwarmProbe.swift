// The tracker kind `swarm`: is this node a manager of a Swarm with a quorum? While a healthy Swarm elects a leader, its managers
// do not respond for up to 15 s. So signs of a lost quorum count only after the grace period.

import Configuration
import Glibc
import HTTPClient
import NetworkTypes
import Synchronization
import TextOutput

struct SwarmProbe: Probe {
  private let engine: Engine
  private var question: OpenQuestion<SwarmSnapshot>
  private var health: SwarmHealth
  private let progress = SwarmProgress()
  private var events: EngineEvents

  var changes: ChangeWatch? { events.watch }

  init(_ check: ClusterConfiguration.SwarmCheck, timeout: Duration, wasHealthy: Bool) {
    let engine = Engine(socket: check.socket)
    self.engine = engine
    events = EngineEvents(of: engine, filters: EngineEvents.none)
    health = SwarmHealth(gracePeriod: check.gracePeriod, wasHealthy: wasHealthy)
    // dockerd continues to process a request after its client has disconnected.
    question = OpenQuestion(timeout: timeout) { [progress] in Run { await SwarmSnapshot.look(at: engine, progress) } }
  }

  mutating func check() async -> CheckResult {
    let snapshot = await question.answer()
    events.renew(isHealthy: snapshot?.meaning == .healthy)
    return health.judge(snapshot ?? SwarmSnapshot(meaning: .unknown, words: silence(for: question.age)), at: .now())
  }

  mutating func stop() async { question.cancel() }

  private func silence(for age: Duration) -> String {
    guard progress.engineAnswered.load(ordering: .relaxed) else { return engine.silence(for: age) }
    return "dockerd has waited for the Swarm's managers for \(age.inWords) (no quorum, or an election)"
  }
}

/// What a tracker remembers from its requests.
final class SwarmProgress: Sendable {
  /// Whether dockerd has responded to the current check, so that only the Swarm's response is missing.
  let engineAnswered = Atomic(false)
  /// This node's ID in the Swarm, if the last check found a list of nodes. A node that joins again gets a new one.
  let nodeID = Mutex<String?>(nil)
}

/// The result of one check of the Swarm.
struct SwarmSnapshot: Sendable, Hashable {
  enum Meaning: Sendable, Hashable {
    case healthy
    /// This node is certainly not a working manager.
    case unhealthy
    /// No quorum, or an election.
    case doubtful
    /// There was no response.
    case unknown
  }
  var meaning: Meaning
  var words: String
}

/// Turns the results of successive checks into the tracker's result.
struct SwarmHealth: Sendable {
  let gracePeriod: Duration
  /// When the quorum became doubtful; nil if it is not.
  var doubtSince: Instant?
  /// Whether the node was healthy before that.
  var wasHealthy = false

  mutating func judge(_ snapshot: SwarmSnapshot, at now: Instant) -> CheckResult {
    switch snapshot.meaning {
    case .healthy, .unhealthy:
      doubtSince = nil
      wasHealthy = snapshot.meaning == .healthy
      return CheckResult(wasHealthy ? .success : .failure, snapshot.words)
    case .doubtful, .unknown:
      let since = doubtSince ?? now
      doubtSince = since
      let verdict: CheckResult.Verdict = snapshot.meaning == .unknown ? .timeout : .failure
      guard wasHealthy, since.duration(to: now) < gracePeriod else {
        wasHealthy = false
        var result = CheckResult(verdict, snapshot.words)
        result.excuse = .noQuorum
        return result
      }
      return CheckResult(.success, "unknown for \(since.duration(to: now).inWords): \(snapshot.words)")
    }
  }
}

// MARK: - Looking

extension SwarmSnapshot {
  static func look(at engine: Engine, _ progress: SwarmProgress) async -> SwarmSnapshot {
    progress.engineAnswered.store(false, ordering: .relaxed)
    do throws(ConnectionFailure) {
      _ = try await engine.get("/_ping")
      progress.engineAnswered.store(true, ordering: .relaxed)
      // dockerd starts two programs for each response to /info, so it is not asked again while this node is a working manager.
      if let nodeID = progress.nodeID.withLock({ $0 }), let nodes = try? await engine.swarmNodes(),
        nodes.contains(where: { $0.id == nodeID && $0.isReachable })
      {
        return SwarmSnapshot(of: nodeID, among: nodes)
      }
      progress.nodeID.withLock { $0 = nil }
      let swarm = try await engine.ask("/info")["Swarm"]
      if let blocker = SwarmSnapshot(blocking: swarm) { return blocker }
      let nodes = try await engine.swarmNodes()
      let nodeID = swarm["NodeID"].text
      progress.nodeID.withLock { $0 = nodeID }
      return SwarmSnapshot(of: nodeID, among: nodes)
    } catch {
      // Without dockerd, this node is not a manager. Other errors can be its restart, an election, or a lost quorum.
      return SwarmSnapshot(
        meaning: [nil, ETIMEDOUT].contains(error.code) ? .doubtful : .unhealthy, words: error.reason)
    }
  }

  /// Evaluates a manager's list of all nodes.
  init(of nodeID: String, among nodes: [SwarmNode]) {
    guard let own = nodes.first(where: { $0.id == nodeID }) else {
      self.init(meaning: .unhealthy, words: "this node is not in the Swarm's list of nodes")
      return
    }
    let managers = nodes.count(where: \.isManager)
    let reachable = nodes.count(where: \.isReachable)
    let count = "\(reachable) of \(managers) managers reachable"
    if own.availability != "active" {
      self.init(meaning: .unhealthy, words: "this node's availability in the Swarm is \(own.availability)")
    } else if reachable * 2 <= managers {
      self.init(meaning: .doubtful, words: "no quorum: \(count)")
    } else if let leader = nodes.first(where: \.isLeader) {
      let name = leader.id == nodeID ? "this node leads" : "\(leader.hostName) leads"
      self.init(meaning: .healthy, words: "manager, \(name), \(count)")
    } else {
      self.init(meaning: .doubtful, words: "no leader; \(count)")
    }
  }

  /// Why this node is not a working manager; nil if `Swarm` in the response to /info shows no reason.
  init?(blocking swarm: JSONTree) {
    let error = Engine.plainWords(for: swarm["Error"].text)
    switch (swarm["LocalNodeState"].text, swarm["ControlAvailable"].isTrue) {
    case ("active", true) where error.isEmpty: return nil
    case ("active", true): self.init(meaning: .doubtful, words: error)
    case ("active", false): self.init(meaning: .unhealthy, words: "this node is a worker, not a manager")
    case ("inactive", _): self.init(meaning: .unhealthy, words: "this node is not in a Swarm")
    case ("locked", _): self.init(meaning: .unhealthy, words: "the Swarm is locked (docker swarm unlock)")
    case ("pending", _): self.init(meaning: .doubtful, words: "this node is still joining the Swarm")
    // Docker did not say anything about a Swarm.
    case ("", _): self.init(meaning: .doubtful, words: "unexpected response from Docker")
    case (let state, _):
      self.init(meaning: .unhealthy, words: "this node's state in the Swarm is \(state): \(error)")
    }
  }
}

/// A node in the response to /nodes. Only managers know them, and only with a quorum.
struct SwarmNode {
  let id: String
  let hostName: String
  /// active, pause, drain
  let availability: String
  let isManager: Bool
  let isReachable: Bool
  let isLeader: Bool
}

extension Engine {
  fileprivate func swarmNodes() async throws(ConnectionFailure) -> [SwarmNode] {
    try await ask("/nodes").list.map { node in
      let manager = node["ManagerStatus"]
      return SwarmNode(
        id: node["ID"].text, hostName: node["Description"]["Hostname"].text,
        availability: node["Spec"]["Availability"].text, isManager: manager != .null,
        isReachable: manager["Reachability"].text == "reachable", isLeader: manager["Leader"].isTrue)
    }
  }
}
