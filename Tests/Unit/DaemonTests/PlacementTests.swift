import NetworkTypes
import RouterTypes
import Testing
import TextOutput
import VRRP

@testable import Daemon
@testable import Failover

/// On which interfaces virtual routers run on unusual hosts, and tests of messages and the log's rate limit.
@Suite struct PlacementTests {
  private static func interface(
    _ index: Int, _ name: String, up: Bool = true, _ addresses: String...
  ) -> NetworkInterface {
    NetworkInterface(
      index: index, name: name, hardwareAddress: nil, isUp: up, addresses: addresses.map { Harness.held($0) })
  }

  private static func configuration(speakOn: String? = nil, carryOn: String? = nil) -> VirtualRouterConfiguration {
    VirtualRouterConfiguration(
      name: "ingress", vrid: VRID(rawValue: 12)!, priority: .standard,
      families: [
        FamilyConfiguration(
          localAddress: IPAddress("10.0.0.1")!, interface: speakOn,
          peers: [Peer(node: "n2", address: IPAddress("10.0.0.2")!)],
          addresses: [VirtualAddress(InterfaceAddress("203.0.113.9/28")!, interface: carryOn)])
      ])
  }

  struct Row: Sendable, CustomTestStringConvertible {
    var testDescription: String
    var configuration: VirtualRouterConfiguration
    var interfaces: [NetworkInterface]
    var outcome: Result<[Int], ParticipationBlocker>
    var vrrpFailure: ParticipationBlocker?
  }

  static let rows: [Row] = [
    Row(
      testDescription: "the interface that holds the node's address", configuration: configuration(),
      interfaces: [interface(1, "lo"), interface(2, "eth0", "10.0.0.1/24")], outcome: .success([2, 2])),
    Row(
      testDescription: "VRRP on one interface, the address on another", configuration: configuration(carryOn: "eth1"),
      interfaces: [interface(2, "eth0", "10.0.0.1/24"), interface(3, "eth1")], outcome: .success([2, 3])),
    Row(
      testDescription: "the interface of the address is down", configuration: configuration(carryOn: "eth1"),
      interfaces: [interface(2, "eth0", "10.0.0.1/24"), interface(3, "eth1", up: false)],
      outcome: .failure(.interfaceDown("eth1"))),
    Row(
      testDescription: "the interface of the address is missing", configuration: configuration(carryOn: "eth1"),
      interfaces: [interface(2, "eth0", "10.0.0.1/24")], outcome: .failure(.interfaceMissing("eth1"))),
    Row(
      testDescription: "the configured interface is missing", configuration: configuration(speakOn: "ens160"),
      interfaces: [interface(2, "eth0", "10.0.0.1/24")], outcome: .failure(.interfaceMissing("ens160"))),
    Row(
      testDescription: "the configured interface does not hold the node's address",
      configuration: configuration(speakOn: "eth1"),
      interfaces: [interface(2, "eth0", "10.0.0.1/24"), interface(3, "eth1")],
      outcome: .failure(.addressNotOn(interface: "eth1", "10.0.0.1"))),
    Row(
      testDescription: "the node's address is on lo", configuration: configuration(),
      interfaces: [interface(1, "lo", "10.0.0.1/32"), interface(2, "eth0", "192.0.2.1/24")],
      outcome: .failure(.addressOnLoopback(interface: "lo", "10.0.0.1"))),
    Row(
      testDescription: "the other node is behind a router", configuration: configuration(),
      interfaces: [interface(2, "eth0", "10.0.0.1/31")], outcome: .failure(.peersElsewhere("10.0.0.1/31"))),
    Row(
      testDescription: "a host address does not show its network", configuration: configuration(),
      interfaces: [interface(2, "eth0", "10.0.0.1/32")], outcome: .success([2, 2])),
    Row(
      testDescription: "two interfaces hold it, and one is up", configuration: configuration(),
      interfaces: [interface(2, "eth0", up: false, "10.0.0.1/24"), interface(3, "eth1", "10.0.0.1/24")],
      outcome: .success([3, 3])),
    Row(
      testDescription: "no interface holds the node's address", configuration: configuration(),
      interfaces: [interface(1, "lo")],
      outcome: .failure(.addressNotHeld("10.0.0.1"))),
    Row(
      testDescription: "only VRRP's interface is down", configuration: configuration(carryOn: "eth1"),
      interfaces: [interface(2, "eth0", up: false, "10.0.0.1/24"), interface(3, "eth1")], outcome: .success([3]),
      vrrpFailure: .interfaceDown("eth0")),
    Row(
      testDescription: "only VRRP's interface is missing", configuration: configuration(carryOn: "eth1"),
      interfaces: [interface(3, "eth1")], outcome: .success([3]), vrrpFailure: .addressNotHeld("10.0.0.1")),
    Row(
      testDescription: "VRRP's interface is down, and has the address",
      configuration: configuration(carryOn: "eth0"),
      interfaces: [interface(2, "eth0", up: false, "10.0.0.1/24")], outcome: .failure(.interfaceDown("eth0"))),
  ]

  @Test("The link-local address in every IPv6 list does not keep a holder from continuing without VRRP")
  func linkLocal() throws {
    var configuration = Self.configuration(carryOn: "eth1")
    configuration.families.append(
      FamilyConfiguration(
        localAddress: IPAddress("fd00::1")!, peers: [],
        addresses: [
          VirtualAddress(InterfaceAddress("fe80::9/64")!),
          VirtualAddress(InterfaceAddress("2001:db8::9/64")!, interface: "eth1"),
        ]))
    let placement = try Placement(
      of: configuration,
      on: [Self.interface(2, "eth0", up: false, "10.0.0.1/24", "fd00::1/64"), Self.interface(3, "eth1")])
    #expect(placement.vrrpFailure == .interfaceDown("eth0"))
    #expect(placement.addressInterfaces.count == 2)
  }

  @Test("Multicast advertisements never come from a virtual address, even if an admin added it")
  func linkLocalAddedByHand() throws {
    var configuration = Self.configuration()
    configuration.transport = .multicast
    configuration.families = [
      FamilyConfiguration(
        localAddress: IPAddress("fd00::1")!, peers: [], addresses: [VirtualAddress(InterfaceAddress("fe80::9/64")!)])
    ]
    let interface = Self.interface(2, "eth0", "fd00::1/64", "fe80::9/64", "fe80::a1/64")
    #expect(try Placement(of: configuration, on: [interface]).primaryAddresses == [.ipv6: IPAddress("fe80::a1")!])
  }

  @Test("An IPv4 address gets the prefix length of the host's own address in its network, so that it becomes secondary")
  func prefixLength() {
    func placed(_ text: String, beside own: String...) -> String {
      let interface = NetworkInterface(
        index: 2, name: "eth0", hardwareAddress: nil, isUp: true, addresses: own.map { Harness.held($0) })
      return VirtualAddress(InterfaceAddress(text)!).placed(on: interface).address.description
    }
    #expect(placed("10.0.0.9/24", beside: "10.0.0.1/24") == "10.0.0.9/24")
    #expect(placed("10.0.0.9/32", beside: "10.0.0.1/24") == "10.0.0.9/24")
    #expect(placed("10.0.0.9/16", beside: "10.0.0.1/8", "10.0.0.2/24") == "10.0.0.9/24")
    #expect(placed("10.0.0.9/24", beside: "10.0.1.1/24") == "10.0.0.9/24")
    #expect(placed("10.0.0.9/32", beside: "10.0.1.1/24", "10.0.0.9/24") == "10.0.0.9/32")
    #expect(placed("fd00::9/128", beside: "fd00::1/64") == "fd00::9/128")
  }

  @Test("A virtual router is placed on the host's interfaces, or gets the blocker that prevents it", arguments: rows)
  func place(_ row: Row) {
    let outcome = Result { () throws(ParticipationBlocker) in
      let placement = try Placement(of: row.configuration, on: row.interfaces)
      #expect(placement.vrrpFailure == row.vrrpFailure)
      return placement.vrrpInterfaces.values.map(\.index) + placement.addressInterfaces.values.map(\.index)
    }
    #expect(outcome == row.outcome)
  }

  @Test("A repeated log line is suppressed for a minute, and counted")
  func lineLimiter() {
    var limiter = LogRateLimiter<Int>()
    let start = Instant(sinceBoot: .seconds(100))
    #expect(limiter.suppressed(1, at: start) == 0)
    #expect(limiter.suppressed(2, at: start) == 0)
    for second in 1...59 { #expect(limiter.suppressed(1, at: start + .seconds(second)) == nil) }
    #expect(limiter.suppressed(1, at: start + .seconds(60)) == 59)
    for key in 3...1000 { _ = limiter.suppressed(key, at: start + .seconds(61)) }
    #expect(
      limiter.suppressed(5000, at: start + .seconds(61)) == nil, "keys from unknown senders must not fill the memory")
    #expect(limiter.suppressed(5000, at: start + .seconds(200)) == 0)
  }
}
