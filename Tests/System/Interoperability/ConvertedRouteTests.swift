import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// A cluster that runs the conversion of a keepalived.conf whose route has an interface of its own.
@Suite("A converted route", .runsClusters, .printsDaemonLogs)
struct ConvertedRouteTests {
  private static let configuration = """
    vrrp_instance gateway {
      interface eth0
      virtual_router_id 9
      @n1 priority 200
      virtual_ipaddress {
        10.0.10.39/24
      }
      virtual_routes {
        198.51.100.0/24 via 192.0.2.50 dev eth1
      }
    }

    """

  @Test("The address and the route move when the route's link fails")
  func lostLink() async throws {
    try await Cluster.with(text: "", on: .lanAndSwarmNetwork(nodes: 2), services: false, daemons: false) { cluster in
      let laptop = cluster.testbed.client
      let path = try laptop.write(Self.configuration, toRun: "k.conf")
      let hosts = ["n1=\(path)", "n2=\(path)", "--address", "n1=10.0.10.31", "--address", "n2=10.0.10.32"]
      try laptop.require(Programs.beside("vipctl"), ["convert", "-o", "/run/new.yaml"] + hosts)
      try cluster.write(text: laptop.shell("cat /run/new.yaml"))
      try cluster.startAll()
      try await cluster.holder(of: "gateway", is: "n1")

      try cluster["n1"].perform("ip link set eth1 down")
      try await cluster.holder(of: "gateway", is: "n2")
      try await cluster.wait(until: "n2 has the route") { try cluster["n2"].shell("ip route").contains("198.51.100.0") }

      try cluster["n1"].perform("ip link set eth1 up")
      try await cluster.holder(of: "gateway", is: "n1")
    }
  }
}
