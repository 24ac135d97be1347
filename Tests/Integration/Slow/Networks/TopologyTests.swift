import TestTraits
import Testbed
import Testing

@testable import ClusterSupport
@testable import Status

/// Other kinds of clusters: two networks, and two addresses that are both in use.
@Suite("Topologies", .secondTier, .runsClusters, .printsDaemonLogs)
struct TopologyTests {
  /// eth0 is on a private network, where the nodes have addresses. eth1 is on a public one, where they do not.
  private static let twoNetworks = TestbedLayout(
    "edge", client: .init(network: "public", addresses: ["203.0.113.14/28"])
  ) { number in
    [
      .init("eth0", network: "private", addresses: ["10.20.0.\(number)/24"]),
      .init("eth1", network: "public", addresses: []),
    ]
  }

  private static let twoNetworksFile = """
    cluster: edge
    nodes:
      - {name: edge1, address: 10.20.0.1}
      - {name: edge2, address: 10.20.0.2}
      - {name: edge3, address: 10.20.0.3}
    virtual_routers:
      - name: public
        vrid: 51
        addresses: [{address: 203.0.113.9/28, interface: eth1}, 10.20.0.10/24]

    """

  @Test("An address on a public network fails over, while VRRP stays on the private one")
  func twoInterfaces() async throws {
    try await Cluster.with(text: Self.twoNetworksFile, on: Self.twoNetworks) { cluster in
      try await cluster.holder(of: "public", is: "edge1")
      let router = try cluster.router("public", on: "edge1")
      #expect(router.interface == "eth0")
      #expect(router.addresses.map(\.interface) == ["eth1", "eth0"])
      #expect(cluster["edge1"].addresses.first { $0.address == "203.0.113.9" }?.interface == "eth1")
      #expect(cluster["edge1"].addresses.first { $0.address == "10.20.0.10" }?.interface == "eth0")

      let publicWire = try await Capture(on: cluster.testbed.client, "arp or ip proto 112")
      try await cluster.expectMove(of: "203.0.113.9", from: "edge1", to: "edge2") {
        try cluster.testbed.killHost(cluster["edge1"])
      }
      // This is the hardware address of edge2's eth1.
      try await publicWire.wait(
        for: 1, of: "arp.src.proto_ipv4 == 203.0.113.9 && arp.isgratuitous && eth.src == 02:00:00:01:01:01")
      try await publicWire.stop()
      #expect(try publicWire.fields(["ip.src"], of: "vrrp").isEmpty)
    }
  }

  @Test("Only the public link goes down: the node does not participate, and another node takes over")
  func publicLinkDown() async throws {
    try await Cluster.with(text: Self.twoNetworksFile, on: Self.twoNetworks) { cluster in
      try await cluster.holder(of: "public", is: "edge1")
      try cluster.testbed.cutLink(of: cluster["edge1"], interface: "eth1")
      try await cluster.holder(of: "public", is: "edge2")
      #expect(try cluster.router("public", on: "edge1").reason.contains("interface eth1 is down or has no carrier"))
      try cluster.testbed.restoreLink(of: cluster["edge1"], interface: "eth1")
      try await cluster.holder(of: "public", is: "edge1")
    }
  }

  /// A virtual router without an address on the private network, which only carries VRRP.
  private static let privateVRRPFile = twoNetworksFile.replacing(", 10.20.0.10/24]", with: "]")

  @Test(
    "The switch of the network that VRRP uses loses power: the holder keeps the public address, and is replaced if it dies"
  )
  func privateNetworkDown() async throws {
    try await Cluster.with(text: Self.privateVRRPFile, on: Self.twoNetworks) { cluster in
      try await cluster.holder(of: "public", is: "edge1")
      let client = try await cluster.client(to: "203.0.113.9", answeredBy: "edge1")
      let nodes = cluster.testbed.nodes
      for node in nodes { try cluster.testbed.cutLink(of: node, interface: "eth0") }
      for node in nodes {
        try await cluster.wait(until: "\(node.name) reports that VRRP does not work") {
          try cluster.router("public", on: node.name).reason.contains("VRRP can be neither sent nor received")
        }
      }
      // Long enough for a Backup to notice that advertisements are missing.
      try await Task.sleep(for: .seconds(1))
      #expect(cluster.testbed.holders(of: "203.0.113.9").map(\.name) == ["edge1"])
      #expect(try nodes.map { try cluster.router("public", on: $0.name).state } == [.active, .backup, .backup])
      // When VRRP works again, the other nodes see that the address is held.
      for node in nodes { try cluster.testbed.restoreLink(of: node, interface: "eth0") }
      try await cluster.holder(of: "public", is: "edge1")
      cluster.expectUndisturbed(client, by: "edge1")

      for node in nodes { try cluster.testbed.cutLink(of: node, interface: "eth0") }
      try await cluster.expectMove(of: "203.0.113.9", from: "edge1", to: "edge2") {
        try cluster.testbed.killHost(cluster["edge1"])
      }
    }
  }

  @Test(
    "Only the holder loses the network that VRRP uses: the others reach it on the public one, and it keeps the address"
  )
  func holderWithoutVRRP() async throws {
    try await Cluster.with(text: Self.privateVRRPFile, on: Self.twoNetworks) { cluster in
      try await cluster.holder(of: "public", is: "edge1")
      let client = try await cluster.client(to: "203.0.113.9", answeredBy: "edge1")
      try cluster.testbed.cutLink(of: cluster["edge1"], interface: "eth0")
      for node in ["edge2", "edge3"] {
        try await cluster.wait(until: "\(node) receives advertisements on the public network") {
          try cluster.router("public", on: node).oneWayLinks == [
            OneWayLinkStatus(from: "edge1", to: node)
          ]
        }
      }
      #expect(cluster.testbed.holders(of: "203.0.113.9").map(\.name) == ["edge1"])
      try cluster.testbed.restoreLink(of: cluster["edge1"], interface: "eth0")
      try await cluster.holder(of: "public", is: "edge1")
      cluster.expectUndisturbed(client, by: "edge1")
    }
  }

  @Test("Two addresses with opposite node orders are on two nodes; if one node dies, the other holds both")
  func oppositeOrders() async throws {
    let text = """
      cluster: dual
      nodes:
        - {name: n1, address: [10.0.10.31, "fd10::31"]}
        - {name: n2, address: [10.0.10.32, "fd10::32"]}
        - {name: n3, address: [10.0.10.33, "fd10::33"]}
      virtual_routers:
        - {name: red, vrid: 31, addresses: [10.0.10.101/24, "fd10::101/64"], nodes: [n1, n2, n3]}
        - {name: blue, vrid: 32, addresses: [10.0.10.102/24, "fd10::102/64"], nodes: [n2, n1, n3]}

      """
    try await Cluster.with(text: text) { cluster in
      try await cluster.holder(of: "red", is: "n1")
      try await cluster.holder(of: "blue", is: "n2")
      let red = try await cluster.client(to: "10.0.10.101", answeredBy: "n1")
      let blue = try await cluster.client(to: "10.0.10.102", answeredBy: "n2")
      try cluster.testbed.killHost(cluster["n1"])
      try await red.waitForAnswer(from: "n2", for: .milliseconds(200))
      try await cluster.holder(of: "red", is: "n2")
      try await cluster.holder(of: "blue", is: "n2")
      cluster.expectUndisturbed(blue, by: "n2")
      try cluster.testbed.bootHost(cluster["n1"])
      try cluster.start("n1")
      try await cluster.holder(of: "red", is: "n1")
      try await cluster.holder(of: "blue", is: "n2")
    }
  }

  @Test("A node that is not in a virtual router's node list does not participate, even if it is the last one")
  func subset() async throws {
    let text = """
      cluster: zones
      nodes: [{name: n1, address: 10.0.10.31}, {name: n2, address: 10.0.10.32}, {name: n3, address: 10.0.10.33}]
      virtual_routers:
        - {name: east, vrid: 31, addresses: [10.0.10.101/24], nodes: [n2, n1]}
        - {name: all, vrid: 32, addresses: [10.0.10.102/24]}

      """
    try await Cluster.with(text: text, services: false) { cluster in
      try await cluster.holder(of: "east", is: "n2")
      try await cluster.holder(of: "all", is: "n1")
      #expect(try cluster.status("n3").virtualRouters.map(\.name) == ["all"])
      try await cluster.stop("n2")
      try await cluster.holder(of: "east", is: "n1")
      try await cluster.stop("n1")
      try await cluster.holder(of: "all", is: "n3")
      try await eventually("the lease of n1's address has ended") {
        cluster.testbed.holders(of: "10.0.10.101").isEmpty
      }
    }
  }
}
