import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport
@testable import Status

/// Two holders that could not receive each other's advertisements, and what happens when they can.
@Suite("Split brain", .runsClusters, .printsDaemonLogs)
struct SplitBrainTests {
  @Test("When a partition heals, the winner immediately announces the address, and logs the split brain")
  func heal() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      // The client is on the side of n2 and n3.
      try cluster.testbed.partition(cluster["n1"])
      try await cluster.wait(until: "two nodes hold the address") {
        cluster["n2"].holds(Cluster.address) && cluster["n1"].holds(Cluster.address)
      }
      try await cluster.wait(until: "the takeover is final") { try cluster.moves(on: "n2").last?.to == "n2" }
      let client = try await cluster.client(answeredBy: "n2")
      // Neighbors that receive no announcement ask again after some 30 s.
      try cluster.testbed.heal(cluster["n1"])
      try await client.waitForAnswer(from: "n1", for: .milliseconds(200), within: .seconds(15))
      #expect(client.stop().responders.last == "n1")
      try await cluster.holder(is: "n1")
      try await cluster.wait(until: "n1 logs the split brain") {
        try cluster.daemon("n1").log.contains("is Active too, with priority 150: two nodes answer for 10.0.10.39")
      }
      #expect(try cluster.router(on: "n1").conflicts == 1)
    }
  }

  private static let oneWay = "ingress: n2 does not receive the advertisements of n1"

  @Test("A one-way link: the node that still receives yields and reports the link, and takes over again later")
  func oneWayLink() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      let client = try await cluster.client()
      let before = try cluster.router(on: "n1").transitions
      try cluster.testbed.block(from: cluster["n1"], to: cluster["n2"])
      try await cluster.holder(is: "n2")
      try await client.waitForAnswer(from: "n2", for: .milliseconds(300))
      let reason = try cluster.router(on: "n1").reason
      #expect(reason.contains("n2 (10.0.10.32) does not receive this node's hellos"), "\(reason)")
      try await cluster.wait(until: "n1 logs the link") { try cluster.daemon("n1").log.contains(Self.oneWay) }
      #expect(try reportsLink("n1", cluster))
      #expect(try cluster.router(on: "n1").oneWayLinks == [OneWayLinkStatus(from: "n1", to: "n2")])

      try cluster.testbed.unblock(from: cluster["n1"], to: cluster["n2"])
      try await cluster.holder(is: "n1")
      try await client.waitForAnswer(from: "n1", for: .milliseconds(300))
      client.stop()
      #expect(try cluster.daemon("n2").log.contains("n1 (10.0.10.31) won the election with priority 200"))
      #expect(try cluster.router(on: "n1").transitions == before + 2, "no flapping")
      #expect(try !reportsLink("n1", cluster))
    }
  }

  private func reportsLink(_ node: String, _ cluster: Cluster) throws -> Bool {
    try cluster.status(node).health.problems.map(\.sentence).contains { $0.hasPrefix(Self.oneWay) }
  }

  @Test("vipd reports another host with the virtual address, and its hardware address")
  func stranger() async throws {
    try await Cluster.with(ClusterFile(), daemons: false) { cluster in
      try cluster.testbed.client.perform("ip address add \(Cluster.address)/24 dev eth0")
      try cluster.start("n1")
      // n1 sends an ARP probe for each address that it holds.
      try await cluster.wait(until: "n1 reports the address conflict") {
        try cluster.status("n1").health.problems.map(\.sentence).contains {
          $0.contains("is also claimed by 02:00:00:00:03:00")
        }
          == true
      }
    }
  }
}
