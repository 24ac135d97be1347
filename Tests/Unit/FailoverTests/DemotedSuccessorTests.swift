import NetworkTypes
import ProtocolFixtures
import RouterTypes
import Testing

@testable import Failover

/// The holder has priority 200, and no IPv6 address. Its standby has priority 150, and is demoted.
@Suite("A holder without IPv6, and a demoted standby")
struct DemotedSuccessorTests {
  private static let holder = 0
  private static let standby = 1

  @Test("The holder hands over, also if the demotion has stopped at priority 2", arguments: [51, 160])
  func handover(step: Int) throws {
    var harness = pairWithoutIPv6(step: step)
    try restoreIPv6OnStandby(in: &harness)
    #expect(harness.isActive(Self.standby) && !harness.isActive(Self.holder))
  }

  @Test(
    "Nothing moves if the standby also has a failed check, or is drained",
    arguments: [NodeEvent.tracker("proxy", isUp: false), .drain(Drain(isForced: false))])
  func secondFault(_ fault: NodeEvent) throws {
    var harness = pairWithoutIPv6(step: 51)
    harness.tell(Self.standby, fault)
    try restoreIPv6OnStandby(in: &harness)
    #expect(harness.isActive(Self.holder) && !harness.isActive(Self.standby))
  }

  @Test("A refused move names the demotion, unless a check has failed too", arguments: [true, false])
  func refusal(isProxyUp: Bool) throws {
    var harness = pairWithoutIPv6(step: 51)
    harness.tell(Self.standby, .tracker("proxy", isUp: isProxyUp))
    harness.run(for: .seconds(2))
    let obstacle = try harness.verdict(on: .move([vrid(12)], to: "n2")).cause
    let expected = isProxyUp ? "n2 is demoted" : "n2 is drained or unhealthy"
    #expect(obstacle == expected)
  }

  @Test("A weight file neither hides a demotion, nor fakes one or a pin", arguments: [-51, 3, 104])
  func weightFile(weight: Int) throws {
    var harness = pairWithoutIPv6(step: 51)
    func standing() -> Fitness.Standing? {
      harness.run(for: .seconds(2))
      return harness.hosts[Self.holder].node?.routers[0].members["n2"]?.report.fitness.standing
    }
    harness.tell(Self.standby, .tracker("proxy", TrackerResult(isUp: true, weight: weight)))
    #expect(standing() == (weight < 0 ? .demotedAndFaulty : .onlyDemoted))
    harness.tell(Self.standby, .drain(nil))
    #expect(standing() == .ordinary)
  }

  private func pairWithoutIPv6(step: Int) -> ChannelHarness {
    var harness = ChannelHarness()
    var demoted = PersistedState()
    demoted.demotions = [vrid(12): Demotion(cause: "it was unreachable")]
    harness.start(file(of: 1, peer: 2, step: step))
    harness.start(file(of: 2, peer: 1, step: step), persistedState: demoted)
    for host in harness.hosts.indices { harness.tell(host, .tracker("proxy", isUp: true)) }
    harness.run(for: .seconds(6))
    #expect(harness.hosts[Self.standby].node?.routers[0].participation.demotion != nil)
    #expect(harness.isActive(Self.holder), "nothing moves while both nodes lack IPv6")
    return harness
  }

  private func file(of number: Int, peer: Int, step: Int) -> VirtualRouterConfiguration {
    var file = ChannelHarness.file(of: number)
    file.demotionStep = step
    file.trackers = [TrackerWeight(tracker: "proxy", weight: -102)]
    file.families.append(
      FamilyConfiguration(
        localAddress: ip("fd00::\(number)"), peers: [Peer(node: "n\(peer)", address: ip("fd00::\(peer)"))],
        addresses: [virtual("fe80::39/64"), virtual("fd00::39/64")]))
    return file
  }

  private func restoreIPv6OnStandby(in harness: inout ChannelHarness) throws {
    var interfaces = try #require(harness.hosts[Self.standby].node?.host.interfaces)
    let address = try #require(InterfaceAddress("fd00::2/64"))
    interfaces[0].addresses.append(HeldAddress(address: address, isOurs: false))
    harness.tell(Self.standby, .interfaces(interfaces))
    harness.run(for: .seconds(8))
  }
}
