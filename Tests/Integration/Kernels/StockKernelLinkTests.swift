import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// VLANs, bonds, VRFs, and other links that only a distribution's kernel has for certain.
@Suite("Links on a stock kernel", .secondTier, .runsClusters, .printsDaemonLogs)
struct StockKernelLinkTests {
  /// Links on top of eth0 and eth1. The last one is called `lan`, and gets the node's addresses.
  struct Stack: Sendable, CustomTestStringConvertible {
    var testDescription: String
    /// For `ip -batch`.
    var commands: [String]
    /// Whether eth1 replaces eth0 if that fails.
    var hasBond = false
    /// Whether the client needs the same links.
    var isTagged = false

    static func bond(named name: String, _ options: String = "miimon 100 downdelay 200") -> [String] {
      ["link add \(name) type bond mode active-backup \(options)"]
        + ["eth0", "eth1"].flatMap { port in ["link set \(port) down", "link set \(port) master \(name)"] }
        + ["link set \(name) up"]
    }

    static let all = [
      Stack(testDescription: "VLAN", commands: ["link add lan link eth0 type vlan id 10"], isTagged: true),
      Stack(testDescription: "macvlan", commands: ["link add lan link eth0 type macvlan mode bridge"]),
      Stack(testDescription: "bond", commands: bond(named: "lan"), hasBond: true),
      Stack(
        testDescription: "bridge over a bond",
        commands: bond(named: "bond0") + ["link add lan type bridge", "link set bond0 master lan"], hasBond: true),
    ]

    static let vrf = Stack(
      testDescription: "VRF",
      commands: [
        "link set eth1 down", "link add blue type vrf table 10", "link set blue up", "link set eth0 down",
        "link set eth0 name lan master blue",
      ])
  }

  @Test("Addresses move, and a drain keeps connections, on each kind of link", arguments: Stack.all)
  func failover(stack: Stack) async throws {
    try await Self.withCluster(KeptConnections.file, on: stack) { cluster in
      let old = try Self.converse(in: cluster)
      if stack.hasBond { try await changePort(of: "n1", in: cluster) }
      try await cluster.waitForList(of: old.count)
      try cluster.command("drain", on: "n1")
      try await cluster.holder(is: "n2")
      try await Task.sleep(for: KeptConnections.forwardingOfUnknownSegments)
      #expect(try Self.converse(in: cluster).map(\.server) == ["n2", "n2"])
      #expect(old.filter { !$0.isWhole }.isEmpty)

      try cluster.testbed.killHost(cluster["n2"])
      try await cluster.holder(is: "n1")
      #expect(try Self.converse(in: cluster).map(\.server) == ["n1", "n1"])
    }
  }

  private func changePort(of node: String, in cluster: Cluster) async throws {
    func transitions() throws -> [Int] { try ["n1", "n2"].map { name in try cluster.router(on: name).transitions } }
    func activePort() throws -> String { try cluster[node].shell("grep 'Active Slave' /proc/net/bonding/*") }
    let before = try transitions()
    try #require(activePort().contains("eth0"))
    try cluster.testbed.cutLink(of: cluster[node], interface: "eth0")
    try await cluster.wait(until: "the bond has changed its port") { try activePort().contains("eth1") }
    // Longer than a Backup waits.
    try await Task.sleep(for: .seconds(2))
    #expect(try transitions() == before)
  }

  @Test("In a VRF, addresses move and nodes know each other; only connections cannot be kept, and vipd says so")
  func vrf() async throws {
    var file = KeptConnections.file
    file.routers[0].more = []
    try await Self.withCluster(file, on: .vrf) { cluster in
      try await cluster.wait(until: "n1 has the reports of n2") {
        try cluster["n1"].run(Programs.beside("vipctl"), ["probe"]).status.isSuccess
      }
      #expect(try Self.converse(in: cluster).map(\.server) == ["n1", "n1"])
      try cluster.write(text: KeptConnections.file.text(for: .lan(nodes: 2)))
      try cluster.command("reload", on: "n1")
      let refusal = try cluster["n1"].run(Programs.beside("vipctl"), ["drain", "--wait", "5s"])
      #expect(refusal.status == .exited(1) && refusal.output.contains("lan is in a VRF"), "\(refusal)")

      try cluster.testbed.killHost(cluster["n1"])
      try await cluster.holder(is: "n2")
      #expect(try Self.converse(in: cluster).map(\.server) == ["n2", "n2"])
    }
  }

  @Test(
    "doctor compares the times of a bond with the interval, also below a bridge and a VLAN",
    arguments: [
      ("miimon 100 downdelay 200", nil),
      ("miimon 100 downdelay 500", "it may need 600ms to leave a failed port (miimon 100, downdelay 500)"),
      ("arp_interval 1000 arp_ip_target 10.0.10.1", "it may need 3s to leave a failed port (arp_interval 1000)"),
      ("miimon 0", "miimon and arp_interval are 0, so the bond does not notice a failed port"),
    ])
  func slowBond(options: String, finding: String?) async throws {
    let upper = [
      "link add vmbr0 type bridge", "link set bond0 master vmbr0", "link set vmbr0 up",
      "link add lan link vmbr0 type vlan id 10",
    ]
    try await Testbed.with(Self.layout) { testbed in
      try Self.build(Stack.bond(named: "bond0", options) + upper, on: testbed["n1"], number: 31)
      let file = try testbed["n1"].write(ClusterFile(interval: "300ms").text(for: .lan(nodes: 2)), toRun: "vipd.yaml")
      let examination = try DoctorTestbed(testbed: testbed).examine("n1", ["--config", file, "--listen", "0"])
      #expect(examination["bond"].map(\.text) == [finding].compactMap(\.self))
      #expect(examination["bond"].allSatisfy { $0.subject == "bond0" && $0.severity == .warning })
    }
  }

  @Test("A node's address on a dummy interface is refused like one on lo")
  func dummy() async throws {
    try await Cluster.with(
      text: ClusterFile().text(for: .lan(nodes: 2)), on: Self.layout, services: false, daemons: false
    ) { cluster in
      try Self.build(["link add lan type dummy"], on: cluster["n1"], number: 31)
      try await cluster.expectRefusalOfOwnAddress(on: "lan")
    }
  }

  @Test("drain --wait refuses while IPVS balances a connection, because vipd cannot keep it")
  func balancedConnection() async throws {
    try await Cluster.with(KeptConnections.file, on: .lan(nodes: 2), services: false) { cluster in
      try cluster["n1"].startEchoService()
      try await cluster.holder(is: "n1")
      try cluster["n1"].perform("ipvsadm -A -t 10.0.10.39:7 -s rr", "ipvsadm -a -t 10.0.10.39:7 -r 10.0.10.31:7 -m")
      let open = try cluster["client"].converse(with: Cluster.address)
      let refusal = try cluster["n1"].run(Programs.beside("vipctl"), ["drain", "--wait", "5s"])
      #expect(refusal.status == .exited(1) && refusal.output.contains("that IPVS balances"), "\(refusal)")
      #expect(open[0].isWhole)
    }
  }

  @Test("vipd restores its nftables tables for resets after a flush, and leaves none after a stop")
  func tableForResets() async throws {
    try await Cluster.with(KeptConnections.file, on: .lan(nodes: 2), services: false) { cluster in
      func tables() throws -> Int { try cluster["n2"].shell("nft list tables").ranges(of: "vipd-resets").count }
      try await cluster.wait(until: "each family has its table") { try tables() == 2 }
      try cluster["n2"].perform("nft flush ruleset")
      try await cluster.wait(until: "the tables are back") { try tables() == 2 }
      try cluster.daemon("n2").kill()
      try await cluster.daemon("n2").wait()
      try cluster.start("n2")
      try await cluster.holder(is: "n1")
      try await cluster.stop("n2")
      #expect(try cluster["n2"].shell("nft list tables").isEmpty)
    }
  }
}

// MARK: - Hosts

extension StockKernelLinkTests {
  /// Two nodes with two ports each. No host has an address yet.
  private static let layout = TestbedLayout("n", count: 2, client: .init(addresses: [])) { _ in
    [.init("eth0", addresses: []), .init("eth1", addresses: [])]
  }

  private static func build(_ commands: [String], on host: TestbedNode, number: Int) throws {
    let addresses = ["address add 10.0.10.\(number)/24 dev lan", "address add fd10::\(number)/64 dev lan nodad"]
    try host.require(
      "ip", ["-batch", "-"], input: (commands + ["link set lan up"] + addresses).joined(separator: "\n"))
  }

  private static func withCluster(_ file: ClusterFile, on stack: Stack, _ body: (Cluster) async throws -> Void)
    async throws
  {
    try await Cluster.with(text: file.text(for: .lan(nodes: 2)), on: layout, services: false, daemons: false) {
      cluster in
      let plain = ["link set eth0 down", "link set eth0 name lan"]
      try build(stack.isTagged ? stack.commands : plain, on: cluster["client"], number: 250)
      for (node, number) in zip(cluster.testbed.nodes, 31...) {
        try build(stack.commands, on: node, number: number)
        // The service is in no VRF.
        try node.perform("sysctl -qw net.ipv4.tcp_l3mdev_accept=1")
        try node.startEchoService()
        try cluster.start(node.name)
      }
      try await cluster.holder(is: "n1")
      try await body(cluster)
    }
  }

  private static func converse(in cluster: Cluster) throws -> [EchoConnection] {
    try KeptConnections.addresses.flatMap { address in try cluster["client"].converse(with: address) }
  }
}
