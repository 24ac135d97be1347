import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// Addresses whose meaning depends on their interface: a node's own one on lo, and the same link-local one on several
/// networks.
@Suite("Addresses and their interfaces", .secondTier, .runsClusters, .printsDaemonLogs)
struct AddressScopeTests {
  @Test("A node's address on lo is refused by check, and vipd logs it; it works once the network has it too")
  func ownAddressOnLoopback() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2), services: false, daemons: false) { cluster in
      try cluster["n1"].perform("ip address del 10.0.10.31/24 dev eth0", "ip address add 10.0.10.31/32 dev lo")
      try await cluster.expectRefusalOfOwnAddress(on: "lo")
      try cluster["n1"].perform("ip address add 10.0.10.31/24 dev eth0")
      try cluster.command("check", "/run/rehearsal/vipd.yaml", on: "n1")
      try await cluster.holder(is: "n1")
    }
  }

  /// Two routers between the networks fd10::/64 and fd20::/64. The client is on both.
  private static let gateways = {
    var layout = TestbedLayout("n", count: 2, client: .init(addresses: ["fd10::250/64"])) { number in
      [.init(addresses: ["fd10::3\(number)/64"]), .init("eth1", network: "other", addresses: ["fd20::3\(number)/64"])]
    }
    layout.client.interfaces.append(.init("eth1", network: "other", addresses: ["fd20::250/64"]))
    return layout
  }()

  private static func file(_ virtualRouters: String...) -> String {
    """
    cluster: gateways
    nodes: [{name: n1, address: ["fd10::31", "fd20::31"]}, {name: n2, address: ["fd10::32", "fd20::32"]}]
    virtual_routers: [\(virtualRouters.joined(separator: ", "))]

    """
  }

  @Test(
    "fe80::1 is on two networks, and each one moves with its virtual router",
    arguments: [
      (
        file(
          #"{name: a, vrid: 1, addresses: ["fe80::1/64", "fd10::1/64"]}"#,
          #"{name: b, vrid: 2, addresses: ["fe80::1/64", "fd20::1/64"], nodes: [n2, n1]}"#), ["n1", "n2"]
      ),
      (
        file(
          #"{name: a, vrid: 1, addresses: ["fe80::1/64"]}"#,
          #"{name: b, vrid: 2, addresses: [{address: "fe80::1/64", interface: eth1}], nodes: [n2, n1]}"#), ["n1", "n2"]
      ),
      (
        file(#"{name: a, vrid: 1, addresses: ["fe80::1/64", {address: "fe80::1/64", interface: eth1}]}"#), ["n1", "n1"]
      ),
    ])
  func sameLinkLocal(file: String, holders: [String]) async throws {
    try await Cluster.with(text: file, on: Self.gateways) { cluster in
      func expectHolders(_ expected: [String]) async throws {
        for (interface, holder) in zip(["eth0", "eth1"], expected) {
          try await cluster.wait(until: "only \(holder) has fe80::1 on \(interface), and answers there") {
            let owners = try cluster.testbed.nodes.filter { node in
              try node.isAlive && node.shell("ip address show dev \(interface)").contains("fe80::1/64")
            }
            guard owners.map(\.name) == [holder] else { return false }
            let request = ["--silent", "--max-time", "2", "http://[fe80::1%25\(interface)]/"]
            return try cluster["client"].run("curl", request).output.hasPrefix(holder)
          }
        }
      }
      try await expectHolders(holders)
      for node in ["n1", "n2"] {
        try await cluster.wait(until: "\(node) sees no problem") {
          try cluster[node].run(Programs.beside("vipctl"), ["probe"]).status.isSuccess
        }
      }
      try cluster.testbed.killHost(cluster["n1"])
      try await expectHolders(["n2", "n2"])
    }
  }

  @Test("A virtual router with nothing but fe80::1 shows that address, and the holder can move it to another node")
  func onlyLinkLocal() async throws {
    let file = Self.file(#"{name: a, vrid: 1, addresses: ["fe80::1/64"]}"#)
    try await Cluster.with(text: file, on: Self.gateways, services: false) { cluster in
      try await cluster.wait(until: "n1 holds it, and n2 is ready") {
        let summary = try cluster.status("n1").summary.addresses.first
        return summary?.holders == ["n1"] && summary?.isReady == true
      }
      #expect(try cluster.status("n1").summary.addresses.first?.addresses == ["fe80::1"])
      try cluster.command("move", "n2", on: "n1")
      #expect(try cluster["n2"].shell("ip address show dev eth0").contains("fe80::1/64"))
    }
  }

  @Test("An address without a lease that a killed vipd left, and that is no longer in the file, is named in the log")
  func leftoverOutsideTheFile() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2), services: false, daemons: false) { cluster in
      try cluster["n1"].perform("ip address add 10.0.10.101/24 dev eth0 metric 112112")
      let daemon = try cluster.start("n1")
      try await cluster.wait(until: "vipd names it") { daemon.log.contains("10.0.10.101/24 was added by a vipd") }
      #expect(try cluster["n1"].shell("ip address show dev eth0").contains("10.0.10.101/24"))
    }
  }

  @Test("If two virtual routers turn out to have fe80::1 on the same interface, the status says so")
  func sameInterface() async throws {
    let file = Self.file(
      #"{name: a, vrid: 1, addresses: ["fe80::1/64"]}"#,
      #"{name: b, vrid: 2, addresses: ["fe80::1/64"], interface: eth0}"#)
    try await Cluster.with(text: file, on: Self.gateways, services: false) { cluster in
      try await cluster.wait(until: "n1 reports it") {
        try cluster.status("n1").health.problems.map(\.sentence).contains {
          $0.hasPrefix("b: fe80::1 on eth0 also belongs to a")
        }
      }
    }
  }
}
