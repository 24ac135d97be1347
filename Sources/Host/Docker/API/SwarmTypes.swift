// What Docker says about a Swarm. Each type has only the fields that vipd reads. Times are as in RFC 3339.

import NetworkTypes

/// `Swarm` in the response to `GET /info`.
public struct SwarmInfo: Decodable, Sendable {
  var nodeID: String?
  var nodeAddr: String?
  /// inactive, pending, active, error, or locked
  var localNodeState: String
  /// Whether this node is a manager.
  public var controlAvailable: Bool
  var error: String?
  var remoteManagers: [RemoteManager]?

  struct RemoteManager: Decodable, Sendable {
    var addr: String
  }

  /// The addresses that the Swarm uses for this node and for the managers.
  public var nodeAddresses: [String] {
    let managers = (remoteManagers ?? []).map { String(HostAndPort.split($0.addr[...]).host) }
    return [nodeAddr].compactMap(\.self) + managers
  }
}

/// An element of `GET /nodes`.
struct SwarmNode: Decodable, Sendable {
  var id: String
  var spec: Spec
  /// Empty until the node has joined.
  var description: Description?
  /// Nil for a worker.
  var managerStatus: ManagerStatus?

  struct Spec: Decodable, Sendable {
    /// active, pause, or drain
    var availability: String?
    var labels: [String: String]?
  }

  struct Description: Decodable, Sendable {
    var hostname: String?
    var platform: Platform?
    var engine: EngineDescription?
  }

  struct Platform: Decodable, Sendable {
    var architecture: String?
    var os: String?
  }

  struct EngineDescription: Decodable, Sendable {
    var labels: [String: String]?
  }

  struct ManagerStatus: Decodable, Sendable {
    var reachability: String?
    var leader: Bool?
  }

  var hostName: String { description?.hostname ?? id }
  var isActive: Bool { spec.availability == "active" }
  var isManager: Bool { managerStatus != nil }
  var isReachableManager: Bool { managerStatus?.reachability == "reachable" }
  var isLeader: Bool { managerStatus?.leader == true }
}

/// An element of `GET /services`.
public struct SwarmService: Decodable, Sendable {
  var id: String
  var spec: Spec
  var endpoint: Endpoint?
  var serviceStatus: Status?

  struct Spec: Decodable, Sendable {
    var name: String
    var taskTemplate: TaskTemplate?
    var mode: Mode?
  }

  struct TaskTemplate: Decodable, Sendable {
    var placement: Placement?
  }

  struct Placement: Decodable, Sendable {
    var constraints: [String]?
  }

  struct Mode: Decodable, Sendable {
    var global: Global?
  }

  struct Global: Decodable, Sendable {}

  struct Endpoint: Decodable, Sendable {
    var ports: [Port]?
  }

  struct Port: Decodable, Sendable {
    var `protocol`: String?
    var publishedPort: UInt16?
    /// ingress or host
    var publishMode: String?
  }

  struct Status: Decodable, Sendable {
    var runningTasks: Int?
  }

  var name: String { spec.name }

  /// The label of the containers of a service, as a filter. Any other container can have it too.
  static func containerLabel(of service: String) -> String { "com.docker.swarm.service.name=\(service)" }
}

/// An element of `GET /tasks`: one attempt to run one replica.
struct SwarmTask: Decodable, Sendable {
  var createdAt: String
  /// Nil while no node is suitable.
  var nodeID: String?
  /// The number of its replica. A global service has one replica for each node instead.
  var slot: Int?
  var desiredState: String
  var status: Status

  struct Status: Decodable, Sendable {
    var state: String
    var err: String?
  }
}
