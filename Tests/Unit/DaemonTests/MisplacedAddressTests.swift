import NetworkTypes
import ProblemTypes
import RouterTypes
import Status
import TestTraits
import Testing
import VRRP

@testable import Daemon

/// The warning about a /32 or /128 whose network is on another interface.
@Suite(.usesRealTime) struct MisplacedAddressTests {
  private func interface(_ name: String = "eth1", with address: String) -> NetworkInterface {
    NetworkInterface(index: 3, name: name, hardwareAddress: nil, isUp: true, addresses: [Harness.held(address)])
  }

  private func isMisplaced(_ address: String, beside other: NetworkInterface) -> Bool {
    let virtual = VirtualAddress(InterfaceAddress(address)!)
    return MisplacedAddress(virtual, on: Harness.eth0, among: [Harness.eth0, other]) != nil
  }

  @Test("An address is misplaced only if another interface's network fits it better")
  func networks() {
    #expect(isMisplaced("2001:db8::39/128", beside: interface(with: "2001:db8::11/64")))
    #expect(isMisplaced("10.0.0.39/32", beside: interface(with: "10.0.0.33/28")))
    #expect(!isMisplaced("10.0.0.39/32", beside: interface(with: "10.0.0.33/24")))
    #expect(!isMisplaced("192.0.2.39/32", beside: interface(with: "203.0.113.11/24")))
    #expect(!isMisplaced("192.0.2.39/32", beside: interface("lo", with: "192.0.2.1/24")))
    #expect(!isMisplaced("172.17.0.39/32", beside: interface("docker0", with: "172.17.0.1/16")))
  }

  @Test("A router advertisement, which any host can send, causes no warning")
  func advertisedPrefix() {
    var other = interface(with: "2001:db8::11/64")
    other.addresses[0].isAutoconfigured = true
    #expect(!isMisplaced("2001:db8::39/128", beside: other))
  }

  @Test(
    "The status warns unless the file has a prefix or an interface, and the node stays healthy",
    arguments: [
      ("203.0.113.39/32", [], true), ("203.0.113.39/24", [], false), ("203.0.113.39/32", ["interface: eth0"], false),
      ("{address: 203.0.113.39/32, interface: eth0}", [], false),
    ] as [(String, [String], Bool)])
  func status(address: String, keys: [String], warns: Bool) async throws {
    let harness = try Harness(
      Harness.clusterFile(addresses: "[\(address)]", keys: keys),
      interfaces: [Harness.eth0, interface(with: "203.0.113.11/24")])
    try await eventually("Active") { await harness.runningNode.status().virtualRouters.first?.state == .active }
    try await eventually("it is healthy") { await harness.runningNode.status().health.isHealthy }
    let problems = await harness.runningNode.status().health.problems
    #expect(problems.contains { $0.kind == .misplacedAddress } == warns)
    await harness.end()
  }
}
