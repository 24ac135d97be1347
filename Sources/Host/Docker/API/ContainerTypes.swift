// What any dockerd says about its own containers. Each type has only the fields that vipd reads.

/// An element of `GET /containers/json`.
public struct Container: Decodable, Sendable, Identifiable {
  /// The label in which a Swarm's task has the name of its service. Any other container can have it too.
  static let swarmServiceLabel = "com.docker.swarm.service.name"

  public var id: String
  var names: [String]?
  var imageID: String?
  /// In seconds since 1970.
  var created: Int?
  /// created, running, paused, restarting, exited, removing, or dead
  var state: String
  /// Docker's text for people, such as "Up 3 minutes (unhealthy)".
  var status: String
  /// The container's own labels, merged with its image's and Docker's. The labels of its Swarm service are not
  /// included.
  var labels: [String: String]?
  public var ports: [Port]?
  var hostConfig: HostConfig?

  public struct Port: Decodable, Sendable {
    /// The host's address on which the port is published; nil if the port is not published.
    var ip: String?
    public var publicPort: UInt16?
    /// tcp, udp, or sctp
    public var type: String
  }

  struct HostConfig: Decodable, Sendable {
    var networkMode: String?
  }

  /// The container's own name. It is the shortest of `names`, because links from other containers add longer ones.
  public var name: String {
    let shortest = names?.min { $0.count < $1.count }
    return String((shortest ?? id).trimmingPrefix("/"))
  }

  var isRunning: Bool { state == "running" }

  /// False if its health check fails, or has no result yet. True without a health check.
  var isHealthy: Bool { check == .passing || check == .absent }

  var check: ServiceHealth.Check {
    if status.contains("(unhealthy)") { return .failing }
    if status.contains("(health: starting)") { return .starting }
    return status.contains("(healthy)") ? .passing : .absent
  }
}

/// The response to `GET /containers/ID/json`.
struct ContainerDetails: Decodable {
  var config: Config?
  var state: State?

  struct Config: Decodable {
    /// The signal with which Docker stops the container, as a number or a name; nil for SIGTERM.
    var stopSignal: String?
    var healthcheck: HealthCheck?
  }

  /// Times are in nanoseconds. A number that is missing or 0 means Docker's default.
  struct HealthCheck: Decodable {
    var interval: Int?
    var timeout: Int?
    var retries: Int?
  }

  struct State: Decodable {
    /// Why Docker could not start it; empty otherwise.
    var error: String?
  }
}

/// The response to `GET /images/ID/json`.
struct ImageDetails: Decodable {
  var config: Config?

  struct Config: Decodable {
    var labels: [String: String]?
  }
}

/// A line of `GET /events`.
struct ContainerEvent: Decodable {
  var action: String?
  var actor: Subject

  struct Subject: Decodable {
    var id: Container.ID
    var attributes: [String: String]?
  }
}

/// An element of `GET /networks`.
public struct DockerNetwork: Decodable, Sendable {
  public var name: String
  public var driver: String
  private var ipam: AddressManagement?

  private struct AddressManagement: Decodable {
    var config: [Pool]?
  }

  private struct Pool: Decodable {
    var subnet: String?
  }

  /// The network's subnets, such as `10.0.1.0/24`.
  public var subnets: [String] { ipam?.config?.compactMap(\.subnet) ?? [] }
}
