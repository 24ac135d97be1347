import TestTraits
import Testbed
import Testing

@testable import ClusterSupport
@testable import Status

/// The BGP recipe of Networks.md: two nodes in different subnets, each with FRR, and an FRR router between them and the
/// client.
@Suite("Routed networks", .secondTier, .runsClusters, .printsDaemonLogs)
struct RoutedTests {
  private static let address = "192.0.2.39"

  static let layout = TestbedLayout(
    nodes: (1...2).map { .init("web\($0)", [.init(network: "rack\($0)", addresses: ["10.0.\($0).11/24"])]) } + [
      .init("router", (1...3).map { .init("eth\($0 - 1)", network: "rack\($0)", addresses: ["10.0.\($0).1/24"]) })
    ], client: .init("client", [.init(network: "rack3", addresses: ["10.0.3.100/24"])]))

  private static func block(with text: String) throws -> String {
    try DocumentationPage.block(of: "Networks.md", with: text)
  }

  private func startFRR(on node: TestbedNode, _ configuration: String) throws {
    try node.write(configuration, toRun: "frr/bgpd.conf")
    try node.write("\n", toRun: "frr/zebra.conf")
    try node.require("chown", ["-R", "frr:frr", "/run/frr"])
    for daemon in ["zebra", "bgpd"] {
      try node.spawn(
        "/usr/lib/frr/\(daemon)",
        [
          "-f", "/run/frr/\(daemon).conf", "-i", "/run/frr/\(daemon).pid", "-z", "/run/frr/zserv.api", "--vty_socket",
          "/run/frr", "--log", "stdout",
        ])
    }
  }

  @Test(
    "FRR announces the address that vipd installs: after a drain, `kill -9`, and the death of a host, clients reach the other node"
  )
  func bgp() async throws {
    try await Cluster.with(text: Self.block(with: "cluster: racks"), on: Self.layout, daemons: false) { cluster in
      let router = cluster["router"]
      try router.perform("echo 1 > /proc/sys/net/ipv4/ip_forward")
      try cluster.testbed.client.perform("ip route add default via 10.0.3.1")
      try startFRR(on: router, Self.block(with: "router bgp 65000"))
      for number in 1...2 {
        try cluster["web\(number)"].perform("ip route add default via 10.0.\(number).1")
        try startFRR(
          on: cluster["web\(number)"],
          Self.block(with: "router bgp 65001").replacing("10.0.1.", with: "10.0.\(number)."))
        try cluster.start("web\(number)")
      }
      func waitForAnswers(from node: String) async throws {
        try await cluster.holder(is: node)
        try await cluster.wait(until: "the client reaches \(node)") {
          try cluster.testbed.client.run("curl", ["--silent", "--max-time", "0.5", "http://\(Self.address)/"]).output
            .contains(node)
        }
      }
      try await waitForAnswers(from: "web1")
      try await cluster.wait(until: "web2 is ready") {
        try cluster.status("web1").summary.addresses.first?.isReady == true
      }
      #expect(try cluster.status("web1").peers.map(\.carriers) == [["udp"]])

      try cluster["web1"].require(Programs.beside("vipctl"), ["drain"])
      try await waitForAnswers(from: "web2")
      try cluster["web1"].require(Programs.beside("vipctl"), ["resume"])
      try await cluster.wait(until: "web1 is ready") {
        try cluster.status("web2").summary.addresses.first?.isReady == true
      }
      try cluster["web2"].require(Programs.beside("vipctl"), ["move", "web1"])
      try await waitForAnswers(from: "web1")

      try cluster.daemon("web1").kill()
      try await waitForAnswers(from: "web2")
      try cluster.start("web1")
      try await cluster.wait(until: "web1 is ready") {
        try cluster.status("web1").summary.addresses.first?.isReady == true
      }
      try cluster["web1"].require(Programs.beside("vipctl"), ["move", "web1"])
      try await waitForAnswers(from: "web1")

      try cluster.testbed.killHost(cluster["web1"])
      try await waitForAnswers(from: "web2")
    }
  }
}
