import HostTools
import NetworkTypes
import TestTraits
import Testing

@testable import ClusterSupport
@testable import Testbed

/// Each fault, as a client of the node's own address sees it.
@Suite("Faults", .secondTier, .runsClusters)
struct FaultTests {
  /// Runs `body` with a node that runs a service, and a client that gets its answers.
  private func withTraffic(
    to address: String = "10.0.10.31", _ body: (Testbed, TestbedNode, NodeProcess, TrafficClient) async throws -> Void
  ) async throws {
    try await Testbed.with { testbed in
      let node = testbed["n1"]
      let service = try await node.startHTTPService()
      let client = try TrafficClient(from: testbed.client, to: address, deadline: .milliseconds(100))
      try await client.waitForAnswer(from: "n1")
      try await body(testbed, node, service, client)
      try await client.waitForAnswer(for: .milliseconds(50))
      let record = client.stop()
      #expect(record.ongoingOutage == nil)
      #expect(Set(record.spans.map(\.responder)) == ["n1"])
      #expect(record.sent == record.answered + record.failed)
    }
  }

  /// Expects that the client gets no answers after `begin`, and gets them again after `end`.
  private func expectOutage(
    _ client: TrafficClient, _ begin: () async throws -> Void, until end: () async throws -> Void
  ) async throws {
    let length = Duration.milliseconds(150)
    try await begin()
    // Earlier outages do not count. A busy machine may cause some.
    let begun = Instant.now()
    try await eventually("the client gets no answers") { client.record.longestOutage(since: begun) > length }
    try await end()
    try await client.waitForAnswer()
    let answered = Instant.now()
    let outage = try #require(client.record.outages.last { $0.duration > length })
    #expect(outage.end > begun && outage.end <= answered)
  }

  @Test("A cut link loses its carrier, and passes no traffic", arguments: ["10.0.10.31", "fd10::31"])
  func link(address: String) async throws {
    try await withTraffic(to: address) { testbed, node, _, client in
      try await expectOutage(client) {
        try testbed.cutLink(of: node)
        #expect(try node.run("cat", ["/proc/net/dev"]).output.contains("eth0"))
        #expect(try node.run("ip", ["link", "show", "eth0"]).output.contains("NO-CARRIER"))
      } until: {
        try testbed.restoreLink(of: node)
      }
    }
  }

  @Test("A partition passes no traffic, but keeps the carrier")
  func partition() async throws {
    try await withTraffic { testbed, node, _, client in
      try await expectOutage(client) {
        try testbed.partition(node)
        #expect(try !node.run("ip", ["link", "show", "eth0"]).output.contains("NO-CARRIER"))
      } until: {
        try testbed.heal(node)
      }
    }
  }

  @Test("Blocking either direction stops the traffic between two hosts, and no other traffic")
  func directions() async throws {
    try await withTraffic { testbed, node, _, client in
      try await expectOutage(client) {
        try testbed.block(from: testbed.client, to: node)
      } until: {
        try testbed.unblock(from: testbed.client, to: node)
      }
      try await expectOutage(client) {
        try testbed.block(from: node, to: testbed.client)
      } until: {
        try testbed.unblock(from: node, to: testbed.client)
      }
      try testbed.separate(node, testbed["n2"])
      try testbed.loseAdvertisements(percent: 30)
      try await client.waitForAnswer()
      try await expectOutage(client) {
        try testbed.separate(node, testbed.client)
      } until: {
        try testbed.reunite(node, testbed.client)
      }
      try testbed.reunite(node, testbed["n2"])
      try testbed.loseAdvertisements(percent: 0)
    }
  }

  @Test("A frozen node answers no client until it is thawed")
  func frozenNode() async throws {
    try await withTraffic { _, node, _, client in
      try await expectOutage(client) {
        try await node.freeze()
      } until: {
        try node.thaw()
      }
    }
  }

  @Test("A suspended service answers no client until it is resumed")
  func suspendedService() async throws {
    try await withTraffic { _, _, service, client in
      try await expectOutage(client) {
        service.suspend()
      } until: {
        service.resume()
      }
    }
  }

  @Test("A killed service refuses clients until it is started again")
  func killedService() async throws {
    try await withTraffic { _, node, service, client in
      try await expectOutage(client) {
        service.kill()
        try await service.wait()
      } until: {
        #expect((client.record.failures[.refused] ?? 0) > 0)
        try await node.startHTTPService()
      }
    }
  }

  @Test("A killed host boots again without its processes, added addresses, and files")
  func host() async throws {
    try await withTraffic { testbed, node, service, client in
      try node.require("ip", ["addr", "add", "10.0.10.39/24", "dev", "eth0"])
      try await expectOutage(client) {
        try testbed.killHost(node)
        #expect(!node.isAlive && !service.isRunning && node.addresses.isEmpty)
      } until: {
        try testbed.bootHost(node)
        #expect(node.holds("10.0.10.31") && !node.holds("10.0.10.39"))
        #expect(SmallFile.names(in: node.runDirectory) == ["keys"])
        try await node.startHTTPService()
      }
    }
  }
}
