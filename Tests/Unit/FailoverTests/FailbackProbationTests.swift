import NetworkTypes
import ProtocolFixtures
import RouterTypes
import Testing

@testable import Failover

/// The nodes talk on the inner network, and the virtual router is on the outer one. `n2`, on host 0, is the holder when
/// the preferred `n1` starts behind a blocked outer port.
@Suite("A failback to a port that may still block")
struct FailbackProbationTests {
  private static let innerOnly = [ChannelHarness.inner: ChannelHarness.inner]

  private func joined(
    preemption: Preemption = .immediate, wiring: [Int: Int] = innerOnly, spansBothNetworks: Bool = false
  ) -> ChannelHarness {
    func file(of number: Int) -> VirtualRouterConfiguration {
      var file = ChannelHarness.file(of: number, every: 100)
      file.preemption = preemption
      file.trackers = [TrackerWeight(tracker: "proxy", weight: -60)]
      if spansBothNetworks { return file }
      let peer = Peer(node: "n\(3 - number)", address: ip("203.0.113.\(3 - number)"))
      file.families = [
        FamilyConfiguration(localAddress: ip("203.0.113.\(number)"), peers: [peer], addresses: file.addresses)
      ]
      file.firstAddresses = ["n1": [ip("10.0.0.1")], "n2": [ip("10.0.0.2")]]
      return file
    }
    var harness = ChannelHarness()
    harness.start(file(of: 2))
    harness.tell(0, .tracker("proxy", isUp: true))
    harness.run(for: .seconds(70))
    harness.start(file(of: 1), wiring: wiring)
    harness.tell(1, .tracker("proxy", isUp: true))
    harness.run(for: .seconds(15))
    return harness
  }

  @Test("It waits until the holder is heard on the virtual router's own network")
  func portOpens() {
    var harness = joined()
    #expect(harness.isActive(0) && !harness.isActive(1))
    harness.hosts[1].wiring = harness.hosts[0].wiring
    harness.run(for: .seconds(3))
    #expect(harness.isActive(1))
  }

  @Test("The wait ends after a minute, also without a hello")
  func limit() {
    var harness = joined()
    harness.run(for: .milliseconds(44_900))
    #expect(!harness.isActive(1))
    harness.hosts[1].wiring = [:]
    harness.run(for: .milliseconds(200))
    #expect(harness.hosts[1].node?.routers[0].participation.fitness.failback == .atOnce)
  }

  @Test(
    "A drain, a stop, a failed check, and a move do not wait",
    arguments: [
      NodeEvent.drain(Drain(isForced: false)), .stop, .tracker("proxy", isUp: false), .move([vrid(12)], to: "n1"),
    ])
  func handover(after event: NodeEvent) {
    var harness = joined()
    harness.tell(0, event)
    harness.run(for: .milliseconds(200))
    #expect(harness.isActive(1))
  }

  @Test("A dead holder is replaced as fast as ever")
  func deadHolder() {
    var harness = joined()
    harness.hosts[0].node = nil
    harness.run(for: .milliseconds(3300))
    #expect(harness.isActive(1))
  }

  @Test("A node that took over while both ports blocked also waits, if the inner one opens first")
  func bothPortsBlocked() {
    var harness = joined(preemption: .standard, wiring: [:])
    harness.hosts[1].wiring = Self.innerOnly
    harness.run(for: .seconds(30))
    #expect(harness.isActive(0) && !harness.isActive(1))
  }

  @Test("A virtual router that spans both networks does not wait")
  func spanningRouter() { #expect(joined(spansBothNetworks: true).isActive(1)) }
}
