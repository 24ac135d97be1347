// Hosts with a proxy, Docker, and vipd's image, which form a Swarm.

import Repository
import Status
import Testbed
import TextOutput

final class SwarmHosts {
  let testbed: Testbed
  private(set) var engines: [String: DockerEngine] = [:]
  static let root = Repository.root
  private var first = ""
  private var token = ""

  init(_ testbed: Testbed) { self.testbed = testbed }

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
    let settings = "sed '1,/^COPY --from=files /d; /^#/d' \(Self.root)/Packaging/docker/Dockerfile"
    try run("docker import --change \"$(\(settings))\" \(Self.root)/.build/image/files.tar vipd", on: node)
  }

  /// Kills everything at once. The disk remains.
  func cutPower(of name: String) throws {
    try testbed[name].killProcesses()
    try run("ip address flush to 10.0.10.39 dev eth0", on: name)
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
      guard testbed.holders(of: "10.0.10.39").map(\.name) == [holder] else { return false }
      return (others ?? nodes).allSatisfy { node in
        guard let status = try? status(node) else { return false }
        return Set([status.node] + status.peers.map(\.node)) == Set(nodes)
          && status.virtualRouters.first?.activeRouter?.node == holder
      }
    }
  }

  /// What vipd and Docker wrote.
  var logs: String {
    engines.sorted { $0.key < $1.key }.map { name, engine in
      let vipd =
        (try? run("docker ps --all; docker service ps vipd; docker service logs --tail 15 vipd 2>&1", on: name)) ?? ""
      return "\(name):\n\(vipd)\n\(engine.process.log.suffix(1500))"
    }.joined(separator: "\n")
  }
}
