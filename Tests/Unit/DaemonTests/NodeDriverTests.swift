import ControlAPI
import Glibc
import NetworkTypes
import RouterTypes
import Synchronization
import TestTraits
import Testing
import TextOutput
import VRRP
import Watches

@testable import Daemon
@testable import Failover

/// The driver with a simulated network: it performs directives in order, counts, undoes only its own changes, and
/// recovers from faults.
@Suite(.usesRealTime) struct NodeDriverTests {
  private func state(_ harness: Harness) async -> StateName? {
    await harness.runningNode.status().virtualRouters.first?.state
  }

  private func priority(_ value: UInt8) -> AdvertisedPriority { AdvertisedPriority(fieldValue: value) }

  @Test("FSM-4: advertises to every peer, installs, then announces, in that order")
  func takeover() async throws {
    let harness = try Harness()
    try await eventually("Active, and announced") { harness.host.calls.contains(.frame(on: 2)) }
    let first = Array(harness.host.calls.prefix(2)) + harness.host.kernelCalls.prefix(2)
    #expect(
      first == [
        .sent(priority(200), to: IPAddress("10.0.0.2")!), .sent(priority(200), to: IPAddress("10.0.0.3")!),
        .installed(["10.0.0.9/24"]), .frame(on: 2),
      ])
    let router = try #require(await harness.runningNode.status().virtualRouters.first)
    #expect(router.state == .active && router.interface == "eth0" && router.effectivePriority == 200)
    #expect(router.activeRouter?.node == "n1")
    await harness.end()
  }

  @Test("FSM-11: advertises to the winner only, and removes the addresses")
  func yields() async throws {
    let harness = try Harness()
    try await harness.becomesActive()
    harness.host.clearCalls()
    harness.hear(from: "10.0.0.2", priority: priority(250), centiseconds: 4000)
    try await eventually("advertised to the winner, and removed") {
      // An announcement that was queued earlier may come in between.
      let calls = harness.host.calls.filter { $0 != .frame(on: 2) }
      return calls.suffix(2) == [.sent(priority(200), to: IPAddress("10.0.0.2")!), .removed(["10.0.0.9/24"])]
    }
    let router = try #require(await harness.runningNode.status().virtualRouters.first)
    #expect(router.activeRouter?.node == "n2")
    #expect(router.reason.contains("n2 (10.0.0.2) is Active with priority 250; this node has 200"))
    await harness.end()
  }

  @Test("FSM-8: stopping sends priority 0, waits for a successor, and then removes the addresses")
  func stops() async throws {
    let harness = try Harness()
    try await harness.becomesActive()
    harness.host.clearCalls()
    // The node waits only for Skew_Time. So the successor replies on the node's own thread, which no load can overtake.
    harness.loop.execute {
      harness.runningNode.assumeIsolated { $0.stop(because: "the test is over") }
      harness.hear(from: "10.0.0.2", priority: self.priority(100), centiseconds: 4000)
    }
    try await eventually("removed") { harness.host.calls.contains(.removed(["10.0.0.9/24"])) }
    let calls = harness.host.calls
    let release = try #require(calls.firstIndex(of: .sent(.releasing, to: IPAddress("10.0.0.3")!)))
    let removal = try #require(calls.firstIndex(of: .removed(["10.0.0.9/24"])))
    #expect(release < removal)
  }

  @Test("While the disk hangs, a drain continues; then its answer has the error")
  func stuckDisk() async throws {
    let disk = StuckDisk()
    let harness = try Harness(storage: disk)
    try await harness.becomesActive()
    let answer = Task { [runningNode = harness.runningNode] in
      try await runningNode.execute(.drain(DrainRequest(isForced: true)))
    }
    try await eventually("removed") { harness.host.calls.contains(.removed(["10.0.0.9/24"])) }
    try await eventually("the drain is being saved") { disk.isSaving { $0.drain != nil } }
    disk.end(with: ControlFailure("state.json: cannot write: Input/output error"))
    guard case .failure(let failure as ControlFailure) = await answer.result else {
      return #expect(Bool(false), "no node holds the address now")
    }
    #expect(failure.error.contains("; the drain is not saved and ends if vipd restarts: state.json: cannot write"))
    await harness.end()
  }

  @Test("A drain or a resume that cannot be saved fails, and says so")
  func unsavedDrain() async throws {
    let harness = try Harness(Harness.clusterFile(interval: "40s"), storage: nil)
    for command in [ControlCommand.drain(DrainRequest(isForced: false)), .resume(.usual)] {
      let failure = await #expect(throws: ControlFailure.self) { try await harness.runningNode.execute(command) }
      #expect(failure?.error.contains("is not saved") == true)
    }
    await harness.end()
  }

  @Test("Discarded packets have no effect, and are counted by reason")
  func discards() async throws {
    let harness = try Harness(Harness.clusterFile(interval: "40s"))
    harness.hear(from: "10.0.0.2", priority: priority(250), hopLimit: 64)
    harness.hear(from: "10.0.0.2", priority: priority(250), corrupt: true)
    harness.hear(from: "10.0.0.77", priority: priority(250))
    harness.hear(from: "10.0.0.2", priority: priority(250), interfaceIndex: 7)
    try await eventually("all four are counted") {
      let discarded = await harness.runningNode.status().virtualRouters.first?.discarded ?? [:]
      return discarded["ttl"] == 1 && discarded["checksum"] == 1 && discarded["peer"] == 1 && discarded["vrid"] == 1
    }
    let status = await harness.runningNode.status()
    #expect(status.virtualRouters.first?.advertisementsReceived == 0)
    #expect(status.virtualRouters.first?.activeRouter == nil)
    #expect(status.peers.allSatisfy { $0.lastHeard == nil })
    await harness.end()
  }

  @Test("Packets that the kernel's filter rejected are counted when the status is requested, and have no effect")
  func rejections() async throws {
    let harness = try Harness(Harness.clusterFile(interval: "40s"))
    harness.hear(from: "10.0.0.2", priority: priority(250), hopLimit: 64, filtered: true)
    // This packet would be accepted by now, as after a reload that added its sender. It still must not have an effect,
    // because it is old.
    harness.hear(from: "10.0.0.2", priority: priority(250), filtered: true)
    harness.hear(from: "10.0.0.77", priority: priority(254), filtered: true)
    let runt = ReceivedDatagram(
      payload: [0x31], source: IPAddress("10.0.0.77")!, destination: IPAddress("10.0.0.1")!, hopLimit: 255,
      interfaceIndex: 2)
    harness.host.reject(runt)
    let status = await harness.runningNode.status()
    #expect(status.strays.discarded["length"] == 1)
    let router = try #require(status.virtualRouters.first)
    #expect(router.discarded["ttl"] == 1 && router.discarded["peer"] == 1)
    #expect(router.advertisementsReceived == 0 && router.activeRouter == nil)
    await harness.end()
  }

  @Test("After a stall, the thread reads the packets that have arrived before it handles the expired timer")
  func drainsBeforeDeadline() async throws {
    let harness = try Harness(Harness.clusterFile(interval: "40s"))
    let host = harness.host
    host.clearCalls()
    harness.loop.execute {
      harness.hear(from: "10.0.0.2", priority: self.priority(250), centiseconds: 20)
      // Active_Down_Interval is now 644 ms. In the next round, the thread stalls for longer than that, while n2
      // continues to advertise. n2's last advertisement has an interval of 40 s, so that the checks below have enough
      // time.
      harness.loop.execute {
        usleep(800_000)
        harness.hear(from: "10.0.0.2", priority: self.priority(250), centiseconds: 4000)
      }
    }
    try await eventually("n2's advertisements arrived") {
      (await harness.runningNode.status().virtualRouters.first?.advertisementsReceived ?? 0) >= 2
    }
    #expect(await harness.runningNode.status().virtualRouters.first?.transitions == 1)
    #expect(!host.calls.contains(.installed(["10.0.0.9/24"])))
    await harness.end()
  }

  @Test("A node leaves while its interface is down or missing, and returns with it")
  func links() async throws {
    let harness = try Harness()
    try await harness.becomesActive()
    harness.host.change { $0[0].isUp = false }
    try await eventually("initialize") { await state(harness) == .initialize }
    let reason = try #require(await harness.runningNode.status().virtualRouters.first?.reason)
    #expect(reason == "interface eth0 is down or has no carrier")
    #expect(await harness.runningNode.status().health.isHealthy == false)
    harness.host.change { $0[0].isUp = true }
    try await eventually("Active again") { await state(harness) == .active }

    harness.host.change { $0 = [] }
    try await eventually("initialize") { await state(harness) == .initialize }
    #expect(
      await harness.runningNode.status().virtualRouters.first?.reason
        == "no interface holds this node's address 10.0.0.1")
    harness.host.change {
      $0 = [Harness.eth0]
      $0[0].index = 9
    }
    try await eventually("Active on the new interface") { harness.host.calls.contains(.frame(on: 9)) }
    await harness.end()
  }

  @Test("If an interface is replaced between two checks, the new one gets the addresses")
  func replacedInterface() async throws {
    let harness = try Harness()
    try await harness.becomesActive()
    harness.host.change {
      $0 = [Harness.eth0]
      $0[0].index = 9
    }
    try await eventually("announced on the new interface") { harness.host.calls.contains(.frame(on: 9)) }
    await harness.end()
  }

  @Test("If the kernel rejects an address, the node releases its role, reports the error, and tries again")
  func refusedAddress() async throws {
    let failure = HostNetworkFailure(
      subject: "eth0", operation: "add 10.0.0.9/24", cause: "operation not permitted", remedy: "needs CAP_NET_ADMIN",
      code: EPERM)
    let harness = try Harness(beforeStart: { $0.failInstalling(failure) })
    try await eventually("releases its role") {
      let router = await harness.runningNode.status().virtualRouters.first
      return router?.state == .initialize && router?.reason == failure.description
    }
    #expect(harness.host.calls.contains(.sent(.releasing, to: IPAddress("10.0.0.2")!)))
    #expect(!harness.host.calls.contains(.frame(on: 2)), "announced an address that this host does not have")
    #expect(await harness.runningNode.status().health.problems.map(\.sentence) == ["ingress: \(failure)"])
    harness.host.failInstalling(nil)
    try await eventually("tries again", within: .seconds(30)) { await state(harness) == .active }
    await harness.end()
  }

  @Test("The backoff grows with each failure in a row to install the addresses")
  func refusalsInARow() async throws {
    let harness = try Harness()
    harness.host.failInstalling(
      HostNetworkFailure(
        subject: "eth0", operation: "add 10.0.0.9/24", cause: "no buffer space available", code: ENOBUFS))
    let vrid = VRID(rawValue: 12)!
    try await eventually("failed twice", within: .seconds(30)) {
      await harness.runningNode.node.routers[vrid]?.addressFailures.backoff == .seconds(10)
    }
    await harness.end()
  }

  @Test("An address that another program removed from an Active Router is reinstalled, announced, and counted")
  func takenAddress() async throws {
    let harness = try Harness()
    try await harness.becomesActive()
    harness.host.clearCalls()
    harness.host.change { $0[0].addresses.removeAll { $0.isOurs } }
    try await eventually("reinstalled") { harness.host.calls.contains(.installed(["10.0.0.9/24"])) }
    try await eventually("announced") { harness.host.calls.contains(.frame(on: 2)) }
    try await eventually("healthy again") { await harness.runningNode.status().health.isHealthy == true }
    try await eventually("counted") { await harness.runningNode.status().virtualRouters.first?.addressesLost == 1 }
    await harness.end()
  }

  @Test(
    "If an address is removed repeatedly, the node reinstalls it each time, and stays the holder")
  func takenAgainAndAgain() async throws {
    let harness = try Harness()
    try await harness.becomesActive()
    for number in 1...12 {
      harness.host.change { $0[0].addresses.removeAll { $0.isOurs } }
      try await eventually("the removal is counted") {
        await harness.runningNode.status().virtualRouters.first?.addressesLost == number
      }
      try await eventually("reinstalled") { harness.host.interfaces()[0].addresses.contains(where: \.isOurs) }
    }
    #expect(await harness.runningNode.node.routers[0].participation.fitness.isHealthy)
    #expect(await state(harness) == .active)
    await harness.end()
  }

  @Test("An address that existed before vipd started gets vipd's mark at the takeover")
  func addedByHand() async throws {
    var interface = Harness.eth0
    interface.addresses.append(Harness.held("10.0.0.9/24"))
    let harness = try Harness(interfaces: [interface])
    try await harness.becomesActive()
    try await eventually("installed") { harness.host.calls.contains(.installed(["10.0.0.9/24"])) }
    await harness.end()
  }

  @Test("If the host's own address is removed and added again, the virtual one is reinstalled, and the role is kept")
  func ownAddress() async throws {
    // A node with priority 255 is Active immediately. Its own address may be missing for one interval.
    let harness = try Harness(Harness.clusterFile(interval: "40s", priorities: [255, 150, 100]))
    try await harness.becomesActive()
    for _ in 1...3 {
      harness.host.clearCalls()
      harness.host.change { $0[0].addresses.removeAll { !$0.isOurs } }
      try await eventually("removed") { harness.host.calls.contains(.removed(["10.0.0.9/24"])) }
      harness.host.change { $0[0].addresses = [Harness.held("10.0.0.1/24")] }
      try await eventually("installed") { harness.host.calls.contains(.installed(["10.0.0.9/24"])) }
    }
    #expect(await state(harness) == .active)
    #expect(await harness.runningNode.status().virtualRouters.first?.transitions == 1)
    await harness.end()
  }

  @Test("A virtual address that became the host's source address is reinstalled as a secondary address")
  func sourceAddress() async throws {
    let harness = try Harness()
    try await harness.becomesActive()
    harness.host.clearCalls()
    harness.host.change { interfaces in
      for index in interfaces[0].addresses.indices {
        interfaces[0].addresses[index].isSecondary = !interfaces[0].addresses[index].isOurs
      }
    }
    try await eventually("installed again") {
      harness.host.kernelCalls.drop { $0 == .frame(on: 2) }.starts(with: [
        .removed(["10.0.0.9/24"]), .installed(["10.0.0.9/24"]), .frame(on: 2),
      ])
    }
    #expect(await state(harness) == .active)
    #expect(harness.host.interfaces()[0].addresses.last?.isSecondary == true)
    await harness.end()
  }

  @Test("If vipd's own address appears on a node that is not Active, it is removed")
  func strayAddress() async throws {
    let harness = try Harness(Harness.clusterFile(interval: "40s"))
    try await eventually("waits") { await state(harness) == .backup }
    harness.host.change {
      $0[0].addresses += [Harness.held("10.0.0.9/24", isOurs: true), Harness.held("10.0.0.7/24", isOurs: true)]
    }
    try await eventually("removed, except for the address that is not in the file") {
      harness.host.calls == [.removed(["10.0.0.9/24"])]
    }
    await harness.end()
  }

  @Test(
    "After a restart, a holder continues if its lease proves that no other node has taken over",
    arguments: [true, false])
  func adoption(isLeased: Bool) async throws {
    var interface = Harness.eth0
    var left = Harness.held("10.0.0.9/24", isOurs: true)
    left.isLeased = isLeased
    interface.addresses.append(left)
    let harness = try Harness(Harness.clusterFile(interval: "40s"), interfaces: [interface])
    try await eventually("started") { await state(harness) != .initialize }
    #expect(await state(harness) == (isLeased ? .active : .backup))
    if isLeased {
      #expect(!harness.host.calls.contains(.removed(["10.0.0.9/24"])))
    } else {
      try await eventually("removed") { harness.host.calls.contains(.removed(["10.0.0.9/24"])) }
    }
    await harness.end()
  }

  @Test("Advertisements that cannot be sent are not counted as sent, and are reported as a problem")
  func sendFailure() async throws {
    let failure = HostNetworkFailure(
      subject: "eth0", operation: "send to 10.0.0.2", cause: "operation not permitted", code: EPERM)
    let harness = try Harness(beforeStart: { $0.failSending(failure) })
    try await harness.becomesActive()
    let status = await harness.runningNode.status()
    #expect(status.virtualRouters.first?.advertisementsSent == 0)
    #expect(status.health.problems.map(\.sentence) == ["ingress: cannot send advertisements: \(failure)"])
    #expect(status.health.problems.map(\.kind) == [.firewall])
    harness.host.failSending(nil)
    try await eventually("advertisements are sent again") {
      await harness.runningNode.status().health.isHealthy == true
    }
    await harness.end()
  }

  @Test("An IPv6 address under duplicate address detection is not held yet")
  func tentativeAddress() async throws {
    var interface = Harness.eth0
    interface.addresses[0].isUsable = false
    let harness = try Harness(interfaces: [interface])
    try await eventually("waits") {
      await harness.runningNode.status().virtualRouters.first?.reason
        == "no interface holds this node's address 10.0.0.1"
    }
    harness.host.change { $0[0].addresses[0].isUsable = true }
    try await harness.becomesActive()
    await harness.end()
  }

  @Test("An address from DHCP is neither installed nor removed", arguments: ["/24", "/32"])
  func foreignAddress(_ prefix: String) async throws {
    var interface = Harness.eth0
    var fromDHCP = Harness.held("10.0.0.9" + prefix)
    fromDHCP.isLeased = true
    interface.addresses.append(fromDHCP)
    let harness = try Harness(interfaces: [interface])
    try await harness.becomesActive()
    #expect(await harness.runningNode.status().health.problems.map(\.kind).contains(.unmanagedAddress))
    await harness.end()
    let touched = harness.host.calls.contains { call in
      switch call {
      case .installed(let addresses), .removed(let addresses): !addresses.isEmpty
      case .sent, .frame: false
      }
    }
    #expect(!touched)
  }

  @Test("Addresses that a killed vipd left behind are removed at startup; those of other programs are not")
  func leftovers() async throws {
    var interface = Harness.eth0
    interface.addresses += [Harness.held("10.0.0.9/24", isOurs: true), Harness.held("10.0.0.8/24", isOurs: false)]
    let harness = try Harness(
      Harness.clusterFile(interval: "40s", addresses: "[10.0.0.9/24, 10.0.0.8/24]"), interfaces: [interface])
    try await eventually("removed") { harness.host.calls == [.removed(["10.0.0.9/24"])] }
    await harness.end()
  }

  @Test("The kernel's filter accepts only peers, and samples the packets that are sent to the groups")
  func filter() async throws {
    let harness = try Harness()
    try await eventually("listens") { !harness.host.sampledMemberships.isEmpty }
    #expect(
      harness.host.filter
        == ReceptionFilter(
          sources: [IPAddress("10.0.0.2")!, IPAddress("10.0.0.3")!], vrids: [12],
          groups: IPFamily.allCases.map { .init(address: $0.vrrpGroup, vrids: []) }, versions: [3],
          minimumHopLimit: 255))
    #expect(harness.host.memberships.isEmpty)
    #expect(
      harness.host.sampledMemberships == [GroupMembership(group: IPFamily.ipv4.vrrpGroup, interfaceIndex: 2)])
    await harness.end()
  }

  @Test("A filter that the kernel has refused is attached again")
  func refusedFilter() async throws {
    let failure = HostNetworkFailure(subject: "UDP", operation: "attach the filter", cause: "no memory", code: ENOMEM)
    let harness = try Harness(beforeStart: { $0.failEnvelopeFilter(failure) })
    try await eventually("the same filter is tried three times") {
      let attempts = harness.host.envelopeFilterAttempts
      return attempts.count { $0 == attempts.last } >= 3
    }
    await harness.end()
  }

  @Test("A node that has ended frees its event loop and its sockets, with their descriptors")
  func descriptors() async throws {
    weak var loop: EpollLoop?
    weak var host: FakeHost?
    do {
      let harness = try Harness(
        Harness.clusterFile(keys: ["track: [root]"], more: "trackers: {root: {file: /etc/passwd}}"))
      loop = harness.loop
      host = harness.host
      try await harness.becomesActive()
      try await harness.endAndWait()
    }
    try await eventually("nothing retains them") { loop == nil && host == nil }
  }
}

/// A disk that does not complete anything until it is told to.
private final class StuckDisk: StateStorage {
  private let waiting = Mutex<[(SavedState, @Sendable (ControlFailure?) -> Void)]>([])

  func load() -> SavedState? { nil }
  func save(_ state: SavedState, completion: @escaping @Sendable (ControlFailure?) -> Void) {
    waiting.withLock { $0.append((state, completion)) }
  }

  func isSaving(_ condition: (SavedState) -> Bool) -> Bool { waiting.withLock { $0.contains { condition($0.0) } } }

  func end(with failure: ControlFailure) {
    for (_, completion) in waiting.withLock({ $0 }) { completion(failure) }
  }
}
