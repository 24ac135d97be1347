// How a node takes in a changed cluster file.

import Failover
import NetworkTypes
import ProtocolFixtures
import Testing
import VRRP

@Suite("Changed cluster file")
struct FileTests {
  private let first = vrid(12)
  private let second = vrid(13)

  @Test("An unchanged file has no effect")
  func unchanged() {
    let own = [configuration(vrid: first, priority: 255), configuration(vrid: second)]
    var node = TestNode.started(own)
    let before = node.node.routers.map(\.core)
    let directives = node.handle(.file(own), at: at(.seconds(1)))
    #expect(directives.withoutHellos.allSatisfy { if case .filter = $0 { true } else { false } })
    #expect(node.node.routers.map(\.core) == before)
  }

  @Test("A new virtual router starts, a removed one leaves, and the others are not touched")
  func addedAndRemoved() {
    var node = TestNode.started([configuration(vrid: first, priority: 255), configuration(vrid: second, priority: 255)])
    let kept = node.node.router(second)?.core
    let third = vrid(14)
    let file = [configuration(name: "third", vrid: third), configuration(vrid: second, priority: 255)]
    let directives = node.handle(.file(file), at: at(.seconds(1)))
    #expect(transitions(directives) == ["14 initialize → backup"])
    #expect(sent(directives) == [0])
    #expect(
      !directives.contains { if case .remove = $0 { true } else { false } }, "another node may still take over")
    #expect(node.node.routers.map(\.vrid) == [third, second, first], "in the new file's order")
    #expect(node.node.router(second)?.core == kept)
    #expect(node.node.router(first)?.blocker == .removed && node.node.isLeaving)

    let successor = advertisement(100, from: "low", vrid: first)
    #expect(transitions(node.hear(successor, at: at(.seconds(2)))) == ["12 active → initialize"])
    _ = node.handle(.deadline, at: at(.seconds(3)))
    #expect(node.node.router(first) == nil, "removed after its connections have moved")
  }

  @Test("A removed virtual router stays Active if it is added again before it has left")
  func namedAgain() {
    let own = [configuration(vrid: first, priority: 255)]
    var node = TestNode.started(own)
    _ = node.handle(.file([]), at: at(.seconds(1)))
    #expect(sent(node.handle(.file(own), at: at(.milliseconds(1100)))) == [255])
    #expect(node.node.router(first)?.blocker == nil && !node.node.isLeaving)
  }

  @Test("A blocker affects only its own virtual router, also after a file change")
  func blockers() {
    var node = TestNode.started([configuration(vrid: first).on("eth0")])
    _ = node.setLink("eth0", isUp: false, at: at(.seconds(1)))
    _ = node.handle(
      .file([configuration(vrid: first, priority: 120).on("eth0"), configuration(vrid: second).on("eth1")]),
      at: at(.seconds(2)))
    #expect(node.node.routers.map(\.blocker) == [.interfaceDown("eth0"), nil])
    #expect(node.states == [.initialize, .backup])
    #expect(node.node.router(first)?.core.priority == priority(120))
  }

  @Test("A changed name or priority does not move an address")
  func inPlace() {
    var node = TestNode.started([configuration(name: "ingress", priority: 100)])
    _ = node.handle(.deadline, at: at(.seconds(4)))
    let directives = node.handle(.file([configuration(name: "front", priority: 150)]), at: at(.seconds(5)))
    #expect(sent(directives) == [150] && transitions(directives) == [])
    #expect(node.node.configurations.map(\.name) == ["front"] && node.states == [.active])
  }

  @Test("A changed VRID does not move an address")
  func anotherVRID() {
    var node = TestNode.started([configuration(vrid: first)])
    _ = node.handle(.deadline, at: at(.seconds(4)))
    let file = [configuration(vrid: second)]
    #expect(file.changes(since: node.node.configurations) == "ingress changed")
    #expect(transitions(node.handle(.file(file), at: at(.seconds(5)))) == [])
    #expect(node.node.configurations.map(\.vrid) == [second] && node.states == [.active])
    let later = node.handle(.deadline, at: at(.seconds(6)))
    #expect(later.contains { if case .send(let sent) = $0 { sent.advertisement.vrid == second } else { false } })
  }

  @Test(
    "For a change that cannot be applied in place, it sends priority 0 and starts again",
    arguments: ["interface", "transport", "version", "families", "owner"])
  func otherGround(what: String) throws {
    let own = configuration(priority: what == "owner" ? 200 : 100).on("eth0")
    var new = own
    switch what {
    case "interface": new = own.on("eth1")
    case "transport": new.transport = .multicast
    case "version": new.version = .v2
    case "families": new.families = configuration(families: [.ipv4, .ipv6]).on("eth0").families
    default: new.priority = .addressOwner
    }
    var node = TestNode.started([own])
    _ = node.handle(.deadline, at: at(.milliseconds(3700)))
    try #require(node.states == [.active])

    let directives = node.handle(.file([new]), at: at(.seconds(5)))
    let first = directives.first { if case .send = $0 { true } else { false } }
    guard case .send(let release)? = first else { return #expect(Bool(false), "nothing was sent") }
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
    #expect(node.node.routers[0].core.priority == priority(100))
    // The driver checks new trackers before it passes the file to the node.
    _ = node.handle(.file([configuration(trackers: [docker, proxy])], trackers: ["proxy": true]), at: at(.seconds(1)))
    #expect(node.node.routers[0].core.priority == priority(100))
    _ = node.handle(.file([configuration(trackers: [proxy])]), at: at(.seconds(2)))
    #expect(node.node.trackers == ["proxy": true])
    _ = node.handle(.file([configuration(trackers: [docker])]), at: at(.seconds(3)))
    #expect(node.node.routers[0].core.priority == priority(80))
  }

  @Test("If a changed tracker no longer reports a weight, the one in the file applies")
  func dynamicWeight() {
    let file = [configuration(trackers: [TrackerWeight(tracker: "load", weight: -20)])]
    var node = TestNode.started(file)
    _ = node.handle(.tracker("load", isUp: true, weight: -50), at: at(.seconds(1)))
    #expect(node.node.routers[0].core.priority == priority(50))
    _ = node.handle(.file(file, trackers: ["load": true]), at: at(.seconds(2)))
    #expect(node.node.routers[0].core.priority == priority(100))
  }
}
