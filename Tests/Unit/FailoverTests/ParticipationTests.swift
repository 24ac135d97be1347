import Failover
import NetworkTypes
import ProtocolFixtures
import RouterTypes
import Status
import Testing
import VRRP

/// Several virtual routers on one node: which ones an event concerns, and what trackers, links, and drains do to each.
@Suite("Participation")
struct ParticipationTests {
  private let first = vrid(12)
  private let second = vrid(13)

  @Test("Each virtual router has its own timers and receives only its own advertisements")
  func independence() {
    var node = TestNode([
      configuration(vrid: first, priority: 100), configuration(vrid: second, priority: 200, every: 10),
    ])
    #expect(node.node.nextDeadline == nil)
    #expect(transitions(node.start(at: at(.zero))) == ["12 initialize → backup", "13 initialize → backup"])
    #expect(
      node.node.nextDeadline == at(.milliseconds(200)),
      "the earlier one asks for a holder an interval before it takes over")
    #expect(
      node.node.routers[second]?.election.stateMachine.deadline == at(.microseconds(321_875)),
      "300 ms + 56/256 × 100 ms")

    _ = node.hear(advertisement(250, vrid: first), at: at(.milliseconds(100)))
    #expect(node.node.routers[second]?.election.holder == nil)
    #expect(transitions(node.handle(.deadline, at: at(.milliseconds(322)))) == ["13 backup → active"])
    #expect(node.states == [.backup, .active])
  }

  @Test("A deadline that fires early has no effect")
  func earlyDeadline() {
    var node = TestNode.started([configuration(vrid: first), configuration(vrid: second)])
    let before = node.node.routers.map(\.election.stateMachine)
    #expect(node.handle(.deadline, at: at(.seconds(1))).withoutHellos == [])
    #expect(node.node.routers.map(\.election.stateMachine) == before)
  }

  @Test("Stopping a node stops all its virtual routers, and a holder waits for a successor")
  func stop() {
    var node = TestNode.started([configuration(vrid: first), configuration(vrid: second, priority: 255)])
    #expect(node.states == [.backup, .active])
    let stopped = node.handle(.stop, at: at(.seconds(1)))
    #expect(transitions(stopped) == ["12 backup → initialize"])
    #expect(sent(stopped) == [0])
    #expect(!node.node.hasStopped, "no successor has advertised yet")
    #expect(transitions(node.handle(.deadline, at: at(.milliseconds(2020)))) == ["13 active → initialize"])
    #expect(node.node.hasStopped)
  }

  @Test("Trackers: unchecked ones count as down, so that no node starts with too high a priority")
  func uncheckedTrackers() {
    var node = TestNode.started([
      configuration(priority: 200, trackers: [TrackerWeight(tracker: "docker", weight: -120)])
    ])
    #expect(node.node.routers[first]?.participation.priority == priority(80))
    #expect(node.handle(.tracker("docker", isUp: true), at: at(.seconds(1))).withoutHellos == [])
    #expect(node.node.routers[first]?.participation.priority == priority(200))
    #expect(node.node.routers[first]?.participation.health.adjustments == [])
  }

  @Test("Trackers: each virtual router has its own weight, and a holder advertises immediately")
  func weights() {
    var node = TestNode([
      configuration(vrid: first, priority: 200, trackers: [TrackerWeight(tracker: "docker", weight: -120)]),
      configuration(vrid: second, priority: 100, trackers: [TrackerWeight(tracker: "proxy", weight: 20)]),
    ])
    _ = node.handle(.tracker("docker", isUp: true), at: at(.zero))
    _ = node.handle(.tracker("proxy", isUp: false), at: at(.zero))
    _ = node.start(at: at(.zero))
    _ = node.handle(.deadline, at: at(.seconds(5)))
    #expect(node.states == [.active, .active])

    #expect(sent(node.handle(.tracker("docker", isUp: false), at: at(.seconds(5)))) == [80])
    #expect(sent(node.handle(.tracker("docker", isUp: false), at: at(.seconds(5)))) == [], "no change")
    #expect(sent(node.handle(.tracker("proxy", isUp: true), at: at(.milliseconds(5100)))) == [120])
    #expect(sent(node.handle(.tracker("another", isUp: true), at: at(.milliseconds(5200)))) == [])
  }

  @Test("Trackers: a failed tracker with weight 0 releases the addresses until it is up again")
  func release() {
    var node = TestNode([configuration(priority: 200, trackers: [TrackerWeight(tracker: "docker", weight: 0)])])
    #expect(transitions(node.start(at: at(.zero))) == [])
    #expect(node.node.routers[first]?.blocker == .trackerUnchecked("docker"))
    #expect(transitions(node.handle(.tracker("docker", isUp: true), at: at(.seconds(1)))) == ["12 initialize → backup"])
    _ = node.handle(.deadline, at: at(.milliseconds(4300)))
    let left = node.handle(.tracker("docker", isUp: false), at: at(.seconds(5)))
    #expect(sent(left) == [0])
    #expect(transitions(node.handle(.deadline, at: at(.milliseconds(6020)))) == ["12 active → initialize"])
    #expect(node.node.routers[first]?.roleHistory.lastTransition?.reason == .blocker(.trackerDown("docker")))
  }

  @Test("Trackers: if a holder resumes a virtual router, its unchecked trackers count as up")
  func resumed() throws {
    let weights = [TrackerWeight(tracker: "docker", weight: -50), TrackerWeight(tracker: "quorum", weight: 0)]
    var node = TestNode([
      configuration(vrid: first, trackers: weights, isLeased: true),
      configuration(vrid: second, addresses: ["10.0.0.40/24"], trackers: weights, isLeased: true),
    ])
    let place = AddressPlacement(address: try #require(InterfaceAddress("10.0.0.39/24")), interfaceIndex: 1)
    _ = node.change(at: at(.zero)) { interfaces in
      interfaces[0].addresses.append(
        HeldAddress(address: place.address, isOurs: true, isSecondary: true, isLeased: true))
    }
    let started = node.start(at: at(.zero))
    #expect(node.states == [.active, .initialize])
    #expect(node.node.routers.map(\.participation.health.priority) == [priority(100), priority(50)])
    #expect(sent(started) == [100])
    _ = node.handle(.tracker("quorum", isUp: true), at: at(.milliseconds(5)))
    #expect(node.node.routers.map(\.participation.health.priority) == [priority(100), priority(50)])
    _ = node.handle(.tracker("docker", isUp: false), at: at(.milliseconds(9)))
    #expect(node.node.routers.map(\.participation.health.priority) == [priority(50), priority(50)])
  }

  @Test("Trackers: the priority is set before the node participates, so that the timers are correct")
  func priorityBeforeStart() {
    var node = TestNode.started([
      configuration(
        priority: 228,
        trackers: [TrackerWeight(tracker: "docker", weight: -128), TrackerWeight(tracker: "gate", weight: 0)])
    ])
    _ = node.handle(.tracker("gate", isUp: true), at: at(.zero))
    #expect(
      node.node.routers.first?.election.stateMachine.deadline == at(.microseconds(3_609_375)), "as with priority 100")
  }

  @Test("Links: one virtual router leaves and returns by itself; a tracker can block it longer")
  func links() {
    let tracked = configuration(vrid: second, trackers: [TrackerWeight(tracker: "docker", weight: 0)])
    var node = TestNode([configuration(vrid: first, priority: 255).on("eth0"), tracked.on("eth1")])
    _ = node.setLink("eth0", isUp: false, at: at(.zero))
    _ = node.start(at: at(.zero))
    #expect(node.states == [.initialize, .initialize])
    #expect(node.node.routers.map(\.blocker) == [.interfaceDown("eth0"), .trackerUnchecked("docker")])
    #expect(transitions(node.setLink("eth0", isUp: true, at: at(.seconds(2)))) == ["12 initialize → active"])
    #expect(sent(node.setLink("eth0", isUp: false, at: at(.seconds(3)))) == [0])
    _ = node.setLink("eth1", isUp: false, at: at(.seconds(4)))
    #expect(
      node.node.routers.map(\.blocker) == [.interfaceDown("eth0"), .interfaceDown("eth1")],
      "the link comes before the tracker")
    _ = node.handle(.tracker("docker", isUp: true), at: at(.seconds(5)))
    #expect(node.states == [.initialize, .initialize])
    _ = node.setLink("eth1", isUp: true, at: at(.seconds(6)))
    #expect(node.states == [.initialize, .backup])
  }

  @Test("A holder whose own address is briefly missing waits for it, even if another interface comes up meanwhile")
  func ownAddress() {
    var node = TestNode([
      configuration(vrid: first, priority: 255, transport: .multicast).on("eth0"),
      configuration(vrid: second, transport: .multicast).on("eth1"),
    ])
    _ = node.setLink("eth1", isUp: false, at: at(.zero))
    _ = node.start(at: at(.zero))
    let own = node.interfaces[0].addresses
    _ = node.change(at: at(.milliseconds(500))) { $0[0].addresses.removeAll { !$0.isOurs } }
    _ = node.setLink("eth1", isUp: true, at: at(.milliseconds(600)))
    #expect(node.states == [.active, .backup])
    _ = node.change(at: at(.milliseconds(700))) { $0[0].addresses = own }
    _ = node.handle(.deadline, at: at(.milliseconds(1500)))
    #expect(node.states == [.active, .backup])
  }

  @Test("A drained node takes over if no other node does, also after a link change")
  func drained() {
    let weights = [TrackerWeight(tracker: "docker", weight: -50)]
    var node = TestNode([configuration(vrid: first, trackers: weights), configuration(vrid: second).on("eth1")])
    _ = node.handle(.drain(Drain(isForced: false)), at: at(.zero))
    _ = node.start(at: at(.zero))
    #expect(node.node.routers.map(\.blocker) == [.drained(isForced: false), .drained(isForced: false)])
    #expect(node.node.routers.map(\.participation.priority) == [.least, .least])
    _ = node.handle(.tracker("docker", isUp: true), at: at(.seconds(1)))
    _ = node.setLink("eth1", isUp: false, at: at(.seconds(1)))
    _ = node.setLink("eth1", isUp: true, at: at(.seconds(2)))
    for time in [4, 5, 6] { _ = node.handle(.deadline, at: at(.seconds(time))) }
    #expect(node.states == [.active, .active])
    #expect(node.node.routers.map(\.participation.priority) == [.least, .least])
    _ = node.handle(.drain(nil), at: at(.seconds(7)))
    #expect(node.node.routers.map(\.participation.priority) == [priority(100), priority(100)])
    _ = node.handle(.drain(Drain(isForced: true, end: at(.seconds(20)))), at: at(.seconds(8)))
    _ = node.handle(.deadline, at: at(.seconds(10)))
    #expect(node.states == [.initialize, .initialize])
    #expect(node.handle(.deadline, at: at(.seconds(20))).contains(.daemon(.drainEnded)))
    #expect(node.states == [.backup, .backup])
  }

  @Test("An address without an interface is installed where the host has an address in the same network")
  func location() {
    var node = TestNode([configuration(addresses: ["192.168.20.39/24"])])
    let network = { (addresses: [String]) in
      addresses.compactMap { InterfaceAddress($0) }.map { HeldAddress(address: $0, isOurs: false) }
    }
    _ = node.change(at: at(.zero)) { $0[1].addresses = network(["192.168.20.2/24"]) }
    _ = node.start(at: at(.zero))
    _ = node.handle(.deadline, at: at(.seconds(4)))
    #expect(node.states == [.active])
    let holds = { (interface: NetworkInterface) in interface.holds(ip("192.168.20.39")) }
    #expect(node.interfaces.map(holds) == [false, true])
    _ = node.change(at: at(.seconds(5))) { $0[1].addresses.removeAll { !$0.isOurs } }
    #expect(node.interfaces.map(holds) == [false, true], "it stays there when the host's own address is gone")
    _ = node.change(at: at(.seconds(6))) { interfaces in
      interfaces.append(
        NetworkInterface(
          index: 3, name: "br0", hardwareAddress: TestNode.hardwareAddress, isUp: true,
          addresses: network(["192.168.20.2/24"])))
    }
    #expect(node.interfaces.map(holds) == [false, false, true], "it follows the network to another interface")
  }

  @Test("After a stall, a renewal does not install the addresses of a virtual router that is about to release them")
  func expiredLease() {
    var node = TestNode.started([
      configuration(vrid: first, priority: 255, every: 200, isLeased: true),
      configuration(vrid: second, priority: 255, every: 30, addresses: ["10.0.0.40/24"], isLeased: true),
    ])
    _ = node.handle(.deadline, at: at(.seconds(2)))
    #expect(wanted(node.change(at: at(.seconds(7))) { _ in }) == [first])
    #expect(node.states == [.active, .backup])
  }

  @Test("After a short stall, the first renewal includes all virtual routers")
  func lateRenewal() {
    var node = TestNode.started([
      configuration(vrid: first, priority: 255, isLeased: true),
      configuration(vrid: second, priority: 255, addresses: ["10.0.0.40/24"], isLeased: true),
    ])
    _ = node.handle(.deadline, at: at(.seconds(1)))
    #expect(wanted(node.pass(.deadline, at: at(.milliseconds(3500)))) == [first, second])
  }

  @Test("RX-6: advertisements for another virtual router, or on another interface, have no effect in any state")
  func strays() {
    var node = TestNode.started([configuration(priority: 200)])
    for time in [1000, 3300] {
      _ = node.handle(.deadline, at: at(.milliseconds(time)))
      let before = node.node.routers.map(\.election.stateMachine)
      _ = node.hear(advertisement(250, vrid: vrid(99)), at: at(.milliseconds(time)))
      var elsewhere = TestNode.datagram(advertisement(250))
      elsewhere.interfaceIndex = 2
      _ = node.handle(.datagram(elsewhere), at: at(.milliseconds(time)))
      _ = node.handle(.rejected(TestNode.datagram(advertisement(250))), at: at(.milliseconds(time)))
      #expect(node.node.routers.map(\.election.stateMachine) == before)
    }
    #expect(node.node.reception.strays == [.vrid: 2])
    #expect(node.node.routers[first]?.advertiser[.ipv4].discarded == [.vrid: 2])
    #expect(node.states == [.active])
  }
}

@Suite("Without VRRP")
struct IsolationTests {
  /// A virtual router with its addresses on eth0 and VRRP on eth1.
  private func isolated(_ number: UInt8, trackers: [TrackerWeight] = []) -> VirtualRouterConfiguration {
    var own = configuration(vrid: vrid(number), trackers: trackers, isLeased: true).on("eth1")
    own.families[0].addresses = [virtual("10.0.0.\(number + 20)/24", on: "eth0")]
    return own
  }

  /// A node that resumes as the holder, while only VRRP's own network has failed.
  private func resumed(_ persistedState: PersistedState) throws -> TestNode {
    var node = TestNode([isolated(12)], persistedState: persistedState)
    let place = AddressPlacement(address: try #require(InterfaceAddress("10.0.0.32/24")), interfaceIndex: 1)
    _ = node.change(at: at(.zero)) { interfaces in
      interfaces[0].addresses.append(
        HeldAddress(address: place.address, isOurs: true, isSecondary: true, isLeased: true))
      interfaces[1].isUp = false
    }
    _ = node.start(at: at(.zero))
    return node
  }

  @Test("A holder keeps the addresses if all members understand hellos, whatever unknown hosts claim")
  func keeps() throws {
    var persistedState = PersistedState()
    persistedState.isComplete = true
    var node = try resumed(persistedState)
    #expect(node.states == [.active])
    for second in 1...10 {
      _ = node.handle(.deadline, at: at(.seconds(second)))
      _ = node.handle(.frame(claim("10.0.0.32")), at: at(.seconds(second)))
      #expect(node.states == [.active])
    }
    #expect(Diagnosis(of: node.node, at: at(.seconds(10))).foreignProblems.contains { $0.kind == .addressConflict })
  }

  @Test(
    "If a member runs another VRRP implementation, or may do so, this node does not participate",
    arguments: [true, false])
  func leaves(isKnown: Bool) throws {
    var persistedState = PersistedState()
    persistedState.isComplete = isKnown
    if isKnown { persistedState.others = [primaryAddress(of: "low", .ipv4)] }
    let node = try resumed(persistedState)
    #expect(node.states == [.initialize])
    #expect(node.node.routers[0].blocker == .interfaceDown("eth1"))
  }
}
