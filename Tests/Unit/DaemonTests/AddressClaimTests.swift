import Glibc
import NetworkTypes
import Status
import TestTraits
import Testing
import TextOutput
import VRRP

@testable import Daemon
@testable import Failover

/// Other hosts that claim an address of this node: reported in the log, the status, and the metrics, and later
/// forgotten.
@Suite(.usesRealTime) struct AddressClaimTests {
  private static let otherHost = MACAddress(bytes: [2, 0, 0, 0, 0, 9])!
  private static let words =
    "10.0.0.1, this node's address, is also claimed by 02:00:00:00:00:09 on eth0 "
    + "(change the address of one host)"

  private func claim(
    to address: String = "10.0.0.1", from hardware: MACAddress = otherHost, on index: Int = 2
  ) -> ReceivedFrame {
    guard case .v4(let address) = IPAddress(address)! else { preconditionFailure("IPv4") }
    return ReceivedFrame(
      bytes: GratuitousARP(address: address, hardwareAddress: hardware).frame, interfaceIndex: index)
  }

  @Test("A duplicate node address is reported once: as a problem, in the metrics, and as an event")
  func told() async throws {
    let harness = try Harness(Harness.clusterFile(interval: "40s"))
    try await eventually("watches its own address, the members', and the virtual one") {
      harness.host.watched.last
        == ["10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.9"].map { address in
          WatchedAddress(
            address: IPAddress(address)!, interfaceIndex: 2, hardwareAddress: Harness.eth0.hardwareAddress!)
        }
    }
    harness.host.claim([claim(), claim()])
    try await eventually("reported") { await harness.runningNode.status().addressConflicts.first?.claims == 2 }
    let status = await harness.runningNode.status()
    #expect(status.health.problems.map(\.sentence) == [Self.words])
    // Any host on the network can claim an address, so claims must not make a node unhealthy.
    #expect(status.health.isHealthy == true)
    let conflict = try #require(status.addressConflicts.first)
    #expect(
      conflict.address == "10.0.0.1" && conflict.hardwareAddress == "02:00:00:00:00:09" && conflict.interface == "eth0")
    let labels = #"{address="10.0.0.1",hardware_address="02:00:00:00:00:09",interface="eth0"}"#
    #expect(PrometheusMetrics.text(for: status).contains("vipd_address_conflict_claims_total\(labels) 2\n"))
    try await eventually("asked whether the other host still has the address") { harness.host.probes >= 2 }
    await harness.end()
    let events =
      harness.runningNode.events.events(from: harness.runningNode.events.resumption(after: 0), limit: 100) ?? []
    let reported = events.filter { $0.event.kind == .address }.map(\.event.message)
    #expect(reported == [Self.words])
  }

  @Test("A claim to an address that this node holds is reported with its MAC address, and the node announces again")
  func splitBrain() async throws {
    let harness = try Harness(Harness.clusterFile(interval: "1s"))
    try await eventually("watches the virtual address") {
      harness.host.watched.last?.map(\.address).contains(IPAddress("10.0.0.9")!) == true
    }
    // Claims right after the takeover are ignored, since they may be the predecessor's last.
    try await eventually("reported") {
      harness.host.clearCalls()
      harness.host.claim([claim(to: "10.0.0.9")])
      try await eventually("read") { harness.host.claimsWaiting == 0 }
      return await !harness.runningNode.status().addressConflicts.isEmpty
    }
    try await eventually("announced again") { harness.host.calls.contains(.frame(on: 2)) }
    let words =
      "ingress: 10.0.0.9 is also claimed by 02:00:00:00:00:09 on eth0, which is not a node of "
      + "this cluster (remove the address there, or choose another one)"
    #expect(await harness.runningNode.status().health.problems.map(\.sentence) == [words])
    await harness.end()
  }

  @Test("Another Active Router is reported and counted, until it stops")
  func twoActive() async throws {
    // With this interval, the problem is reported for three seconds.
    let harness = try Harness(Harness.clusterFile(interval: "1s"))
    try await eventually("Active for a while") {
      await harness.runningNode.status().virtualRouters.first.map {
        $0.state == .active && $0.since > .milliseconds(1500)
      }
        == true
    }
    harness.hear(from: "10.0.0.2", priority: .contending(.standard), centiseconds: 100)
    harness.hear(from: "10.0.0.2", priority: .contending(.standard), centiseconds: 100)
    let words = "ingress: n2 (10.0.0.2) is Active too, with priority 100: two nodes answer for 10.0.0.9"
    try await eventually("reported") { await harness.runningNode.status().health.problems.map(\.sentence) == [words] }
    #expect(await harness.runningNode.status().health.isHealthy == true)
    try await eventually("resolved") { await harness.runningNode.status().health.problems == [] }
    #expect(await harness.runningNode.status().virtualRouters.first?.conflicts == 1)
    await harness.end()
    let events =
      harness.runningNode.events.events(from: harness.runningNode.events.resumption(after: 0), limit: 100) ?? []
    let reported = events.filter { $0.event.kind == .peer }.map(\.event.message)
    #expect(
      reported.count == 2 && reported.first == words && reported.last?.hasSuffix("is no longer Active too") == true)
  }

  @Test("Our own frames, other addresses, other interfaces, and malformed frames are not conflicts")
  func notRivals() async throws {
    let harness = try Harness(Harness.clusterFile(interval: "1s"))
    harness.host.claim([
      claim(from: Harness.eth0.hardwareAddress!), claim(to: "10.0.0.2"), claim(on: 3),
      ReceivedFrame(bytes: Array(claim().bytes.prefix(40)), interfaceIndex: 2),
      ReceivedFrame(bytes: [], interfaceIndex: 2), claim(),
    ])
    try await eventually("the last one is counted") {
      await harness.runningNode.status().addressConflicts.first?.claims == 1
    }
    #expect(await harness.runningNode.status().addressConflicts.count == 1)
    let status = await harness.runningNode.status()
    #expect(status.strays.malformedClaims == ["length": 2])
    #expect(PrometheusMetrics.text(for: status).contains("vipd_malformed_claims_total{reason=\"length\"} 2\n"))
    await harness.end()
  }

  @Test("After a flood of claims, reception pauses for a second")
  func flood() async throws {
    let harness = try Harness(Harness.clusterFile(interval: "1s"))
    try await eventually("watches") { harness.host.watched.count == 1 }
    harness.host.claim(Array(repeating: claim(), count: 200))
    try await eventually("reception stops and resumes") {
      harness.host.watched.map(\.isEmpty) == [false, true, false]
    }
    #expect(await harness.runningNode.status().addressConflicts.first?.claims == AddressClaims.maxPerSecond)
    await harness.end()
  }

  @Test("A second address owner is reported, and so is any other Active Router (RFC 9568 erratum 8298)")
  func owners() async throws {
    let harness = try Harness(Harness.clusterFile(interval: "1s", priorities: [255, 150, 100]))
    harness.hear(from: "10.0.0.2", priority: AdvertisedPriority(fieldValue: 255), centiseconds: 100)
    try await eventually("the second owner is reported") {
      await harness.runningNode.status().health.problems.map(\.sentence) == [
        "ingress: n2 (10.0.0.2) and this node both have priority 255, but only one node can own the addresses "
          + "(use 255 only for the host that permanently has them, or for none)"
      ]
    }
    harness.hear(from: "10.0.0.2", priority: AdvertisedPriority(fieldValue: 254), centiseconds: 100)
    try await eventually("the other Active Router is reported") {
      await harness.runningNode.status().health.problems.map(\.sentence) == [
        "ingress: n2 (10.0.0.2) advertises priority 254, though this node owns the addresses (priority 255)"
      ]
    }
    #expect(await harness.runningNode.status().health.isHealthy == true)
    await harness.end()
  }

  @Test("An address that failed duplicate address detection is reported")
  func failedDetection() async throws {
    var interface = Harness.eth0
    interface.addresses[0].isUsable = false
    interface.addresses[0].isDuplicate = true
    let harness = try Harness(interfaces: [interface])
    try await eventually("reported") {
      await harness.runningNode.status().health.problems.map(\.sentence).contains(
        "10.0.0.1, this node's address, failed duplicate address detection on eth0: "
          + "another host has it (change the address of one host, then set the link down and up)") == true
    }
    #expect(await harness.runningNode.status().health.isHealthy == false)
    await harness.end()
  }

  @Test("A claim is forgotten 10 s after a probe without an answer, and the number of claims is limited")
  func book() {
    func at(_ seconds: Int) -> Instant { Instant(sinceBoot: .seconds(seconds)) }
    func conflict(_ number: Int) -> AddressClaim {
      AddressClaim(
        address: IPAddress("10.0.0.1")!, hardwareAddress: MACAddress(bytes: [2, 0, 0, 0, 1, UInt8(number)])!,
        interface: "eth0")
    }
    var conflicts = AddressClaims()
    #expect(conflicts.nextDeadline == nil)
    let isNew = [(1, 10), (1, 30), (2, 20)].map { conflicts.record(conflict($0.0), at: at($0.1)) }
    #expect(isNew == [true, false, true])
    #expect(conflicts.nextDeadline == at(31))
    let gone = [30, 31].map { conflicts.forget(at: at($0)) }
    #expect(gone == [[], [conflict(2)]])
    #expect(conflicts.known == [conflict(1): AddressClaims.Observations(first: at(10), last: at(30), count: 2)])
    // The host answers the next probe, a minute later.
    #expect(conflicts.forget(at: at(91)) == [] && !conflicts.record(conflict(1), at: at(91)))
    for number in 0..<100 { _ = conflicts.record(conflict(number), at: at(92)) }
    #expect(conflicts.known.count == AddressClaims.capacity)
    let last = [103, 161, 162].map { conflicts.forget(at: at($0)).count }
    #expect(last == [AddressClaims.capacity - 1, 0, 1])
  }
}
