import NetworkTypes
import Status
import TestTraits
import Testing
import TextOutput
import VRRP

@testable import Daemon

/// The problems that a node reports about peers with another configuration, and about advertisements that it must
/// discard.
@Suite(.usesRealTime) struct ConfigMismatchTests {
  private func problems(_ harness: Harness) async -> [String] {
    await harness.runningNode.status().health.problems.map(\.sentence)
  }

  private func priority(_ value: UInt8) -> AdvertisedPriority { AdvertisedPriority(fieldValue: value) }

  @Test("A different interval or address list is reported once, until it is resolved; the advertisements still count")
  func intervalAndAddresses() async throws {
    let harness = try Harness(Harness.clusterFile(interval: "20s"))
    let first = harness.runningNode.events.nextNumber
    harness.hear(from: "10.0.0.2", priority: priority(250), centiseconds: 4000, addresses: ["10.0.0.9", "10.0.0.8"])
    harness.hear(from: "10.0.0.2", priority: priority(250), centiseconds: 4000, addresses: ["10.0.0.9", "10.0.0.8"])
    try await eventually("received") { await harness.runningNode.status().peers.first?.advertisementsReceived == 2 }
    let words = [
      "ingress: n2 (10.0.0.2) advertises every 40s, but this node's file says 20s: 'interval' must be the same on all nodes",
      "ingress: n2 (10.0.0.2) has 10.0.0.8, which this node's file does not have: 'addresses' must be the same on all nodes",
    ]
    #expect(await problems(harness) == words)
    let peer = try #require(await harness.runningNode.status().peers.first)
    #expect(peer.mismatches == words)
    #expect(peer.interval == .seconds(40) && peer.protocolVersion == 3 && peer.hopLimit == 255)
    #expect(
      await harness.runningNode.status().virtualRouters.first?.activeRouter?.node == "n2",
      "its advertisements still count")

    harness.hear(from: "10.0.0.2", priority: priority(250), centiseconds: 2000)
    try await eventually("resolved") { await problems(harness).isEmpty }
    let reported = (harness.runningNode.events.events(from: first, limit: 256) ?? []).map(\.event.message)
    #expect(
      reported.filter { $0.hasPrefix("ingress: n2") } == words + ["ingress: n2 (10.0.0.2) and this node match again"])
    await harness.end()
  }

  @Test("Two address owners are reported with their names")
  func twoOwners() async throws {
    let harness = try Harness(Harness.clusterFile(interval: "40s", priorities: [255, 150, 100]))
    harness.hear(from: "10.0.0.2", priority: priority(255), centiseconds: 4000)
    try await eventually("reported") {
      await problems(harness) == [
        "ingress: n2 (10.0.0.2) and this node both have priority 255, but only one node can own the addresses "
          + "(use 255 only for the host that permanently has them, or for none)"
      ]
    }
    harness.hear(from: "10.0.0.3", priority: priority(100), centiseconds: 4000)
    try await eventually("the other Active Router is reported") {
      await problems(harness).contains(
        "ingress: n3 (10.0.0.3) advertises priority 100, though this node owns the addresses (priority 255)")
    }
    await harness.end()
  }

  struct DiscardCase: Sendable, CustomTestStringConvertible {
    var testDescription: String
    var keys: [String]
    var hear: @Sendable (Harness) -> Void
    var reason: String
  }

  private static let discardCases = [
    DiscardCase(
      testDescription: "RX-2: version 2 with version 3 configured", keys: [],
      hear: { $0.hear(from: "10.0.0.2", priority: lower, centiseconds: 100, version: .v2) },
      reason: "version 2, but ingress uses version 3: 'version' must be the same on all nodes"),
    DiscardCase(
      testDescription: "RX-11: a different interval", keys: ["version: 2"],
      hear: { $0.hear(from: "10.0.0.2", priority: lower, centiseconds: 200, version: .v2) },
      reason: "an interval of 2s, but ingress uses 1s: version 2 needs the same 'interval' on all nodes"),
    DiscardCase(
      testDescription: "RX-11: no password", keys: ["version: 2", "password: secret"],
      hear: { $0.hear(from: "10.0.0.2", priority: lower, centiseconds: 100, version: .v2) },
      reason: "no password, but this node has one"),
    DiscardCase(
      testDescription: "RX-11: a password", keys: ["version: 2"],
      hear: { $0.hear(from: "10.0.0.2", priority: lower, centiseconds: 100, version: .v2, password: "x") },
      reason: "a password, but this node has none"),
    DiscardCase(
      testDescription: "RX-11: a different password", keys: ["version: 2", "password: secret"],
      hear: { $0.hear(from: "10.0.0.2", priority: lower, centiseconds: 100, version: .v2, password: "x") },
      reason: "a different password (only the first 8 bytes count)"),
    DiscardCase(
      testDescription: "RX-10: multicast with unicast configured", keys: [],
      hear: { $0.hear(from: "10.0.0.2", priority: lower, centiseconds: 100, filtered: true, to: "224.0.0.18") },
      reason: "sent to 224.0.0.18, but ingress uses unicast: 'transport' must be the same on all nodes"),
    DiscardCase(
      testDescription: "RX-10: unicast with multicast configured", keys: ["transport: multicast"],
      hear: { $0.hear(from: "10.0.0.2", priority: lower, centiseconds: 100, filtered: true) },
      reason: "sent to 10.0.0.1, but ingress uses multicast: 'transport' must be the same on all nodes"),
    DiscardCase(
      testDescription: "RX-1: TTL 64", keys: [],
      hear: { $0.hear(from: "10.0.0.2", priority: lower, hopLimit: 64, centiseconds: 100, filtered: true) },
      reason: "TTL 64, but 255 is needed: the packet crossed a router, or its sender does not set 255 "
        + "(keepalived: unicast_ttl 255)"),
  ]

  private static let lower = AdvertisedPriority(fieldValue: 150)

  @Test(
    "Discarded advertisements of a peer are reported in the status, with the values of both sides",
    arguments: discardCases)
  func refused(_ example: DiscardCase) async throws {
    let harness = try Harness(Harness.clusterFile(interval: "1s", keys: example.keys))
    example.hear(harness)
    try await eventually("reported") {
      await problems(harness) == ["ingress: advertisements of n2 (10.0.0.2) are discarded: \(example.reason)"]
    }
    await harness.end()
  }

  @Test("Discarded packets of unknown senders are counted, but are not a problem in the status")
  func stranger() async throws {
    let harness = try Harness(Harness.clusterFile(interval: "1s"))
    harness.hear(from: "10.0.0.66", priority: priority(254), centiseconds: 100, filtered: true)
    try await eventually("counted") { await harness.runningNode.status().virtualRouters.first?.discarded["peer"] == 1 }
    #expect(await problems(harness).isEmpty)
    await harness.end()
  }
}
