import NetworkTypes
import Peers
import ProtocolFixtures
import RouterTypes
import Testing
import VRRP

@testable import Failover

@Suite("Inputs that a node must not act on")
struct IgnoredInputTests {
  /// The holder last advertised 300 ms ago. The standby's timer expires in less than 800 ms.
  private static let pairWithKilledHolder: ChannelHarness = {
    var harness = ChannelHarness()
    for number in 1...2 {
      var file = ChannelHarness.file(of: number)
      file.settings.isLeased = true
      harness.start(file)
    }
    harness.run(for: .seconds(2))
    harness.tell(0, .refresh)
    harness.hosts[0].node = nil
    harness.run(for: .milliseconds(300))
    return harness
  }()

  @Test("A demotion that arrives after the addresses have moved is ignored", arguments: [true, false])
  func lateDemotion(isHolder: Bool) {
    var file = configuration()
    file.demotionStep = 51
    var node = TestNode.started([file])
    let now = at(.seconds(4))
    _ = node.handle(.deadline, at: now)
    if !isHolder { _ = node.hear(advertisement(200), at: now) }
    let demotion = Demotion(cause: "it was unreachable")
    _ = node.handle(.demotion(demotion, in: vrid(12)), at: now)
    #expect(node.node.routers[0].participation.demotion == (isHolder ? demotion : nil))
  }

  @Test("A node without signing keys discards a signed advertisement")
  func unexpectedSignature() throws {
    let advertiser = TestNode.started([configuration()]).node.routers[0].advertiser
    let datagram = TestNode.datagram(advertisement(200))
    #expect(try advertiser.verify(datagram, isSigned: false, nil, clock: .zero) == nil)
    #expect(throws: DiscardReason.unknownKey) { try advertiser.verify(datagram, isSigned: true, nil, clock: .zero) }
  }

  @Test(
    "A flood of ARP probes pauses reception, so a standby must assume that a silent holder still replies",
    arguments: [(4000, false), (4001, true)])
  func arpFlood(count: Int, isPaused: Bool) {
    var harness = Self.pairWithKilledHolder
    let probe = claim("0.0.0.0")
    for _ in 0..<count { harness.tell(1, .frame(probe)) }
    harness.run(for: .milliseconds(800))
    #expect(harness.isActive(1) == !isPaused)
  }

  @Test(
    "A report without addresses concerns only a virtual router whose addresses are all link-local",
    arguments: [(["fe80::39/64"], 0), (["fe80::39/64", "fd00::39/64"], nil)] as [([String], Int?)])
  func reportWithoutAddresses(own: [String], index: Int?) {
    let routers = TestNode.started([configuration(families: [.ipv6], addresses: own)]).node.routers
    let report = Hello.RouterReport(
      vrid: vrid(12), fitness: Fitness(priority: 100), healthyPriority: priority(100), interval: every(100))
    #expect(routers.index(of: report, in: Hello(routers: [report])) == index)
  }

  @Test(
    "A reply for the virtual address delays a takeover only if the holder's host replies too", arguments: [true, false])
  func proxyARP(isHostUp: Bool) {
    var harness = Self.pairWithKilledHolder
    let reply = ReceivedFrame(bytes: claim("203.0.113.9").bytes, interfaceIndex: ChannelHarness.outer)
    for _ in 1...40 {
      if isHostUp { harness.tell(1, .frame(claim("10.0.0.1"))) }
      harness.tell(1, .frame(reply))
      harness.run(for: .milliseconds(20))
    }
    #expect(harness.isActive(1) == !isHostUp)
  }

  @Test("Proxy ARP counts for only 2 s beyond the three intervals", arguments: [(4999, true), (5000, false)])
  func lateProbeReply(milliseconds: Int, delaysTakeover: Bool) {
    var probe = HolderProbe(since: at(.zero), interval: every(100), version: .v3, isLeased: true)
    _ = probe.recordProbe(hostRepliedAt: nil, spacing: .milliseconds(10), rank: 0, at: at(.seconds(4)))
    probe.recordReply(at: at(.milliseconds(milliseconds)))
    #expect(probe.permission(skewTime: .zero, at: at(.seconds(5))) == (delaysTakeover ? .wait : .byTimer))
  }

  @Test("Unanswered probes prove that a lease has ended only if the holder's host replies", arguments: [true, false])
  func unansweredLeaseProbes(hasHostReplied: Bool) {
    var probe = HolderProbe(since: at(.zero), interval: every(100), version: .v3, isLeased: true)
    let spacing = Duration.milliseconds(10)
    var now = at(.seconds(3))
    for _ in 1...5 {
      now = now + spacing
      _ = probe.recordProbe(hostRepliedAt: hasHostReplied ? now : nil, spacing: spacing, rank: 0, at: now)
    }
    #expect(probe.permission(skewTime: .zero, at: now) == (hasHostReplied ? .atOnce : .wait))
  }

  @Test(
    "A running takeover script gives the trackers no grace period if no hooks are configured",
    arguments: [nil, .seconds(20)] as [Duration?])
  func unconfiguredTakeoverScript(hookTimeout: Duration?) {
    var file = configuration(trackers: [TrackerWeight(tracker: "proxy", weight: -10)])
    file.hookTimeout = hookTimeout
    var node = TestNode.started([file])
    var progress = HookProgress.running
    progress.isTakeoverScriptRunning = true
    _ = node.handle(.hooks(vrid(12), progress), at: at(.zero))
    #expect(node.node.conditions.takeoverScripts["proxy"] == hookTimeout)
  }

  @Test("An address on another interface is not a foreign copy if vipd installed it", arguments: [true, false])
  func copyOnOtherInterface(isOurs: Bool) {
    var interfaces = TestNode([]).interfaces
    interfaces[1].addresses = [HeldAddress(address: virtual("10.0.0.39/24").address, isOurs: isOurs)]
    let table = AddressTable(interfaces)
    #expect(table.foreignCopy(of: ip("10.0.0.39"), besides: interfaces[0].index) == (isOurs ? nil : "eth1"))
    #expect(table.foreignCopy(of: ip("10.0.0.39"), besides: interfaces[1].index) == nil)
  }
}
