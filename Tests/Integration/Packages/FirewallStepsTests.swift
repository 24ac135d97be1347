import FoundationEssentials
import ProblemTypes
import Repository
import Status
import TestTraits
import Testbed
import Testing

/// The firewall steps of the installation guide, with the real ufw, firewalld, and nftables on a booted standby.
@Suite("The documented firewall steps", .secondTier, .runsClusters)
struct FirewallStepsTests {
  private struct Firewall {
    /// The program in the guide's commands.
    var program: String
    /// Shell commands that turn it on with its default rules, and off.
    var start: String
    var stop: String
    /// What the status reports. A stateful firewall still passes vipd's UDP.
    var problem = Problem.Kind.oneWay
  }

  private static let firewalls = [
    Firewall(
      program: "nft",
      start:
        "nft 'add table inet filter; add chain inet filter input { type filter hook input priority 0; policy drop; }'",
      stop: "nft delete table inet filter", problem: .noIPContact),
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

  @Test("The guide and `vipctl init` give the same rules, which open each firewall for vipd, and for nothing else")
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
      try await testbed["n2"].startHTTPService()
      #expect(try isServiceOpenToPeer(in: testbed))
      for firewall in Self.firewalls {
        try standby.must("sh", "-ec", firewall.start)
        try await eventually(within: .seconds(60), "\(firewall.program) drops VRRP") {
          try standby.status().summary.problems.map(\.kind) == [firewall.problem]
        }
        let commands = try commandsOfInit(on: standby, nodes: 3)
        try standby.must("sh", "-ec", commands)
        try await expectOpen(standby)
        #expect(try !isServiceOpenToPeer(in: testbed), "\(firewall.program)")
        // The guide first adds the rules, and later removes them.
        let guide = try Self.blocks(of: "guides/Installation", with: firewall.program)
        #expect(guide.first == commands, "\(firewall.program)")
        for undo in guide.dropFirst() where undo.contains("udp") {
          try standby.must("sh", "-ec", undo)
        }
        try standby.must("sh", "-ec", firewall.stop)
      }
    }
  }

  /// The firewall commands that `vipctl init` prints, as lines of a script.
  private func commandsOfInit(on host: BootedHost, nodes: Int) throws -> String {
    let addresses = (1...nodes).map { "10.0.10.3\($0)" }.joined(separator: ",")
    let output = try host.must("sh", "-c", "vipctl init 10.0.10.39/24 --nodes \(addresses) --directory $(mktemp -d)")
    let step = try #require(output.split(separator: "\n\n").first { $0.contains("IP protocol 112") })
    return step.split(separator: "\n").dropFirst().map { line in line.trimmingPrefix("  ") + "\n" }.joined()
  }

  /// If it is while clients are locked out, `verify` calls an address reachable that no client can reach.
  private func isServiceOpenToPeer(in testbed: Testbed) throws -> Bool {
    try testbed["n1"].run("curl", ["--silent", "--connect-timeout", "2", "http://10.0.10.32/"]).status.isSuccess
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

  /// A page's shell blocks that use a program, with the test bed's addresses.
  private static func blocks(of name: String, with program: String) throws -> [String] {
    let path = "\(Repository.root)/Packaging/Documentation/\(name).md"
    let page = try String(contentsOfFile: path, encoding: .utf8).replacing(/192\.168\.20\.[13]/, with: "10.0.10.3")
    return page.matches(of: /(?s)```sh\n(.*?)```/).map { String($0.output.1) }.filter { $0.contains("\(program) ") }
  }
}
