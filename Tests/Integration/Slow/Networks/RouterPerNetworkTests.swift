import ProblemTypes
import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// The second example of Networks.md. The client is also the gateway of both networks.
@Suite("One virtual router on each network", .secondTier, .runsClusters, .printsDaemonLogs)
struct RouterPerNetworkTests {
  private static func withExample(
    checksGateways: Bool = false, usesIPv6: Bool = false, _ body: (Cluster) async throws -> Void
  ) async throws {
    func inFamily(_ text: String) -> String {
      guard usesIPv6 else { return text }
      return text.replacing("10.20.0.", with: "fd10::").replacing("203.0.113.", with: "fd20::").replacing(
        #//2[48]/#, with: "/64")
    }
    func host(_ name: String, inner: Int, outer: Int) -> TestbedLayout.HostLayout {
      TestbedLayout.HostLayout(
        name,
        [
          .init("eth0", network: "inner", addresses: [inFamily("10.20.0.\(inner)/24")]),
          .init("eth1", network: "outer", addresses: [inFamily("203.0.113.\(outer)/28")]),
        ])
    }
    let layout = TestbedLayout(
      nodes: [1, 2].map { host("edge\($0)", inner: $0, outer: $0) }, client: host("gateway", inner: 254, outer: 14))
    var file = try DocumentationPage.block(of: "Networks.md", with: "cluster: vlans").replacing(":22", with: ":80")
    if !checksGateways { file.replace(/trackers:\n(  .*\n)+|, track: \[.*\]/, with: "") }
    try await Cluster.with(text: inFamily(file), on: layout, daemons: false) { cluster in
      try await cluster.testbed.client.startHTTPService()
      try cluster.startAll()
      for router in ["inner", "outer"] { try await cluster.holder(of: router, is: "edge1") }
      try await cluster.allNodesAreHealthy()
      try await body(cluster)
    }
  }

  @Test(
    "With the gateway checks, only the address whose port has lost its VLAN fails over",
    arguments: [("eth1", "203.0.113.10", "10.20.0.10"), ("eth0", "10.20.0.10", "203.0.113.10")])
  func gateway(interface: String, moving: String, staying: String) async throws {
    try await Self.withExample(checksGateways: true) { cluster in
      let client = try await cluster.client(to: staying, answeredBy: "edge1")
      try cluster.testbed.partition(cluster["edge1"], interface: interface)
      try await cluster.wait(until: "only edge2 has it") {
        cluster.testbed.holders(of: moving).map(\.name) == ["edge2"]
      }
      _ = try await cluster.client(to: moving, answeredBy: "edge2").stop()
      cluster.expectUndisturbed(client, by: "edge1")
    }
  }

  @Test("The address does not fail back until the port forwards", arguments: [false, true])
  func latePort(usesIPv6: Bool) async throws {
    try await Self.withExample(usesIPv6: usesIPv6) { cluster in
      try cluster.testbed.cutLink(of: cluster["edge1"], interface: "eth1")
      try await cluster.holder(of: "outer", is: "edge2")
      let client = try await cluster.client(to: usesIPv6 ? "fd20::10" : "203.0.113.10", answeredBy: "edge2")
      let port = try cluster["edge1"].ports("eth1")[0]
      try cluster.testbed.filterAtSwitch(table: "blocking", ["iifname \(port) drop", "oifname \(port) drop"])
      try cluster.testbed.restoreLink(of: cluster["edge1"], interface: "eth1")
      try await cluster.awaitStatus(on: "edge1", saying: "this node's switch port may still block")
      // Longer than the failback delay.
      try await Task.sleep(for: .seconds(13))
      cluster.expectUndisturbed(client, by: "edge2")
      try cluster.testbed.removeFilterAtSwitch(table: "blocking")
      try await cluster.holder(of: "outer", is: "edge1", within: .seconds(30))
    }
  }

  @Test("The status and the doctor suspect either port, and a drain proceeds", arguments: ["edge1", "edge2"])
  func missingVLAN(on broken: String) async throws {
    try await Self.withExample { cluster in
      try cluster.testbed.partition(cluster[broken], interface: "eth1")
      let text =
        "outer: edge2 does not receive the advertisements of edge1; either node's switch port may lack the VLAN"
      for node in ["edge1", "edge2"] {
        try await cluster.awaitStatus(
          on: node, saying: "WARNING", "may lack the VLAN", "only if clients get no answer, run `vipctl drain` on edge1"
        )
        #expect(try cluster.doctor.examine(node).findings.filter { $0.severity != .note }.map(\.text) == [text])
      }
      try cluster.command("drain", on: "edge1")
    }
  }

  @Test("A firewall that drops one virtual router's advertisements is not mistaken for a missing VLAN")
  func firewall() async throws {
    try await Self.withExample { cluster in
      try cluster.filter("input", "iifname eth1 ip protocol 112 drop", on: "edge2")
      try await cluster.awaitStatus(on: "edge1", saying: "whether its firewall drops them")
      #expect(try cluster.doctor.examine("edge2")["firewall"].count == 1)
    }
  }
}
