import NetworkTypes
import Peers
import ProtocolFixtures
import RouterTypes
import Testing
import VRRP

@testable import Failover

/// `n1`, on host 0, is the holder, and `n2` is its best standby.
@Suite("Whether a command may give the addresses away")
struct HandoverGateTests {
  private static let pair = ChannelHarness.cluster(of: [1, 2])
  private static let trio = ChannelHarness.cluster(of: [1, 2, 3])
  private static let failedCheck = NodeEvent.tracker("proxy", isUp: false)
  private static let drain = NodeEvent.drain(Drain(isForced: false))
  private static let forcedDrain = NodeEvent.drain(Drain(isForced: true))
  private static let otherKeys = ClusterKeys(ClusterKey(hexadecimal: String(repeating: "c3", count: 32))!)

  private static let moveToN2 = HandoverGate.Command.move([vrid(12)], to: "n2")
  private static let removal = HandoverGate.Command.removal([vrid(12): ["n2", "n3"]], isRollout: true)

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
    #expect(try harness.verdict(on: .drain).finding == drainObstacle)
    #expect(try harness.verdict(on: Self.moveToN2).cause == moveObstacle)
  }

  @Test(
    "A refusal names --force only if a node that is not drained would take over, and then with its condition and its risk",
    arguments: [(failedCheck, true, true), (drain, true, false), (forcedDrain, false, false), (.stop, false, false)]
      as [(NodeEvent, Bool, Bool)])
  func forceAdvice(after event: NodeEvent, takesOver: Bool, isOffered: Bool) throws {
    var harness = Self.pair.after(event, on: 1)
    let advice = try harness.verdict(on: .drain).message
    #expect(advice.contains("--force") == isOffered)
    #expect(advice.contains("only if n2 answers a client directly; otherwise, clients may get no answer") == isOffered)
    harness.tell(0, Self.forcedDrain)
    harness.run(for: .seconds(2))
    #expect(harness.isActive(1) == takesOver)
  }

  @Test("A drained holder that waits for an unhealthy standby says so, and a standby can always be drained")
  func repeatedDrain() throws {
    let harness = Self.pair.after(Self.failedCheck, on: 1).after(Self.drain, on: 0)
    #expect(
      try harness.verdict(on: .drain).finding
        == "ingress: its successor is not healthy (n2 is drained or unhealthy)")
    #expect(try harness.verdict(on: .drain, from: 1).isAdmitted)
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
    #expect(try harness.verdict(on: Self.moveToN2).cause == obstacle)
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
    let obstacle = try harness.verdict(on: .drain).finding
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
    #expect(
      HandoverGate(of: node.node, given: [:], at: at(.zero)).verdict(on: .move([vrid(12)], to: successor)).cause
        == obstacle)
  }

  @Test(
    "A move is refused if any node's priority is as high as a pin's",
    arguments: [(253, 253, false), (254, 100, true), (100, 254, true)] as [(UInt8, UInt8, Bool)])
  func highPriority(own: UInt8, peer: UInt8, isRefused: Bool) {
    let node = TestNode.started([configuration(priority: own, healthy: ["low": 50, "high": peer])])
    let refusal = "a node with priority 254 or 255 would take it back (use lower ones in the cluster file)"
    #expect(
      HandoverGate(of: node.node, given: [:], at: at(.zero)).verdict(on: .move([vrid(12)], to: we)).cause
        == (isRefused ? refusal : nil))
  }

  // MARK: What the reports show

  private static let closedPort = Concern.closedPort(port: "port 443")
  private static let noContact = Concern.noIPContact(holder: "n1", diagnosis: "no packets pass")
  private static let detour = "; or run `vipctl drain` on n2 first"

  @Test(
    "All commands refuse in the same words, and suggest draining the successor only if that leads to another node",
    arguments: [
      (closedPort, "port 443 is closed on n2 (repair n2: \(Concern.closedPortAdvice)", "port 443 is open on n2"),
      (noContact, "no packets pass (repair n2", nil),
      (.unprovenRepair, "no repair was seen since its demotion (after the repair, run `vipctl resume` on n2", nil),
    ] as [(Concern, String, String?)])
  func concern(_ concern: Concern, words: String, awaited: String?) throws {
    let start = "ingress: clients may not reach n2, because \(words)"
    var readiness = Readiness(concerns: ["n2": [concern]])
    for command in [.drain, Self.moveToN2, Self.removal] {
      let verdict = try Self.trio.verdict(on: command, given: readiness)
      #expect(verdict.message == "\(start))" && verdict.awaitedCondition == awaited && !verdict.awaitsEvidence)
    }
    readiness.healthyStandbys = ["n2", "n3"]
    #expect(try Self.trio.verdict(on: .drain, given: readiness).message == "\(start)\(Self.detour))")
    #expect(try Self.trio.verdict(on: Self.moveToN2, given: readiness).message == "\(start))")
  }

  @Test("Only the node that gets the addresses counts")
  func unrelatedConcern() throws {
    let readiness = Readiness(concerns: ["n1": [.failedRun(check: "app"), .oldEvidence], "n3": [Self.closedPort]])
    for command in [.drain, Self.moveToN2, Self.removal, .move([vrid(12)], to: "n1")] {
      #expect(try Self.trio.verdict(on: command, given: readiness).isAdmitted)
    }
    #expect(try Self.trio.verdict(on: .drain, from: 1, given: readiness).isAdmitted)
  }

  @Test("Old evidence is awaited, unless hellos refuse the successor anyway, or clients get no service")
  func oldEvidence() throws {
    var readiness = Readiness(concerns: ["n2": [.lostRoute(gap: .lasting), .oldEvidence]])
    #expect(try Self.pair.verdict(on: .drain, given: readiness).awaitsEvidence)
    readiness.concerns = ["n2": [.oldEvidence]]
    let certain = try Self.pair.after(Self.failedCheck, on: 1).verdict(on: .drain, given: readiness)
    #expect(!certain.awaitsEvidence && !certain.message.contains("passed again") && certain.message.contains("--force"))
    readiness.isOutage = true
    #expect(try Self.pair.verdict(on: .drain, given: readiness).isAdmitted)
  }

  @Test("--force is named only if its condition covers all reasons")
  func severalReasons() throws {
    func message(of harness: ChannelHarness) throws -> String {
      var verdict = try harness.verdict(on: .drain)
      verdict.add(restartObstacle: "the file is invalid")
      return verdict.message
    }
    #expect(try message(of: Self.pair).contains(/if you will correct [^;]*--force/))
    let sick = Self.pair.after(Self.failedCheck, on: 1)
    #expect(try message(of: sick).contains(/not healthy.*the file is invalid$/))
    var plain = Self.pair
    plain.tell(1, .keys(Self.otherKeys))
    plain.run(for: .seconds(4))
    #expect(try message(of: plain) == "the file is invalid")
    let lacking = Readiness(concerns: ["n2": [.missingAddress(address: ip("10.0.0.40"), isSettled: true)]])
    #expect(try !sick.verdict(on: .drain, given: lacking).message.contains("--force"))
  }

  @Test("The last open node is not drained as a standby, or toward a closed node")
  func lastOpenNode() throws {
    let readiness = Readiness(closedPeers: .init(port: "port 443", nodes: ["n3"]))
    let harness = Self.trio
    let verdict = try harness.verdict(on: .drain, from: 1, given: readiness)
    #expect(verdict.awaitedCondition == "port 443 is open on n3")
    #expect(verdict.message.contains(/if clients do get answers[^;]*--force/))
    #expect(try harness.verdict(on: .drain, given: readiness).isAdmitted, "its successor is not closed")
    #expect(try harness.after(Self.drain, on: 1).verdict(on: .drain, given: readiness).reasons.count == 1)
  }

  @Test("Two live nodes without IP contact blame neither, and name the test for a forced drain", arguments: [0, 1])
  func pairWithoutContact(host: Int) throws {
    var withDeadNode = Self.trio
    withDeadNode.hosts[2].node = nil
    withDeadNode.run(for: .seconds(4))
    let readiness = Readiness(concerns: ["n2": [Self.noContact]])
    let expected =
      "ingress: no packets pass; connect to each node's own address from a client; if only n2 answers, run "
      + "`vipctl drain --force` on n1; otherwise repair the network, because a move may cut off all clients"
    for harness in [Self.pair, withDeadNode] {
      #expect(try harness.verdict(on: Self.moveToN2, from: host, given: readiness).message == expected)
    }
  }

  @Test("The member behind a plain peer is judged too, because that peer may run no VRRP daemon")
  func memberBehindPlainPeer() throws {
    var harness = Self.trio
    harness.tell(1, .keys(Self.otherKeys))
    harness.run(for: .seconds(4))
    #expect(try harness.verdict(on: .drain).isAdmitted)
    let readiness = Readiness(concerns: ["n3": [.lostRoute(gap: .lasting)]])
    #expect(try harness.verdict(on: .drain, given: readiness).message.contains("clients may not reach n3"))
  }

  // MARK: A file that removes the holder

  @Test("`apply` passes over the standbys that it removes first, and a reload does not", arguments: [true, false])
  func removedStandby(isRollout: Bool) throws {
    let readiness = Readiness(concerns: ["n2": [.lostRoute(gap: .lasting)]])
    let verdict = try Self.trio.verdict(on: .removal([vrid(12): ["n3"]], isRollout: isRollout), given: readiness)
    #expect(verdict.isAdmitted == isRollout)
  }

  @Test("A holder leaves for an unhealthy node only if it has the same fault, and never for nobody")
  func removalBesideUnfitNode() throws {
    let sick = Self.pair.after(Self.failedCheck, on: 1)
    #expect(try sick.verdict(on: Self.removal).message.contains("its successor is not healthy"))
    for (fault, isShared) in [("proxy fails", true), ("it is demoted", false)] {
      let readiness = Readiness(concerns: ["n1": [.unfit(fault: fault)], "n2": [.unfit(fault: "proxy fails")]])
      #expect(
        try sick.after(Self.failedCheck, on: 0).verdict(on: Self.removal, given: readiness).isAdmitted == isShared)
    }
    let alone = Self.pair.after(Self.forcedDrain, on: 1).after(Self.failedCheck, on: 0)
    #expect(try alone.verdict(on: Self.removal).message.contains("no other node can take over"))
  }

  @Test("A file that keeps none of the present nodes names --force, since no wait can help", arguments: [true, false])
  func removalForNewNode(isRollout: Bool) throws {
    let alone = Self.pair.after(Self.forcedDrain, on: 1)
    let message = try alone.verdict(on: .removal([vrid(12): ["n9"]], isRollout: isRollout)).message
    #expect(message.contains(/n9 cannot take over .*; if clients can do without .*--force/), "\(message)")
    #expect(try !alone.verdict(on: .removal([vrid(12): ["n2", "n9"]], isRollout: isRollout)).message.contains("force"))
  }

  @Test("Only `apply` refuses a successor that speaks plain VRRP", arguments: [true, false])
  func removalBesidePlainPeer(isRollout: Bool) throws {
    var harness = Self.pair
    harness.tell(1, .keys(Self.otherKeys))
    harness.run(for: .seconds(4))
    #expect(try harness.verdict(on: .removal([vrid(12): ["n2"]], isRollout: isRollout)).isAdmitted == !isRollout)
  }
}

extension ChannelHarness {
  func verdict(on command: HandoverGate.Command, from host: Int = 0, given readiness: Readiness = Readiness()) throws
    -> HandoverVerdict
  {
    HandoverGate(of: try #require(hosts[host].node), given: [vrid(12): readiness], at: now).verdict(on: command)
  }
}

extension HandoverVerdict {
  /// The findings without the advice; nil if the command is admitted.
  var finding: String? { isAdmitted ? nil : String(message.split(separator: "; ")[0]) }

  /// The same without the virtual router's name.
  var cause: String? { finding.map { String($0.trimmingPrefix("ingress: ")) } }
}
