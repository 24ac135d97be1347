import Glibc
import HTTPClient
import Synchronization
import TextOutput

/// The result of one check of the Swarm.
public struct SwarmSnapshot: Sendable, Hashable {
  public enum Meaning: Sendable, Hashable {
    case healthy
    /// This node is certainly not a working manager.
    case unhealthy
    /// dockerd may be shutting down, while its containers finish their work.
    case stopping
    /// No quorum, or an election.
    case doubtful
    /// There was no response.
    case unknown
  }

  public var meaning: Meaning
  public var words: String
}

/// Finds out whether this host is a working manager of a Swarm.
public final class SwarmClient: Sendable {
  enum Role {
    case manager(ownID: String, nodes: [SwarmNode])
    /// A worker, or a node whose Swarm is locked or has failed.
    case noManager(reason: String)
    case noSwarm
  }

  public let engine: Engine
  /// This node's ID, while it is a working manager. A node that joins again gets a new one.
  private let knownID = Mutex<String?>(nil)
  /// Whether dockerd has responded in the current ``snapshot()``, so that only the Swarm's response is missing.
  private let hasEngineAnswered = Atomic(false)

  public init(_ engine: Engine) {
    self.engine = engine
  }

  /// Checks whether this host is a working manager. May take 20 s while the Swarm elects a leader.
  public func snapshot() async -> SwarmSnapshot {
    hasEngineAnswered.store(false, ordering: .relaxed)
    do throws(ConnectionFailure) {
      try await engine.ping()
      hasEngineAnswered.store(true, ordering: .relaxed)
      switch try await role() {
      case .manager(let ownID, let nodes): return Self.snapshot(of: ownID, among: nodes)
      case .noManager(let reason): return SwarmSnapshot(meaning: .unhealthy, words: reason)
      case .noSwarm: return SwarmSnapshot(meaning: .unhealthy, words: "this node is not in a Swarm")
      }
    } catch {
      if engine.showsShutdown(error) { return SwarmSnapshot(meaning: .stopping, words: error.reason) }
      // Without dockerd, this node is not a manager. Other errors can be its restart, an election, or a lost quorum.
      let hasReachedEngine = error.code == nil || error.code == ETIMEDOUT
      return SwarmSnapshot(meaning: hasReachedEngine ? .doubtful : .unhealthy, words: error.reason)
    }
  }

  /// Stands in for a ``snapshot()`` that has not returned after this time.
  public func silence(for age: Duration) -> SwarmSnapshot {
    guard hasEngineAnswered.load(ordering: .relaxed) else {
      return SwarmSnapshot(meaning: .unknown, words: engine.silence(for: age))
    }
    let words = "dockerd has waited for the Swarm's managers for \(age.inWords) (no quorum, or an election)"
    return SwarmSnapshot(meaning: .unknown, words: words)
  }

  /// - Throws: Also if the Swarm has no leader, or if this node is still joining it.
  func role() async throws(ConnectionFailure) -> Role {
    if let confirmed = await confirmedManager() { return confirmed }
    knownID.withLock { $0 = nil }

    let info = try await engine.swarmInfo()
    let error = info.error ?? ""
    switch info.localNodeState {
    case "active" where info.controlAvailable: break
    case "active": return .noManager(reason: "this node is a worker, not a manager")
    case "inactive": return .noSwarm
    case "locked": return .noManager(reason: "the Swarm is locked (docker swarm unlock)")
    case "pending": throw ConnectionFailure(reason: "this node is still joining the Swarm")
    case let state:
      return .noManager(reason: "this node's state in the Swarm is \(state): \(Engine.plainWords(for: error))")
    }
    guard error.isEmpty else { throw ConnectionFailure(reason: Engine.plainWords(for: error)) }
    let nodes = try await engine.nodes()
    knownID.withLock { $0 = info.nodeID }
    return .manager(ownID: info.nodeID ?? "", nodes: nodes)
  }

  /// Confirms from the list of nodes that this host is still a manager, which avoids the costly request for /info. Nil
  /// if the list does not confirm that.
  private func confirmedManager() async -> Role? {
    guard let ownID = knownID.withLock({ $0 }), let nodes = try? await engine.nodes() else { return nil }
    let isManager = nodes.contains { $0.id == ownID && $0.isReachableManager }
    return isManager ? .manager(ownID: ownID, nodes: nodes) : nil
  }

  private static func snapshot(of ownID: String, among nodes: [SwarmNode]) -> SwarmSnapshot {
    guard let own = nodes.first(where: { $0.id == ownID }) else {
      return SwarmSnapshot(meaning: .unhealthy, words: "this node is not in the Swarm's list of nodes")
    }
    guard own.isActive else {
      let availability = own.spec.availability ?? "unknown"
      return SwarmSnapshot(meaning: .unhealthy, words: "this node's availability in the Swarm is \(availability)")
    }
    let managers = nodes.count(where: \.isManager)
    let reachable = nodes.count(where: \.isReachableManager)
    let count = "\(reachable) of \(managers) managers reachable"
    guard reachable * 2 > managers else { return SwarmSnapshot(meaning: .doubtful, words: "no quorum: \(count)") }
    guard let leader = nodes.first(where: \.isLeader) else {
      return SwarmSnapshot(meaning: .doubtful, words: "no leader; \(count)")
    }
    let leaderName = leader.id == ownID ? "this node" : leader.hostName
    return SwarmSnapshot(meaning: .healthy, words: "manager, \(leaderName) leads, \(count)")
  }
}
