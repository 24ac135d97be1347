import LinuxNetwork
import NetworkTypes
import TestTraits
import Testing

/// Packets to a dead peer wait in the kernel for its hardware address, and count against the socket's send buffer.
@Suite("Dead peers", .needsHostRoot, .needsNamespaces, .usesRealTime)
struct DeadPeerTests {
  /// More packets than the kernel keeps for one neighbor.
  private static let packetsPerPeer: Int = 500
  /// The number of dead peers: none, and all but two nodes of the largest cluster on each of two networks.
  private static let peerCounts: [Int] = [0, 60]

  private func deadPeers(_ count: Int, in family: IPFamily) -> [IPAddress] {
    (100..<100 + count).map { ip(family == .ipv4 ? "192.0.2.\($0)" : "2001:db8::\($0)") }
  }

  /// Two hosts, of which the left one waits for dead neighbors for longer than a test takes.
  private func patientPair() throws -> TestPair {
    let pair = try TestPair()
    for table in ["arp_cache", "ndisc_cache"] {
      try pair.leftNamespace.ip("ntable change name \(table) dev left mcast_probes 1000")
    }
    return pair
  }

  private func livePeers(in family: IPFamily) -> (source: IPAddress, destination: IPAddress) {
    family == .ipv4 ? (TestPair.left4, TestPair.right4) : (TestPair.left6, TestPair.right6)
  }

  @Test("Advertisements reach a live peer", arguments: IPFamily.allCases, peerCounts)
  func advertisements(family: IPFamily, deadCount: Int) throws {
    let pair = try patientPair()
    try pair.acceptFromLeft()
    let (source, destination) = livePeers(in: family)
    let payload = advertisement(vrid: 12)
    for peer in deadPeers(deadCount, in: family) {
      for _ in 0..<Self.packetsPerPeer {
        try pair.left.send(payload, from: source, to: peer, interfaceIndex: pair.leftLink.index)
      }
    }
    try pair.left.send(payload, from: source, to: destination, interfaceIndex: pair.leftLink.index)
    #expect(pair.right.waitForDatagram()?.payload == payload)
  }

  @Test("Hellos reach a live peer", arguments: IPFamily.allCases, peerCounts)
  func hellos(family: IPFamily, deadCount: Int) throws {
    let pair = try patientPair()
    for host in [pair.left, pair.right] { try host.openEnvelopePort(EnvelopePort(family: family)) }
    try pair.right.setEnvelopeFilter(EnvelopeFilter(keyIDs: [0]))
    let (source, destination) = livePeers(in: family)
    var bytes = [UInt8](repeating: 0, count: 200)
    bytes[EnvelopeOffset.trafficClass] = TrafficClass.hellos.rawValue
    func send(to peer: IPAddress) {
      pair.left.send(OutgoingEnvelope(bytes, .udp(from: source, to: peer), interfaceIndex: pair.leftLink.index))
    }
    for peer in deadPeers(deadCount, in: family) {
      for _ in 0..<Self.packetsPerPeer { send(to: peer) }
    }
    send(to: destination)
    try #require(waitUntilReadable(pair.right.envelopeDescriptors))
    #expect(pair.right.nextEnvelope(from: nil)?.bytes == bytes)
  }
}
