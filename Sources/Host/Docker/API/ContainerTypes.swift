// What any dockerd says about its own containers. Each type has only the fields that vipd reads.

/// An element of `GET /containers/json`.
public struct Container: Decodable, Sendable, Identifiable {
  public var id: String
  var names: [String]?
  /// created, running, paused, restarting, exited, removing, or dead
  var state: String
  /// Docker's text for people, such as "Up 3 minutes (unhealthy)".
  var status: String
  public var ports: [Port]?

  public struct Port: Decodable, Sendable {
    public var publicPort: UInt16?
    /// tcp, udp, or sctp
    public var type: String
  }

  /// The container's own name. It is the shortest of `names`, because links from other containers add longer ones.
  public var name: String {
    let shortest = names?.min { $0.count < $1.count }
    return String((shortest ?? id).trimmingPrefix("/"))
  }

  /// Podman 6 lists a container as running while it stops.
  var isRunning: Bool { state == "running" && status != "Stopping" }

  /// False if its health check fails, or has no result yet. True without a health check.
  var isHealthy: Bool { !status.contains("(unhealthy)") && !status.contains("(health: ") }

  var hasHealthCheck: Bool { !isHealthy || status.contains("(healthy)") }

  /// Adds the container's health to a status that lacks it, in Docker's words.
  mutating func addHealth(from details: ContainerDetails) {
    guard let health = details.health else { return }
    status += ["healthy", "unhealthy"].contains(health) ? " (\(health))" : " (health: \(health))"
  }

  func isNamed(_ name: String) -> Bool { names?.contains("/\(name)") == true }
}

/// The response to `GET /containers/ID/json`.
struct ContainerDetails: Decodable {
  var config: Config?
  var state: State?

  /// The state of its health check; nil only if it has none. Podman may report no state before the first result.
  var health: String? {
    if let status = state?.health?.status, !["", "none"].contains(status) { return status }
    let hasHealthCheck: Bool = (config?.healthcheck?.test?.first ?? "NONE").uppercased() != "NONE"
    return hasHealthCheck ? "starting" : nil
  }

  struct Config: Decodable {
    /// The signal with which Docker stops the container, as a number or a name; nil for SIGTERM.
    var stopSignal: String?
    var healthcheck: HealthCheck?
  }

  /// Times are in nanoseconds. A number that is missing or 0 means Docker's default.
  struct HealthCheck: Decodable {
    /// The command. It is empty, or `NONE`, if there is no check.
    var test: [String]?
    var interval: Int?
    var timeout: Int?
    var retries: Int?
  }

  struct State: Decodable {
    /// Why Docker could not start it; empty otherwise.
    var error: String?
    var health: Health?
  }

  struct Health: Decodable {
    /// starting, healthy, or unhealthy. Without a health check, it is missing, empty, or `none`. Podman also has `reset`
    /// after a restart or a pause, and `stopped` if a check failed while the container stopped (libpod/healthcheck.go).
    var status: String?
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
