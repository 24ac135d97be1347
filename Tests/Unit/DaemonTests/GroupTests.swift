import NetworkTypes
import TestTraits
import Testing
import TextOutput
import VRRP

@testable import Daemon

/// A node with multicast: where it listens, the source of its advertisements, and which other routers may participate.
@Suite(.usesRealTime) struct GroupTests {
  private static let eth0 = NetworkInterface(
    index: 2, name: "eth0", hardwareAddress: MACAddress(bytes: [2, 0, 0, 0, 0, 1]), isUp: true,
    addresses: [Harness.held("10.0.0.1/24"), Harness.held("fd00::1/64"), Harness.held("fe80::1/64")])
  private static let both = "[10.0.0.9/24, \"fd00::9/64\"]"
  private static let group4 = IPFamily.ipv4.vrrpGroup
  private static let group6 = IPFamily.ipv6.vrrpGroup

  private func harness(
    _ interface: NetworkInterface = eth0, priorities: [Int] = [200, 150, 100], addresses: String = both
  ) throws -> Harness {
    try Harness(
      Harness.clusterFile(priorities: priorities, addresses: addresses, keys: ["transport: multicast"]),
      interfaces: [interface])
  }

  private func state(_ harness: Harness) async -> String? {
    await harness.runningNode.status().virtualRouters.first?.state.rawValue
  }

  @Test("It joins both groups and advertises to them; over IPv6 from the link-local address (TX-3)")
  func speaks() async throws {
    let harness = try harness()
    try await eventually("advertises") {
      harness.host.calls.contains(.sent(.contending(Priority(rawValue: 200)!), to: Self.group6))
    }
    #expect(harness.host.calls.contains(.sent(.contending(Priority(rawValue: 200)!), to: Self.group4)))
    #expect(
      harness.host.memberships == [
        GroupMembership(group: Self.group4, interfaceIndex: 2), GroupMembership(group: Self.group6, interfaceIndex: 2),
      ])
    #expect(harness.host.filter?.groups.map(\.vrids) == [[12], [12]])
    #expect(harness.host.filter?.sources == [])
    #expect(harness.host.sources == [IPAddress("10.0.0.1")!, IPAddress("fe80::1")!])
    await harness.end()
  }

  @Test(
    "Without a link-local address it does not participate, and reports why; it starts when it gets one")
  func linkLocal() async throws {
    var without = Self.eth0
    without.addresses.removeLast()
    let harness = try harness(without, addresses: "[\"fd00::9/64\"]")
    try await eventually("reports the reason") {
      await harness.runningNode.status().virtualRouters.first?.reason
        == "eth0 has no usable link-local IPv6 address, which multicast needs "
        + "(see net.ipv6.conf.eth0.disable_ipv6 and addr_gen_mode)"
    }
    #expect(harness.host.sources.isEmpty)
    harness.host.change { $0[0] = Self.eth0 }
    try await eventually("starts") { harness.host.sources.contains(IPAddress("fe80::1")!) }
    // A new link-local address, for example after a new MAC address. vipd must not use the virtual fe80:: address,
    // which is on the interface now.
    harness.host.change { interfaces in
      interfaces[0].addresses.removeAll { $0.address.ip == IPAddress("fe80::1") }
      interfaces[0].addresses.append(Harness.held("fe80::77/64"))
    }
    try await eventually("advertises from the new address") { harness.host.sources.contains(IPAddress("fe80::77")!) }
    try await eventually("is Active again") { await state(harness) == "active" }
    #expect(!harness.host.sources.contains(IPAddress("fe80::c")!))
    await harness.end()
  }

  @Test("A node that cannot join the group does not participate, because it would not receive other nodes")
  func deaf() async throws {
    let harness = try harness(addresses: "[10.0.0.9/24]")
    try await eventually("Active") { await state(harness) == "active" }
    let failure = HostNetworkFailure(subject: "eth0", operation: "join 224.0.0.18", cause: "no buffer space", code: 105)
    harness.host.failJoining(failure)
    // The interface was created again, so vipd must join its groups again.
    harness.host.change { $0[0].index = 5 }
    try await eventually("does not participate") {
      await harness.runningNode.status().virtualRouters.first?.reason
        == "cannot receive advertisements: eth0: cannot join 224.0.0.18: no buffer space"
    }
    harness.host.failJoining(nil)
    try await eventually("tries again", within: .seconds(30)) { await state(harness) == "active" }
    await harness.end()
  }

  @Test("Unknown senders in a group are listed by address, at most 32 of them")
  func strangers() async throws {
    let harness = try harness(priorities: [200, 150, 100], addresses: "[10.0.0.9/24]")
    for number in 100..<150 {
      harness.hear(
        from: "10.0.0.\(number)", priority: AdvertisedPriority(fieldValue: 250), to: "224.0.0.18", checksum: .rfc9568)
    }
    try await eventually("received all advertisements") {
      let router = await harness.runningNode.status().virtualRouters.first
      return router?.advertisementsReceived == 50
    }
    let senders = await harness.runningNode.status().unknownSenders
    #expect(senders.count == 32)
    #expect(senders.map(\.address).contains("10.0.0.149") && !senders.map(\.address).contains("10.0.0.100"))
    #expect(senders.map(\.checksum).allSatisfy { $0 == "rfc9568" } && senders.map(\.vrids).allSatisfy { $0 == [12] })
    await harness.end()
  }

  @Test("Different checksums in a group are reported, with the nodes that use each")
  func checksums() async throws {
    let harness = try Harness(Harness.clusterFile(interval: "1s", keys: ["transport: multicast"]))
    let higher = AdvertisedPriority(fieldValue: 250)
    harness.hear(from: "10.0.0.2", priority: higher, centiseconds: 100, to: "224.0.0.18", checksum: .rfc9568)
    harness.hear(from: "10.0.0.3", priority: higher, centiseconds: 100, to: "224.0.0.18")
    try await eventually("reported") {
      await harness.runningNode.status().health.problems.map(\.sentence) == [
        "ingress: the group uses both checksums (pseudo_header by n3 (10.0.0.3); rfc9568 by n2 (10.0.0.2)): nodes that "
          + "accept only one discard the other's packets (set 'checksum' to what the others accept)"
      ]
    }
    await harness.end()
  }

  @Test("It uses the same checksum as its peers in version 3 over IPv4; IPv6 and unknown senders do not change it")
  func checksumInUse() async throws {
    let harness = try Harness(
      Harness.clusterFile(interval: "100ms", addresses: Self.both, keys: ["transport: multicast"]),
      interfaces: [Self.eth0])
    let lower = AdvertisedPriority(fieldValue: 150)
    harness.hear(from: "10.0.0.2", priority: lower, centiseconds: 10, to: "224.0.0.18", checksum: .rfc9568)
    harness.hear(from: "10.0.0.77", priority: lower, centiseconds: 10, to: "224.0.0.18")
    harness.hear(
      from: "fe80::2", priority: lower, centiseconds: 10, to: "ff02::12",
      addresses: ["fe80::200:5eff:fe00:20c", "fd00::9"])
    try await eventually("received all advertisements") {
      await harness.runningNode.status().virtualRouters.map(\.advertisementsReceived).reduce(0, +) == 3
    }
    harness.host.clearCalls()
    try await eventually("uses the same checksum as n2") { harness.host.checksumForms[Self.group4] == .rfc9568 }
    let status = await harness.runningNode.status()
    #expect(status.unknownSenders.map(\.address) == ["10.0.0.77"], "an IPv6 sender is known by its IPv4 address")
    #expect(status.peers.first?.checksum == "rfc9568")
    await harness.end()
  }
}
