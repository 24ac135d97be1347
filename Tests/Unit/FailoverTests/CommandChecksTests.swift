import NetworkTypes
import Peers
import ProtocolFixtures
import RouterTypes
import Testing
import VRRP

@testable import Failover

/// `n1`, on host 0, is the holder, and `n2` is its best standby.
@Suite("The refusals of a reload, and the results of drain and move")
struct CommandChecksTests {
  private static let pair = ChannelHarness.cluster(of: [1, 2])
  private static let drain = NodeEvent.drain(Drain(isForced: false))

  // MARK: Reloads

  @Test(
    "A reload is refused if it would cost addresses, or give one two elections",
    arguments: [
      (configuration().on("eth1"), nil),
      (configuration().on("eth7"), "ingress would stop on this node: there is no interface eth7"),
      (
        configuration(families: [.ipv4, .ipv6]),
        "ingress would lack an address family on this node: no interface holds this node's address fd00::2"
      ),
      (configuration(vrid: vrid(13)), nil),
      (
        configuration(name: "web", vrid: vrid(13)),
        "10.0.0.39 would change from ingress to web, and two nodes could hold it during the change (if all nodes "
          + "run vipd with the cluster key, change only the name and reload all nodes, then change the VRID and reload "
          + "them again; otherwise, first remove it "
          + "from the file and reload all nodes, then add it to web and reload them again; a restart is no safer)"
      ),
    ] as [(VirtualRouterConfiguration, String?)])
  func reload(_ new: VirtualRouterConfiguration, rejection: String?) {
    #expect(checksWithoutIPv6(configuration()).rejection(of: [new]) == rejection)
  }

  @Test(
    "A reload is not refused for a fault that the node already has",
    arguments: [configuration(families: [.ipv4, .ipv6]), configuration().on("eth7")])
  func reloadWithFault(_ file: VirtualRouterConfiguration) {
    #expect(checksWithoutIPv6(file).rejection(of: [file]) == nil)
  }

  private func checksWithoutIPv6(_ file: VirtualRouterConfiguration) -> CommandChecks {
    var node = TestNode([file])
    _ = node.change(at: at(.zero)) { interfaces in
      for index in interfaces.indices { interfaces[index].addresses.removeAll { $0.ip.family == .ipv6 } }
    }
    _ = node.start(at: at(.zero))
    return CommandChecks(of: node.node, at: at(.zero))
  }

  // MARK: Whether a command has taken effect

  @Test("A move takes effect only if its target is still healthy", arguments: [true, false])
  func moved(isHealthy: Bool) throws {
    let harness = Self.pair.after(.tracker("proxy", isUp: isHealthy), on: 1).after(.move([vrid(12)], to: "n2"), on: 0)
    for host in 0...1 {
      let checks = try harness.checks(on: host)
      #expect(checks.isHolder("n2", of: vrid(12)) == isHealthy)
      #expect(checks.isHolder("n1", of: vrid(12)) == !isHealthy)
    }
    #expect(harness.hosts[1].node?.routers[0].participation.isPinned == isHealthy)
    #expect(try harness.checks(on: 0).hasSuccessor(in: vrid(12), since: at(.zero)) == isHealthy)
    #expect(try harness.checks(on: 0).pinnedNode == (isHealthy ? "n2" : nil))
  }

  @Test(
    "A plain peer is the successor if it has advertised since the command began, and is not leaving",
    arguments: [(200, 1, true), (200, 2, false), (0, 1, false)] as [(UInt8, Int, Bool)])
  func plainSuccessor(priority: UInt8, begin: Int, isSuccessor: Bool) {
    var node = TestNode.started([configuration()])
    _ = node.hear(advertisement(priority), at: at(.seconds(1)))
    let checks = CommandChecks(of: node.node, at: at(.seconds(2)))
    #expect(checks.hasSuccessor(in: vrid(12), since: at(.seconds(begin))) == isSuccessor)
  }

  @Test("An aborted handover fails only a command that began before it, and undoing the drain restores the priority")
  func failedDrain() throws {
    var harness = Self.pair
    harness.hosts[1].node = nil
    for second in 1...7 {
      if second == 5 { harness.tell(0, Self.drain) }
      harness.tell(0, .frame(claim("10.0.0.2")))
      harness.run(for: .seconds(1))
    }
    let checks = try harness.checks(on: 0)
    #expect(checks.handoverFailure(in: vrid(12), since: at(.zero)) == "no other node took over")
    #expect(checks.handoverFailure(in: vrid(12), since: harness.now) == nil)

    harness.tell(0, .drainFailed(restoring: Drain(isForced: false)))
    #expect(harness.hosts[0].node?.routers[0].participation.fitness.priority == 1)
    harness.tell(0, .drainFailed(restoring: nil))
    #expect(harness.hosts[0].node?.routers[0].participation.fitness.priority == 200)
  }

  @Test("A virtual router that a reload has removed during a command has no holder, successor, or failure")
  func removedRouter() throws {
    let checks = try Self.pair.checks(on: 0)
    #expect(!checks.isHolder("n1", of: vrid(13)))
    #expect(!checks.hasSuccessor(in: vrid(13), since: at(.zero)))
    #expect(checks.handoverFailure(in: vrid(13), since: at(.zero)) == nil)
  }
}

extension ChannelHarness {
  /// Nodes with the tracker `proxy`, after they have met.
  static func cluster(of numbers: [Int]) -> ChannelHarness {
    var harness = ChannelHarness()
    for (host, number) in numbers.enumerated() {
      var file = file(of: number, among: numbers)
      file.trackers = [TrackerWeight(tracker: "proxy", weight: -60)]
      file.families[0].peers = numbers.filter { $0 != number }.map { peer in
        Peer(node: "n\(peer)", address: ip("10.0.0.\(peer)"), healthyPriority: Self.file(of: peer).priority)
      }
      harness.start(file)
      harness.tell(host, .tracker("proxy", isUp: true))
    }
    harness.run(for: .seconds(2))
    return harness
  }

  /// The cluster once all nodes have reacted to an event.
  func after(_ event: NodeEvent, on host: Int) -> ChannelHarness {
    var harness = self
    harness.tell(host, event)
    harness.run(for: .milliseconds(300))
    return harness
  }

  fileprivate func checks(on host: Int) throws -> CommandChecks {
    CommandChecks(of: try #require(hosts[host].node), at: now)
  }
}
