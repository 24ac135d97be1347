import Failover
import NetworkTypes
import ProtocolFixtures
import RouterTypes
import Testing
import VRRP

/// How a node takes in a changed cluster file.
@Suite("Changed cluster file")
struct FileTests {
  private let first = vrid(12)
  private let second = vrid(13)

  @Test("An unchanged file has no effect")
  func unchanged() {
    let own = [configuration(vrid: first, priority: 255), configuration(vrid: second)]
    var node = TestNode.started(own)
    let before = node.node.routers.map(\.election.stateMachine)
    let directives = node.handle(.reconfigure(own), at: at(.milliseconds(100)))
    #expect(directives.withoutHellos.allSatisfy { if case .sockets(.filter) = $0 { true } else { false } })
    #expect(node.node.routers.map(\.election.stateMachine) == before)
  }

  @Test("A new virtual router starts, a removed one leaves, and the others are not touched")
  func addedAndRemoved() {
    var node = TestNode.started([configuration(vrid: first, priority: 255), configuration(vrid: second, priority: 255)])
    let kept = node.node.routers[second]?.election.stateMachine
    let third = vrid(14)
    let file = [configuration(name: "third", vrid: third), configuration(vrid: second, priority: 255)]
    let directives = node.handle(.reconfigure(file), at: at(.milliseconds(990)))
    #expect(transitions(directives) == ["14 initialize → backup"])
    #expect(sent(directives) == [0])
    #expect(wanted(directives) == [second, first], "another node may still take over")
    #expect(node.node.routers.map(\.vrid) == [third, second, first], "in the new file's order")
    #expect(node.node.routers[second]?.election.stateMachine == kept)
    #expect(
      node.node.routers[first]?.blocker == .removed
        && node.node.routers.contains(where: { $0.election.phase.handover != nil }))

    let successor = advertisement(100, from: "low", vrid: first)
    #expect(transitions(node.hear(successor, at: at(.seconds(2)))) == ["12 active → initialize"])
    _ = node.handle(.deadline, at: at(.seconds(3)))
    #expect(node.node.routers[first] == nil, "removed after its connections have moved")
  }

  @Test("A removed virtual router stays Active if it is added again before it has left")
  func namedAgain() {
    let own = [configuration(vrid: first, priority: 255)]
    var node = TestNode.started(own)
    _ = node.handle(.reconfigure([]), at: at(.seconds(1)))
    #expect(sent(node.handle(.reconfigure(own), at: at(.milliseconds(1100)))) == [255])
    #expect(
      node.node.routers[first]?.blocker == nil
        && !node.node.routers.contains(where: { $0.election.phase.handover != nil }))
  }

  @Test("A blocker affects only its own virtual router, also after a file change")
  func blockers() {
    var node = TestNode.started([configuration(vrid: first).on("eth0")])
    _ = node.setLink("eth0", isUp: false, at: at(.seconds(1)))
    _ = node.handle(
      .reconfigure([configuration(vrid: first, priority: 120).on("eth0"), configuration(vrid: second).on("eth1")]),
      at: at(.seconds(2)))
    #expect(node.node.routers.map(\.blocker) == [.interfaceDown("eth0"), nil])
    #expect(node.states == [.initialize, .backup])
    #expect(node.node.routers[first]?.participation.priority == priority(120))
  }

  @Test("A changed name or priority does not move an address")
  func inPlace() {
    var node = TestNode.started([configuration(name: "ingress", priority: 100)])
    _ = node.handle(.deadline, at: at(.seconds(4)))
    let directives = node.handle(.reconfigure([configuration(name: "front", priority: 150)]), at: at(.seconds(5)))
    #expect(sent(directives) == [150] && transitions(directives) == [])
    #expect(node.node.configurations.map(\.name) == ["front"] && node.states == [.active])
  }

  @Test("Another version, transport, interval, or address is advertised at once, and moves nothing")
  func otherParameters() {
    var node = TestNode.started([configuration(priority: 255)])
    var new = configuration(
      priority: 255, every: 200, addresses: ["10.0.0.39/24", "10.0.0.40/24"], transport: .multicast)
    (new.version, new.password) = (.v2, SimplePassword("secret"))
    let directives = node.handle(.reconfigure([new]), at: at(.milliseconds(500)))
    let all = directives.compactMap { if case .sockets(.send(let transmission)) = $0 { transmission } else { nil } }
    #expect(all.map(\.advertisement.version) == [.v2] && all.map(\.advertisement.interval) == [every(200)])
    #expect(all.map(\.advertisement.password) == [new.password])
    #expect(all.flatMap(\.datagrams).map(\.destination) == [IPFamily.ipv4.vrrpGroup] && transitions(directives) == [])
    #expect(node.interfaces[0].addresses.count(where: \.isOurs) == 2)
    let next = node.pass(.deadline, at: at(.milliseconds(500)))
    #expect(next.contains { if case .kernel(.announce(_, let all)) = $0 { all.count == 2 } else { false } })
  }

  @Test("A changed VRID does not move an address")
  func anotherVRID() {
    var node = TestNode.started([configuration(vrid: first)])
    _ = node.handle(.deadline, at: at(.seconds(4)))
    let file = [configuration(vrid: second)]
    #expect(file.changes(since: node.node.configurations) == "ingress changed")
    #expect(transitions(node.handle(.reconfigure(file), at: at(.seconds(5)))) == [])
    #expect(node.node.configurations.map(\.vrid) == [second] && node.states == [.active])
    let later = node.handle(.deadline, at: at(.seconds(6)))
    #expect(
      later.contains { if case .sockets(.send(let sent)) = $0 { sent.advertisement.vrid == second } else { false } })
  }

  @Test(
    "For a change that cannot be applied in place, it sends priority 0 and starts again",
    arguments: ["interface", "families", "owner"])
  func otherGround(what: String) throws {
    let own = configuration(priority: what == "owner" ? 200 : 100).on("eth0")
    var new = own
    switch what {
    case "interface": new = own.on("eth1")
    case "families": new.families = configuration(families: [.ipv4, .ipv6]).on("eth0").families
    default: new.priority = .addressOwner
    }
    var node = TestNode.started([own])
    _ = node.handle(.deadline, at: at(.milliseconds(3700)))
    try #require(node.states == [.active])

    let directives = node.handle(.reconfigure([new]), at: at(.seconds(5)))
    let first = directives.first { if case .sockets(.send) = $0 { true } else { false } }
    guard case .sockets(.send(let release))? = first else { return #expect(Bool(false), "nothing was sent") }
    #expect(release.advertisement.priority == .releasing)
    #expect(release.advertisement.version == .v3 && release.datagrams.count == 2, "as in the old file")
    let next = what == "owner" ? "active" : "backup"
    #expect(transitions(directives) == ["12 active → initialize", "12 initialize → \(next)"])
    #expect(node.node.configurations == [new])
  }

  @Test("Changed trackers apply immediately; a removed one must be checked again if it is added again")
  func otherTrackers() {
    let docker = TrackerWeight(tracker: "docker", weight: -20)
    let proxy = TrackerWeight(tracker: "proxy", weight: -50)
    var node = TestNode([configuration(trackers: [docker])])
    _ = node.handle(.tracker("docker", isUp: true), at: at(.zero))
    _ = node.start(at: at(.zero))
    #expect(node.node.routers[0].participation.priority == priority(100))
    // The driver checks new trackers before it passes the file to the node.
    _ = node.handle(
      .reconfigure([configuration(trackers: [docker, proxy])], trackers: ["proxy": TrackerResult(isUp: true)]),
      at: at(.seconds(1)))
    #expect(node.node.routers[0].participation.priority == priority(100))
    _ = node.handle(.reconfigure([configuration(trackers: [proxy])]), at: at(.seconds(2)))
    #expect(node.node.conditions.trackers == ["proxy": TrackerResult(isUp: true)])
    _ = node.handle(.reconfigure([configuration(trackers: [docker])]), at: at(.seconds(3)))
    #expect(node.node.routers[0].participation.priority == priority(80))
  }

  @Test("If a changed tracker no longer reports a weight, the one in the file applies")
  func dynamicWeight() {
    let file = [configuration(trackers: [TrackerWeight(tracker: "load", weight: -20)])]
    var node = TestNode.started(file)
    _ = node.handle(.tracker("load", isUp: true, weight: -50), at: at(.seconds(1)))
    #expect(node.node.routers[0].participation.priority == priority(50))
    _ = node.handle(.reconfigure(file, trackers: ["load": TrackerResult(isUp: true)]), at: at(.seconds(2)))
    #expect(node.node.routers[0].participation.priority == priority(100))
  }
}
