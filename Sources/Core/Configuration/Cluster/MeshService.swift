// Services that a Docker Swarm publishes through its routing mesh (`--publish 80:80`), and the trackers that concern
// them.
//
// Every node accepts connections to such a port, and passes each one to a task on any node. So neither a task on this
// node nor one bad answer says whether this node can serve.

import NetworkTypes
import ProblemTypes

/// A service with at least one port in the routing mesh.
public struct MeshService: Codable, Sendable, Hashable {
  public var name: String
  /// Its TCP ports in the mesh.
  public var ports: [UInt16]
  /// Whether it also has ports with `mode=host`, which only a task on the node itself serves.
  public var hasHostPorts: Bool
  /// Whether a task runs on any node. True if Docker does not say.
  public var isRunning: Bool

  /// The keys in the state file and in the helpers' messages, which never change.
  private enum CodingKeys: String, CodingKey { case name, ports, hasHostPorts, isRunning }

  /// The problem that no task runs on any node; nil while one runs. No check fails for this, because no other node
  /// could serve either.
  public var outage: Problem? {
    guard !isRunning else { return nil }
    return Problem(
      .swarm, subject: name, "service \(name): no task runs on any node", advice: "docker service ps \(name)")
  }

  public init(name: String, ports: [UInt16], hasHostPorts: Bool, isRunning: Bool) {
    self.name = name
    self.ports = ports
    self.hasHostPorts = hasHostPorts
    self.isRunning = isRunning
  }
}

extension ClusterConfiguration {
  /// Whether the routing mesh can change the meaning of a tracker.
  public func dependsOnMesh(_ tracker: Tracker) -> Bool {
    tracker.kind.serviceName != nil || nodePort(of: tracker) != nil
  }

  /// The service in the mesh that a tracker checks: by its name, if all of its ports are in the mesh, or by a port of a
  /// node.
  public func meshService(of tracker: Tracker, among services: [MeshService]) -> MeshService? {
    if let port = nodePort(of: tracker) { return services.first { service in service.ports.contains(port) } }
    return services.first { service in service.name == tracker.kind.serviceName && !service.hasHostPorts }
  }

  /// The port that an `http` or `tcp` tracker connects to, if it is on a node.
  private func nodePort(of tracker: Tracker) -> UInt16? {
    guard let target = tracker.kind.target else { return nil }
    guard let address = IPAddress(target.host) else { return target.host == "localhost" ? target.port : nil }
    let isOfNode = nodes.contains { node in node.addresses.contains(address) }
    let reachesNode = address.isLoopback || address == IPAddress("0.0.0.0") || isOfNode
    return reachesNode ? target.port : nil
  }
}

extension ClusterConfiguration.TrackerKind {
  /// The service that a `docker` tracker requires; nil for other trackers.
  fileprivate var serviceName: String? {
    guard case .docker(let check) = self else { return nil }
    return check.service
  }

  /// The host and port that the tracker connects to; nil if it opens no TCP connection.
  public var target: HostAndPort? {
    switch self {
    case .http(let check): check.socket == nil ? check.service : nil
    case .tcp(let service): service
    case .process, .script, .unit, .file, .interface, .docker, .swarm: nil
    }
  }
}
