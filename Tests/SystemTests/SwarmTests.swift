// A real Docker Swarm with three managers. Each one runs vipd and HAProxy, which is published as a global service. A tracker that
// runs `pgrep dockerd` would miss these faults or notice them too late.

import ControlAPI
import Glibc
import NetworkTypes
import Rehearsal
import TestbedTools
import Testing

@Suite("A Docker Swarm of three managers", .runsClustersForMinutes, .printsDaemonLogs)
struct SwarmTests {
  @Test(
    "The proxy or dockerd fails on the holder, or the Swarm elects another leader: the address goes to a node that serves"
  )
  func processFaults() async throws {
    // The grace period is longer than an election.
    try await withSwarm(gracePeriod: "35s") { cluster, swarm in
      try expectTheServiceBehind(cluster)
      try await swarm.fault(cluster, lasts: false, says: ["proxy": "connection refused|connection was closed"]) {
        let containers = try swarm["n1"].containers(of: "proxy")
        for container in containers { try swarm["n1"].kill(container: container) }
      }
      try await swarm.settled(cluster)

      try await swarm.fault(cluster, says: ["engine": "it is stopped, pid"]) { swarm["n1"].process.suspend() }
      swarm["n1"].process.resume()
      try await swarm.settled(cluster)

      try await swarm.fault(cluster, says: ["engine": "dockerd is not running"]) { swarm["n1"].process.kill() }
      try await expectAnElectionToMoveNothing(cluster)
      try await swarm.restart("n1")
      try await swarm.settled(cluster)

      try await swarm.fault(cluster, says: ["engine": "proxy is being stopped here"]) {
        let containers = try swarm["n1"].containers(of: "proxy")
        for container in containers { try swarm["n1"].kill(container: container, signal: "WINCH") }
      }
    }
  }

  @Test(
    "The holder is drained in Swarm, cut off from the other managers, or alone: the address goes to a node that serves")
  func swarmFaults() async throws {
    try await withSwarm(gracePeriod: "5s") { cluster, swarm in
      try await swarm.fault(cluster, says: ["swarm": "availability in the Swarm is drain"]) {
        try swarm["n2"].setAvailability("drain", of: cluster["n1"])
      }
      try await cluster.wait(until: "n1 has no container of the proxy") { try !cluster.tracker("engine", on: "n1").up }
      try swarm["n2"].setAvailability("active", of: cluster["n1"])
      try await swarm.settled(cluster)

      try await swarm.fault(cluster, says: ["swarm": "no quorum|does not have a leader"]) {
        try cluster.testbed.partition(cluster["n1"], interface: "eth1")
      }
      try cluster.testbed.heal(cluster["n1"], interface: "eth1")
      try await swarm.settled(cluster)

      try await withoutQuorum(cluster, swarm)
    }
  }

  /// - Parameter gracePeriod: how long the swarm tracker waits for a quorum.
  private func withSwarm(gracePeriod: String, _ body: (Cluster, Swarm) async throws -> Void) async throws {
    let file = Self.file(gracePeriod: gracePeriod)
    try await Cluster.with(file, on: .lanAndSwarmNetwork(), services: false, daemons: false) { cluster in
      let swarm = try await Swarm(on: cluster.testbed.nodes)
      for node in cluster.testbed.nodes { try cluster.start(node.name) }
      try await swarm.settled(cluster)
      try await body(cluster, swarm)
    }
  }

  private static func file(gracePeriod: String) -> ClusterFile {
    // Three dockerds on a busy machine may need seconds to respond.
    var file = ClusterFile(
      trackers: [
        "proxy": "http: \"http://127.0.0.1/ready\", interval: 300ms, timeout: 4s",
        "engine": "docker: {service: proxy}, interval: 400ms, timeout: 4s",
        "swarm": "swarm: {grace_period: \(gracePeriod)}, interval: 1s, timeout: 4s",
      ])
    file.priorities = nil
    // Otherwise the preferred node would get the address back later after each further fault.
    file.routers[0].more = ["preempt: rfc"]
    return file
  }

  /// Sends a request through the virtual address, the proxy, and the Swarm's overlay network.
  private func expectTheServiceBehind(_ cluster: Cluster) throws {
    let result = try cluster.testbed.client.run(
      "curl", ["--silent", "--max-time", "5", "http://\(Cluster.address)/behind"])
    #expect(result.output.hasPrefix("web on n"), "\(result)")
  }

  /// The leader has died with its dockerd, unless an earlier fault has replaced it. Until there is a new one, healthy managers do not
  /// respond. That may be over before a check times out.
  private func expectAnElectionToMoveNothing(_ cluster: Cluster) async throws {
    let before = try cluster.router(on: "n2").transitions
    try await cluster.wait(within: DockerEngine.patience, until: "the Swarm has another leader") {
      try cluster.tracker("swarm", on: "n2").detail.contains("2 of 3 managers reachable")
    }
    #expect(try cluster.router(on: "n2").transitions == before)
    #expect(try await cluster.holder() == "n2")
  }

  /// Two of three managers stop. No node has a quorum, so every node is unhealthy, and the last working one keeps the address.
  private func withoutQuorum(_ cluster: Cluster, _ swarm: Swarm) async throws {
    let client = try await cluster.client()
    for name in ["n2", "n3"] { swarm[name].process.terminate() }
    try await cluster.wait(within: DockerEngine.patience, until: "the trackers are down") {
      try !cluster.tracker("swarm", on: "n1").up && !cluster.tracker("engine", on: "n2").up
        && !cluster.tracker("engine", on: "n3").up
    }
    try await cluster.holder(is: "n1")
    #expect(client.stop().responders == ["n1"])
    let reason = try cluster.router(on: "n1").reason
    #expect(reason.contains("; unhealthy (") && reason.contains("swarm"), "\(reason)")
  }
}

/// Docker on each node of a Swarm.
private final class Swarm {
  private var engines: [String: DockerEngine] = [:]

  subscript(_ node: String) -> DockerEngine { engines[node]! }

  init(on nodes: [TestbedNode]) async throws {
    for node in nodes {
      engines[node.name] = try await DockerEngine.start(on: node)
      try self[node.name].load(Self.makeImage(on: node), as: "image")
    }
    let addresses = nodes.map { String($0.layout.interfaces[1].addresses[0].prefix { $0 != "/" }) }
    let first = self[nodes[0].name]
    let token = try first.beginSwarm(at: addresses[0])
    for (node, address) in zip(nodes, addresses).dropFirst() {
      try self[node.name].joinSwarm(of: addresses[0], token: token, at: address)
    }
    try first.makeOverlay("inside")
    try first.makeService("web", image: "image", ["/bin/sh", "/web.sh"], network: "inside")
    try first.makeService("proxy", image: "image", ["/haproxy", "-f", "/proxy.cfg"], network: "inside", port: 80)
  }

  /// Starts dockerd again after it has ended.
  func restart(_ name: String) async throws {
    try await self[name].process.wait()
    engines[name] = try await DockerEngine.start(on: self[name].node)
  }

  /// Waits until every node is healthy and the best one has the address.
  ///
  /// Also waits for the Swarm: when a node returns, the Swarm replaces the containers that it had given up there.
  func settled(_ cluster: Cluster) async throws {
    try await cluster.wait(within: DockerEngine.patience, until: "the Swarm has started all containers of the proxy") {
      let wanted = (try? self["n2"].runningContainersWanted(of: "proxy")) ?? []
      let running = cluster.testbed.nodes.flatMap { (try? self[$0.name].containers(of: "proxy")) ?? [] }
      return wanted.count == cluster.testbed.nodes.count && wanted == running.sorted()
    }
    for node in cluster.testbed.nodes {
      try await cluster.wait(
        within: DockerEngine.patience,
        until: "\(node.name) is healthy; \((try? cluster.status(node.name).trackers.map(\.detail)) ?? [])"
      ) { try node.ask("/healthz").status == 200 }
    }
    try await cluster.holder(is: "n1")
  }

  /// Causes a fault on the holder, and waits until another node serves the address.
  ///
  /// - Parameters:
  ///   - lasts: false if the Swarm repairs the fault after a few seconds. On a busy machine, that may be before this test looks.
  ///   - words: a part of each tracker's message. Alternatives are separated by `|`.
  func fault(
    _ cluster: Cluster, lasts: Bool = true, says words: [String: String], when happens: () async throws -> Void
  ) async throws {
    let client = try await cluster.client(deadline: .seconds(5))
    try await happens()
    try await cluster.wait(within: DockerEngine.patience, until: "n2 has answered") {
      client.record.spans.contains { $0.responder == "n2" && $0.last - $0.first >= .milliseconds(200) }
    }
    client.stop()
    if lasts { try await cluster.holder(is: "n2") }
    for (tracker, part) in words {
      // On a slow machine, the Swarm may already have replaced the container, but vipd has logged why the tracker failed.
      try await cluster.wait(until: "\(tracker) reports \(part)") {
        let lines = try cluster.daemon("n1").log.split(separator: "\n")
        let failure = lines.last { $0.contains("tracker \(tracker) is down") }
        let details = try [failure ?? "", Substring(cluster.tracker(tracker, on: "n1").detail)]
        return part.split(separator: "|").contains { part in details.contains { $0.contains(part) } }
      }
    }
    if lasts { #expect(try cluster.router(on: "n1").adjustments.isEmpty == false) }
  }

  /// Makes an image with HAProxy, its libraries, and busybox.
  private static func makeImage(on node: TestbedNode) throws -> String {
    try node.write(proxyConfiguration, toRun: "image/proxy.cfg")
    try node.write(
      "/bin/busybox mkdir /www; echo \"web on $NODE\" >/www/behind\nexec /bin/busybox httpd -f -p 8080 -h /www\n",
      toRun: "image/web.sh")
    let script = """
      set -e
      cd /run/image
      mkdir -p bin tmp etc
      echo root:x:0:0::/:/bin/sh >etc/passwd
      cp "$(command -v busybox)" bin/busybox
      ln -s busybox bin/sh
      haproxy=$(command -v haproxy)
      cp "$haproxy" haproxy
      ldd "$haproxy" | grep -o '/[^ ]*' | xargs cp -L --parents -t .
      tar -cf /run/image.tar .
      """
    let result = try node.run("sh", ["-c", script])
    guard result.status.isSuccess else { throw TestbedError("cannot make an image", cause: result.output) }
    return "/run/image.tar"
  }

  /// `/ready` succeeds while the service behind the proxy works.
  private static let proxyConfiguration = """
    defaults
      mode http
      timeout connect 1s
      timeout check 4s
      timeout client 5s
      timeout server 5s
    resolvers engine
      nameserver dns 127.0.0.11:53
      hold valid 1s
    frontend public
      bind :80
      monitor-uri /ready
      monitor fail if { nbsrv(web) eq 0 }
      http-request return status 200 content-type text/plain string "${NODE}" if { path / }
      default_backend web
    backend web
      server-template web 3 tasks.web:8080 check inter 500ms resolvers engine init-addr none

    """
}

extension TestbedLayout {
  /// Nodes with a separate network for the Swarm's managers, on eth1.
  static func lanAndSwarmNetwork(nodes: Int = 3) -> TestbedLayout {
    var layout = TestbedLayout.lan(nodes: nodes)
    for index in layout.nodes.indices {
      layout.nodes[index].interfaces.append(.init("eth1", network: "swarm", addresses: ["192.0.2.\(index + 1)/24"]))
    }
    return layout
  }
}
