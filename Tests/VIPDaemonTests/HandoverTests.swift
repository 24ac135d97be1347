// Connections in a planned move: when the driver keeps and forwards them, and for which addresses. If the host cannot do that,
// the address still moves.

import ControlAPI
import Glibc
import NetworkTypes
import Testing
import VRRP

@testable import VIPDaemon

@Suite("Connections in a planned move")
struct HandoverTests {
  private let n2 = IPAddress("10.0.0.2")!
  private let address = IPAddress("10.0.0.9")!

  private func isActive(_ bench: Bench) async -> Bool {
    await bench.agent.status().virtualRouters.first?.state == .active
  }

  private func hear(_ priority: UInt8, _ bench: Bench, centiseconds: Int = 10) {
    bench.hear(from: "10.0.0.2", priority: AdvertisedPriority(fieldValue: priority), centiseconds: centiseconds)
  }

  @Test("The old holder keeps connections from before it removes the address, and only for a short time")
  func keeps() async throws {
    let bench = try Bench()
    try await bench.becomesActive()
    bench.host.clearCalls()
    hear(250, bench, centiseconds: 4000)
    try await eventually("ended") { bench.host.calls.last == .stoppedKeeping([address]) }
    let calls = bench.host.calls.drop { $0 != .kept([address]) }
    #expect(
      Array(calls) == [
        .kept([address]), .removed(["10.0.0.9/24"]), .sent(AdvertisedPriority(fieldValue: 200), to: n2),
        .stoppedKeeping([address]),
      ])
    await bench.end()
  }

  @Test("A node that holds the address again stops keeping connections, and then announces the address")
  func returns() async throws {
    let bench = try Bench()
    try await bench.becomesActive()
    // The interval is long enough for priority 0 to arrive before the Active_Down_Timer expires.
    hear(250, bench, centiseconds: 100)
    try await eventually("kept") { bench.host.calls.contains(.kept([address])) }
    hear(0, bench, centiseconds: 100)
    func calls() -> ArraySlice<HostCall> { bench.host.calls.drop { $0 != .kept([address]) } }
    try await eventually("announced") { calls().contains(.frame(on: 2)) }
    let takeover: [HostCall] = [.forwarded([address], to: n2), .installed(["10.0.0.9/24"])]
    let end = HostCall.stoppedKeeping([address])
    let order = Array(calls().prefix { $0 != .frame(on: 2) }.filter { takeover.contains($0) || $0 == end })
    // On a slow host, the time for keeping them is over before the takeover.
    #expect(order == takeover + [end] || order == [end] + takeover)
    try await eventually("ended") { bench.host.calls.contains(.stoppedForwarding([address])) }
    await bench.end()
  }

  @Test("Connections are not forwarded to a node that stopped advertising")
  func silence() async throws {
    let bench = try Bench()
    hear(250, bench)
    try await bench.becomesActive()
    #expect(!bench.host.calls.contains(.forwarded([address], to: n2)))
    await bench.end()
  }

  @Test("Both families are forwarded to the same node, except link-local addresses and those on another interface")
  func families() async throws {
    var own = Bench.eth0
    own.addresses.append(Bench.held("fd00::1/64"))
    var other = Bench.eth0
    other.index = 3
    other.name = "eth1"
    other.addresses = []
    let addresses = "[10.0.0.9/24, {address: 192.0.2.9/24, interface: eth1}, \"fd00::9/64\"]"
    let bench = try Bench(Bench.clusterFile(addresses: addresses), interfaces: [own, other])
    hear(100, bench)
    try await bench.becomesActive()
    let forwarded = bench.host.calls.filter { if case .forwarded = $0 { true } else { false } }
    #expect(
      forwarded == [
        .forwarded([address], to: n2), .forwarded([IPAddress("fd00::9")!], to: IPAddress("fd00::2")!),
      ])
    await bench.end()
  }

  @Test("If the host cannot keep connections, the address still moves")
  func refused() async throws {
    let bench = try Bench()
    bench.host.failHandovers(
      HostNetworkFailure(subject: "nftables", operation: "keep connections", cause: "not permitted", code: EPERM))
    hear(100, bench)
    try await bench.becomesActive()
    #expect(bench.host.calls.contains(.installed(["10.0.0.9/24"])))
    hear(250, bench, centiseconds: 4000)
    try await eventually("removed") { bench.host.calls.contains(.removed(["10.0.0.9/24"])) }
    await bench.end()
  }
}
