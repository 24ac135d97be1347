import Status
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// Outages that the holder cannot see from the inside: what the status says of them, with and without `verify`.
@Suite("The view from outside", .secondTier, .runsClusters, .printsDaemonLogs)
struct VerifyTests {
  private func vipctl(_ words: String..., on node: TestbedNode) throws -> CommandResult {
    try node.run(Programs.beside("vipctl"), words)
  }

  @Test("The history says if the observer of an outage had lost its own link, and only then")
  func cutOffObserver() async throws {
    try await Cluster.withReachableAddress(on: .lan(nodes: 2)) { cluster in
      func awaitResult(_ result: Reachability.Result) async throws {
        try await cluster.wait(until: "n2 finds it \(result)") {
          try cluster.router(on: "n2").reachability?.result == result
        }
      }
      let cut = try await cluster.inject(.linkDown, on: "n2")
      try await awaitResult(.unreachable)
      try await cut.repair()
      try await awaitResult(.reachable)
      try await cluster.awaitStatus(on: "n2", saying: "OK, ")
      try cluster["n1"].filterInput("tcp dport 80 drop")
      try await awaitResult(.unreachable)
      try cluster["n1"].openInput()
      try await cluster.wait(until: "only the first outage names the link") {
        let outages = try JSON.decode(TransitionRecord.self, from: cluster.n1.ask("/v1/history").body).outages
        return outages.map { $0.cause.contains("n2 had lost its own link") } == [true, false]
      }
    }
  }

  @Test("Without a check, a dead service is only called held. With verify, it is a warning until its first answer")
  func deadService() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2), services: false) { cluster in
      try await cluster.holder(is: "n1")
      try await cluster.awaitStatus(on: "n2", saying: "OK, 10.0.10.39 is held (no health check)")

      try cluster.write(ClusterFile(more: ["verify: {http: {url: 'http://www.example.com/', body: n1}}"]))
      for node in cluster.testbed.nodes { #expect(try vipctl("reload", on: node).status.isSuccess) }
      try await cluster.awaitStatus(
        on: "n1", saying: "WARNING", "has never succeeded: port 80 refuses connections from n2")

      let service = try await cluster["n1"].startHTTPService()
      try await cluster.awaitStatus(on: "n1", saying: "OK, 10.0.10.39 is reachable from n2 (no health check)")
      service.kill()
      try await cluster.awaitStatus(on: "n1", saying: "CRITICAL: 10.0.10.39 is unreachable")

      // The first answer is remembered across a restart, but does not count for another check.
      try await cluster.restart("n2")
      try await cluster.awaitStatus(on: "n2", saying: "CRITICAL: 10.0.10.39 is unreachable")
      try cluster.write(ClusterFile(more: ["verify: {tcp: 81}"]))
      for node in cluster.testbed.nodes { #expect(try vipctl("reload", on: node).status.isSuccess) }
      try await cluster.awaitStatus(on: "n2", saying: "has never succeeded: port 81")
    }
  }

  @Test("If the holder loses every second attempt, the address is not called reachable")
  func loss() async throws {
    try await Cluster.withReachableAddress(on: .lan(nodes: 2)) { cluster in
      // A repeated SYN must not get through, so the attempt's own sequence number decides.
      try cluster["n1"].filterInput("tcp flags == syn tcp sequence & 0x100 == 0 drop")
      try await cluster.awaitStatus(on: "n1", saying: "is in doubt", "port 80 times out repeatedly from n2")
    }
  }

  @Test("Standbys that disagree are a warning that names both")
  func disagreement() async throws {
    try await Cluster.withReachableAddress { cluster in
      try cluster["n1"].filterInput("ip saddr 10.0.10.33 tcp dport 80 drop")
      try await cluster.awaitStatus(
        on: "n2", saying: "WARNING", "disagree: port 80 times out from n3; reachable from n2")
      // Into a pipe, the long first line is not wrapped.
      let firstLine = try vipctl("status", on: cluster["n2"]).output.prefix { $0 != "\n" }
      #expect(firstLine.count > 80 && firstLine.hasSuffix("(as n2 sees it)"))
    }
  }

  @Test("A standby that has the address on lo, or no route to it, says that it cannot verify it")
  func blindStandbys() async throws {
    try await Cluster.withReachableAddress { cluster in
      try cluster["n2"].perform("sysctl -w net.ipv4.conf.all.arp_ignore=1", "ip address add 10.0.10.39/32 dev lo")
      try cluster["n3"].perform("ip route add unreachable 10.0.10.39")
      try await cluster.awaitStatus(
        on: "n1", saying: "passes its checks", "n2 cannot verify it: it has 10.0.10.39 itself",
        "n3 cannot verify it: it has no route")
    }
  }

  @Test("If only the holder's file has a new address, each node says that no host has the old one")
  func changedAddress() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2)) { cluster in
      try await cluster.holder(is: "n1")
      try cluster.write(ClusterFile(addresses: ["10.0.10.40/24"]))
      #expect(try vipctl("reload", "--force", on: cluster["n1"]).status.isSuccess)
      for node in ["n1", "n2"] { try await cluster.awaitStatus(on: node, saying: "CRITICAL", "no host has 10.0.10.39") }
    }
  }

  @Test("drain and move report whether the new holder answers, and a node that keeps connections does not ask itself")
  func plannedMoves() async throws {
    try await Cluster.withReachableAddress(ClusterFile.verifying.keepingConnections, on: .lan(nodes: 2)) { cluster in
      try cluster["n1"].startEchoService()
      let connections = try await Clients.connected(on: cluster["client"], to: [Cluster.address])
      try cluster["n2"].filterInput("tcp dport 80 drop")
      let drain = try vipctl("drain", on: cluster["n1"])
      #expect(drain.status == .exited(1) && drain.output.contains("on n2: port 80 times out from n1"), "\(drain)")
      #expect(try await connections.finish().brokenOpenConnections == 0)

      try cluster["n2"].openInput()
      #expect(try vipctl("resume", on: cluster["n1"]).status.isSuccess)
      try await cluster.awaitStatus(on: "n1", saying: "reachable from n2")
      let move = try vipctl("move", "n2", on: cluster["n1"])
      #expect(move.status.isSuccess && move.output.contains("10.0.10.39 on n2: reachable from n1"), "\(move)")
    }
  }

  @Test("drain fails if the address returns while it waits for the new holder to answer")
  func resumeDuringDrain() async throws {
    try await Cluster.withReachableAddress(on: .lan(nodes: 2)) { cluster in
      // The closed port keeps the command waiting.
      try cluster["n2"].filterInput("tcp dport 80 drop")
      let drain = try cluster["n1"].spawn(Programs.beside("vipctl"), ["drain"])
      try await cluster.wait(until: "n1 has handed over") { drain.log.contains("handed over") }
      #expect(try vipctl("resume", on: cluster["n1"]).status.isSuccess)
      #expect(try await drain.wait(within: .seconds(60)) == .exited(1), "\(drain.log)")
    }
  }
}
