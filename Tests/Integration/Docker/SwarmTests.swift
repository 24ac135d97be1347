import Glibc
import NetworkTypes
import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// A real Docker Swarm with three managers. Each one runs vipd and HAProxy, which is published as a global service. A
/// tracker that runs `pgrep dockerd` would miss these faults or notice them too late.
@Suite("A Docker Swarm of three managers", .secondTier, .runsClusters, .printsDaemonLogs)
struct SwarmTests {
  @Test("The address leaves a holder whose proxy or dockerd fails")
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

  @Test("The address leaves a holder that drops out of the Swarm, unless no other node can serve")
  func swarmFaults() async throws {
    try await withSwarm(gracePeriod: "5s") { cluster, swarm in
      try await swarm.fault(cluster, says: ["swarm": "availability in the Swarm is drain"]) {
        try swarm["n2"].setAvailability("drain", of: cluster["n1"])
      }
      try await cluster.wait(until: "n1 has no container of the proxy") { try !cluster.tracker("engine", on: "n1").up }
      try swarm["n2"].setAvailability("active", of: cluster["n1"])
      try await swarm.settled(cluster)

      try await swarm.fault(cluster, says: ["swarm": "no quorum|has no leader"]) {
        try cluster.testbed.partition(cluster["n1"], interface: "eth1")
      }
      try cluster.testbed.heal(cluster["n1"], interface: "eth1")
      try await swarm.settled(cluster)

      try await withoutQuorum(cluster, swarm)
    }
  }

  /// - Parameter gracePeriod: how long the swarm tracker waits for a quorum.
  private func withSwarm(gracePeriod: String, _ body: (Cluster, ProxySwarm) async throws -> Void) async throws {
    let file = Self.file(gracePeriod: gracePeriod)
    try await Cluster.with(file, on: .lanAndSwarmNetwork(), services: false, daemons: false) { cluster in
      let swarm = try await ProxySwarm(on: cluster.testbed.nodes)
      try cluster.startAll()
      try await cluster.wait(until: "vipd runs on n1") { (try? cluster.status("n1")) != nil }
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
    file.routers[0].more = ["preempt: true"]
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
  private func withoutQuorum(_ cluster: Cluster, _ swarm: ProxySwarm) async throws {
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
    var page = ""
    try await cluster.wait(until: "the lost quorum is only a warning: \(page)") {
      page = try cluster["n1"].run(Programs.beside("vipctl"), ["status"]).output
      return page.contains(": WARNING: ") && !page.contains("rpc error")
    }
  }
}

extension ProxySwarm {
  /// Waits until every node is healthy and the best one has the address.
  ///
  /// Also waits for the Swarm: when a node returns, the Swarm replaces the containers that it had given up there.
  fileprivate func settled(_ cluster: Cluster) async throws {
    try await cluster.wait(within: DockerEngine.patience, until: "the Swarm has started all containers of the proxy") {
      let wanted = (try? self["n2"].runningContainersWanted(of: "proxy")) ?? []
      let running = cluster.testbed.nodes.flatMap { (try? self[$0.name].containers(of: "proxy")) ?? [] }
      return wanted.count == cluster.testbed.nodes.count && wanted == running.sorted()
    }
    // A new vipd knows no earlier faults. Otherwise n1 would wait longer for the address after each of them.
    try await cluster.stop("n1")
    try cluster.start("n1")
    for node in cluster.testbed.nodes {
      try await cluster.wait(
        within: DockerEngine.patience,
        until: "\(node.name) is healthy; \((try? cluster.status(node.name).trackers.map(\.detail)) ?? [])"
      ) { (try? node.ask("/healthz").status) == 200 }
    }
    try await cluster.holder(is: "n1")
  }

  /// Causes a fault on the holder, and waits until another node serves the address.
  ///
  /// - Parameters:
  ///   - lasts: false if the Swarm repairs the fault after a few seconds. On a busy machine, that may be before this test looks.
  ///   - words: a part of each tracker's message. Alternatives are separated by `|`.
  fileprivate func fault(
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
}
