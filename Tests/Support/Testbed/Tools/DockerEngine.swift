import FoundationEssentials

/// A real Docker in a node. All its files are in the node's own `/run`, and its containers have their own control
/// groups. Tests use its API directly, so that they do not depend on the version of the `docker` command.
public final class DockerEngine: Sendable {
  public let node: TestbedNode
  public let process: NodeProcess

  private static let socket = "/run/docker.sock"
  /// How long dockerd may take to start, and how long a Swarm may take to apply a change.
  public static let patience = Duration.seconds(300)

  private init(on node: TestbedNode, _ process: NodeProcess) {
    self.node = node
    self.process = process
  }

  /// The command that starts dockerd in a node. It copies the small image instead of using an overlay file system, which does not
  /// work on every machine. TMPDIR is set because a containerd that ends late writes its stacks there.
  public static func command(on node: TestbedNode) throws -> [String] {
    [
      "env", "TMPDIR=/run", "dockerd", "--data-root", "/run/docker-data", "--exec-root", "/run/docker",
      "--pidfile", "/run/docker.pid",
      "--host", "unix://\(socket)", "--storage-driver", "vfs", "--exec-opt", "native.cgroupdriver=cgroupfs",
      "--cgroup-parent", try node.reserveControlGroup("containers"),
    ]
  }

  /// Starts dockerd, for the first time or after it has died.
  public static func start(on node: TestbedNode) async throws -> DockerEngine {
    let command = try command(on: node)
    node.addLogCommand("cat /run/docker-data/containers/*/*-json.log")
    let engine = DockerEngine(on: node, try node.spawn(command[0], Array(command.dropFirst())))
    try await eventually(within: patience, "dockerd answers on \(node.name)") {
      guard engine.process.isRunning else {
        throw TestbedError("dockerd on \(node.name)", cause: "has ended: \(engine.process.log.suffix(2000))")
      }
      return (try? node.ask("/_ping", socket: "docker.sock").status) == 200
    }
    return engine
  }

  /// Sends a request that must succeed.
  /// - Returns: the body of the response.
  @discardableResult
  public func ask(_ path: String, method: String = "GET", _ body: String? = nil, file: String? = nil) throws -> Data {
    let answer = "/run/answer"
    var arguments = [
      "--silent", "--show-error", "--max-time", "25", "--unix-socket", Self.socket, "--request", method,
      "--output", answer, "--write-out", "%{http_code}", "http://engine\(path)",
    ]
    if let body { arguments += ["--header", "Content-Type: application/json", "--data", body] }
    if let file { arguments += ["--header", "Content-Type: application/x-tar", "--data-binary", "@\(file)"] }
    let result = try node.run("curl", arguments)
    let text = try node.run("cat", [answer]).output
    guard result.status.isSuccess, result.output.hasPrefix("2") else {
      throw TestbedError("\(node.name): \(method) \(path)", cause: "\(result.output): \(text)")
    }
    return Data(text.utf8)
  }

  public func decode<Value: Decodable>(_ type: Value.Type, _ path: String) throws -> Value {
    try JSONDecoder().decode(type, from: ask(path))
  }

  // MARK: Images and containers

  /// Makes an image from a tar file in the node's `/run`.
  public func load(_ file: String, as image: String) throws {
    try ask("/images/create?fromSrc=-&repo=\(image)", method: "POST", file: file)
  }

  /// The service's containers that run on this node.
  public func containers(of service: String) throws -> [String] {
    struct Container: Decodable { var Id: String }
    let filters = "%7B%22label%22%3A%5B%22com.docker.swarm.service.name%3D\(service)%22%5D%7D"
    return try decode([Container].self, "/containers/json?filters=\(filters)").map(\.Id)
  }

  public func kill(container: String, signal: String = "KILL") throws {
    try ask("/containers/\(container)/kill?signal=\(signal)", method: "POST")
  }

  // MARK: Swarm

  /// Creates a Swarm. On a busy machine, nodes may send no heartbeat for 15 s. Docker then replaces their containers, vipd's too,
  /// so here it waits for three minutes.
  /// - Returns: the token that other managers need to join.
  public func beginSwarm(at address: String) throws -> String {
    try ask(
      "/swarm/init", method: "POST",
      #"{"ListenAddr":"\#(address):2377","AdvertiseAddr":"\#(address)","DataPathAddr":"\#(address)","#
        + #""Spec":{"Dispatcher":{"HeartbeatPeriod":60000000000}}}"#)
    struct Swarm: Decodable {
      var JoinTokens: Tokens
      struct Tokens: Decodable { var Manager: String }
    }
    return try decode(Swarm.self, "/swarm").JoinTokens.Manager
  }

  public func joinSwarm(of leader: String, token: String, at address: String) throws {
    try ask(
      "/swarm/join", method: "POST",
      #"{"ListenAddr":"\#(address):2377","AdvertiseAddr":"\#(address)","DataPathAddr":"\#(address)","#
        + #""RemoteAddrs":["\#(leader):2377"],"JoinToken":"\#(token)"}"#)
  }

  /// Creates a network that containers on all nodes share.
  public func makeOverlay(_ name: String) throws {
    try ask("/networks/create", method: "POST", #"{"Name":"\#(name)","Driver":"overlay","CheckDuplicate":true}"#)
  }

  /// Creates a service with one container on each node. It has the stop signal of Apache's image, which its programs ignore.
  public func makeService(_ name: String, image: String, _ command: [String], network: String, port: Int? = nil) throws
  {
    let words = command.map { "\"\($0)\"" }.joined(separator: ",")
    let ports =
      port.map { #"{"Protocol":"tcp","PublishMode":"host","TargetPort":\#($0),"PublishedPort":\#($0)}"# } ?? ""
    try ask(
      "/services/create", method: "POST",
      """
      {"Name":"\(name)","Mode":{"Global":{}},"EndpointSpec":{"Mode":"dnsrr","Ports":[\(ports)]},
       "TaskTemplate":{"ContainerSpec":{"Image":"\(image)","Command":[\(words)],"Env":["NODE={{.Node.Hostname}}"],
                                        "StopSignal":"SIGWINCH","StopGracePeriod":1000000000},
                       "Networks":[{"Target":"\(network)"}],"RestartPolicy":{"Condition":"any","Delay":5000000000}}}
      """)
  }

  /// The service's containers on all nodes that should run and do run, according to the Swarm. Sorted.
  public func runningContainersWanted(of service: String) throws -> [String] {
    struct Task: Decodable {
      var Status: Status
      struct Status: Decodable {
        var State: String
        var ContainerStatus: Container?
      }
      struct Container: Decodable { var ContainerID: String? }
    }
    let filters = "%7B%22service%22%3A%5B%22\(service)%22%5D%2C%22desired-state%22%3A%5B%22running%22%5D%7D"
    return try decode([Task].self, "/tasks?filters=\(filters)").filter { $0.Status.State == "running" }
      .compactMap(\.Status.ContainerStatus?.ContainerID).sorted()
  }

  /// Sets a node to `active`, `pause`, or `drain`. Any manager can do this.
  public func setAvailability(_ availability: String, of host: TestbedNode) throws {
    struct ListedNode: Decodable {
      var ID: String
      var Version: Index
      var Description: Host
      struct Index: Decodable { var Index: Int }
      struct Host: Decodable { var Hostname: String }
    }
    // The Swarm accepts a change only for the current version of the node, and updates nodes itself at any time.
    while true {
      guard let node = try decode([ListedNode].self, "/nodes").first(where: { $0.Description.Hostname == host.name })
      else {
        throw TestbedError(host.name, cause: "not a node of the Swarm")
      }
      do {
        try ask(
          "/nodes/\(node.ID)/update?version=\(node.Version.Index)", method: "POST",
          #"{"Role":"manager","Availability":"\#(availability)"}"#)
        return
      } catch let error as TestbedError where error.cause.contains("update out of sequence") {
        continue
      }
    }
  }
}
