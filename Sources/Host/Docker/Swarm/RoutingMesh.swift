import Configuration
import HTTPClient
import Watches

/// Finds the services that use Docker Swarm's routing mesh.
///
/// The routing mesh publishes a service's port on every node of the Swarm, and passes each connection to a task on any
/// node.
public enum RoutingMesh {
  /// A list of all services is large, and rarely changes.
  private static let interval = Duration.seconds(10)
  /// How long trackers wait for the first answer, and the pause after a request that has failed.
  private static let patience = Duration.seconds(1)

  private enum Answer {
    /// The services in the mesh. The list is empty on a node that is no manager.
    case services([MeshService])
    /// The Swarm has no leader. The mesh continues to work as it is.
    case unknown
    /// Nothing shows that the mesh works on this node.
    case noDocker
  }

  /// Reports the services in the mesh every few seconds, until the task is canceled.
  ///
  /// - Parameter report: gets nil if the last list still applies.
  public static func watch(_ report: ([MeshService]?) -> Void) async {
    let swarm = SwarmClient(Engine())
    var request = OpenRequest(timeout: patience) { Run { await ask(swarm) } }
    defer { request.cancel() }
    while !Task.isCancelled {
      var delay = patience
      switch await request.response() ?? .unknown {
      case .services(let services):
        report(services)
        delay = interval
      case .unknown: report(nil)
      case .noDocker: report([])
      }
      try? await Task.sleep(for: delay)
    }
  }

  private static func ask(_ swarm: SwarmClient) async -> Answer {
    do throws(ConnectionFailure) {
      guard case .manager = try await swarm.role() else { return .services([]) }
      return .services(try await swarm.engine.services().compactMap(MeshService.init))
    } catch {
      let hasReachedEngine = error.code == nil
      return hasReachedEngine ? .unknown : .noDocker
    }
  }
}

extension MeshService {
  /// Nil if the service has no port in the mesh.
  public init?(_ service: SwarmService) {
    let published = service.endpoint?.ports ?? []
    let inMesh = published.filter { $0.publishMode != "host" }
    guard !inMesh.isEmpty else { return nil }
    self.init(
      name: service.name, ports: inMesh.filter { $0.protocol == "tcp" }.compactMap(\.publishedPort),
      hasHostPorts: inMesh.count < published.count, isRunning: service.serviceStatus?.runningTasks != 0)
  }
}
