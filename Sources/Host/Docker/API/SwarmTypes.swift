// What Docker says about a Swarm. Each type has only the fields that vipd reads. Times are as in RFC 3339.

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
    let managers = (remoteManagers ?? []).map(\.addr.withoutPort)
    return [nodeAddr].compactMap(\.self) + managers
  }
}

/// An element of `GET /nodes`.
public struct SwarmNode: Decodable, Sendable {
  var id: String
  var createdAt: String?
  var spec: Spec
  /// Empty until the node has joined.
  var description: Description?
  var status: Status?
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

  struct Status: Decodable, Sendable {
    /// Any address from which the node has connected.
    var addr: String?
  }

  struct ManagerStatus: Decodable, Sendable {
    /// The address that it advertises, with a port.
    var addr: String?
    var reachability: String?
    var leader: Bool?
  }

  var hostName: String { description?.hostname ?? id }
  var shortHostName: String { String(hostName.prefix { $0 != "." }) }
  var isActive: Bool { spec.availability == "active" }
  var isManager: Bool { managerStatus != nil }
  var isReachableManager: Bool { managerStatus?.reachability == "reachable" }
  var isLeader: Bool { managerStatus?.leader == true }

  /// The node's address for vipd: its label `vipd.address`, or else the address that the Swarm uses. The label may list
  /// several addresses, separated by commas.
  var address: String? { spec.labels?["vipd.address"] ?? managerStatus?.addr?.withoutPort ?? status?.addr }
}

/// An element of `GET /services`.
public struct SwarmService: Decodable, Sendable {
  var id: String
  var createdAt: String?
  var spec: Spec
  var endpoint: Endpoint?
  var serviceStatus: Status?

  struct Spec: Decodable, Sendable {
    var name: String
    var labels: [String: String]?
    var taskTemplate: TaskTemplate?
    var mode: Mode?
  }

  struct TaskTemplate: Decodable, Sendable {
    var containerSpec: ContainerSpec?
    var placement: Placement?
  }

  struct ContainerSpec: Decodable, Sendable {
    var labels: [String: String]?
  }

  struct Placement: Decodable, Sendable {
    var constraints: [String]?
    /// The maximum number of replicas on one node; 0 for no limit.
    var maxReplicas: Int?
  }

  struct Mode: Decodable, Sendable {
    var replicated: Replicated?
    var global: Global?
  }

  struct Global: Decodable, Sendable {}

  struct Replicated: Decodable, Sendable {
    var replicas: Int?
  }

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
  /// The wanted number of replicas; nil for a global service, which runs on every eligible node.
  var replicas: Int? { spec.mode?.replicated?.replicas }
  /// The labels that the service gives to its containers. A Swarm worker can see only these labels.
  var containerLabels: [String: String] { spec.taskTemplate?.containerSpec?.labels ?? [:] }
  /// The service's own labels, merged with `containerLabels`. The labels of its image are not included.
  var labels: [String: String] { containerLabels.merging(spec.labels ?? [:]) { _, ofService in ofService } }
}

/// An element of `GET /tasks`: one attempt to run one replica.
struct SwarmTask: Decodable, Sendable {
  var serviceID: String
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

extension String {
  /// The host in `192.0.2.1:2377` or `[fd00::1]:2377`.
  fileprivate var withoutPort: String {
    self[..<(lastIndex(of: ":") ?? endIndex)].filter { $0 != "[" && $0 != "]" }
  }
}
