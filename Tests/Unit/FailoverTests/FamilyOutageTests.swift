import NetworkTypes
import ProtocolFixtures
import RouterTypes
import Testing

@testable import Failover

/// A virtual router has addresses of both families, and hosts lose their own IPv6 addresses for a while.
@Suite("A passing outage of one address family")
struct FamilyOutageTests {
  private static let holder = 0
  private static let standby = 1

  @Test("A holder waits one interval for its own address before it hands over", arguments: [(200, false), (400, true)])
  func ownAddress(milliseconds: Int, moves: Bool) throws {
    var harness = try pair()
    try setIPv6(false, on: Self.holder, in: &harness)
    harness.run(for: .milliseconds(milliseconds))
    try setIPv6(true, on: Self.holder, in: &harness)
    harness.run(for: .seconds(1))
    #expect(hasStandbyTakenOver(in: harness) == moves)
  }

  @Test(
    "A shared outage moves nothing, unless it ends 5 s later on the holder than on the standby",
    arguments: [(3, false), (7, true)])
  func sharedOutage(seconds: Int, moves: Bool) throws {
    var harness = try pair()
    for host in [Self.standby, Self.holder] { try setIPv6(false, on: host, in: &harness) }
    harness.run(for: .seconds(2))
    try #require(!hasStandbyTakenOver(in: harness))

    try setIPv6(true, on: Self.standby, in: &harness)
    harness.run(for: .seconds(seconds))
    try setIPv6(true, on: Self.holder, in: &harness)
    harness.run(for: .seconds(1))
    #expect(hasStandbyTakenOver(in: harness) == moves)
  }

  /// Two nodes with an interval of 300 ms, which have had both families for more than 5 s.
  private func pair() throws -> ChannelHarness {
    var harness = ChannelHarness()
    for (own, peer) in [(1, 2), (2, 1)] {
      var file = ChannelHarness.file(of: own, every: 30)
      file.families.append(
        FamilyConfiguration(
          localAddress: ip("fd00::\(own)"), peers: [Peer(node: "n\(peer)", address: ip("fd00::\(peer)"))],
          addresses: [virtual("fe80::39/64"), virtual("fd00::39/64")]))
      harness.start(file)
    }
    for host in harness.hosts.indices { try setIPv6(true, on: host, in: &harness) }
    harness.run(for: .seconds(7))
    try #require(harness.isActive(Self.holder) && !hasStandbyTakenOver(in: harness))
    return harness
  }

  /// Adds or removes a host's own IPv6 address.
  private func setIPv6(_ isPresent: Bool, on host: Int, in harness: inout ChannelHarness) throws {
    var interfaces = try #require(harness.hosts[host].node?.host.interfaces)
    let address = try #require(InterfaceAddress("fd00::\(host + 1)/64"))
    interfaces[0].addresses.removeAll { $0.address == address }
    if isPresent { interfaces[0].addresses.append(HeldAddress(address: address, isOurs: false)) }
    harness.tell(host, .interfaces(interfaces))
  }

  /// Whether the standby has ever been the holder, even if a failback has followed.
  private func hasStandbyTakenOver(in harness: ChannelHarness) -> Bool {
    harness.hosts[Self.standby].directives.contains { directive in
      guard case .daemon(.transition(let transition, _, _)) = directive else { return false }
      return transition.to == .active
    }
  }
}
