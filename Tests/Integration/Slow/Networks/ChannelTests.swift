import NetworkTypes
import TestTraits
import Testbed
import Testing

@testable import ClusterSupport
@testable import Status

/// The channel between nodes on real kernels: each transport alone, neither of them, and hosts that are not members.
@Suite("The channel between nodes", .secondTier, .runsClusters, .printsDaemonLogs)
struct ChannelTests {
  private static let dropFrames =
    "table netdev fw { chain c { type filter hook ingress device eth0 priority 0; ether type 0x88b5 drop; }; }"

  private static func drop(_ matches: String...) -> String {
    "table inet fw { chain c { type filter hook input priority 0; \(matches.map { "\($0) drop; " }.joined())}; }"
  }

  private func start(_ cluster: Cluster, behind rules: String...) throws {
    for node in cluster.testbed.nodes {
      try node.perform("echo '\(rules.joined(separator: "\n"))' | nft -f -")
      try cluster.start(node.name)
    }
  }

  private func waitForReports(_ cluster: Cluster, by transports: [String]) async throws {
    for node in cluster.testbed.nodes {
      try await cluster.wait(until: "\(node.name) knows all nodes by \(transports)") {
        let status = try cluster.status(node.name)
        return status.nodes.allSatisfy(\.isAlive) && status.peers.allSatisfy { $0.carriers == transports }
          && status.summary.addresses.first?.isReady == true
      }
    }
  }

  @Test(
    "The network passes only IP: the status, a move, and kept connections work", arguments: ["10.0.10.3", "fd10::3"])
  func udpAlone(prefix: String) async throws {
    let address = prefix + "9"
    let text = """
      cluster: cloud
      nodes: [\((1...3).map { "{name: n\($0), address: \"\(prefix)\($0)\"}" }.joined(separator: ", "))]
      virtual_routers: [{name: ingress, vrid: 12, addresses: ["\(address)/\(prefix.contains(":") ? 64 : 24)"], connections: keep}]

      """
    try await Cluster.with(text: text, services: false, daemons: false) { cluster in
      for node in cluster.testbed.nodes { try node.startEchoService() }
      try start(cluster, behind: Self.dropFrames)
      try await cluster.holder(is: "n1")
      try await waitForReports(cluster, by: ["udp"])
      #expect(try cluster.status("n3").summary.problems == [])
      let connections = try cluster.testbed.client.converse(with: address)
      try cluster["n2"].require(Programs.beside("vipctl"), ["move", "n3"])
      try await cluster.holder(is: "n3")
      try await cluster.wait(until: "n3 has the list of n1") {
        try cluster.status("n3").connections.oldElsewhere["n1"] == 1
      }
      #expect(connections.map(\.isWhole) == [true])
    }
  }

  @Test("A host firewall drops VRRP and UDP: each node knows the others, and a move works")
  func framesAlone() async throws {
    try await Cluster.with(ClusterFile(), services: false, daemons: false) { cluster in
      try start(cluster, behind: Self.drop("meta l4proto { 112, udp }"))
      try await cluster.holder(is: "n1")
      try await waitForReports(cluster, by: ["ethernet"])
      try await cluster.awaitStatus(on: "n2", saying: "no IP packets pass between n1 and the standbys n2 and n3")
      try cluster["n2"].require(Programs.beside("vipctl"), ["move", "n3"])
      try await cluster.holder(is: "n3")
    }
  }

  @Test("Neither transport passes: plain VRRP fails over, and each node names the port to open")
  func neither() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2), daemons: false) { cluster in
      try start(cluster, behind: Self.dropFrames, Self.drop("udp dport 9112"))
      try await cluster.holder(is: "n1")
      for node in ["n1", "n2"] {
        try await cluster.wait(until: "\(node) warns") {
          try cluster.status(node).summary.problems.map(\.kind) == [.plainVRRP]
            && cluster.daemon(node).log.contains("allow UDP port 9112 between the nodes")
        }
      }
      try await cluster.expectMove { try cluster.testbed.killHost(cluster["n1"]) }
    }
  }

  @Test("If a local user has port 9112, vipd serves the address, and reports the port until it is free")
  func portInUse() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2), daemons: false) { cluster in
      let squatter = """
        use IO::Socket::INET;
        my @sockets = (IO::Socket::INET->new(LocalPort => 9112, Proto => "udp"), IO::Socket::INET->new(LocalPort => 9112, Listen => 1));
        sleep 600;
        """
      let user = try cluster["n1"].spawn("setpriv", ["--reuid=65534", "perl", "-e", squatter])
      try await cluster.wait(until: "the user has the ports") { try cluster["n1"].listens(on: 9112) }
      try cluster.startAll()
      try await cluster.holder(is: "n1")
      try await cluster.wait(until: "n2 knows the cause") {
        try cluster.status("n2").summary.problems.map(\.description).contains { text in
          text.hasPrefix("n1: UDP port 9112: address already in use")
            && text.contains("another program on this host uses it")
        }
      }
      #expect(try cluster.daemon("n1").log.contains("127.0.0.1:9112: cannot listen: address already in use"))
      user.kill()
      try await waitForReports(cluster, by: ["udp", "ethernet"])
      try await cluster.wait(until: "the problem has ended") { try cluster.status("n2").summary.problems == [] }
    }
  }

  @Test("A second cluster on the same hosts is refused, and does not disturb the first")
  func secondCluster() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2)) { cluster in
      let client = try await cluster.client()
      let other = cluster.fileText.replacing("system-test", with: "other").replacing("10.0.10.39", with: "10.0.10.40")
      let path = try cluster["n1"].write(other, toRun: "other/vipd.yaml")
      let second = try cluster["n1"].spawn(
        Programs.beside("vipd"), ["--config", path, "--control", "/run/other/vipd.sock"])
      #expect(try await second.wait() == .exited(78))
      #expect(second.log.contains("another vipd runs on this host (one vipd serves all of a host's addresses"))
      cluster.expectUndisturbed(client)
    }
  }

  /// The nodes' first addresses are on the private network, although the public one has lower numbers.
  private static let edge = TestbedLayout("n", count: 2, client: .init(network: "public", addresses: ["10.1.0.14/24"]))
  { number in
    [
      .init("eth0", network: "private", addresses: ["10.20.0.\(number)/24"]),
      .init("eth1", network: "public", addresses: ["10.1.0.\(number)/24"]),
    ]
  }

  private static let edgeFile = """
    cluster: edge
    nodes: [{name: n1, address: [10.20.0.1, 10.1.0.1]}, {name: n2, address: [10.20.0.2, 10.1.0.2]}]
    virtual_routers:
      - {name: outer, vrid: 51, addresses: [10.1.0.9/24]}
      - {name: ingress, vrid: 52, addresses: [10.20.0.9/24]}

    """

  @Test("A vipd on the public network that has both addresses of a dead member gets no control of the inner address")
  func outerNetwork() async throws {
    try await Cluster.with(text: Self.edgeFile, on: Self.edge, services: false, daemons: false) { cluster in
      try cluster.testbed.killHost(cluster["n1"])
      try cluster.start("n2")
      try await cluster.holder(is: "n2")
      let attacker = cluster.testbed.client
      try attacker.writeKeys([ClusterKeyTests.otherKey])
      try attacker.perform(
        "ip address add 10.20.0.1/24 dev eth0", "ip address add 10.1.0.1/24 dev eth0", "mkdir -p /run/vipd")
      let path = try attacker.write(Self.edgeFile, toRun: "edge.yaml")
      try attacker.spawn(
        Programs.beside("vipd"), ["--config", path, "--node", "n1", "--control", "/run/vipd/vipd.sock"])
      try await cluster.wait(until: "it has taken the outer address, as any VRRP router could") {
        try cluster.router("outer", on: "n2").state == .backup
      }
      #expect(try cluster.router(on: "n2").state == .active)
      #expect(try cluster.status("n2").peers.allSatisfy { $0.fingerprint == nil })
    }
  }

  @Test(
    "A flood of frames that were copied on the public network costs little CPU time, and moves nothing")
  func copiedFlood() async throws {
    try await Cluster.with(text: Self.edgeFile, on: Self.edge, services: false) { cluster in
      try await cluster.holder(is: "n1")
      try await waitForReports(cluster, by: ["udp", "ethernet"])
      // The last byte of the sender's address.
      let frame = try damagedCopy(matching: "ether[41] = 1", seenBy: cluster.testbed.client)
      let transitions = try cluster.router(on: "n2").transitions
      let before = try cluster.status("n2").strays.unsigned
      let flood = try Flood(from: cluster.testbed.client, [frame])
      try await Task.sleep(for: .seconds(3))
      let sent = try flood.stop().sent
      let read = try cluster.status("n2").strays.unsigned - before
      #expect(read > 0 && read < sent / 4, "vipd has read \(read) of \(sent)")
      #expect(try cluster.router(on: "n2").transitions == transitions)
    }
  }

  @Test(
    "A flood of a copied list of connections costs little CPU time, and lists arrive again afterwards")
  func copiedListFlood() async throws {
    try await Cluster.with(ClusterFile().keepingConnections, services: false) { cluster in
      try cluster["n1"].startEchoService()
      try await cluster.holder(is: "n1")
      // The traffic class, and the last byte of the sender's address.
      let frame = try damagedCopy(matching: "ether[18] = 1 and ether[41] = 31", seenBy: cluster["n2"])
      let before = try cluster.daemon("n2").timeOfAllThreads
      let flood = try Flood(from: cluster.testbed.client, Array(repeating: frame, count: 16))
      try await Task.sleep(for: .seconds(5))
      let duration = try flood.stop().duration
      #expect(try cluster.daemon("n2").timeOfAllThreads - before < duration / 5)

      // The filter opens again after two seconds.
      try await Task.sleep(for: .seconds(3))
      let connections = try cluster.testbed.client.converse(with: Cluster.address)
      try cluster.command("drain", on: "n1")
      try await cluster.wait(until: "n2 has the list of n1") {
        try cluster.status("n2").connections.oldElsewhere["n1"] == 1
      }
      #expect(connections.map(\.isWhole) == [true])
    }
  }

  /// The next frame between nodes that tcpdump's expression matches, from another source and with its last byte
  /// changed.
  private func damagedCopy(matching expression: String, seenBy node: TestbedNode) throws -> [UInt8] {
    let dump = try node.run(
      "timeout", ["60", "tcpdump", "-c", "1", "-xx", "-i", "eth0", "ether proto 0x88b5 and \(expression)"])
    let digits = dump.output.matches(of: /0x[0-9a-f]{4}: +(.*)/).flatMap { $0.1.compactMap(\.hexDigitValue) }
    var frame = stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) }
    try #require(frame.count > 74, "\(dump.output)")
    frame[6..<12] = [2, 0, 0, 0, 0x66, 6]
    frame[frame.count - 1] ^= 1
    return frame
  }
}
