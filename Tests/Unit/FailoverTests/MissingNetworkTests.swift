import NetworkTypes
import ProtocolFixtures
import RouterTypes
import Testing
import VRRP

@testable import Failover

@Suite("A host that can serve only some addresses")
struct MissingNetworkTests {
  @Test("An IPv6 address is left out if IPv6 is disabled on its interface", arguments: [true, false])
  func disabledIPv6(isDisabled: Bool) throws {
    var file = configuration(families: [.ipv4, .ipv6])
    let address = virtual("fd01::39/64", on: "eth1")
    file.families[1].addresses = [virtual("fe80::39/64"), address]
    var interfaces = TestNode([file]).interfaces
    for index in interfaces.indices { interfaces[index].addresses.removeAll { $0.ip == ip("fd00::2") } }
    if isDisabled { interfaces[1].addresses.removeAll { $0.ip.family == .ipv6 } }

    let placement = try Placement(of: file, on: interfaces)
    #expect(placement.addressInterfaces[address]?.name == (isDisabled ? nil : "eth1"))
    #expect(placement.familyFailure == (isDisabled ? .addressNotHeld("fd00::2") : nil))
  }

  @Test("A missing network is named, and stops the node once only a link-local address is left")
  func lastNetwork() throws {
    let file = configuration(families: [.ipv4, .ipv6])
    var placement = try Placement(of: file, on: TestNode([file]).interfaces)
    try placement.remove(virtual("10.0.0.39/24"), of: file)
    #expect(
      placement.missingNetwork(of: file) == "10.0.0.39/24: no interface of this host is in the network of 10.0.0.39/24")
    #expect(throws: ParticipationBlocker.networkMissing("10.0.0.39/24")) {
      try placement.remove(virtual("fd00::39/64"), of: file)
    }
  }

  @Test(
    "The failback delay begins when a network returns, but not after other obstacles",
    arguments: [
      (ParticipationBlocker.networkMissing("10.0.0.39/24"), 110), (.networkFailed("eth1"), 110), (.leaseNotRenewed, 10),
    ])
  func failbackDelay(blocker: ParticipationBlocker, end: Int) {
    var file = configuration()
    file.settings.preemption = .after(.seconds(10))
    let conditions = TestNode.started([file]).node.conditions
    var participation = Participation(file, since: at(.zero))
    for (second, blocker) in [(0, nil), (50, blocker), (100, nil)] {
      let situation = Participation.Situation(
        blocker: blocker, isHolder: false, isEligible: true, mayFailBack: true, hasHeardNobody: false)
      participation.assess(file, conditions, situation, at: at(.seconds(second)))
    }
    #expect(participation.dampingEnd == at(.seconds(end)))
    #expect(!blocker.isCutOff)
  }

  @Test("A holder without IPv6 assumes that a plain peer has both families", arguments: [true, false])
  func plainPeer(isUp: Bool) {
    var node = TestNode.started([configuration(families: [.ipv4, .ipv6], healthy: ["high": 90])])
    _ = node.change(at: at(.zero)) { interfaces in
      for index in interfaces.indices { interfaces[index].addresses.removeAll { $0.ip.family == .ipv6 } }
    }
    for second in 1...8 {
      _ = node.handle(.deadline, at: at(.seconds(second)))
      if isUp { _ = node.handle(.frame(claim("10.0.0.3")), at: at(.seconds(second))) }
    }
    #expect(node.node.routers[0].participation.fitness.priority == (isUp ? 1 : 100))
  }

  @Test(
    "A standby probes for a link-local address only if there is no other",
    arguments: [["fe80::39"], ["fe80::39", "fd00::39"]])
  func probeTarget(addresses: [String]) {
    let file = configuration(families: [.ipv6], addresses: addresses.map { "\($0)/64" })
    let targets = TestNode.started([file]).node.routers[0].binding.probeTargets(for: file)
    #expect(targets.map(\.address) == addresses.suffix(1).map(ip))
  }

  @Test(
    "An address follows its network to another interface, and VRRP's interface needs no name",
    arguments: [("10.0.0.2/24", nil), ("10.0.5.2/24", "eth1")] as [(String, String?)])
  func movedNetwork(otherAddress: String, interface: String?) {
    var file = configuration()
    file.families[0].addresses = [virtual("203.0.113.9/28", on: "eth7")]
    var interfaces = TestNode([file]).interfaces
    interfaces[1].addresses = [otherAddress, "203.0.113.2/28"].map {
      HeldAddress(address: virtual($0).address, isOurs: false)
    }
    #expect(file.locatingAddresses(except: [], on: interfaces).addresses.map(\.interface) == [interface])
  }

  @Test(
    "Only the cluster file can put an address on lo, a dummy, or a bridge of Docker",
    arguments: [
      ("lo", false), ("dummy0", false), ("docker0", false), ("docker_gwbridge", false), ("br-0123456789ab", false),
      ("lxdbr0", true), ("virbr0", true), ("br-lan", true),
    ])
  func strayInterface(name: String, isChosen: Bool) {
    let held = [HeldAddress(address: virtual("203.0.113.2/28").address, isOurs: false)]
    let card = NetworkInterface(index: 9, name: "eth9", hardwareAddress: nil, isUp: true, addresses: held)
    var stray = NetworkInterface(index: 8, name: name, hardwareAddress: nil, isUp: true, addresses: held)
    stray.isPlaceholder = name == "dummy0"
    func located(_ address: VirtualAddress, among interfaces: [NetworkInterface]) -> String? {
      var file = configuration()
      file.families[0].addresses = [address]
      var host = HostInterfaces()
      host.update(to: interfaces)
      return host.resolveConfigurations([file], virtual: [])[0].addresses[0].interface
    }
    #expect(located(virtual("203.0.113.9/28"), among: [stray, card]) == (isChosen ? name : "eth9"))
    #expect(located(virtual("203.0.113.9/28"), among: [stray]) == (isChosen ? name : nil))
    #expect(located(virtual("203.0.113.9/28", on: name), among: [stray, card]) == name)
  }

  @Test(
    "Without a source address, a node probes only for virtual IPv6 addresses",
    arguments: [("fd00::39", true), ("fd00::2", false), ("fd00::1", false)])
  func anonymousProbe(address: String, isSent: Bool) throws {
    var test = TestNode.started([configuration(families: [.ipv6])])
    _ = test.change(at: at(.zero)) { $0[1].addresses = [] }
    let watched = try #require(WatchedAddress(ip(address), on: test.interfaces[1]))
    var outbox = Outbox()
    AddressClaims.sendProbes(for: [watched], test.node.routers, test.node.members, test.node.host, &outbox)
    let probes = outbox.takeDirectives()
    #expect(probes.count == (isSent ? 1 : 0))
  }

  @Test("A removed virtual router is kept for its handover, unless its link is down", arguments: [true, false])
  func removalWithoutLink(isUp: Bool) {
    var test = TestNode([configuration(priority: 255).on("eth0")])
    _ = test.setLink("eth0", isUp: isUp, at: at(.zero))
    _ = test.start(at: at(.zero))
    let kept = test.node.routers.matching([], test.node.conditions, at: at(.zero))
    #expect(kept.map(\.setup.isRemoved) == (isUp ? [true] : []))
  }
}
