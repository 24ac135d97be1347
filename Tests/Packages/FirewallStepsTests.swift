// The firewall steps of the tutorials, with the real ufw, firewalld, and nftables on a booted standby.

import FoundationEssentials
import Repository
import Status
import TestTraits
import Testbed
import Testing

@Suite("The tutorials' firewall steps", .integration(.packages))
struct FirewallStepsTests {
  private struct Firewall {
    /// The program in the tutorials' commands.
    var program: String
    /// Shell commands that turn it on with its default rules, and off.
    var start: String
    var stop: String
  }

  private static let firewalls = [
    Firewall(
      program: "nft",
      start:
        "nft 'add table inet filter; add chain inet filter input { type filter hook input priority 0; policy drop; }'",
      stop: "nft delete table inet filter"),
    Firewall(
      program: "firewall-cmd", start: "systemctl start firewalld && firewall-cmd --state",
      stop: "systemctl stop firewalld"),
    Firewall(program: "ufw", start: "ufw logging off; ufw --force enable", stop: "ufw disable"),
  ]

  private static let file = """
    cluster: web
    nodes: [{name: n1, address: 10.0.10.31}, {name: n2, address: 10.0.10.32}]
    virtual_routers: [{name: site, vrid: 20, addresses: [10.0.10.39/24]}]

    """

  @Test("Each firewall drops VRRP until the tutorials' commands have run, and accepts the commands that undo them")
  func steps() async throws {
    let package = try "/packages/" + #require(Packages.find(".deb").split(separator: "/").last)
    try await Testbed.with(.lan(nodes: 2)) { testbed in
      try testbed["n1"].write(Self.file, toRun: "vipd.yaml")
      try testbed["n1"].spawn(Programs.beside("vipd"), ["--config", "/run/vipd.yaml"])
      let standby = try await BootedHost.boot(on: testbed["n2"])
      try standby.must("apt-get", "install", "-y", package)
      try standby.write(Self.file, to: "/etc/vipd/vipd.yaml")
      try standby.installKey()
      try standby.must("systemctl", "start", "vipd")
      for firewall in Self.firewalls {
        try standby.must("sh", "-ec", firewall.start)
        try await eventually(within: .seconds(60), "\(firewall.program) drops VRRP") {
          try standby.status().summary?.problems.map(\.kind) == [.oneWay]
        }
        for tutorial in ["Swarm", "Nginx", "FromKeepalived"] {
          let blocks = try Self.blocks(of: tutorial, with: firewall.program)
          try standby.must("sh", "-ec", #require(blocks.first))
          try await expectOpen(standby)
          for undo in blocks.dropFirst() { try standby.must("sh", "-ec", undo) }
        }
        try standby.must("sh", "-ec", firewall.stop)
      }
    }
  }

  /// Waits until more advertisements have arrived, and UDP passes too.
  private func expectOpen(_ host: BootedHost) async throws {
    let before = try host.status().virtualRouters[0].advertisementsReceived
    try await eventually(within: .seconds(60), "advertisements and UDP arrive") {
      let status = try host.status()
      return status.virtualRouters[0].advertisementsReceived > before + 1
        && status.peers[0].carriers?.contains("udp") == true
    }
  }

  /// A tutorial's shell blocks that use a program, with the test bed's addresses.
  private static func blocks(of tutorial: String, with program: String) throws -> [String] {
    let path = "\(Repository.root)/Packaging/Documentation/tutorials/\(tutorial).md"
    let page = try String(contentsOfFile: path, encoding: .utf8).replacing(/192\.168\.20\.[13]/, with: "10.0.10.3")
    return page.matches(of: /(?s)```sh\n(.*?)```/).map { String($0.output.1) }.filter { $0.contains("\(program) ") }
  }
}
