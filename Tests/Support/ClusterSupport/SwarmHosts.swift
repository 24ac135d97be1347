import Repository
import Status
import Testbed
import TextOutput

/// Hosts with a proxy, Docker, and vipd's image, which may form a Swarm.
final class SwarmHosts {
  let testbed: Testbed
  private(set) var engines: [String: DockerEngine] = [:]
  static let root = Repository.root
  private var first = ""
  private var token = ""

  static let address = "10.0.10.48"

  /// Stands in for a proxy: it answers with /www/index.html, and serves for a while after SIGTERM.
  private static let webServer = """
    #!/bin/busybox sh
    [ "$1" != healthcheck ] || exec /bin/busybox test ! -e /sick
    trap '/bin/busybox sleep 3; exit 0' TERM
    /bin/busybox httpd -f -p 80 -h /www &
    /bin/busybox httpd -f -p 443 -h /www &
    wait

    """

  init(_ testbed: Testbed) { self.testbed = testbed }

  /// Starts Docker on a node, without a Swarm.
  func startEngine(on name: String) async throws {
    engines[name] = try await DockerEngine.start(on: testbed[name])
    try loadImage(on: name)
  }

  /// Makes the image of a web server, which answers with the node's name unless there is another page.
  ///
  /// - Parameter instruction: as in a Dockerfile.
  func makeWebImage(_ image: String, on name: String, page: String? = nil, with instruction: String = "WORKDIR /")
    throws
  {
    try testbed[name].write(Self.webServer, toRun: "web/bin/traefik")
    try testbed[name].write("\(page ?? name)\n", toRun: "web/www/index.html")
    let script = """
      set -e; cd /run/web; cp "$(command -v busybox)" bin/; chmod 755 bin/traefik
      tar c . | docker import --change 'ENTRYPOINT ["/bin/traefik"]' --change 'ENV PATH=/bin' --change '\(instruction)' - \(image)
      """
    try run(script, on: name)
  }

  /// Starts Docker on a node, and makes it a manager.
  func join(_ name: String, hasImage: Bool = true, servesHTTP: Bool = true) async throws {
    let node = testbed[name]
    if servesHTTP { try await node.startHTTPService() }
    let engine = try await DockerEngine.start(on: node)
    if hasImage { try loadImage(on: name) }
    let address = String(node.layout.interfaces[node.layout.interfaces.count - 1].addresses[0].prefix { $0 != "/" })
    if engines.isEmpty {
      first = address
      token = try engine.beginSwarm(at: address)
      try run("echo \(TestbedKey.text) | docker secret create vipd-key -", on: name)
    } else {
      try engine.joinSwarm(of: first, token: token, at: address)
    }
    engines[name] = engine
  }

  /// `Tests/run integration` makes the image's files. Its settings are those that the Dockerfile's last stage adds to them.
  func loadImage(on node: String) throws {
    let settings = "sed '1,/^COPY --from=files /d; /^#/d' \(Self.root.shellWord)/Packaging/docker/Dockerfile"
    try run("docker import --change \"$(\(settings))\" \(Self.root.shellWord)/.build/image/files.tar vipd", on: node)
  }

  /// Creates the Swarm service `vipd` with a cluster file.
  ///
  /// - Parameter options: of `docker service create`. They must grant vipd's capabilities.
  func createService(file: String, options: String, on manager: String) throws {
    try testbed[manager].write(file, toRun: "vipd.yaml")
    try run("docker config create vipd /run/vipd.yaml", on: manager)
    let command = """
      docker service create --detach --name vipd --mode global --network host \(options) \
      --mount type=bind,src=/var/run/docker.sock,dst=/var/run/docker.sock --secret vipd-key \
      --config source=vipd,target=/etc/vipd/vipd.yaml --no-resolve-image vipd
      """
    try run(command, on: manager)
  }

  /// Kills everything at once. The disk remains.
  func cutPower(of name: String) throws {
    try testbed[name].killProcesses()
    try run("ip address flush to \(Self.address) dev eth0", on: name)
  }

  /// Starts dockerd again after it has ended.
  func restart(_ name: String) async throws {
    try await engines[name]?.process.wait()
    engines[name] = try await DockerEngine.start(on: testbed[name])
  }

  @discardableResult
  func run(_ line: String, on node: String) throws -> String {
    let result = try testbed[node].run("sh", ["-c", line])
    guard result.status.isSuccess else { throw TestbedError("\(node): \(line)", cause: result.output) }
    return result.output
  }

  func status(_ node: String) throws -> NodeStatus {
    let text = try run("curl --silent --fail --max-time 5 http://127.0.0.1:9112/v1/status", on: node)
    return try JSON.decode(NodeStatus.self, from: text.utf8)
  }

  /// Waits until a node holds the address, and vipd on each node knows all nodes.
  func holds(_ holder: String, nodes: [String], on others: [String]? = nil) async throws {
    try await eventually(within: DockerEngine.patience, "\(holder) holds the address, and all know \(nodes)") {
      guard testbed.holders(of: Self.address).map(\.name) == [holder] else { return false }
      return (others ?? nodes).allSatisfy { node in
        guard let status = try? status(node) else { return false }
        return Set([status.node] + status.peers.map(\.node)) == Set(nodes)
          && status.virtualRouters.first?.activeRouter?.node == holder
      }
    }
  }

  /// Waits until only this node has the address.
  func expect(_ holder: String) async throws {
    try await eventually(within: DockerEngine.patience, "\(holder) holds the address") {
      testbed.holders(of: Self.address).map(\.name) == [holder]
    }
  }

  /// Waits until a node's tracker has this result, and a detail that contains `text`.
  func expect(tracker name: String, on node: String, isUp: Bool, saying text: String) async throws {
    var detail = "nothing"
    try await eventually(within: DockerEngine.patience, "\(name) on \(node) says '\(text)', not '\(detail)'") {
      let trackers = (try? status(node))?.trackers ?? []
      guard let tracker = trackers.first(where: { $0.name == name }) else { return false }
      detail = tracker.detail
      return tracker.up == isUp && detail.contains(text)
    }
  }

  /// Waits until the cluster has no problem, and a standby is ready.
  func expectReady(on node: String = "n1") async throws {
    var summary: ClusterSummary?
    try await eventually(within: DockerEngine.patience, "a standby is ready: \(String(describing: summary))") {
      summary = try? status(node).summary
      // While a new node's first check is pending, there is no problem yet, but the level is not OK.
      return summary?.level == .ok && summary?.problems == [] && summary?.addresses.first?.isReady == true
    }
  }

  /// Waits until the Swarm has recorded the end of a service's update.
  ///
  /// `docker service update` can return before that. The record changes the service's version, so Docker may refuse
  /// an update that begins meanwhile as "out of sequence" (moby/swarmkit#1379).
  func expectCompletedUpdate(of service: String, on manager: String) async throws {
    let query = "docker service inspect --format '{{json .UpdateStatus}}' \(service)"
    try await eventually(within: DockerEngine.patience, "the update of \(service) is completed") {
      try run(query, on: manager).contains("update completed")
    }
  }

  /// What vipd and Docker wrote.
  var logs: String {
    engines.sorted { $0.key < $1.key }.map { name, engine in
      let vipd =
        (try? run("docker ps --all; docker logs --tail 40 $(docker ps -qf name=vipd) 2>&1; true", on: name)) ?? ""
      return "\(name):\n\(vipd)\n\(engine.process.log.suffix(1500))"
    }.joined(separator: "\n")
  }
}
