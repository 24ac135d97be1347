// The managers of the Swarm that this host belongs to, for a cluster file with `nodes: swarm`.

import Configuration
import HTTPClient

/// What Docker says about this host and the Swarm's managers.
public enum SwarmMembership: Codable, Sendable, Hashable {
  /// This host is one of these managers.
  case managers([SwarmManager], own: String)
  /// This host is certainly not a manager.
  case none(String)
  /// There is no answer now: dockerd is stopped, or the Swarm has no leader.
  case unknown(String)

  public static let socket = ClusterConfiguration.DockerCheck.standardSocket

  /// Reports the answer every few seconds, until the task is canceled.
  public static func watch(_ report: (SwarmMembership) -> Void) async {
    // vipd waits for the first answer. Later, requests must be few, because a stopped dockerd keeps each of them.
    let atStart = SwarmClient(Engine(timeout: .seconds(10)))
    while !Task.isCancelled {
      let membership = await atStart.membership()
      report(membership)
      guard case .unknown = membership else { break }
      try? await Task.sleep(for: .seconds(1))
    }
    let later = SwarmClient(Engine(timeout: .seconds(60)))
    while !Task.isCancelled {
      report(await later.membership())
      try? await Task.sleep(for: .seconds(5))
    }
  }
}

extension SwarmClient {
  public func membership() async -> SwarmMembership {
    do throws(ConnectionFailure) {
      switch try await role() {
      case .noManager(let reason):
        return .none(reason)
      case .noSwarm:
        return .none(Self.noSwarmReason)
      case .manager(let ownID, let nodes):
        let managers = nodes.compactMap(SwarmManager.init)
        guard managers.contains(where: { $0.id == ownID }) else { return .unknown("this node is still joining") }
        return .managers(managers, own: ownID)
      }
    } catch {
      return .unknown(error.reason)
    }
  }
}

extension SwarmManager {
  /// Nil for a worker.
  public init?(_ node: SwarmNode) {
    guard node.isManager, let address = node.address else { return nil }
    let order = node.spec.labels?["vipd.order"].flatMap { Int($0) }
    self.init(id: node.id, hostName: node.shortHostName, address: address, order: order, joined: node.createdAt ?? "")
  }
}
