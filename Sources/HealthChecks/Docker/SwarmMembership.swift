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

  /// Shared by all requests, because it detects when dockerd is stopping.
  private static let engine = Engine(socket: socket)

  /// Reports the answer every few seconds, until the task is canceled.
  public static func watch(_ report: (SwarmMembership) -> Void) async {
    var isKnown = false
    while !Task.isCancelled {
      // vipd waits for the first answer. Later, requests must be few, because a stopped dockerd keeps each of them.
      let membership = await current(timeout: .seconds(isKnown ? 60 : 10))
      if case .unknown = membership {} else { isKnown = true }
      report(membership)
      try? await Task.sleep(for: .seconds(isKnown ? 5 : 1))
    }
  }

  public static func current(timeout: Duration = .seconds(10)) async -> SwarmMembership {
    do throws(ConnectionFailure) {
      let swarm = try await engine.ask("/info", timeout: timeout)["Swarm"]
      let own = swarm["NodeID"].text
      if let blocker = SwarmSnapshot(blocking: swarm) {
        return blocker.meaning == .unhealthy ? .none(blocker.words) : .unknown(blocker.words)
      }
      // {"role":["manager"]}
      let target = "/nodes?filters=%7B%22role%22%3A%5B%22manager%22%5D%7D"
      let managers = try await engine.ask(target, timeout: timeout).list.compactMap(SwarmManager.init(docker:))
      guard managers.contains(where: { $0.id == own }) else { return .unknown("this node is still joining") }
      return .managers(managers, own: own)
    } catch {
      return .unknown(error.reason)
    }
  }
}
