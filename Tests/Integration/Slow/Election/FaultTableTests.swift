import TestTraits
import Testbed
import Testing

@testable import ClusterSupport

/// The fault table: each fault happens to n1, and is then undone. The address must move the expected number of times,
/// and be on n1 before and after.
@Suite("The fault table", .secondTier, .runsClusters, .printsDaemonLogs)
struct FaultTableTests {
  private static let rows: [FaultTableRow] = [
    .init("link cut", moves: 2) { try await $0.cutLink() },
    // n1 keeps the address during the partition, so only n2 takes it.
    .init("partition, healed", moves: 1) { try await $0.failOver(.portSilent) },
    .init("one-way link, healed", moves: 2) { try await $0.blockOneWay() },
    .init("address deleted", moves: 0) { try $0.n1.deleteAddress("\(Cluster.address)/24") },
    .init("interface deleted, made again", moves: 2) { try await $0.replaceInterface() },
    .init("planned stop, and start", moves: 2) { try await $0.failOver(.stop) },
    .init("drain, and resume", moves: 2) { try await $0.drainAndResume() },
    .init("reload", moves: 0) { try await $0.inject(.reload, on: "n1") },
    .init("reload of a broken file", moves: 0) { try await $0.reloadBrokenFile() },
    .init("disk full, drain and resume", moves: 2) { try await $0.fillDisk() },
    .init("all descriptors for clients taken", moves: 0) { try await $0.exhaustDescriptors() },
  ]

  /// The faults after which a standby takes over because n1's lease has ended.
  private static let leaseRows: [FaultTableRow] = [
    .init("SIGKILL, and no restart", moves: 2) { try await $0.failOver(.daemonKill) },
    .init("SIGSTOP for 8 s", moves: 2) { try await $0.stall(for: .seconds(8)) },
    .init("frozen for 6 s", moves: 2) { try await $0.freeze(for: .seconds(6)) },
    .init("netlink overrun while stopped", moves: 2) { try await $0.overrunNetlink() },
  ]

  @Test("Each fault moves the address the expected number of times, there and back", arguments: rows)
  func row(_ row: FaultTableRow) async throws { try await row.expectMoves() }

  /// At the end of a lease, n2 is only 30 ms ahead of n3, however far apart their priorities are. If a busy machine
  /// delays n2, n3 takes over before it, or at the same time. Limits.md names that limit, and the scenario
  /// `successor-stalls-as-the-lease-ends` tests the order. With two nodes, there is no exception.
  @Test("A fault that outlasts the lease moves the address once, and back", arguments: leaseRows, [2, 3])
  func leaseRow(_ row: FaultTableRow, nodes: Int) async throws {
    try await row.expectMoves(nodes: nodes, knownDetours: [["n3", "n2", "n1"], ["n2", "n3", "n1"]])
  }
}

// MARK: - The faults

extension Cluster {
  /// Waits until n2 has the address. Other nodes may have it too.
  private func waitForN2() async throws {
    try await waitForHolders(of: [Self.address], for: .milliseconds(100)) { $0.contains("n2") }
  }

  fileprivate func failOver(_ fault: Fault) async throws {
    let injector = try await inject(fault, on: "n1")
    try await waitForN2()
    try await injector.repair()
  }

  fileprivate func stall(for time: Duration) async throws {
    let injector = try await inject(.daemonStall, on: "n1")
    try await Task.sleep(for: time)
    try await injector.repair()
  }

  fileprivate func freeze(for time: Duration) async throws {
    try await n1.freeze()
    try await Task.sleep(for: time)
    try n1.thaw()
  }

  fileprivate func cutLink() async throws {
    let injector = try await inject(.linkDown, on: "n1")
    try await waitForN2()
    try await eventually("the holder has stopped waiting for its link") { !n1.holds(Self.address) }
    try await injector.repair()
  }

  fileprivate func blockOneWay() async throws {
    try testbed.block(from: n1, to: self["n2"])
    try await waitForHolders(of: [Self.address], for: .milliseconds(100)) { $0 == ["n2"] }
    try testbed.unblock(from: n1, to: self["n2"])
  }

  fileprivate func replaceInterface() async throws {
    try testbed.unplug(n1)
    try await waitForN2()
    try testbed.plug(n1)
  }

  fileprivate func drainAndResume() async throws {
    try n1.require(Programs.beside("vipctl"), ["drain"])
    try await waitForN2()
    try n1.require(Programs.beside("vipctl"), ["resume"])
  }

  fileprivate func reloadBrokenFile() async throws {
    try await inject(.rejectedReload, on: "n1")
    try write(text: fileText)
    try await inject(.reload, on: "n1")
  }

  fileprivate func fillDisk() async throws {
    // Fills the disk until less than a page is free.
    try n1.perform("dd if=/dev/zero of=/run/vipd/full bs=4k 2>/run/dd || :")
    try await drainAndResume()
    try n1.perform("rm /run/vipd/full")
  }

  /// Clients take as many descriptors as the daemon allows them.
  fileprivate func exhaustDescriptors() async throws {
    let watchers = try (0..<60).map { _ in try n1.spawn(Programs.beside("vipctl"), ["watch"]) }
    defer { for watcher in watchers { watcher.kill() } }
    try await eventually("vipd rejects some event streams; vipctl says \(Set(watchers.map(\.log)))") {
      watchers.contains { $0.log.contains("too many") }
    }
    // Even when event streams are rejected, short requests are still answered.
    try await eventually("vipctl status succeeds") {
      try n1.run(Programs.beside("vipctl"), ["status"]).status.isSuccess
    }
    let reloads = { try self.daemon("n1").log.ranges(of: " applied: ").count }
    let before = try reloads()
    try await inject(.reload, on: "n1")
    try await eventually("a reload succeeds") { try reloads() > before }
  }

  /// Causes more notifications than the netlink socket can hold.
  fileprivate func overrunNetlink() async throws {
    try n1.perform("ip link add ballast type bridge")
    let stall = try await inject(.daemonStall, on: "n1")
    let changes = (0..<8000).map { "link set ballast mtu \(1400 + $0 % 2)\n" }
    try n1.require("ip", ["-batch", "-"], input: changes.joined())
    try await waitForN2()
    try await stall.repair()
    try await eventually("a netlink socket has lost notifications") {
      try n1.run("cat", ["/proc/net/netlink"]).output.split(separator: "\n").dropFirst().contains { line in
        line.split(separator: " ").dropFirst(8).first.map { $0 != "0" } ?? false
      }
    }
    try n1.perform("ip link del ballast")
  }
}
