import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// Links and addresses disappear and return. The node stops participating when it must, reports why, and resumes by
/// itself.
@Suite("Links and interfaces", .secondTier, .runsClusters, .printsDaemonLogs)
struct InterfaceTests {
  /// Waits until the node does not participate, and checks that the reason contains these words.
  private func expectInitialize(_ words: String, on node: String, in cluster: Cluster) async throws {
    // If a renewal of the lease meets the fault first, the kernel's error is the reason for a moment.
    try await cluster.wait(until: "\(node) does not participate, and says \(words)") {
      let router = try cluster.router(on: node)
      return router.state == .initialize && router.reason.contains(words)
    }
    #expect(try cluster.router(on: node).activeRouter == nil)
    let health = try cluster[node].ask("/healthz")
    #expect(health.status == 503 && health.text.contains(words), "\(health.text)")
  }

  @Test("The address moves while the holder's link is down")
  func link() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      try cluster.testbed.cutLink(of: cluster["n1"])
      try await expectInitialize("interface eth0 is down or has no carrier", on: "n1", in: cluster)
      try await cluster.holder(is: "n2")
      #expect(!cluster["n1"].holds(Cluster.address))
      // The kernel asks for a neighbor while there is no link, and would not ask again for ten minutes.
      let ask = "echo 600000 >/proc/sys/net/ipv4/neigh/eth0/retrans_time_ms; echo >/dev/udp/10.0.10.200/9"
      #expect(try cluster["n1"].run("bash", ["-ec", ask]).status.isSuccess)
      func neighbor() throws -> String { try cluster["n1"].run("ip", ["neigh", "show", "10.0.10.200"]).output }
      #expect(try neighbor().contains("INCOMPLETE"))
      try cluster.testbed.restoreLink(of: cluster["n1"])
      try await cluster.holder(is: "n1")
      #expect(try !neighbor().contains("INCOMPLETE"))
      _ = try await cluster.client()
    }
  }

  @Test("A Backup Router's link goes down, and up again: nothing moves")
  func backupLink() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      let transitions = try cluster.router(on: "n1").transitions
      try cluster.testbed.cutLink(of: cluster["n2"])
      try await expectInitialize("interface eth0 is down or has no carrier", on: "n2", in: cluster)
      try cluster.testbed.restoreLink(of: cluster["n2"])
      try await cluster.wait(until: "n2 participates") { try cluster.router(on: "n2").state == .backup }
      try await cluster.holder(is: "n1")
      #expect(try cluster.router(on: "n1").transitions == transitions)
    }
  }

  @Test("The address moves while an admin has set the holder's interface down")
  func administrativelyDown() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      try cluster["n1"].require("ip", ["link", "set", "eth0", "down"])
      try await expectInitialize("interface eth0 is down or has no carrier", on: "n1", in: cluster)
      try await cluster.holder(is: "n2")
      try cluster["n1"].require("ip", ["link", "set", "eth0", "up"])
      try await cluster.holder(is: "n1")
    }
  }

  /// Adds another interface to a node's link. Deleting it also deletes its addresses.
  private func addInterface(_ name: String, _ address: String? = nil, on node: TestbedNode) throws {
    func ip(_ arguments: String...) throws {
      let result = try node.run("ip", arguments)
      try #require(result.status.isSuccess, "\(arguments): \(result.output)")
    }
    try ip("link", "add", "link", "eth0", "name", name, "type", "macvlan", "mode", "bridge")
    if let address { try ip("addr", "add", address, "dev", name) }
    try ip("link", "set", name, "up")
    // Each interface must only respond for its own addresses. Otherwise packets may arrive on the wrong one.
    let sysctl = try node.run("sysctl", ["-w", "net.ipv4.conf.all.arp_ignore=1", "net.ipv4.conf.all.arp_announce=2"])
    try #require(sysctl.status.isSuccess, "\(sysctl.output)")
  }

  @Test("A node leaves the election while the interface for VRRP does not exist", arguments: [false, true])
  func vrrpInterface(named: Bool) async throws {
    let text = """
      cluster: second-interface
      nodes: [{name: n1, address: 10.7.0.1}, {name: n2, address: 10.7.0.2}, {name: n3, address: 10.7.0.3}]
      virtual_routers:
        - {name: ingress, vrid: 12, addresses: [10.7.0.39/24], interval: 100ms\(named ? ", interface: vip0" : "")}
      """
    try await Cluster.with(text: text, services: false, daemons: false) { cluster in
      for node in cluster.testbed.nodes {
        try addInterface("vip0", "10.7.0.\(node.name.suffix(1))/24", on: node)
        try cluster.start(node.name)
      }
      try await cluster.holder(is: "n1")
      try cluster["n1"].require("ip", ["link", "delete", "vip0"])
      let words = named ? "there is no interface vip0" : "no interface holds this node's address 10.7.0.1"
      try await expectInitialize(words, on: "n1", in: cluster)
      try await cluster.holder(is: "n2")
      try addInterface("vip0", "10.7.0.1/24", on: cluster["n1"])
      try await cluster.holder(is: "n1")
    }
  }

  @Test("A node leaves the election while the interface of the virtual address does not exist")
  func addressInterface() async throws {
    let file = ClusterFile(addresses: ["{address: 203.0.113.9/28, interface: public0}"])
    try await Cluster.with(file, services: false, daemons: false) { cluster in
      for node in cluster.testbed.nodes {
        try addInterface("public0", on: node)
        try cluster.start(node.name)
      }
      try await cluster.holder(is: "n1")
      try cluster["n1"].require("ip", ["link", "delete", "public0"])
      try await expectInitialize("there is no interface public0", on: "n1", in: cluster)
      try await cluster.holder(is: "n2")
      try addInterface("public0", on: cluster["n1"])
      try await cluster.holder(is: "n1")
    }
  }

  @Test("A node that starts without its own address participates as soon as the address is added")
  func missingAddress() async throws {
    try await Cluster.with(ClusterFile(), daemons: false) { cluster in
      try cluster["n1"].deleteAddress("10.0.10.31/24")
      try cluster.startAll()
      try await expectInitialize("no interface holds this node's address 10.0.10.31", on: "n1", in: cluster)
      try await cluster.holder(is: "n2")
      try cluster["n1"].require("ip", ["addr", "add", "10.0.10.31/24", "dev", "eth0"])
      try await cluster.holder(is: "n1")
    }
  }

  @Test(
    "A standby leaves an admin's copy alone, adopts it as the holder, and removes it afterwards",
    arguments: [["10.0.10.39/24", "fd10::39/64"], ["10.0.10.39/32", "fd10::39/128"]])
  func adoption(copies: [String]) async throws {
    try await Cluster.with(ClusterFile(addresses: ["10.0.10.39/24", "fd10::39/64"]), on: .lan(nodes: 2)) { cluster in
      try await cluster.holder(is: "n1")
      for copy in copies { try cluster["n2"].perform("ip address add \(copy) dev eth0") }
      try await cluster.awaitStatus(on: "n2", saying: "was not added by vipd")
      try await cluster.stop("n1")
      try await cluster.holder(is: "n2")
      try cluster.start("n1")
      try await cluster.holder(is: "n1")
      #expect(!cluster["n2"].holds(Cluster.address) && !cluster["n2"].holds("fd10::39"))
    }
  }

  @Test("vipd removes an address that a killed vipd left behind")
  func leftovers() async throws {
    // Without a lease, the address stays until vipd removes it.
    try await Cluster.with(ClusterFile(more: ["lease: off"])) { cluster in
      try await cluster.holder(is: "n1")
      try cluster.daemon("n1").kill()
      try await cluster.daemon("n1").wait()
      #expect(cluster["n1"].holds(Cluster.address))
      try await cluster.wait(until: "n2 has taken over") { try cluster.router(on: "n2").state == .active }
      try cluster.start("n1")
      try await cluster.wait(until: "n1 logs that it removes the address") {
        try cluster.daemon("n1").log.contains("removing 10.0.10.39/24: left over from a vipd that did not exit cleanly")
      }
      try await cluster.holder(is: "n1")
    }
  }
}
