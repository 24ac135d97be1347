// The fault table: each fault happens to n1 of three nodes, and is then undone. The address must move the expected number
// of times, and be on n1 before and after.

import HostTools
import NetworkTypes
import TestTraits
import Testbed
import Testing

@Suite("The fault table", .runsClusters, .printsDaemonLogs)
struct FaultTableTests {
  private static let rows: [FaultTableRow] = [
    .init("SIGKILL, and no restart", moves: 2) { try await $0.failOver(.daemonKill) },
    .init("SIGSTOP for 8 s", moves: 2) { try await $0.stall(for: .seconds(8)) },
    .init("frozen for 6 s", moves: 2) { try await $0.freeze(for: .seconds(6)) },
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
    .init("netlink overrun while stopped", moves: 2) { try await $0.overrunNetlink() },
  ]

  @Test("Each fault moves the address the expected number of times, there and back", arguments: rows)
  func row(_ row: FaultTableRow) async throws { try await row.expectMoves() }
}

/// A restart must be over before a standby takes over. A dozen other clusters on the same cores can delay it for
/// longer than that, so these rows have the machine to themselves.
@Suite(
  "The restarts of the fault table", .integration(.slow), .needsNamespaces, .usesRealTime, .serialized,
  .printsDaemonLogs)
struct FaultTableRestartTests {
  private static let rows: [FaultTableRow] = [
    .init("SIGKILL, and a restart at once", moves: 0) { try await $0.inject(.daemonKill, on: "n1").repair() },
    .init("upgrade", moves: 0) { try await $0.inject(.restart, on: "n1") },
  ]

  @Test("A restart moves no address", arguments: rows)
  func row(_ row: FaultTableRow) async throws { try await row.expectMoves() }
}

struct FaultTableRow: Sendable, CustomTestStringConvertible {
  /// The daemon's limit of open files: the lowest with which it starts.
  private static let maxDescriptors = 128

  let testDescription: String
  private let moves: Int
  private let happen: @Sendable (Cluster) async throws -> Void

  init(_ description: String, moves: Int, happen: @escaping @Sendable (Cluster) async throws -> Void) {
    testDescription = description
    self.moves = moves
    self.happen = happen
  }

  func expectMoves() async throws {
    var file = ClusterFile(interval: "500ms")
    // The priorities are far apart, so that n3 does not take over before n2 on a busy machine.
    file.priorities = [250, 200, 50]
    try await Cluster.with(file, daemons: false) { cluster in
      try startWithLimits(cluster)
      let watch = try cluster.watchHolders()
      try await cluster.settleOnN1()
      let client = try TrafficClient(from: cluster["client"], to: Cluster.address, period: .milliseconds(5))
      try await client.waitForAnswer(from: "n1", for: .milliseconds(100))
      let begin = Instant.now()
      try await happen(cluster)
      try await cluster.settleOnN1()
      try await client.waitForAnswer(from: "n1", for: .milliseconds(100))
      let takers = watch.holdings(of: Cluster.address).filter { $0.from > begin }.map(\.node)
      #expect(zip(["n1"] + takers, takers).count { $0 != $1 } == moves)
    }
  }

  /// Gives each vipd few descriptors and a small disk, so that a row can use them up.
  private func startWithLimits(_ cluster: Cluster) throws {
    for node in cluster.testbed.nodes {
      try node.perform("mkdir -p /run/vipd", "mount -t tmpfs -o size=256k,mode=755 tmpfs /run/vipd")
      _ = try node.script("exec prlimit --nofile=\(Self.maxDescriptors) \(Programs.beside("vipd")) \"$@\"")
    }
    cluster.replaceProgram(with: .vipd(file: cluster.fileText, executable: cluster.n1.scriptPath))
    try cluster.startAll()
  }
}

// MARK: - The faults

extension Cluster {
  fileprivate var n1: TestbedNode { self["n1"] }

  /// Waits until only n1 has held the address for three intervals, in which the other nodes become Backups.
  fileprivate func settleOnN1() async throws {
    try await waitForHolders(of: [Self.address], for: .milliseconds(1500)) { $0 == ["n1"] }
  }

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
