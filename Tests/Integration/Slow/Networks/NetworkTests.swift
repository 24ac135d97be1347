import Glibc
import NetworkTypes
import Peers
import TestTraits
import Testbed
import Testing
import TextOutput
import VRRP

@testable import ClusterSupport
@testable import Status

/// Hosts with several networks, as people have reported them: copies of the address on dummy interfaces, two interfaces
/// in one LAN, a VLAN that is missing on a switch port, a public interface that appears late. And hosts on such a
/// network that are not members.
@Suite("Networks", .secondTier, .runsClusters, .printsDaemonLogs)
struct NetworkTests {
  // MARK: One LAN

  /// Each node has two interfaces in the same LAN.
  private static let twice = TestbedLayout("n", client: .init(addresses: ["10.0.10.100/24"])) { number in
    [
      .init("eth0", addresses: ["10.0.10.3\(number)/24"]), .init("eth1", addresses: ["10.0.10.4\(number)/24"]),
    ]
  }

  @Test("An address of a second network on VRRP's link moves, although only the holder has an address of its own there")
  func secondNetwork() async throws {
    try await Cluster.with(ClusterFile(addresses: ["10.0.20.39/24"]), services: false, daemons: false) { cluster in
      try run(cluster["n1"], "ip address add 10.0.20.5/24 dev eth0")
      try cluster.startAll()
      try await cluster.holder(is: "n1")
      try cluster.testbed.killHost(cluster["n1"])
      try await cluster.holder(is: "n2")
      #expect(holds(cluster["n2"], "10.0.20.39", on: "eth0"))
    }
  }

  @Test("A copy of the address, a second interface in the LAN, and a new MAC address cause no conflict or move")
  func oneLAN() async throws {
    let text = """
      cluster: lan
      nodes: [{name: n1, address: 10.0.10.31}, {name: n2, address: 10.0.10.32}, {name: n3, address: 10.0.10.33}]
      virtual_routers: [{name: ingress, vrid: 12, addresses: [10.0.10.39/24]}]

      """
    try await Cluster.with(text: text, on: Self.twice, daemons: false) { cluster in
      for node in cluster.testbed.nodes {
        try run(
          node,
          "ip link add lvs0 type bridge && ip link set lvs0 up && ip address add 10.0.10.39/32 dev lvs0"
            + " && echo 1 > /proc/sys/net/ipv4/conf/all/arp_ignore")
        try cluster.start(node.name)
      }
      try await cluster.wait(until: "n1 has the address on eth0") { holds(cluster["n1"], "10.0.10.39", on: "eth0") }
      let client = try await cluster.client()
      // Long enough for each node's probes for other hosts with its addresses.
      try await Task.sleep(for: .seconds(2))
      for node in cluster.testbed.nodes {
        #expect(try cluster.status(node.name).addressConflicts == [], "\(node.name)")
      }
      #expect(!holds(cluster["n2"], "10.0.10.39", on: "eth0"))

      // A neighbor that does not ask again, like a router that keeps entries for hours.
      try run(cluster["n1"], "ip link set dev eth0 address 02:00:00:00:aa:01")
      try await cluster.wait(within: .seconds(5), until: "the client knows the new hardware address") {
        try cluster.testbed.client.run("ip", ["neighbor", "show", "10.0.10.39"]).output.contains("02:00:00:00:aa:01")
      }
      #expect(client.stop().responders == ["n1"])
      try await cluster.expectMove(from: "n1", to: "n2") { try cluster.testbed.killHost(cluster["n1"]) }
    }
  }

  @Test("A route to another node's IPv6 address on another network, as a router advertisement adds it, changes nothing")
  func route() async throws {
    let client = TestbedLayout.Interface(network: "private", addresses: ["fd10::100/64"])
    let layout = TestbedLayout("n", count: 2, client: client) { number in
      [
        .init("eth0", network: "private", addresses: ["fd10::\(number)/64"]),
        .init("eth1", network: "public", addresses: ["203.0.113.\(number)/28"]),
      ]
    }
    let text = """
      cluster: route
      nodes: [{name: n1, address: "fd10::1"}, {name: n2, address: "fd10::2"}]
      virtual_routers: [{name: ingress, vrid: 12, addresses: ["fd10::39/64"]}]

      """
    try await Cluster.with(text: text, on: layout) { cluster in
      try await cluster.holder(is: "n1")
      try run(cluster["n1"], "ip -6 route add fd10::2/128 dev eth1")
      // Packets that were sent before.
      try await Task.sleep(for: .milliseconds(200))
      let before = try cluster.router(on: "n2").advertisementsReceived
      try await cluster.wait(until: "n2 receives advertisements") {
        try cluster.router(on: "n2").advertisementsReceived > before + 5
      }
    }
  }

  // MARK: A private and a public network

  private static let two = TestbedLayout(
    "edge", client: .init(network: "public", addresses: ["203.0.113.14/28"])
  ) { number in
    [
      .init("eth0", network: "private", addresses: ["10.20.0.\(number)/24"]),
      .init("eth1", network: "public", addresses: ["203.0.113.\(number)/28"]),
    ]
  }

  private static let twoText = """
    cluster: edge
    nodes: [{name: edge1, address: 10.20.0.1}, {name: edge2, address: 10.20.0.2}, {name: edge3, address: 10.20.0.3}]
    virtual_routers:
      - {name: public, vrid: 51, addresses: [203.0.113.9/28]}
      - {name: both, vrid: 52, addresses: [10.20.0.10/24, 203.0.113.10/28]}

    """

  private func withBothAddressesOnEdge1(_ body: (Cluster) async throws -> Void) async throws {
    try await Cluster.with(text: Self.twoText, on: Self.two) { cluster in
      try await cluster.holder(of: "public", is: "edge1")
      try await cluster.holder(of: "both", is: "edge1")
      try await body(cluster)
    }
  }

  @Test("Silence on the public network moves nothing, and does not keep a standby from taking over")
  func silentNetwork() async throws {
    try await withBothAddressesOnEdge1 { cluster in
      try cluster.testbed.partition(cluster["edge2"], interface: "eth1")
      try await Task.sleep(for: .seconds(6))
      try await cluster.holder(of: "public", is: "edge1")
      try cluster.command("drain", on: "edge1")
      try await cluster.holder(of: "public", is: "edge2", within: .seconds(5))
    }
  }

  @Test("If the public switch dies, the private address is still held")
  func deadPublicSwitch() async throws {
    try await withBothAddressesOnEdge1 { cluster in
      for node in cluster.testbed.nodes { try cluster.testbed.cutLink(of: node, interface: "eth1") }
      try await Task.sleep(for: .seconds(2))
      #expect(cluster.testbed.holders(of: "10.20.0.10").count == 1, "the private address stays")
      for node in cluster.testbed.nodes { try cluster.testbed.restoreLink(of: node, interface: "eth1") }
      try await cluster.holder(of: "both", is: "edge1")
    }
  }

  @Test("A node that boots without its public network takes the address only once it has that network")
  func latePublicNetwork() async throws {
    try await withBothAddressesOnEdge1 { cluster in
      // edge1 comes back without the address that shows which interface is the public one.
      try cluster.testbed.killHost(cluster["edge1"])
      try await cluster.holder(of: "public", is: "edge2")
      try cluster.testbed.bootHost(cluster["edge1"])
      try run(cluster["edge1"], "ip address flush dev eth1")
      try cluster.start("edge1")
      try await Task.sleep(for: .seconds(2))
      #expect(cluster.testbed.holders(of: "203.0.113.9").map(\.name) == ["edge2"])
      #expect(
        try cluster.router("public", on: "edge1").reason.contains("no interface of this host is in the network of"))
      try run(cluster["edge1"], "ip address add 203.0.113.1/28 dev eth1")
      try await cluster.holder(of: "public", is: "edge1")
      #expect(holds(cluster["edge1"], "203.0.113.9", on: "eth1"))
    }
  }

  @Test("Both networks use VRID 1, and each has its own election")
  func sameVRID() async throws {
    let text = """
      cluster: vlans
      nodes:
        - {name: edge1, address: [10.20.0.1, 203.0.113.1]}
        - {name: edge2, address: [10.20.0.2, 203.0.113.2]}
        - {name: edge3, address: [10.20.0.3, 203.0.113.3]}
      virtual_routers:
        - {name: inner, vrid: 1, addresses: [10.20.0.10/24]}
        - {name: outer, vrid: 1, addresses: [203.0.113.10/28], nodes: [edge2, edge1, edge3]}

      """
    try await Cluster.with(text: text, on: Self.two) { cluster in
      try await cluster.holder(of: "inner", is: "edge1")
      try await cluster.holder(of: "outer", is: "edge2")
      let status = try cluster.status("edge1")
      #expect(status.virtualRouters.map(\.vrid) == [1, 1])
      #expect(status.virtualRouters.map(\.interface) == ["eth0", "eth1"])
      #expect(status.virtualRouters.allSatisfy { $0.discarded.values.allSatisfy { $0 == 0 } })

      try cluster.testbed.cutLink(of: cluster["edge2"], interface: "eth1")
      try await cluster.holder(of: "outer", is: "edge1")
      try cluster.testbed.killHost(cluster["edge1"])
      try await cluster.holder(of: "outer", is: "edge3")
      try await cluster.holder(of: "inner", is: "edge2")
    }
  }

  @Test("Forgeries from the public network neither cause nor prevent a failover")
  func unknownHost() async throws {
    try await Cluster.with(text: Self.twoText, on: Self.two) { cluster in
      try await cluster.holder(of: "public", is: "edge1")
      let before = try cluster.testbed.nodes.map { try cluster.router("public", on: $0.name).transitions }
      let flood = try Flood(from: cluster.testbed.client, Self.forgeries())
      try await Task.sleep(for: .seconds(3))
      try flood.stop()
      #expect(try cluster.testbed.nodes.map { try cluster.router("public", on: $0.name).transitions } == before)

      // The holder dies, and this host still answers.
      try run(cluster.testbed.client, "ip address add 203.0.113.9/32 dev eth0")
      try cluster.testbed.killHost(cluster["edge1"])
      try await cluster.holder(of: "public", is: "edge2")
      // VRRP's own network fails too: the holder keeps the address, whatever this host claims.
      for node in ["edge2", "edge3"] { try cluster.testbed.cutLink(of: cluster[node], interface: "eth0") }
      let again = try Flood(from: cluster.testbed.client, Self.forgeries())
      try await Task.sleep(for: .seconds(2))
      try again.stop()
      #expect(cluster.testbed.holders(of: "203.0.113.9").map(\.name) == ["edge2"])

      // vipd is killed, and the flood hides that the kernel still has the address.
      for node in ["edge2", "edge3"] { try cluster.testbed.restoreLink(of: cluster[node], interface: "eth0") }
      // At the default interval, the lease would end before any takeover.
      let fastText = Self.twoText.replacing("vrid: 51,", with: "vrid: 51, interval: 300ms,")
      // A few claims to an address that edge3 holds make it pause its reception. For other addresses, it takes more
      // than a slow machine can read.
      let thirdRouter = "  - {name: third, vrid: 53, addresses: [203.0.113.11/28], nodes: [edge3, edge2]}\n"
      try cluster.write(text: fastText + thirdRouter)
      for node in ["edge3", "edge2"] { try cluster.command("reload", on: node) }
      try await cluster.holder(of: "third", is: "edge3")
      try await cluster.holder(of: "public", is: "edge2")
      let watch = try HolderWatch(cluster.testbed)
      let begin = Instant.now()
      let last = try Flood(from: cluster.testbed.client, [Self.forgedClaim(to: "203.0.113.11")])
      try await cluster.wait(until: "the flood has reached edge3") {
        try cluster.status("edge3").health.problems.contains { $0.text.contains("02:00:00:00:66:06") }
      }
      try cluster.daemon("edge2").send(SIGKILL)
      try await cluster.wait(until: "edge3 has the address") {
        cluster.testbed.holders(of: "203.0.113.9").map(\.name) == ["edge3"]
      }
      try last.stop()
      // A Backup that does not wait for the lease is a second holder for more than a second.
      #expect(watch.timeWithTwoHolders(of: "203.0.113.9", from: begin, to: .now()) < .milliseconds(500))
    }
  }

  private static func forgedClaim(to claimed: String) throws -> [UInt8] {
    let hardware = try #require(MACAddress(bytes: [2, 0, 0, 0, 0x66, 6]))
    let address = try #require(IPv4Address(claimed))
    return GratuitousARP(address: address, hardwareAddress: hardware).frame
  }

  /// Claims to the address, and advertisements and hellos in the name of each node.
  private static func forgeries() throws -> [[UInt8]] {
    let nodes = (1...3).map { "10.20.0.\($0)" }
    let hellos = try nodes.flatMap { sender in
      try nodes.filter { $0 != sender }.map { receiver in
        try KeylessAttackerTests.frame(
          KeylessAttackerTests.forgery(from: sender, to: receiver, key: ClusterKeyTests.otherKey))
      }
    }
    let advertisements = [(1, 2), (2, 3), (3, 2)].map { receiver, sender in
      var frame = ForgedFrame(
        source: "10.20.0.\(sender)", destination: "10.20.0.\(receiver)", addresses: ["203.0.113.9"])
      frame.vrid = 51
      frame.priority = 254
      return frame.bytes(to: MACAddress.broadcast.bytes)
    }
    return try [forgedClaim(to: "203.0.113.9")] + hellos + advertisements
  }

  // MARK: Tools

  private func run(_ node: TestbedNode, _ script: String) throws {
    let result = try node.run("sh", ["-c", script])
    #expect(result.status.isSuccess, "\(script): \(result.output)")
  }

  private func holds(_ node: TestbedNode, _ address: String, on interface: String) -> Bool {
    node.addresses.contains { $0.address == address && $0.interface == interface }
  }
}
