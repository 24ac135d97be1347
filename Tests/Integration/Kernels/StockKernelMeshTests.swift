import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// The routing mesh of a real Docker Swarm, which needs IPVS. `RoutingMeshTests` has the cases that a stub of Docker
/// can show.
@Suite("Swarm's routing mesh on a stock kernel", .secondTier, .runsClusters, .printsDaemonLogs)
struct StockKernelMeshTests {
  /// One emulated processor runs two Dockers here, which stops the daemons for longer than the default interval tolerates.
  private static let file = ClusterFile(
    interval: "1s", trackers: ["proxy": "docker: {service: proxy}", "page": "http: 'http://127.0.0.1/'"]
  ).keepingConnections

  /// Port 80 has a page. Port 7 sends the node's name, and then returns what it receives.
  private static let service = """
    mkdir /www; echo fine >/www/index.html; httpd -p 80 -h /www
    exec nc -ll -p 7 -e sh -c 'printf $NODE; exec cat'
    """

  @Test("A node gives up the address if its routing mesh fails, but not if a single task does")
  func mesh() async throws {
    try await Cluster.with(Self.file, on: .lan(nodes: 2), services: false, daemons: false) { cluster in
      let engines = try await Self.startSwarm(on: cluster.testbed.nodes)
      try cluster.startAll()
      try await cluster.allNodesAreHealthy()
      try await cluster.holder(is: "n1")
      func transitions() throws -> [Int] { try ["n1", "n2"].map { name in try cluster.router(on: name).transitions } }
      let before = try transitions()
      let open = try Self.connection(toTaskOn: "n2", in: cluster)

      let task = try await breakPageOfSecondTask(engines, in: cluster)
      #expect(try transitions() == before)
      try cluster["n2"].perform("docker exec \(task) mv /www/hidden /www/index.html")

      try await killTaskOfHolder(engines, in: cluster)
      #expect(try transitions() == before)
      #expect(open.exchange([1], expecting: 1) == [1])

      try await expectDrainKeeps(open, in: cluster)

      try await expectFailoverWhenMeshFails(in: cluster)
    }
  }

  /// Two managers, with a task of the service `proxy` on each. A task that ends is not replaced.
  private static func startSwarm(on nodes: [TestbedNode]) async throws -> [DockerEngine] {
    var engines: [DockerEngine] = []
    for node in nodes {
      engines.append(try await DockerEngine.start(on: node))
      try node.write(service, toRun: "image/service")
      try node.perform(
        "cd /run/image", "mkdir bin", "cp $(command -v busybox) bin/",
        "for tool in sh mkdir mv cat nc httpd; do ln -s busybox bin/$tool; done", "tar -cf /run/image.tar .")
      try engines[engines.count - 1].load("/run/image.tar", as: "image")
    }
    let token = try engines[0].beginSwarm(at: "10.0.10.31")
    try engines[1].joinSwarm(of: "10.0.10.31", token: token, at: "10.0.10.32")
    try nodes[0].perform(
      "docker service create --detach --no-resolve-image --name proxy --mode global --restart-condition none"
        + " --publish 80:80 --publish 7:7 --env NODE={{.Node.Hostname}} image sh /service")
    try await eventually(within: DockerEngine.patience, "both tasks run") {
      try engines[0].runningContainersWanted(of: "proxy").count == 2
    }
    // On a real host, the mesh's namespace inherits this from the host's own.
    for node in nodes {
      try node.perform("nsenter --net=/run/docker/netns/ingress_sbox sysctl -qw net.ipv4.ip_forward=1")
    }
    return engines
  }

  /// The mesh takes the tasks in turn.
  private static func connection(toTaskOn node: String, in cluster: Cluster) throws -> OpenConnection {
    for _ in 0..<20 {
      let open = try cluster["client"].living().inNetwork {
        try? OpenConnection(to: Cluster.address, port: 7, timeout: 15)
      }
      if let open, open.exchange([0], expecting: 3) == Array(node.utf8) + [0] { return open }
    }
    throw TestbedError("the mesh", cause: "it does not lead to the task on \(node)")
  }

  /// Makes the task on n2 answer with an error for a while, and returns its container's ID.
  private func breakPageOfSecondTask(_ engines: [DockerEngine], in cluster: Cluster) async throws -> String {
    let task = try #require(engines[1].containers(of: "proxy").first)
    try cluster["n2"].perform("docker exec \(task) mv /www/index.html /www/hidden")
    try await cluster.wait(until: "n1 meets the bad task") {
      try cluster.tracker("page", on: "n1").detail.contains("but not from every task of proxy: HTTP status 404")
    }
    try await Task.sleep(for: .seconds(15))
    return task
  }

  private func killTaskOfHolder(_ engines: [DockerEngine], in cluster: Cluster) async throws {
    try engines[0].kill(container: #require(engines[0].containers(of: "proxy").first))
    try await cluster.wait(until: "n1 has no task") { try engines[0].containers(of: "proxy").isEmpty }
    try await Task.sleep(for: .seconds(5))
  }

  private func expectDrainKeeps(_ open: OpenConnection, in cluster: Cluster) async throws {
    try cluster.command("drain", on: "n1")
    try await cluster.holder(is: "n2")
    try await Task.sleep(for: KeptConnections.forwardingOfUnknownSegments)
    #expect(open.exchange([2], expecting: 1) == [2])
    try cluster.command("resume", on: "n1")
    try await cluster.holder(is: "n1")
  }

  private func expectFailoverWhenMeshFails(in cluster: Cluster) async throws {
    // n1 can reach the only task no longer.
    try cluster.filter("output", "udp dport 4789 drop", on: "n1")
    try await cluster.holder(is: "n2")
    #expect(try cluster.tracker("page", on: "n1").detail.hasPrefix("no task of proxy answers through this node"))
  }
}
