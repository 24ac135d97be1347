import NetworkTypes
import Peers
import ProtocolFixtures
import RouterTypes
import Testing
import VRRP

@testable import Failover

/// `n1`, on host 0, is the holder, and `n2` is its best standby.
@Suite("The refusals of drain, move, and reload")
struct CommandChecksTests {
  private static let pair = ChannelHarness.cluster(of: [1, 2])
  private static let trio = ChannelHarness.cluster(of: [1, 2, 3])
  private static let failedCheck = NodeEvent.tracker("proxy", isUp: false)
  private static let drain = NodeEvent.drain(Drain(isForced: false))
  private static let forcedDrain = NodeEvent.drain(Drain(isForced: true))
  private static let otherKeys = ClusterKeys(ClusterKey(hexadecimal: String(repeating: "c3", count: 32))!)

  // MARK: The standby's state

  @Test(
    "A drain and a move need a healthy standby",
    arguments: [
      (.tracker("proxy", isUp: true), nil, nil),
      (failedCheck, "ingress: its successor is not healthy (n2 is drained or unhealthy)", "n2 is drained or unhealthy"),
      (forcedDrain, "ingress: no other node can take over (n2 is drained or unhealthy)", "n2 is drained or unhealthy"),
      // The drain leaves the move to plain VRRP.
      (.keys(otherKeys), nil, "n2 has a different cluster key"),
      (.keys(nil), "ingress: no other node can take over (n2 does not answer)", "n2 does not answer"),
    ] as [(NodeEvent, String?, String?)])
  func standby(after event: NodeEvent, drainObstacle: String?, moveObstacle: String?) throws {
    var harness = Self.pair
    harness.tell(1, event)
    harness.run(for: .seconds(4))
    let checks = try harness.checks(on: 0)
    #expect(checks.drainObstacle(given: [:]) == drainObstacle)
    #expect(checks.moveObstacle(vrid(12), to: "n2", given: [:]) == moveObstacle)
  }

  @Test(
    "A refusal names --force only if a node that is not drained would take over, and then with its condition and its risk",
    arguments: [(failedCheck, true, true), (drain, true, false), (forcedDrain, false, false), (.stop, false, false)]
      as [(NodeEvent, Bool, Bool)])
  func forceAdvice(after event: NodeEvent, takesOver: Bool, isOffered: Bool) throws {
    var harness = Self.pair.after(event, on: 1)
    let advice = try harness.checks(on: 0).drainAdvice
    #expect(advice.contains("--force") == isOffered)
    #expect(advice.contains("only if n2 answers a client directly; otherwise, clients may get no answer") == isOffered)
    harness.tell(0, Self.forcedDrain)
    harness.run(for: .seconds(2))
    #expect(try harness.checks(on: 1).isHolder("n2", of: vrid(12)) == takesOver)
  }

  @Test("A drained holder that waits for an unhealthy standby says so, and a standby can always be drained")
  func repeatedDrain() throws {
    let harness = Self.pair.after(Self.failedCheck, on: 1).after(Self.drain, on: 0)
    #expect(
      try harness.checks(on: 0).drainObstacle(given: [:])
        == "ingress: its successor is not healthy (n2 is drained or unhealthy)")
    #expect(try harness.checks(on: 1).drainObstacle(given: [:]) == nil)
  }

  @Test(
    "A move to a node without IPv6 is refused, unless this node lacks IPv6 too",
    arguments: [([0], "n2 lacks an address family"), ([], nil), ([0, 1], nil)] as [([Int], String?)])
  func missingFamily(hostsWithIPv6: [Int], obstacle: String?) throws {
    var harness = ChannelHarness()
    for (own, peer) in [(1, 2), (2, 1)] {
      var file = ChannelHarness.file(of: own)
      file.families.append(
        FamilyConfiguration(
          localAddress: ip("fd00::\(own)"), peers: [Peer(node: "n\(peer)", address: ip("fd00::\(peer)"))],
          addresses: [virtual("fe80::39/64"), virtual("fd00::39/64")]))
      harness.start(file)
    }
    for host in hostsWithIPv6 {
      var interfaces = try #require(harness.hosts[host].node).host.interfaces
      interfaces[0].addresses.append(HeldAddress(address: virtual("fd00::\(host + 1)/64").address, isOurs: false))
      harness.tell(host, .interfaces(interfaces))
    }
    harness.run(for: .seconds(2))
    #expect(try harness.checks(on: 0).moveObstacle(vrid(12), to: "n2", given: [:]) == obstacle)
  }

  @Test(
    "A drained holder tries plain VRRP if its only member's vipd is gone, but only if that host is up",
    arguments: [NodeEvent.stop, failedCheck], [true, false])
  func replacedVipd(lastEvent: NodeEvent, isHostUp: Bool) throws {
    var harness = Self.pair.after(lastEvent, on: 1)
    harness.hosts[1].node = nil
    for _ in 1...4 {
      if isHostUp { harness.tell(0, .frame(claim("10.0.0.2"))) }
      harness.run(for: .seconds(1))
    }
    let obstacle = try harness.checks(on: 0).drainObstacle(given: [:])
    #expect(obstacle == (isHostUp ? nil : "ingress: no other node can take over (n2 does not answer)"))

    harness.tell(0, Self.drain)
    let election = try #require(harness.hosts[0].node).routers[0].election
    #expect(election.phase.handover?.successor == (isHostUp ? .plainVRRP : nil))
  }

  // MARK: This node's state

  @Test(
    "A move is refused with the first thing that prevents it",
    arguments: [
      (nil, we, nil),
      (drain, we, "an admin drained we"),
      (forcedDrain, "high", "an admin drained we"),
      (nil, "other", "other is not one of the nodes that can hold it"),
      (nil, "high", "high does not answer, or runs another VRRP implementation"),
      (.keys(nil), "high", "without the cluster key, this node cannot contact high"),
      (.reconfigure([configuration(vrid: vrid(13))]), we, "there is no such virtual router"),
    ] as [(NodeEvent?, String, String?)])
  func move(after event: NodeEvent?, to successor: String, obstacle: String?) {
    var node = TestNode.started([configuration()])
    if let event { _ = node.handle(event, at: at(.zero)) }
    #expect(CommandChecks(of: node.node, at: at(.zero)).moveObstacle(vrid(12), to: successor, given: [:]) == obstacle)
  }

  @Test(
    "A move is refused if any node's priority is as high as a pin's",
    arguments: [(253, 253, false), (254, 100, true), (100, 254, true)] as [(UInt8, UInt8, Bool)])
  func highPriority(own: UInt8, peer: UInt8, isRefused: Bool) {
    let node = TestNode.started([configuration(priority: own, healthy: ["low": 50, "high": peer])])
    let refusal = "a node with priority 254 or 255 would take it back (use lower ones in the cluster file)"
    #expect(
      CommandChecks(of: node.node, at: at(.zero)).moveObstacle(vrid(12), to: we, given: [:])
        == (isRefused ? refusal : nil))
  }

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

  // MARK: Standbys that clients may not reach

  private static let unsurveyed =
    "ingress: a vipd has just started, and has not tested port 443 yet (try again in a few seconds"
  private static let closed =
    "ingress: clients may not reach n2, because port 443 is closed on n2 (repair n2: \(HandoverRisks.closedPortAdvice)"
  private static let noContact = "ingress: clients may not reach n2, because no packets pass (repair n2"
  private static let detour = "; or run `vipctl drain` on n2 first"

  @Test(
    "A risky successor is refused, and only a drain that has an alternative suggests draining that successor",
    arguments: [
      (.unsurveyedPort("port 443"), unsurveyed, "", "the nodes have tested port 443"),
      (.closedPort("port 443"), closed, detour, "port 443 is open on n2"),
      (.noIPContact("no packets pass"), noContact, detour, nil),
    ] as [(HandoverRisks.Risk, String, String, String?)])
  func risk(_ risk: HandoverRisks.Risk, start: String, suggestion: String, awaited: String?) throws {
    let checks = try Self.trio.checks(on: 0)
    let plain = HandoverRefusal(message: "\(start))", awaitedCondition: awaited)
    #expect(checks.drainRefusals(given: [vrid(12): HandoverRisks(standbys: ["n2": risk])]) == [plain])

    let risks = [vrid(12): HandoverRisks(standbys: ["n2": risk], alternatives: ["n3"])]
    let suggesting = HandoverRefusal(message: "\(start)\(suggestion))", awaitedCondition: awaited)
    #expect(checks.drainRefusals(given: risks) == [suggesting])
    #expect(checks.moveRefusal(vrid(12), to: "n2", given: risks) == plain)
  }

  @Test("A risk refuses nothing if another node would get the addresses")
  func unrelatedRisk() throws {
    let risks = [vrid(12): HandoverRisks(standbys: ["n3": .closedPort("port 443")])]
    let holder = try Self.trio.checks(on: 0)
    #expect(holder.drainRefusals(given: [:]) == [])
    #expect(holder.drainRefusals(given: risks) == [])
    #expect(holder.moveRefusal(vrid(12), to: "n2", given: risks) == nil)
    #expect(try Self.trio.checks(on: 1).drainRefusals(given: risks) == [])
  }

  @Test("The last open node is not drained as a standby, or toward a closed node")
  func lastOpenNode() throws {
    let risks = [vrid(12): HandoverRisks(closedPeers: .init(port: "port 443", nodes: ["n3"]))]
    let harness = Self.trio
    let refusal = try #require(harness.checks(on: 1).drainRefusals(given: risks).first)
    #expect(refusal.awaitedCondition == "port 443 is open on n3")
    #expect(refusal.message.contains(/if clients do get answers[^;]*--force/))
    #expect(try harness.checks(on: 0).drainRefusals(given: risks) == [], "its successor is not closed")

    #expect(try harness.after(Self.drain, on: 1).checks(on: 0).drainRefusals(given: risks).count == 1)
  }

  @Test("Two live nodes without IP contact blame neither, and name the test for a forced drain", arguments: [0, 1])
  func pairWithoutContact(host: Int) throws {
    var withDeadNode = Self.trio
    withDeadNode.hosts[2].node = nil
    withDeadNode.run(for: .seconds(4))
    let risks = [vrid(12): HandoverRisks(standbys: ["n2": .noIPContact("no packets pass")])]
    let expected =
      "ingress: no packets pass (connect to each node's own address from a client; if only n2 answers, run "
      + "`vipctl drain --force` on n1; otherwise repair the network, because a move may cut off all clients)"
    for harness in [Self.pair, withDeadNode] {
      #expect(try harness.checks(on: host).moveRefusal(vrid(12), to: "n2", given: risks)?.message == expected)
    }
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
  fileprivate static func cluster(of numbers: [Int]) -> ChannelHarness {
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
  fileprivate func after(_ event: NodeEvent, on host: Int) -> ChannelHarness {
    var harness = self
    harness.tell(host, event)
    harness.run(for: .milliseconds(300))
    return harness
  }

  fileprivate func checks(on host: Int) throws -> CommandChecks {
    CommandChecks(of: try #require(hosts[host].node), at: now)
  }
}
