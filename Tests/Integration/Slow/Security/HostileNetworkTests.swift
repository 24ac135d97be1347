// Attacks from the same network: a flood of forged packets, and a host that uses another host's address. RX-1, RX-2,
// RX-5 … RX-8, RX-10; RFC 9568 §9

import HostTools
import NetworkTypes
import Status
import TestTraits
import Testbed
import Testing
import TextOutput

@testable import ClusterSupport

/// A flood takes a core of its own, and would starve other tests. So these have the machine to themselves.
@Suite(
  "A flood of forged packets", .secondTier, .needsNamespaces, .usesRealTime, .serialized, .printsDaemonLogs)
struct HostileNetworkTests {
  private static let file = ClusterFile(addresses: ["10.0.10.39/24", "fd10::39/64"])
  /// n1's hardware address. The test bed assigns them in order.
  private static let holder: [UInt8] = [2, 0, 0, 0, 0, 0]

  private static let lists = [["10.0.10.39"], ["fe80::200:5eff:fe00:20c", "fd10::39"]]

  /// Frames to n1 in both families. `host` is the end of the source address: 32 is n2, 250 is an unknown sender.
  private static func forged(from host: Int, _ change: (inout ForgedFrame) -> Void) -> [[UInt8]] {
    zip(["10.0.10.", "fd10::"], lists).map { network, addresses in
      var frame = ForgedFrame(source: "\(network)\(host)", destination: "\(network)31", addresses: addresses)
      change(&frame)
      return frame.bytes(to: holder)
    }
  }

  /// Frames that the kernel's filter can reject, with one flaw or several.
  private static let rejectedByKernel: [[UInt8]] = [
    forged(from: 250) { _ in },
    forged(from: 250) { $0.priority = 0 },
    forged(from: 250) { $0.hasWrongChecksum = true },
    forged(from: 250) { $0.addresses = [] },
    forged(from: 250) { $0.centiseconds = 0 },
    forged(from: 250) { $0.hopLimit = 3 },
    forged(from: 32) { $0.hopLimit = 254 },
    forged(from: 32) { $0.vrid = 13 },
    forged(from: 32) { $0.version = 4 },
  ].flatMap(\.self)

  /// Frames with a peer's address, the right TTL, and the right VRID. vipd must parse them to find the flaw.
  private static let rejectedByParser: [[UInt8]] = [
    forged(from: 32) { $0.hasWrongChecksum = true },
    forged(from: 32) { $0.addresses = [] },
    forged(from: 32) { $0.centiseconds = 0 },
    forged(from: 33) {
      $0.addresses[0] = $0.source.contains(":") ? "fd10::99" : "10.0.10.99"; $0.hasWrongChecksum = true
    },
  ].flatMap(\.self)

  /// Valid frames without an effect: one from an Active Router with a lower priority, and one from a router that
  /// leaves.
  private static let harmless: [[UInt8]] = [
    forged(from: 32) { $0.priority = 1 },
    forged(from: 33) { $0.priority = 0 },
  ].flatMap(\.self)

  @Test("Forged packets move nothing and are counted; those that the kernel's filter rejects use little CPU time")
  func rejected() async throws {
    try await Cluster.with(Self.file) { cluster in
      try await cluster.holder(is: "n1")
      let client = try await cluster.client()
      let filtered = try await observe(cluster, under: Self.rejectedByKernel)
      let parsed = try await observe(cluster, under: Self.rejectedByParser)
      cluster.expectUndisturbed(client)
      expectNothingMoved(filtered)
      expectNothingMoved(parsed)
      #expect(
        filtered.timePerPacket * 4 < parsed.timePerPacket, "\(filtered.timePerPacket), \(parsed.timePerPacket)")
      try await cluster.holder(is: "n1")
    }
  }

  @Test("With forged lower priorities and priority 0, the holder keeps the address and limits its responses")
  func answered() async throws {
    try await Cluster.with(Self.file) { cluster in
      try await cluster.holder(is: "n1")
      let flooded = try await observe(cluster, under: Self.harmless)
      // Responses are limited to one every 10 ms for each family, however many packets arrive.
      #expect(Double(flooded.advertisementsSent) < 2 * (flooded.duration / .milliseconds(10)) * 1.2)
      expectNothingMoved(flooded)
      try await cluster.holder(is: "n1")
    }
  }

  /// A frame to n1 with a UDP datagram in n2's name. Its envelope is well formed, but sealed with another key.
  private static func forgedDatagram() throws -> [UInt8] {
    let envelope = try KeylessAttackerTests.forgery(from: "10.0.10.32", to: "10.0.10.31", key: ClusterKeyTests.otherKey)
    let port = bigEndianBytes(of: UInt16(EnvelopeTransport.udpPort))
    let length = bigEndianBytes(of: UInt16(8 + envelope.count))
    let noChecksum: [UInt8] = [0, 0]
    let datagram = port + port + length + noChecksum + envelope
    var header: [UInt8] = [0x45, 0, 0, 0, 0, 0, 0, 0, 64, 17, 0, 0, 10, 0, 10, 32, 10, 0, 10, 31]
    let totalLength = UInt16(header.count + datagram.count)
    header.replaceSubrange(2..<4, with: bigEndianBytes(of: totalLength))
    let checksum = ~UInt16(onesComplementSum(header))
    header.replaceSubrange(10..<12, with: bigEndianBytes(of: checksum))
    return holder + [2, 0, 0, 0, 3, 0, 0x08, 0x00] + header + datagram
  }

  @Test("During a flood of forged envelopes, the members' reports still arrive, and nothing is logged")
  func reports() async throws {
    try await Cluster.with(Self.file) { cluster in
      try await cluster.holder(is: "n1")
      try await cluster.wait(until: "n1 has all reports") {
        try cluster.daemon("n1").log.contains("n2 is next, and ready")
          && cluster.status("n1").nodes.allSatisfy(\.isAlive)
      }
      let log = try cluster.daemon("n1").log
      let flood = try Flood(from: cluster.testbed.client, [Self.forgedDatagram()])
      for _ in 0..<30 {
        let status = try cluster.status("n1")
        #expect(status.nodes.allSatisfy { $0.isAlive && $0.report?.isDrained == false })
        try await Task.sleep(for: .milliseconds(200))
      }
      let sent = try flood.stop().sent
      #expect(sent > 10_000, "too few packets for a flood")
      #expect(try cluster.status("n1").strays.unsigned > sent / 2)
      #expect(try cluster.daemon("n1").log == log)
    }
  }

  // MARK: Measuring

  /// Measurements of n1 during a flood.
  private struct Observation {
    var flood: Flood.Record
    /// CPU time of the VRRP thread per packet, including its other work.
    var timePerPacket: Duration
    var duration: Duration
    /// VRRP packets that n1's kernel counted.
    var received: Int
    /// Packets that vipd accepted, discarded for a reason, or counted without examining them.
    var counted: Int
    var advertisementsSent: Int
    var transitions: [Int]
  }

  /// Floods n1 for two seconds.
  private func observe(_ cluster: Cluster, under flood: [[UInt8]]) async throws -> Observation {
    try countPackets(on: cluster["n1"])
    let daemon = try cluster.daemon("n1")
    let transitions = try transitions(of: cluster)
    let before = try cluster.status("n1")
    let begin = Instant.now()
    let used = try timeUsed(by: daemon)
    let sender = try Flood(from: cluster.testbed.client, flood)
    try await Task.sleep(for: .seconds(2))
    let record = try sender.stop()
    let time = try timeUsed(by: daemon) - used
    // Wait until n1 has handled all waiting packets.
    var after = try cluster.status("n1")
    try await eventually("n1 has counted what it received") {
      let last = counted(after)
      // Within this time, the server sends the same status again.
      try await Task.sleep(for: .milliseconds(50))
      after = try cluster.status("n1")
      return counted(after) == last
    }
    let received = try packetCount(on: cluster["n1"])
    return Observation(
      flood: record, timePerPacket: time / max(1, received), duration: Instant.now() - begin, received: received,
      counted: counted(after) - counted(before), advertisementsSent: sent(after) - sent(before),
      transitions: zip(try self.transitions(of: cluster), transitions).map(-))
  }

  private func expectNothingMoved(_ flooded: Observation, sourceLocation: SourceLocation = #_sourceLocation) {
    #expect(flooded.transitions.allSatisfy { $0 == 0 }, "\(flooded.transitions)", sourceLocation: sourceLocation)
    #expect(flooded.flood.sent > 1000, "too few packets for a flood", sourceLocation: sourceLocation)
    let received = Double(flooded.received)
    #expect(
      Double(flooded.counted) > received * 0.98 && Double(flooded.counted) < received * 1.02 + 1000,
      "received \(flooded.received), counted \(flooded.counted)", sourceLocation: sourceLocation)
  }

  private func counted(_ status: NodeStatus) -> Int {
    let strays = status.strays.unexamined + status.strays.discarded.values.reduce(0, +)
    return status.virtualRouters.reduce(strays) {
      $0 + $1.discarded.values.reduce(0, +) + $1.advertisementsReceived
    }
  }

  private func sent(_ status: NodeStatus) -> Int { status.virtualRouters.reduce(0) { $0 + $1.advertisementsSent } }

  private func transitions(of cluster: Cluster) throws -> [Int] {
    try cluster.testbed.nodes.flatMap { try cluster.status($0.name).virtualRouters.map(\.transitions) }
  }

  /// CPU time of the VRRP thread, which is the first thread of the process.
  private func timeUsed(by daemon: NodeProcess) throws -> Duration {
    try #require(daemon.firstThreadTime, "the kernel does not report the CPU time of \(daemon.name)")
  }

  /// Makes the kernel count the VRRP packets that arrive at the node.
  private func countPackets(on node: TestbedNode) throws {
    let table = """
      table inet flood
      delete table inet flood
      table inet flood { chain in { type filter hook input priority 0; meta l4proto 112 counter; }; }
      """
    let result = try node.run("nft", ["-f", "-"], input: table)
    try #require(result.status.isSuccess, "nft: \(result.output)")
  }

  private func packetCount(on node: TestbedNode) throws -> Int {
    let words = try node.run("nft", ["list", "table", "inet", "flood"]).output.split(whereSeparator: \.isWhitespace)
    let index = try #require(words.firstIndex(of: "packets"), "\(words)")
    return try #require(Int(words[index + 1]))
  }
}

@Suite("One address on two hosts", .secondTier, .runsClusters, .printsDaemonLogs)
struct DuplicateAddressTests {
  @Test(
    "vipd finds another host with its address by probing, in both families",
    arguments: ["10.0.10.31/24", "fd10::31/64"])
  func silentRival(address: String) async throws {
    let file = ClusterFile(addresses: ["10.0.10.39/24", "fd10::39/64"])
    try await Cluster.with(file, daemons: false) { cluster in
      try cluster.testbed.client.require("ip", ["address", "add", address, "dev", "eth0", "nodad"])
      try cluster.start("n1")
      let conflict =
        "\(address.prefix { $0 != "/" }), this node's address, is also claimed by 02:00:00:00:03:00 on eth0"
      try await cluster.wait(until: "n1 reports the address conflict") {
        try cluster.status("n1").health.problems.map(\.sentence).contains { $0.hasPrefix(conflict) } == true
      }
    }
  }

  @Test("vipd reports another host with a node's address, and its hardware address")
  func duplicateNodeAddress() async throws {
    try await Cluster.with(ClusterFile()) { cluster in
      try await cluster.holder(is: "n1")
      #expect(try cluster.status("n1").health.problems == [])
      try cluster.testbed.client.require("ip", ["address", "add", "10.0.10.31/24", "dev", "eth0"])
      let words =
        "10.0.10.31, this node's address, is also claimed by 02:00:00:00:03:00 on eth0 "
        + "(change the address of one host)"
      try await cluster.wait(until: "n1 reports the address conflict") {
        // The host opens a connection from that address. Its ARP request shows that it has the address.
        _ = try cluster.testbed.client.run(
          "curl", ["--silent", "--max-time", "0.2", "--interface", "10.0.10.31", "http://10.0.10.77/"])
        return try cluster.status("n1").health.problems.map(\.sentence).contains(words) == true
      }
      #expect(try cluster.daemon("n1").log.contains(words))
      #expect(try cluster.status("n2").health.problems == [], "only n1 reports the conflict")
      let page = try cluster["n1"].run(Programs.beside("vipctl"), ["status"]).output
      #expect(page.contains("is also claimed by 02:00:00:00:03:00"), "\(page)")
    }
  }
}
