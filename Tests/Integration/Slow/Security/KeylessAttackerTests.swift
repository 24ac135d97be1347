import HostTools
import NetworkTypes
import Peers
import RouterTypes
import Status
import TestTraits
import Testbed
import Testing
import VRRP

@testable import ClusterSupport

/// Attackers without the cluster key, against real daemons: a local user, a neighbor that sends frames, and floods.
@Suite("Attackers without the key", .secondTier, .runsClusters, .printsDaemonLogs)
struct KeylessAttackerTests {
  private static let strangersHardware: [UInt8] = [2, 0, 0, 0, 0x66, 6]

  /// A hello to n2 in which the sender claims to be the holder, with the highest priority.
  ///
  /// - Parameter key: with the cluster's own, this stands for an envelope that the attacker has recorded.
  static func forgery(from sender: String = "10.0.10.31", to receiver: String = "10.0.10.32", key: String) throws
    -> [UInt8]
  {
    var router = Hello.RouterReport(
      vrid: try #require(VRID(rawValue: 12)), fitness: Fitness(priority: 255), healthyPriority: .addressOwner,
      interval: .oneSecond)
    router.isHolder = true
    let body = PeerMessage.bodies(of: Hello(requestsReply: true, routers: [router]))[0]
    let content = PeerMessage.encode(body, stamp: .init(incarnation: 1, microseconds: 1), echo: nil)
    let sealingKey = try EnvelopeKey(
      #require(ClusterKey(hexadecimal: key)), trafficClass: .hellos, to: #require(IPAddress(receiver)))
    let ticket = sealingKey.ticket(at: Int(Duration.wallClock.components.seconds))
    return try Envelope.seal(content, from: #require(IPAddress(sender)), with: sealingKey, ticket: ticket)
  }

  static func frame(_ envelope: [UInt8]) -> [UInt8] {
    MACAddress.broadcast.bytes + strangersHardware + bigEndianBytes(of: EnvelopeTransport.etherType) + envelope
  }

  /// Starts a real vipd with another key on the client, which knows all of the protocol.
  private func startImpostor(as name: String, file: String, in cluster: Cluster) throws {
    let attacker = cluster.testbed.client
    try attacker.writeKeys([ClusterKeyTests.otherKey])
    let path = try attacker.write(file, toRun: "vipd/impostor.yaml")
    try attacker.spawn(Programs.beside("vipd"), ["--config", path, "--node", name])
  }

  /// Expects that forgeries arrive for 8 s, and neither move the address nor make n1 look alive.
  private func expectHolderStays(_ node: String, in cluster: Cluster) async throws {
    let transitions = try cluster.router(on: node).transitions
    try await Task.sleep(for: .seconds(8))
    #expect(try cluster.router(on: node).transitions == transitions && cluster[node].holds(Cluster.address))
    #expect(try cluster.status(node).nodes.first { $0.node == "n1" }?.isAlive == false)
    #expect(try cluster.status(node).strays.unsigned > 0, "the forgeries have arrived")
  }

  @Test("A local user who takes the port while vipd is down cannot speak as that node")
  func localUser() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2), services: false) { cluster in
      try await cluster.holder(is: "n1")
      try await cluster.stop("n1")
      try await cluster.holder(is: "n2")
      // It answers each hello with a forgery, and with the hello itself.
      let script = """
        use IO::Socket::INET;
        my $socket = IO::Socket::INET->new(LocalPort => 9112, PeerAddr => "10.0.10.32:9112", Proto => "udp") or die;
        while (defined $socket->recv(my $hello, 2000)) { $socket->send($_) for pack("C*", @ARGV), $hello }
        """
      let bytes = try Self.forgery(key: ClusterKeyTests.otherKey).map { String($0) }
      try cluster["n1"].spawn("setpriv", ["--reuid=2001", "perl", "-e", script] + bytes)
      try await expectHolderStays("n2", in: cluster)
    }
  }

  @Test("A neighbor whose IP the firewalls drop cannot take a dead member's place with frames")
  func neighborWithFrames() async throws {
    try await Cluster.with(ClusterFile(), services: false) { cluster in
      try await cluster.holder(is: "n1")
      try cluster.testbed.killHost(cluster["n1"])
      try await cluster.holder(is: "n2")
      for node in ["n2", "n3"] { try cluster.filter("input", "ip saddr 10.0.10.31 drop", on: node) }
      try cluster.testbed.client.perform("ip address add 10.0.10.31/24 dev eth0")
      try startImpostor(as: "n1", file: cluster.fileText, in: cluster)
      try await expectHolderStays("n2", in: cluster)
    }
  }

  @Test("A neighbor that introduces itself gets no answer")
  func introduction() async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2), services: false) { cluster in
      try await cluster.holder(is: "n1")
      let attacker = cluster.testbed.client
      let counters = "ether type 0x88b5 counter; udp sport 9112 counter;"
      try attacker.require(
        "nft", ["table netdev t { chain c { type filter hook ingress device eth0 priority 0; \(counters) }; }"])
      try startImpostor(as: "n2", file: cluster.fileText.replacing("10.0.10.32", with: "10.0.10.250"), in: cluster)
      try await cluster.wait(until: "its hellos have arrived") { try cluster.status("n1").strays.unsigned >= 10 }
      #expect(try attacker.shell("nft list ruleset").ranges(of: "packets 0 ").count == 2)
    }
  }
}

/// A flood takes a core of its own, so these have the machine to themselves.
@Suite("Floods of frames", .secondTier, .needsNamespaces, .usesRealTime, .serialized, .printsDaemonLogs)
struct FrameFloodTests {
  @Test(
    "Forged and replayed frames cost next to no CPU time, and the member's own frames still arrive",
    arguments: [ClusterKeyTests.otherKey, TestbedKey.text])
  func flood(key: String) async throws {
    try await Cluster.with(ClusterFile(), on: .lan(nodes: 2), services: false) { cluster in
      try await cluster.holder(is: "n1")
      let frames = try (0..<16).map { number in
        var frame = try KeylessAttackerTests.frame(KeylessAttackerTests.forgery(key: key))
        frame[frame.count - 1] ^= UInt8(number)
        return frame
      }
      let before = try #require(try cluster.daemon("n2").firstThreadTime)
      let flood = try Flood(from: cluster.testbed.client, frames)
      try await Task.sleep(for: .seconds(5))
      let transports = try cluster.status("n2").peers.first?.carriers
      let record = try flood.stop()
      let used = try #require(try cluster.daemon("n2").firstThreadTime) - before
      print("\(record.perSecond) frames a second have used \(used) of CPU time")
      #expect(record.perSecond > 7500 && used < record.duration / 20)
      #expect(transports == ["udp", "ethernet"])
      #expect(cluster.testbed.holders(of: Cluster.address).map(\.name) == ["n1"])
    }
  }
}
