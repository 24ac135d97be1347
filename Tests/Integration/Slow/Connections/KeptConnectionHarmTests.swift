import HostTools
import NetworkTypes
import Status
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// `connections: keep` must not open a firewall, reset what still lives, or promise more than it can see.
@Suite("No harm from kept connections", .secondTier, .runsClusters, .printsDaemonLogs)
struct KeptConnectionHarmTests {
  /// Runs `body` with gateways between the client and the host `inside`, at 192.168.50.9. All have the echo service.
  private func withGateways(_ body: (Cluster) async throws -> Void) async throws {
    var layout = TestbedLayout.lan()
    for index in layout.nodes.indices {
      layout.nodes[index].interfaces.append(.init("eth1", network: "inside", addresses: ["192.168.50.\(index + 1)/24"]))
    }
    layout.nodes.append(.init("inside", [.init(network: "inside", addresses: ["192.168.50.9/24"])]))
    let text = KeptConnections.file.text(for: .lan())
    try await Cluster.with(text: text, on: layout, services: false, daemons: false) { cluster in
      for node in cluster.testbed.nodes { try node.startEchoService() }
      for node in ["n1", "n2", "n3"] {
        try cluster[node].perform("sysctl -qw net.ipv4.ip_forward=1")
        try cluster.start(node)
      }
      try await cluster.holder(is: "n1")
      try await body(cluster)
    }
  }

  private func drainAndWait(on node: TestbedNode) throws -> CommandResult {
    try node.run(Programs.beside("vipctl"), ["drain", "--wait", "5s"])
  }

  // MARK: Firewalls

  /// Expects that the client's forged packets do not reach the host inside, while n2 forwards an old connection and
  /// nothing else.
  private func expectNothingPasses(_ packets: [RawPacket], rule: String? = nil) async throws {
    try await withGateways { cluster in
      try cluster.filter("forward", "drop", on: "n2")
      if let rule { try cluster["n2"].perform(rule) }
      // Forged packets have a TTL of 255.
      try cluster.filter("input", "ip ttl > 64 counter; meta l4proto { tcp, udp } drop", on: "inside")
      try cluster["client"].perform("ip route add 192.168.50.0/24 via 10.0.10.32")
      let open = try cluster["client"].converse(with: Cluster.address)
      try cluster.command("drain", on: "n1")
      try await cluster.holder(is: "n2")
      for packet in packets { try cluster["client"].send(packet) }
      // This takes the same way, so the forged packets have been handled afterwards.
      #expect(open[0].isWhole)
      // Only this one must be counted.
      try cluster["n2"].send(.forged(17, from: ("192.168.50.2", 9), to: Self.inside, isAnswer: false))
      try await cluster.wait(until: "the last packet has arrived") {
        try !cluster["inside"].shell("nft list ruleset").contains("counter packets 0 ")
      }
      let rules = try cluster["inside"].shell("nft list ruleset")
      #expect(rules.contains("counter packets 1 "), "\(rules)")
    }
  }

  private static let inside = ("192.168.50.9", UInt16(22))
  private static let service = (Cluster.address, EchoConnection.port)

  @Test("Forged packets in both directions do not pass a firewall that forwards nothing", arguments: [6, 17])
  func forgedAnswers(protocolNumber: UInt8) async throws {
    try await expectNothingPasses([
      .forged(protocolNumber, from: Self.inside, to: Self.service, isAnswer: false),
      .forged(protocolNumber, from: Self.service, to: Self.inside, isAnswer: true),
    ])
  }

  @Test("Forged packets do not pass the firewall when source NAT resolves a clash between them")
  func forgedClash() async throws {
    let requests = [EchoConnection.port, 80].map { port in
      RawPacket.forged(6, from: Self.inside, to: (Cluster.address, port), isAnswer: false)
    }
    // The kernel chooses a port below 512.
    let answers = (1..<512).map { RawPacket.forged(6, from: Self.service, to: (Self.inside.0, $0), isAnswer: true) }
    try await expectNothingPasses(
      requests + answers, rule: "iptables -t nat -A PREROUTING -p tcp --dport 80 -j DNAT --to-destination :7")
  }

  @Test("A firewall that restores packet marks, and depends on them, breaks no connection")
  func packetMarks() async throws {
    try await KeptConnections.withCluster { cluster in
      for (node, tool) in [("n1", "iptables"), ("n1", "ip6tables"), ("n2", "iptables"), ("n2", "ip6tables")] {
        try cluster[node].perform(
          "\(tool) -t mangle -A PREROUTING -m conntrack --ctstate NEW -j CONNMARK --set-mark 1",
          "\(tool) -t mangle -A PREROUTING -j CONNMARK --restore-mark",
          "\(tool) -t mangle -A OUTPUT -j CONNMARK --restore-mark",
          "\(tool) -A INPUT -i eth0 -p tcp --dport 7 -m mark ! --mark 1 -j DROP")
      }
      let open = try KeptConnections.addresses.flatMap { address in
        try ["client", "n1"].flatMap { try cluster[$0].converse(with: address) }
      }
      try cluster.command("drain", on: "n1")
      try await cluster.holder(is: "n2")
      #expect(open.first { !$0.isWhole } == nil)
    }
  }

  // MARK: False alarms

  @Test("Busy and idle connections outlive a pause of the holder in which the address moves")
  func pausedHolder() async throws {
    try await KeptConnections.withCluster { cluster in
      let idle = try KeptConnections.addresses.flatMap { try cluster["client"].converse(with: $0, count: 5) }
      let busy = try Transfers(from: cluster["client"], to: Cluster.address, count: 5, lasting: .seconds(600))
      try await cluster.waitForList(of: 15)
      let begin = Instant.now()
      try await cluster.testbed.pause(cluster["n1"]) {
        try await cluster.wait(until: "n2 has taken over") { try cluster.router(on: "n2").state == .active }
        // Until the busy client has repeated a segment.
        try await Task.sleep(for: .milliseconds(900))
      }
      let pause = Instant.now() - begin
      try await cluster.holder(is: "n1")
      let broken = idle.count { !$0.isWhole } + busy.stop().broken
      // On a busy machine, the pause may exceed the 3 s after which n2 resets n1's connections. Nothing else
      // may break one.
      let resets = try cluster.status("n2").connections.resets
      let allowed = pause > .seconds(3) ? resets : 0
      #expect(broken <= allowed, "the pause took \(pause), and n2 has reset \(resets) connections")
    }
  }

  @Test("A reset does not leave before the IPv6 address has its local route, because the client would be cut off")
  func missingLocalRoute() async throws {
    try await KeptConnections.withCluster { cluster in
      let open = try cluster["client"].converse(with: "fd10::39")
      try await cluster.waitForList(of: open.count)
      try cluster.testbed.killHost(cluster["n1"])
      // The kernel's own gap is too short to be hit each time.
      try await cluster.wait(until: "the route is removed") {
        try cluster["n2"].run("ip", ["-6", "route", "delete", "local", "fd10::39", "table", "local"]).status.isSuccess
      }
      try await cluster.wait(until: "the reset is due") { try cluster.status("n2").connections.resets == 1 }
      let neighbors = try cluster["n2"].shell("ip -6 neighbor show fd10::250")
      #expect(!neighbors.contains("INCOMPLETE") && !neighbors.contains("FAILED"), "\(neighbors)")
    }
  }

  @Test("A standby whose link is slow takes over and yields, and resets nothing")
  func slowStandby() async throws {
    try await KeptConnections.withCluster { cluster in
      let link = try SlowLink(of: cluster["n2"], in: cluster.testbed)
      let idle = try cluster["client"].converse(with: Cluster.address, count: 5)
      let busy = try Transfers(from: cluster["client"], to: Cluster.address, count: 5, lasting: .seconds(600))
      try await cluster.waitForList(of: 10)
      let before = try cluster.router(on: "n2").transitions
      link.setDelay(.milliseconds(1500))
      try await cluster.wait(until: "n2 has taken over and yielded") {
        try cluster.router(on: "n2").transitions >= before + 2
      }
      // Until what it has sent as the holder has arrived.
      try await Task.sleep(for: .seconds(2))
      link.setDelay(.zero)
      try await cluster.holder(is: "n1")
      #expect(idle.first { !$0.isWhole } == nil)
      #expect(busy.stop().broken == 0)
      #expect(try cluster.status("n2").connections.resets == 0)
    }
  }

  // MARK: What is not kept

  @Test("A UDP conversation moves with the address, while a TCP connection stays")
  func datagrams() async throws {
    try await KeptConnections.withCluster { cluster in
      let stream = try cluster["client"].converse(with: Cluster.address)
      let datagrams = try KeptConnections.addresses.flatMap { try cluster["client"].converse(with: $0, isUDP: true) }
      try cluster.command("drain", on: "n1")
      try await cluster.holder(is: "n2")
      let servers = datagrams.map { String(decoding: $0.connection.exchange([0], expecting: 2), as: UTF8.self) }
      #expect(servers == ["n2", "n2"] && stream[0].isWhole)
    }
  }

  @Test("A port that is forwarded to another host is not kept, and drain --wait says so")
  func portForwarding() async throws {
    try await withGateways { cluster in
      try cluster["n1"].perform("iptables -t nat -A PREROUTING -p tcp --dport 7 -j DNAT --to-destination 192.168.50.9")
      try cluster["inside"].perform("ip route add default via 192.168.50.1")
      let open = try cluster["client"].converse(with: Cluster.address)
      try #require(open[0].server == "in")
      let refusal = try drainAndWait(on: cluster["n1"])
      #expect(refusal.status == .exited(1), "\(refusal)")
      #expect(refusal.output.contains("1 connection that NAT passes to another host"), "\(refusal)")
      try cluster.command("drain", on: "n1")
      try await cluster.wait(until: "n1 keeps nothing") { try !cluster.status("n1").connections.isKeeping }
    }
  }

  @Test("drain --wait refuses while a notrack rule hides connections, and they continue")
  func untracked() async throws {
    try await KeptConnections.withCluster { cluster in
      for tool in ["iptables", "ip6tables"] {
        try cluster["n1"].perform(
          "\(tool) -t raw -A PREROUTING -p tcp --dport 7 -j CT --notrack",
          "\(tool) -t raw -A OUTPUT -p tcp --sport 7 -j CT --notrack")
      }
      var open = try KeptConnections.addresses.flatMap { try cluster["client"].converse(with: $0) }
      let refusal = try drainAndWait(on: cluster["n1"])
      #expect(refusal.status == .exited(1), "\(refusal)")
      #expect(refusal.output.contains("2 connections that connection tracking does not know"), "\(refusal)")
      #expect(open.first { !$0.isWhole } == nil)
      open.removeAll()
      #expect(try drainAndWait(on: cluster["n1"]).output.contains("no connections are left on n1"))
    }
  }

  @Test("A conntrack table that is nearly full is a warning on every node")
  func fullTable() async throws {
    try await KeptConnections.withCluster { cluster in
      let open = try cluster["client"].converse(with: Cluster.address, count: 90)
      // The true limit belongs to the whole machine.
      try cluster["n1"].perform(
        "echo 100 >/run/limit", "mount --bind /run/limit /proc/sys/net/netfilter/nf_conntrack_max")
      try await cluster.wait(until: "n2 shows the warning") {
        let problems = try cluster.status("n2").summary.problems
        return problems.contains {
          $0.severity == .warning && $0.description.hasPrefix("n1: new clients may be refused")
        }
      }
      #expect(try cluster.status("n1").health.isHealthy && open[0].isWhole)
    }
  }
}

extension RawPacket {
  /// The first packet of a TCP connection or a UDP conversation, or the answer to it.
  fileprivate static func forged(
    _ protocolNumber: UInt8, from source: (String, UInt16), to target: (String, UInt16), isAnswer: Bool
  ) -> RawPacket {
    var payload = bigEndianBytes(of: source.1) + bigEndianBytes(of: target.1)
    if protocolNumber == 17 {
      // The length, no checksum, and one byte.
      payload += [0, 9, 0, 0, 1]
    } else {
      // SYN, or SYN and ACK. RFC 9293 §3.1
      payload += [0, 0, 0, 0, 0, 0, 0, isAnswer ? 1 : 0, 5 << 4, isAnswer ? 0x12 : 0x02, 4, 0, 0, 0, 0, 0]
      let covered = IPAddress(source.0)!.bytes + IPAddress(target.0)!.bytes + [0, 6, 0, 20] + payload
      let sum = stride(from: 0, to: covered.count, by: 2).reduce(0) {
        $0 + Int(covered[$1]) << 8 + Int(covered[$1 + 1])
      }
      payload[16..<18] = bigEndianBytes(of: ~UInt16(sum % 0xffff))[...]
    }
    return RawPacket(from: source.0, to: target.0, protocolNumber: protocolNumber, payload: payload)
  }
}
